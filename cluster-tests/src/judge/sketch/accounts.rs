//! The lines `SESSION . EVENT ARGUMENTS` of a sketch. A session is named like `a/phone#1`, and its account is `a`.

use super::{fields, json};
use crate::judge::{AccountEvent, Request};

pub(super) fn event(words: &[&str]) -> AccountEvent {
    let word = |at: usize| words.get(at).map(ToString::to_string);
    let must = |at: usize| words[at].to_owned();
    let asked = |request| AccountEvent::Asked { send: must(1), request };
    match words[0] {
        "bound" => AccountEvent::Bound,
        "ended" => AccountEvent::Ended { why: String::new() },
        "done" => AccountEvent::Done { send: must(1) },
        "failed" => AccountEvent::Failed { send: must(1), error: must(2) },
        "gets" => AccountEvent::Message { send: must(1), via: json(words[2]), stanza_id: word(3) },
        "listed" => AccountEvent::Listed { send: must(1), list: json(words[2]), items: fields(&words[3..]) },
        "pushed" => AccountEvent::Pushed { owner: must(1), list: json(words[2]), key: must(3), value: word(4) },
        "sees" => AccountEvent::Presence { from: must(1), status: word(2) },
        "archive" => AccountEvent::Archive { messages: fields(&words[1..]).into_iter().collect() },
        "deleting" => AccountEvent::Deleting,
        "recreated" => AccountEvent::Recreated,
        "outbox" => AccountEvent::Outbox { seconds: words[1].parse().expect("seconds") },
        "carbons" => asked(Request::Carbons),
        "presence" => asked(Request::Presence),
        "message" => asked(Request::Message { to: must(2) }),
        "write" => asked(Request::Write { list: json(words[2]), key: must(3), value: word(4) }),
        "read" => asked(Request::Read { owner: must(2), list: json(words[3]) }),
        kind if kind.contains("subscribe") => asked(Request::Subscription { to: must(2), kind: must(0) }),
        other => panic!("{other} is no event of an account"),
    }
}

/// The sessions `a/1` and `b/1` have the account features.
pub const TWO: &str = "a/1 . carbons ca\na/1 . done ca\nb/1 . carbons cb\nb/1 . done cb\n";
