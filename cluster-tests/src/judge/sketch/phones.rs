//! The lines `SESSION * EVENT ARGUMENTS` of a sketch. A download and a sleep begin at the time of their line.

use super::json;
use crate::judge::PhoneEvent;

pub(super) fn event(since: u64, words: &[&str]) -> PhoneEvent {
    let must = |at: usize| words[at].to_owned();
    match words[0] {
        "put" => PhoneEvent::Put { file: must(1), bytes: 1, sha256: String::new(), status: words[2].parse().ok() },
        "got" => PhoneEvent::Got { file: must(1), since, status: words[2].parse().ok(), is_intact: words[2..] == ["200"] },
        "asleep" => PhoneEvent::Asleep { since },
        "written" => PhoneEvent::Written { send: must(1), to: must(2) },
        "acknowledged" => PhoneEvent::Acknowledged,
        "pushed" => PhoneEvent::Pushed { phone: must(1) },
        "awake" => PhoneEvent::Awake,
        "returned" => PhoneEvent::Returned { has_seat: words[1] == "seated" },
        "presented" => PhoneEvent::Presented { token: must(1), admission: json(words[2]) },
        "invalidated" => PhoneEvent::Invalidated { token: must(1) },
        "registered" => PhoneEvent::Registered {
            invitation: words[1].parse().expect("a number"),
            account: must(2),
            admission: json(words[3]),
        },
        other => panic!("{other} is no event of a phone"),
    }
}
