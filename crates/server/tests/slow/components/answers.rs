//! A reply that cannot be passed on reaches the asker as an error.

use crate::common::RawClient;
use crate::common::components::{bridge_at, start};
use crate::common::peer::{ROOM, last, talk};

const DESK: &str = "user@localhost/desk";
const BOT: &str = "bot@bridge.localhost/r";
const QUERY: &str = "<q xmlns='urn:example:q'/>";

/// Sends a request to `to`. Returns the attributes with which `asked` replies.
fn ask(asker: &mut RawClient, to: &str, asked: &mut RawClient) -> String {
    asker.send(&format!("<iq type='get' id='asked' to='{to}'>{QUERY}</iq>"));
    let request = asked.until(QUERY);
    format!("from='{}' to='{}' id='{}'", last(&request, "to"), last(&request, "from"), last(&request, "id"))
}

fn result(attributes: &str, content: &str) -> String {
    format!("<iq type='result' {attributes}><q xmlns='urn:example:q'>{content}</q></iq>")
}

#[track_caller]
fn gets_error(asker: &mut RawClient, from: &str, why: &str) {
    let error = asker.until("</error>");
    assert_eq!([last(&error, "from"), last(&error, "id")], [from, "asked"]);
    assert!(error.contains("<error type='wait'><resource-constraint "), "{error}");

    if from.starts_with(ROOM) {
        // The room hides JIDs, so it removes the text. The error of a timeout would have one.
        assert!(!error.contains("<text"), "{error}");
    } else {
        assert!(error.contains("could not pass on the reply") && error.contains(why), "{error}");
    }
}

#[test]
fn a_faulty_reply_becomes_an_error_also_through_a_room() {
    let (server, address) = start(&[]);
    let mut desk = server.bind("admin", "desk");
    let mut bridge = bridge_at(address);
    desk.create_room("hall", "Admin");
    bridge.seat(BOT, "Bot");

    let long_language = format!(" xml:lang='{}'", "x".repeat(100));
    for to in [BOT, &format!("{ROOM}/Bot")] {
        for (attribute, content, why) in [
            ("", "x".repeat(300_000), "exceeds"),
            ("", ">".repeat(140_000), "escapes"),
            ("", "<a>".repeat(200) + &"</a>".repeat(200), ""),
            ("", "<unbound:a/>".to_owned(), "prefix"),
            (&long_language, String::new(), "xml:lang"),
        ] {
            let attributes = ask(&mut desk, to, &mut bridge) + attribute;
            bridge.send(&result(&attributes, &content));
            gets_error(&mut desk, to, why);
        }
    }

    let echo = "x".repeat(300_000);
    bridge
        .send(&format!("<message type='error' id='asked' from='{BOT}' to='admin@localhost/desk'><body>{echo}</body></message>"));
    gets_error(&mut desk, BOT, "exceeds");
}

#[test]
fn a_reply_too_long_for_the_parser_or_the_log_becomes_an_error_whoever_sends_it() {
    let (server, address) = start(&[]);
    let mut asker = server.bind("admin", "desk");

    for (to, mut asked) in [(BOT, bridge_at(address)), (DESK, server.bind("user", "desk"))] {
        for (content, why) in [(">".repeat(120_000), "a stanza to another user"), ("x".repeat(300_000), "exceeds")] {
            let attributes = ask(&mut asker, to, &mut asked);
            asked.send(&result(&attributes, &content));
            gets_error(&mut asker, to, why);
        }
    }
}

#[test]
fn a_long_reply_to_a_full_inbox_becomes_an_error() {
    let (server, address) = start(&[("CONCLAVE_SESSION_STANZAS_PER_SECOND", "1"), ("CONCLAVE_SESSION_STANZAS_BURST", "4")]);
    let mut desk = server.bind("admin", "desk");
    let mut bridge = bridge_at(address);
    desk.create_room("hall", "Admin");
    bridge.seat(BOT, "Bot");

    let occupant = format!("{ROOM}/Bot");
    let attributes = ask(&mut desk, &occupant, &mut bridge);

    // The rate limit holds up the inbox for three seconds, and 2 MiB of other results fill it.
    let filler = result(&format!("from='{BOT}' to='{ROOM}' id='other'"), &"x".repeat(240_000));
    bridge.send(&(talk(BOT, "fast").repeat(7) + &filler.repeat(9)));
    bridge.send(&result(&attributes, &"x".repeat(5000)));
    gets_error(&mut desk, &occupant, "are waiting");
}
