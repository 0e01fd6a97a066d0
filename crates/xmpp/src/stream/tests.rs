//! Conversations as scripts: what the client says, what the server answers, and a snapshot of all that comes out.
//!
//! ```text
//! C: bytes             the client sends; {header}, {plain} and the like stand for usual ones
//! W: bytes             the same in a message of WebSocket
//! T: binding | none    TLS is up, with or without channel binding
//! L: known | unknown   what is stored of the account
//! B: NAME | taken      the session that was bound
//! R: NAME | gone       the session that was resumed
//! E: TOKEN             stream management is enabled
//! O: WORDS             what the server offers: directory, issuer, guests, fast, invitations, or the mechanisms
//! V: yes | no | later  the answer to a claim
//! I: TOKEN | none      the FAST token that was issued
//! N: yes | no          the answer to an enrolment
//! X: fail | close      we end the stream
//! ```
//!
//! Every script is played twice, in whole pieces and byte by byte, and must come out the same.

use expect_test::{Expect, expect};

use super::*;
use crate::parser::{NAMESPACES_MAX, ParserLimits};
use crate::sasl::ITERATIONS_MIN;
use crate::stanza_error::Condition;
use crate::web_socket::tests::masked;

mod deviations;
mod ending;
mod headers;
mod inline;
mod limits;
mod login;
mod offers;
mod order;
mod oversized;
mod refusals;
mod stanzas;
mod web;

const LIMITS: ParserLimits = ParserLimits {
    stanza_bytes_max: 10_000,
    depth_max: 16,
    attributes_max: 32,
    namespaces_max: NAMESPACES_MAX,
    stream_bytes_max: None,
};

/// How the client came.
#[derive(Clone, Copy)]
enum Way {
    /// TLS is required and not up.
    Plain,
    /// TLS is offered, and so is PLAIN without.
    Dev,
    /// TLS is offered, a password may not travel without.
    Optional,
    /// TLS 1.3 came first.
    Direct,
    /// WebSocket, over TLS.
    Web,
}

/// Compares a transcript with its snapshot. Unlike `Expect::assert_eq`, it lets a test state the input before the output.
trait Transcript {
    fn assert_is(&self, expected: Expect);
}

impl Transcript for str {
    fn assert_is(&self, expected: Expect) {
        expected.assert_eq(self);
    }
}

/// Plays a script in whole pieces and byte by byte, and returns the transcript of both.
fn transcript(way: Way, script: &str) -> String {
    let whole = play(way, script, usize::MAX);
    assert_eq!(whole, play(way, script, 1), "byte by byte it is another conversation");
    whole
}

/// Plays scripts with a common beginning, each on its own stream, and returns the output after that beginning.
fn transcripts(way: Way, before: &str, scripts: &[&str]) -> String {
    scripts.iter().map(|script| play_after(way, before, script)).collect()
}

fn play_after(way: Way, before: &str, script: &str) -> String {
    let whole = transcript(way, &format!("{before}\n{script}"));
    whole[play(way, before, usize::MAX).len()..].to_owned()
}

const OPEN: &str = "C: {header}";
const SECURE: &str = "C: {header}{starttls}\nT: binding\nC: {header}";
const LOGGED_IN: &str = "C: {header}{plain}\nL: known";
const RESTARTED: &str = "C: {header}{plain}\nL: known\nC: {header}";
const BOUND: &str = "C: {header}{plain}\nL: known\nC: {header}{bind}\nB: phone";

fn open(way: Way) -> Stream {
    let settings = StreamSettings {
        domain: "localhost".into(),
        tls: if matches!(way, Way::Plain) { TlsPolicy::Required } else { TlsPolicy::Optional },
        plain_without_tls: matches!(way, Way::Dev),
        before_authentication: LIMITS,
        authenticated: LIMITS,
        offers_management: true,
        decoy_secret: [1; 32],
        iterations: ITERATIONS_MIN,
    };
    if matches!(way, Way::Web) {
        return Stream::over_web(Arc::new(settings), [2; 32], Some(ChannelBinding::default()));
    }
    let direct = matches!(way, Way::Direct).then(bindable);
    Stream::new(Arc::new(settings), [2; 32], direct)
}

fn bindable() -> ChannelBinding {
    ChannelBinding { exporter: Some(b"exported".to_vec()), unique: None, server_end_point: Some(b"hashed".to_vec()) }
}

fn stored() -> Credentials {
    Credentials::derive("secret", b"0123456789abcdef", ITERATIONS_MIN).unwrap()
}

fn play(way: Way, script: &str, piece: usize) -> String {
    let mut stream = open(way);
    let mut transcript = String::new();
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let mut out = Vec::new();
        step(&mut stream, line, piece, &mut out);
        transcript.push_str(line);
        transcript.push('\n');
        out.iter().for_each(|action| transcript.push_str(&shown(action)));
    }
    transcript
}

fn step(stream: &mut Stream, line: &str, piece: usize, out: &mut Vec<Action>) {
    let (who, what) = line.split_at(3);
    match (who, what) {
        ("C: ", bytes) => spelled_out(bytes).as_bytes().chunks(piece).for_each(|bytes| stream.received(bytes, out)),
        ("W: ", text) => masked(0x81, spelled_out(text).as_bytes()).chunks(piece).for_each(|bytes| stream.received(bytes, out)),
        ("T: ", "binding") => stream.tls_established(bindable(), out),
        ("T: ", "none") => stream.tls_established(ChannelBinding::default(), out),
        ("L: ", who) => stream.credentials((who == "known").then(stored).as_ref(), out),
        ("B: ", "taken") => stream.bound(Err(StanzaError::new(Condition::Conflict)), out),
        ("B: ", resource) => stream.bound(Ok(FullJid::parse(&format!("user@localhost/{resource}")).unwrap()), out),
        ("R: ", "gone") => stream.resumed("t", Err(Some(3)), out),
        ("R: ", resource) => stream.resumed("t", Ok((FullJid::parse(&format!("user@localhost/{resource}")).unwrap(), 3)), out),
        ("E: ", token) => stream.enabled(crate::management::enabled(Some((token, 300))), out),
        ("O: " | "V: " | "I: " | "N: ", _) => offers::step(stream, who, what, out),
        ("X: ", "close") => stream.close(out),
        ("X: ", "fail") => stream.fail(error(StreamCondition::SystemShutdown, "bye"), out),
        _ => panic!("the script says {line:?}"),
    }
}

fn spelled_out(bytes: &str) -> String {
    bytes
        .replace("{header}", &header("to='localhost' version='1.0'"))
        .replace("{open}", "<open xmlns='…framing' to='localhost' version='1.0'/>")
        .replace("{starttls}", "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
        .replace("{plain}", "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>AHVzZXIAc2VjcmV0</auth>")
        .replace("{bind}", "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>")
        .replace("{newline}", "\r\n")
        .replace("…", "urn:ietf:params:xml:ns:xmpp-")
}

fn header(attributes: &str) -> String {
    format!(
        "<?xml version='1.0'?><stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' {attributes}>"
    )
}

fn shown(action: &Action) -> String {
    match action {
        Action::Send(bytes) => format!("  S: {}\n", shortened(std::str::from_utf8(bytes).unwrap())),
        Action::Stanza(stanza) => format!("  stanza: {stanza:?}\n"),
        other => format!("  {other:?}\n"),
    }
}

fn shortened(sent: &str) -> String {
    let usual = "<?xml version='1.0'?><stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' id='";
    let sent = sent.replace("urn:ietf:params:xml:ns:xmpp-", "…").replace("</mechanism><mechanism>", " ");
    let sent = sent.replace("<limits xmlns='urn:xmpp:stream-limits:0'><max-bytes>10000</max-bytes></limits>", "[limits]");
    match sent.strip_prefix(usual).and_then(|rest| rest.split_once('\'')) {
        Some((id, rest)) => {
            assert_eq!(id.len(), 24, "{id}");
            format!("[header{rest}").replacen('>', "] ", 1)
        }
        None => sent,
    }
}

#[test]
fn our_header_has_all_that_the_rfc_wants() {
    let mut out = Vec::new();
    open(Way::Plain).received(header("to='localhost' version='1.0'").as_bytes(), &mut out);
    let [Action::Send(sent)] = &out[..] else { panic!("{out:?}") };
    expect!["<?xml version='1.0'?><stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' id='jAraVd_ytrEAiN6GxaVjZciL' from='localhost' version='1.0' xml:lang='en'><stream:features><starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'><required/></starttls><limits xmlns='urn:xmpp:stream-limits:0'><max-bytes>10000</max-bytes></limits></stream:features>"].assert_eq(std::str::from_utf8(sent).unwrap());
}

#[test]
fn an_idle_session_is_small() {
    let mut stream = open(Way::Dev);
    BOUND.lines().for_each(|line| step(&mut stream, line, usize::MAX, &mut Vec::new()));
    assert_eq!(stream.session().unwrap().as_str(), "user@localhost/phone");
    assert!(stream.negotiation.is_none());
    assert!(size_of::<Stream>() < 512, "{} bytes", size_of::<Stream>());
}
