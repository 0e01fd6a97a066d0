//! The machines for the streams of peers. A test is a table: what the peer says, and what comes of it.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod addresses;
mod component;
mod s2s;

use conclave_xmpp::peer::{Event, Machine, PeerLimits, Role};
use conclave_xmpp::{BareJid, ParserLimits, ns};

const PROVEN: ParserLimits =
    ParserLimits { stanza_bytes_max: 20_000, depth_max: 5, attributes_max: 16, namespaces_max: 16, stream_bytes_max: None };
const LIMITS: PeerLimits = PeerLimits { unproven: ParserLimits { stream_bytes_max: Some(4096), ..PROVEN }, proven: PROVEN };

const TOO_DEEP: &str = "<a><a><a><a><a/></a></a></a></a>";

fn jid(text: &str) -> BareJid {
    BareJid::parse(text).unwrap()
}

fn header(namespace: &str, attributes: &str) -> String {
    format!("<stream:stream xmlns='{namespace}' xmlns:stream='{}' xmlns:db='{}' {attributes}>", ns::STREAM, ns::DIALBACK)
}

/// What comes of `input`, with one line for each event.
fn say(machine: &mut Machine<impl Role>, input: &str) -> String {
    machine.push(input.as_bytes());
    let mut lines = Vec::new();
    while let Some(event) = machine.poll().transpose() {
        lines.push(match event {
            Ok(Event::Send(xml)) => xml,
            Ok(Event::Stanza(stanza)) => {
                format!("Stanza {} {}", stanza.head().from.as_ref().unwrap(), stanza.head().to.as_ref().unwrap())
            }
            Ok(Event::Refused { from, to, reply }) => {
                format!("Refused {to} {}", String::from_utf8_lossy(&reply.for_receiver(from.as_str())))
            }
            Ok(event) => format!("{event:?}"),
            Err(end) => return [lines, vec![format!("End {end}")]].concat().join("\n"),
        });
    }
    lines.join("\n")
}

/// Gives each input to a new machine. Its output must match the pattern line by line; `…` stands for any text within a line.
#[track_caller]
fn check<R: Role>(begin: impl Fn() -> Machine<R>, rows: &[(&str, &str)]) {
    let matches = |(line, pattern): (&str, &str)| {
        let mut parts = pattern.split('…');
        let rest = line.strip_prefix(parts.next().unwrap());
        let rest = rest.and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)));
        rest.is_some_and(|rest| rest.is_empty() || pattern.ends_with('…'))
    };
    for (input, pattern) in rows {
        let output = say(&mut begin(), input);
        let is_same = output.lines().count() == pattern.lines().count() && output.lines().zip(pattern.lines()).all(matches);
        assert!(is_same, "{input}\ngave\n{output}\nand not\n{pattern}");
    }
}

fn after<R: Role>(mut machine: Machine<R>, input: &str) -> Machine<R> {
    let output = say(&mut machine, input);
    assert!(!output.contains("End "), "{output}");
    machine
}
