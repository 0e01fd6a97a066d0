//! Small runs for tests, written by hand.
//!
//! [`history`] reads lines of the form `SESSION EVENT ARGUMENTS`. The number of a line is its time in microseconds. [`run`] reads
//! the same lines, and these:
//!
//! ```text
//! = DEED ARGUMENTS          an entry of the journal; its index is its number among these lines
//! @ SECONDS                 the time of the next lines, since the run began
//! - phase PHASE             a line of the runner
//! - fault N CLASS STAGE NODE  a line of the injector
//! - outage NODE SINCE RECOVERED_BY [LOST_SHARDS]  the end of an outage, with times in seconds
//! - ready NODE              and `unready`: the answer of `/readyz`
//! ```

mod accounts;
mod backend;
mod phones;

use std::collections::BTreeMap;

use crate::judge::{
    Act, ActResult, Committed, CommittedMessage, Deed, Event, FaultLine, History, HistoryLine, LoggedEntry, NewRank, Run, RunPlan,
};
use crate::traffic::payload::RETRACTION;

pub use accounts::TWO;

/// The room of all sketches.
pub const ROOM: &str = "r@s";

pub fn history(text: &str) -> History {
    let line = |(at, text): (usize, &str)| line(at as u64, &words(text));
    History { lines: text.lines().enumerate().map(line).collect() }
}

/// Reads committed messages as `ID:SEND` words.
pub fn committed(words: &str) -> Committed {
    let message = |word: &str| {
        let (stanza_id, send) = word.split_once(':').expect("ID:SEND");
        CommittedMessage { stanza_id: stanza_id.to_owned(), send: Some(send.to_owned()) }
    };
    Committed { room: ROOM.to_owned(), messages: words.split_whitespace().map(message).collect() }
}

/// Reads a sketch of a whole run. The grace is 30 s, and the run aims at no invariant.
pub fn run(text: &str) -> Run {
    let plan =
        RunPlan { seed: 1, traffic: "sketch".into(), nodes: 3, grace_ms: 30_000, program: "none".into(), ..RunPlan::default() };
    let mut run = Run { plan, ..Run::default() };
    let mut at = 0;
    for words in text.lines().map(words).filter(|words| !words.is_empty()) {
        at += 1;
        match words[0] {
            "=" => run.journal.push(entry(run.journal.len() as u64 + 1, at, &words[1..])),
            "@" => at = (words[1].parse::<f64>().expect("seconds") * 1e6) as u64,
            "-" => run.history.lines.push(world(at, &words[1..])),
            _ => run.history.lines.push(line(at, &words)),
        }
    }
    run
}

fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().collect()
}

fn line(at: u64, words: &[&str]) -> HistoryLine {
    HistoryLine { at, session: words[0].to_owned(), node: 1, room: ROOM.to_owned(), event: event(at, &words[1..]) }
}

fn event(time: u64, words: &[&str]) -> Event {
    let word = |at: usize| words.get(at).map(|word| (*word).to_owned());
    let must = |at: usize| word(at).expect("an argument");
    let done = |answer: ActResult| Event::Ok { send: must(1), answer };
    match words[0] {
        "." => Event::Account(accounts::event(&words[1..])),
        "*" => Event::Phone(phones::event(time, &words[1..])),
        ">" => Event::Backend(backend::event(time, &words[1..])),
        "joined" => Event::Joined,
        "left" => Event::Left { why: must(1) },
        "invoke" => Event::say(&must(1)),
        "ok" => Event::said(&must(1), &must(2)),
        "done" => done(ActResult::Done),
        "inside" => done(ActResult::Inside { nick: must(2), created: false, affiliation: "none".to_owned(), role: must(3) }),
        "made" => done(ActResult::Inside {
            nick: must(2),
            created: true,
            affiliation: "owner".to_owned(),
            role: "moderator".to_owned(),
        }),
        "nicks" => done(ActResult::Nicks { nicks: words[2..].iter().map(|nick| (*nick).to_owned()).collect() }),
        "pong" => done(ActResult::Joined { joined: must(2) == "true" }),
        "count" => {
            let number = |at| must(at).parse().expect("a number");
            done(ActResult::Count { occupants: number(2), detached: number(3) })
        }
        "refused" => Event::Refused { send: must(1), error: words[2..].join(" ") },
        "unknown" => Event::Unknown { send: must(1) },
        "shown" => Event::received(must(1), word(2), true),
        "received" => Event::received(must(1), word(2), false),
        "archived" => Event::Archived {
            asked: must(1),
            stanza_id: must(2),
            wiped: word(3).is_none(),
            send: word(3),
            nick: None,
            body: word(4),
            stanza: None,
        },
        "page" => {
            let (complete, count) = (must(2) == "complete", word(3).map(|count| count.parse().expect("a number")));
            done(ActResult::Page { complete, first: word(4), last: word(5), count })
        }
        "resumed" => {
            let outcome = serde_json::from_value(must(2).into()).expect("an outcome");
            Event::Resumed { since: must(1).parse::<u64>().expect("seconds") * 1_000_000, from: 1, outcome }
        }
        "slept" => Event::Slept { since: must(1).parse::<u64>().expect("seconds") * 1_000_000 },
        "stalled" => Event::Stalled { since: must(1).parse::<u64>().expect("seconds") * 1_000_000 },
        "seen" => Event::Seen { stanza: must(1) },
        "sees" => seen("", &words[1..]),
        "misses" => seen(" type='unavailable'", &words[1..]),
        "topic" => {
            // With the name of a send, an occupant sets the subject. Without one, the room shows the subject to a newcomer.
            let by = word(1).map(|send| format!("/N' id='{send}")).unwrap_or_default();
            Event::Seen { stanza: format!("<message from='{ROOM}{by}' type='groupchat'><subject/></message>") }
        }
        "whispered" => Event::Seen {
            stanza: format!("<message from='{ROOM}/{}' type='chat' id='{}'><body>x</body></message>", must(1), must(2)),
        },
        act => Event::Invoke { send: must(1), act: asked(act, &words[2..]) },
    }
}

/// `ACT SEND ARGUMENTS`.
fn asked(act: &str, words: &[&str]) -> Act {
    let must = |at: usize| (*words.get(at).expect("an argument")).to_owned();
    match act {
        "say" => Act::Say { body: Some(must(0)) },
        "enter" => {
            let option = |at: usize| words.get(at).copied().filter(|word| *word != "-");
            let history = option(2).map(|wanted| wanted.parse().expect("a number"));
            Act::Enter { nick: must(0), password: option(1).map(str::to_owned), history }
        }
        "leave" => Act::Leave,
        "rename" => Act::Rename { nick: must(0) },
        "whisper" => Act::Whisper { to: must(0), body: must(1) },
        "subject" => Act::Subject { text: must(0) },
        "role" => Act::Role { nick: must(0), role: must(1) },
        "affiliation" => Act::Affiliation { jid: must(0), affiliation: must(1) },
        "configure" => Act::Configure { fields: fields(words) },
        "occupants" => Act::Occupants,
        "ping" => Act::Ping,
        "destroy" => Act::Destroy,
        "archive" => {
            let of = |place: &str| words[0].strip_prefix(place).map(str::to_owned);
            Act::Archive { after: of("after:"), before: of("before:"), max: must(1).parse().expect("a number") }
        }
        "retract" => Act::Retract { id: must(0) },
        "moderate" => Act::Moderate { id: must(0) },
        other => panic!("{other} is no event"),
    }
}

/// `NICK [ROLE [CODE,CODE [JID]]]`, with `-` for nothing.
fn seen(kind: &str, words: &[&str]) -> Event {
    let word = |at: usize| words.get(at).copied().filter(|word| *word != "-");
    let codes: String =
        word(2).into_iter().flat_map(|codes| codes.split(',')).map(|code| format!("<status code='{code}'/>")).collect();
    let jid = word(3).map(|jid| format!(" jid='{jid}'")).unwrap_or_default();
    let role = word(1).unwrap_or("participant");
    let item = format!("<item affiliation='none' role='{role}'{jid}/>");
    let x = format!("<x xmlns='http://jabber.org/protocol/muc#user'>{codes}{item}</x>");
    Event::Seen { stanza: format!("<presence from='{ROOM}/{}'{kind}>{x}</presence>", words[0]) }
}

fn world(at: u64, words: &[&str]) -> HistoryLine {
    let (node, event) = match words[0] {
        "phase" => (0, Event::Phase { phase: json(words[1]) }),
        "ready" | "unready" => (words[1].parse().expect("a node"), Event::Readiness { ready: words[0] == "ready" }),
        "outage" => {
            let lost_shards = words[4..].iter().map(|shard| shard.parse().expect("a shard")).collect();
            let time = |at: usize| words[at].parse::<u64>().expect("seconds") * 1_000_000;
            let node = words[1].parse().expect("a node");
            (node, Event::Outage { faulty: vec![node], since: time(2), recovered_by: time(3), lost_shards })
        }
        "fault" => {
            let fault = FaultLine {
                fault: words[1].parse().expect("a number"),
                class: words[2].to_owned(),
                stage: json(words[3]),
                detail: words[4..].join(" "),
            };
            (words[4].parse().expect("a node"), Event::Fault(fault))
        }
        other => panic!("{other} is nothing that happens to a cluster"),
    };
    HistoryLine { at, session: "runner".to_owned(), node, room: String::new(), event }
}

fn json<T: serde::de::DeserializeOwned>(word: &str) -> T {
    serde_json::from_value(serde_json::Value::from(word)).expect("one of its words")
}

/// `[void] [via=NODE] [by=JID] [session=ID] DEED ARGUMENTS`.
fn entry(index: u64, at: u64, words: &[&str]) -> LoggedEntry {
    let options: Vec<&str> = words.iter().copied().take_while(|word| *word == "void" || word.contains('=')).collect();
    let words = &words[options.len()..];
    let option = |name: &str| options.iter().find_map(|option| option.strip_prefix(name)?.strip_prefix('='));
    let (by, deed) = deed(words);
    let is_of_node = matches!(deed, Deed::Detach { .. } | Deed::Lost { .. } | Deed::Moved { .. } | Deed::Activate { .. });
    LoggedEntry {
        shard: 1,
        index,
        epoch: 1,
        void: options.contains(&"void"),
        time: at / 1000,
        left: Vec::new(),
        room: (!is_of_node).then(|| ROOM.to_owned()),
        by: option("by").map(str::to_owned).or(by),
        origin: option("session").map(|session| (session.parse().expect("an id"), index)),
        via: Some((option("via").map_or(1, |node| node.parse().expect("a node")), 1)),
        deed,
    }
}

/// The deed, and the full JID that asked for it, unless `by` names another one.
fn deed(words: &[&str]) -> (Option<String>, Deed) {
    let word = |at: usize| words.get(at).map(|word| (*word).to_owned());
    let must = |at: usize| word(at).expect("an argument");
    let rest = |at: usize| words[at..].iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
    let node = |at: usize| must(at).parse().expect("a node");
    let participant = || word(3).unwrap_or("participant".to_owned());
    match words[0] {
        "settings" => (None, Deed::BackendSettings { settings: backend::settings(&words[1..]) }),
        "activate" => (None, Deed::Activate { node: node(1), incarnation: 1 }),
        "create" => {
            let (jid, nick, role) = (must(1), must(2), "moderator".to_owned());
            (word(1), Deed::Join { jid, nick, role, creates: true, fields: BTreeMap::new(), replaces: None })
        }
        "join" => (
            word(1),
            Deed::Join {
                jid: must(1),
                nick: must(2),
                role: participant(),
                creates: false,
                fields: BTreeMap::new(),
                replaces: None,
            },
        ),
        "return" => {
            let replaces = word(3).or(word(1));
            (
                word(1),
                Deed::Join {
                    jid: must(1),
                    nick: must(2),
                    role: "participant".to_owned(),
                    creates: false,
                    fields: BTreeMap::new(),
                    replaces,
                },
            )
        }
        "leave" => (word(1), Deed::Leave { jid: must(1), expired: false, since: None }),
        "expire" => {
            (None, Deed::Leave { jid: must(1), expired: true, since: word(2).map(|since| since.parse().expect("an index")) })
        }
        "rename" => (word(1), Deed::Rename { jid: must(1), from: must(2), to: must(3) }),
        "say" => {
            let body = word(5).or(word(2));
            (word(4), Deed::Message { stanza_id: must(1), send: word(2), nick: must(3), body, subject: None, retracts: None })
        }
        "subject" => {
            let (stanza_id, send, nick, subject) = (must(1), word(2), must(3), word(5));
            (word(4), Deed::Message { stanza_id, send, nick, body: None, subject, retracts: None })
        }
        "retraction" => {
            let (stanza_id, send, nick, body) = (must(1), word(2), must(3), Some(RETRACTION.to_owned()));
            (word(4), Deed::Message { stanza_id, send, nick, body, subject: None, retracts: word(5) })
        }
        "retract" => (word(4), Deed::Retract { stanza_id: must(1), send: word(2), nick: must(3), id: must(5) }),
        "whisper" => (word(4), Deed::Whisper { send: word(1), from: must(2), to: must(3), body: Some(must(5)) }),
        "role" => (None, Deed::Moderate { items: vec![NewRank::Role { nick: must(1), role: must(2) }] }),
        "affiliation" => {
            let item =
                NewRank::Affiliation { jid: must(1), affiliation: must(2), nick: None, removed: rest(3), roles: Vec::new() };
            (None, Deed::Moderate { items: vec![item] })
        }
        "configure" => {
            let fields = fields(&words[1..]);
            (None, Deed::Configure { removed: rest(1 + fields.len()), roles: Vec::new(), fields })
        }
        "destroy" => (None, Deed::Destroy),
        "detach" => (None, Deed::Detach { node: node(1), incarnation: 1 }),
        "lost" => (None, Deed::Lost { node: node(1), incarnation: 1 }),
        other => panic!("{other} is no deed"),
    }
}

/// Reads `NAME:VALUE` words, up to the first word without a colon.
fn fields(words: &[&str]) -> BTreeMap<String, String> {
    let fields = words.iter().map_while(|word| word.split_once(':'));
    fields.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}
