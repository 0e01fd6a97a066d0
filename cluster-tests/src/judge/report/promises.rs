//! The table of invariants with their verdicts.

use std::fmt::Write;

use super::html::{count, text};
use crate::judge::{Breach, InvariantVerdict};

/// At most this many breaches are written out for one invariant: the first ones tell enough.
const BREACHES_MAX: usize = 10;

/// At most this many lines are written out for one breach.
const LINES_MAX: usize = 20;

/// The text of each invariant, by its number.
const WORDS: [(&str, &str); 32] = [
    ("I1", "All occupants of a room see its messages in the same order."),
    ("I2", "A client that stays in a room sees every message once, with no gap and no duplicate."),
    ("I3", "An acknowledged message is never lost."),
    ("I4", "One send becomes at most one message, even if it was retried."),
    ("I5", "Every message was sent by an occupant of the room, and arrives unchanged."),
    ("I6", "A request that timed out took effect once or never, and that outcome does not change."),
    ("I7", "A client that joins gets the history, and then every later message."),
    ("I8", "The archive holds all messages, in their order."),
    ("I9", "Reads and writes of affiliations, configuration, subject and registrations are linearizable."),
    ("I10", "Banned and kicked users receive nothing more, banned users cannot rejoin, and nobody speaks without voice."),
    ("I11", "A nick belongs to one user, and a registered nick to its owner."),
    ("I12", "A name denotes one room at a time. One user creates it, and none of its state outlives it."),
    ("I13", "Soon after the last fault, all occupants have the same, correct occupant list."),
    ("I14", "Every occupant is told of a departure, once and in time."),
    ("I15", "An occupant who stays is never shown as gone, and an occupant who is removed is told so."),
    ("I16", "A self-ping tells a client correctly whether it is in the room."),
    ("I17", "A resumed stream continues as if it had never broken."),
    ("I18", "Nodes without a majority refuse requests, and say so in time."),
    ("I19", "Private messages and real JIDs reach only their intended receivers."),
    ("I20", "Service recovers in time."),
    ("I21", "Replicas agree."),
    ("I22", "All invariants hold while nodes run different versions."),
    ("I23", "Memory, queues and disk stay within bounds."),
    ("I24", "Every IQ gets exactly one answer, and a page of an archive is whole or refused."),
    (
        "I25",
        "An acknowledged direct message is once in the archives of sender and receiver, in the order of sending, or it bounces.",
    ),
    ("I26", "A device that catches up from its last stanza id ends with the whole archive."),
    ("I27", "Soon after the last fault, all presences are true, all outboxes are empty, and both sides of a subscription agree."),
    (
        "I28",
        "Rosters, blocklists and PEP nodes are linearizable, and a client that applies results and pushes in order has the server's state.",
    ),
    (
        "I29",
        "Nothing reaches a blocked or unsubscribed account, or a later account of the same name. Nothing that a blocked \
         person addresses to an account reaches it, also not through a room.",
    ),
    ("I33", "During a lasting fault, some node is ready, and a ready node serves every room that has a majority."),
    (
        "I35",
        "A backend that stores its cursor together with its own work handles every committed event of a chosen kind once, \
         in its room's order. It gets no uncommitted event. If events are lost or history goes back, the feed says so at \
         that place.",
    ),
    (
        "I36",
        "Where joins are guarded, no account enters without the backend's yes. Where messages are guarded, no message, \
         subject or private message passes without it.",
    ),
];

/// A table of the verdicts, the worst first.
pub(super) fn table(verdicts: &[(&str, &str, InvariantVerdict)]) -> String {
    let mut rows: Vec<&(&str, &str, InvariantVerdict)> = verdicts.iter().collect();
    rows.sort_by_key(|(_, _, verdict)| match verdict {
        InvariantVerdict::Fail(_) => 0,
        InvariantVerdict::Inconclusive(_) => 1,
        InvariantVerdict::Pass { .. } => 2,
        InvariantVerdict::Untested(_) => 3,
    });
    let mut out = "<table><tr><th>Promise</th><th></th><th class='n'>Checked</th><th>Verdict</th></tr>".to_owned();
    for (number, title, verdict) in rows {
        let words = WORDS.iter().find(|(known, _)| known == number).map_or("", |(_, words)| words);
        let (class, word, checked) = match verdict {
            InvariantVerdict::Pass { checked } => ("pass", "kept", count(*checked)),
            InvariantVerdict::Fail(breaches) => ("fail", "broken", format!("{} ×", count(breaches.len()))),
            InvariantVerdict::Inconclusive(_) => ("open", "inconclusive", String::new()),
            InvariantVerdict::Untested(_) => ("idle", "untested", String::new()),
        };
        let _ = write!(out, "<tr><td class='w'><b>{}</b> {}</td><td>{words}", text(number), text(title));
        match verdict {
            InvariantVerdict::Inconclusive(why) | InvariantVerdict::Untested(why) => {
                let _ = write!(out, "<br/><span class='soft'>{}</span>", text(why));
            }
            InvariantVerdict::Fail(breaches) => out += &proofs(breaches),
            InvariantVerdict::Pass { .. } => {}
        }
        let _ = write!(out, "</td><td class='n'>{checked}</td><td><span class='mark {class}'>{word}</span></td></tr>");
    }
    out + "</table>"
}

fn proofs(breaches: &[Breach]) -> String {
    let mut out = String::new();
    for (at, breach) in breaches.iter().take(BREACHES_MAX).enumerate() {
        // The first breach is open, so that it is printed as well.
        let open = if at == 0 { " open='open'" } else { "" };
        let _ = write!(out, "<details{open}><summary>{}</summary><div class='proof'>", text(&breach.what));
        let entries = breach.entries.iter().map(|entry| serde_json::to_string(entry).unwrap_or_default());
        let records = breach.records.iter().cloned();
        let lines: Vec<String> = breach.proof.iter().map(ToString::to_string).chain(entries).chain(records).collect();
        for line in lines.iter().take(LINES_MAX) {
            let _ = writeln!(out, "{}", text(line));
        }
        if lines.len() > LINES_MAX {
            let _ = write!(out, "… and {} lines more", count(lines.len() - LINES_MAX));
        }
        if lines.is_empty() {
            out += "No single line shows it.";
        }
        out += "</div></details>";
    }
    if breaches.len() > BREACHES_MAX {
        let _ = write!(out, "<p class='soft'>… and {} more.</p>", count(breaches.len() - BREACHES_MAX));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_of_guarantees_has_the_same_promises() {
        let page = include_str!("../../../../docs/reference/guarantees.md");
        for (number, words) in WORDS {
            assert!(
                page.contains(&format!("\n| {number} | {words} |")),
                "docs/reference/guarantees.md words {number} differently"
            );
        }
    }
}
