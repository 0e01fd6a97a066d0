//! I4, at most once per send: one send of a client becomes at most one entry, even if the send was repeated.

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::evidence::{Evidence, Room};
use crate::judge::{Breach, Committed, Deed, Event, Findings, History, HistoryLine, InvariantVerdict};

const NEVER: &str = "no send was ever seen again";

/// Checks every send of a run: messages, subjects, private messages and retractions.
pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    evidence.in_rooms(of_room).verdict(NEVER)
}

/// Checks every send of the history: how often it is in M(r), and under which stanza ids clients were shown it.
pub fn in_room(history: &History, committed: &Committed) -> InvariantVerdict {
    let messages = committed.messages.iter();
    let entries = messages.filter_map(|message| Some((message.send.as_deref()?, message.stanza_id.as_str())));
    found(&history.of_room(&committed.room), entries).verdict(NEVER)
}

fn of_room(room: &Room<'_>) -> Findings {
    let entries = room.entries.iter().filter_map(|entry| match &entry.deed {
        Deed::Message { send: Some(send), stanza_id, .. } => Some((send.as_str(), stanza_id.as_str())),
        Deed::Whisper { send: Some(send), .. } => Some((send.as_str(), "a private message")),
        Deed::Retract { send: Some(send), .. } => Some((send.as_str(), "a retraction")),
        _ => None,
    });
    let mut findings = found(&room.lines, entries);
    for breach in &mut findings.breaches {
        let name = breach.what.split(' ').next();
        let concerned = |entry: &&&crate::judge::LoggedEntry| name.is_some() && entry.deed.send() == name;
        breach.entries = room.entries.iter().filter(concerned).map(|entry| (*entry).clone()).collect();
    }
    findings
}

fn found<'a>(lines: &[&'a HistoryLine], entries: impl Iterator<Item = (&'a str, &'a str)>) -> Findings {
    let mut sends: BTreeMap<&str, Traces<'_>> = BTreeMap::new();
    for line in lines {
        match &line.event {
            Event::Invoke { send, act } if act.is_named_in_log() => {
                sends.entry(send).or_default().invoked = Some(line);
            }
            Event::Received { send: Some(send), stanza_id, .. } => sends.entry(send).or_default().shown(stanza_id, line),
            _ => {}
        }
    }
    for (send, name) in entries {
        let Some(traces) = sends.get_mut(send) else { continue };
        traces.entries += 1;
        traces.names.insert(name);
    }
    let breaches = sends.iter().filter_map(|(send, traces)| traces.breach(send)).collect();
    Findings { breaches, checked: sends.values().filter(|traces| !traces.names.is_empty()).count() }
}

/// The traces of one send.
#[derive(Default)]
struct Traces<'a> {
    invoked: Option<&'a HistoryLine>,
    /// How many entries of M(r) it became.
    entries: usize,
    /// Its stanza ids, in the log and in what clients were shown.
    names: BTreeSet<&'a str>,
    /// The first line with each stanza id.
    lines: Vec<&'a HistoryLine>,
}

impl<'a> Traces<'a> {
    fn shown(&mut self, stanza_id: &'a str, line: &'a HistoryLine) {
        if self.names.insert(stanza_id) {
            self.lines.push(line);
        }
    }

    fn breach(&self, send: &str) -> Option<Breach> {
        let several = self.entries > 1 || self.names.len() > 1;
        let names: Vec<&str> = self.names.iter().copied().collect();
        let what = || format!("{send} was sent once and is {} entries, seen as {}", self.entries, names.join(", "));
        let proof: Vec<&HistoryLine> = self.invoked.into_iter().chain(self.lines.iter().copied()).collect();
        several.then(|| Breach::new(what(), &proof))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::{committed, history};

    #[test]
    fn once_or_never_passes() {
        let history = history("A invoke s1\nA received 1 s1\nB received 1 s1\nA invoke s2\nA unknown s2");
        assert_eq!(in_room(&history, &committed("1:s1")), InvariantVerdict::Pass { checked: 1 });
        assert_eq!(in_room(&history, &committed("1:s1 2:s2")), InvariantVerdict::Pass { checked: 2 });
    }

    #[test]
    fn a_send_that_is_two_entries_fails() {
        let history = history("A invoke s1\nA received 1 s1");
        let InvariantVerdict::Fail(breaches) = in_room(&history, &committed("1:s1 2:s1")) else { panic!("it passes") };
        assert_eq!(breaches[0].what, "s1 was sent once and is 2 entries, seen as 1, 2");
        assert_eq!(breaches[0].proof, history.lines);
        assert!(!in_room(&history, &committed("1:s1 1:s1")).passed());
    }

    #[test]
    fn a_send_that_is_shown_under_two_names_fails() {
        let history = history("A invoke s1\nA received 1 s1\nB received 2 s1");
        let InvariantVerdict::Fail(breaches) = in_room(&history, &committed("1:s1")) else { panic!("it passes") };
        assert_eq!(breaches[0].proof, history.lines);
    }

    #[test]
    fn a_send_that_is_never_seen_tests_nothing() {
        let history = history("A invoke s1\nA unknown s1");
        assert!(matches!(in_room(&history, &committed("")), InvariantVerdict::Untested(_)));
    }
}
