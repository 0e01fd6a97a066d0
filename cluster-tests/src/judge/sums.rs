//! Counts the messages of a run by their outcomes.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::judge::{Act, ActResult, Deed, Event, ResumeOutcome, Run};

/// Counts over a whole run. Counts that need the log are `None` if there is no journal.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize)]
pub struct Sums {
    /// All requests, messages and others.
    pub operations: usize,
    /// Messages to all.
    pub sent: usize,
    /// Messages that the room reflected to their senders.
    pub acknowledged: usize,
    /// Messages that came back as errors.
    pub refused: usize,
    /// Messages whose senders did not learn what became of them.
    pub unknown: usize,
    /// How often a session was shown a message, apart from history.
    pub delivered: usize,
    /// Messages that were reflected to their senders and are in no log.
    pub lost: Option<usize>,
    /// Further entries in the log for a send that has one already, and messages that a session was shown again during one stay.
    /// History does not count, because a client that enters twice is shown it twice.
    pub doubled: usize,
    /// How often a session was shown a message after one that is later in the log, apart from history.
    pub out_of_order: Option<usize>,
    /// How often a session went on after a break, how often it did so at another node, and how often it could not.
    pub resumed: usize,
    pub moved: usize,
    pub not_resumed: usize,
}

impl Sums {
    pub(crate) fn of(run: &Run) -> Sums {
        let mut counting = Counting::new(run);
        for line in &run.history.lines {
            counting.take(&line.session, &line.room, &line.event);
            if let Event::Resumed { from, outcome, .. } = line.event {
                let Sums { resumed, moved, not_resumed, .. } = &mut counting.sums;
                *resumed += usize::from(outcome == ResumeOutcome::Done);
                *moved += usize::from(outcome == ResumeOutcome::Done && from != line.node);
                *not_resumed += usize::from(matches!(outcome, ResumeOutcome::Refused | ResumeOutcome::Unanswered));
            }
        }
        counting.sums
    }
}

struct Counting<'a> {
    sums: Sums,
    /// The index of each message in the log, by room and stanza id.
    places: BTreeMap<(&'a str, &'a str), u64>,
    /// The names of the sends that are messages to all.
    says: BTreeSet<&'a str>,
    /// The messages that each session was shown during its present stay in a room, and the highest index among them.
    stays: BTreeMap<(&'a str, &'a str), (BTreeSet<&'a str>, u64)>,
}

impl<'a> Counting<'a> {
    fn new(run: &'a Run) -> Counting<'a> {
        let mut places = BTreeMap::new();
        let mut entries: BTreeMap<(&str, &str), usize> = BTreeMap::new();
        for entry in run.journal.iter().filter(|entry| !entry.void) {
            let (Some(room), Deed::Message { stanza_id, send, .. }) = (&entry.room, &entry.deed) else { continue };
            places.insert((room.as_str(), stanza_id.as_str()), entry.index);
            send.iter().for_each(|send| *entries.entry((room, send)).or_default() += 1);
        }
        let known = (!run.journal.is_empty()).then_some(0);
        let doubled = entries.values().map(|count| count - 1).sum();
        let sums = Sums { lost: known, out_of_order: known, doubled, ..Sums::default() };
        Counting { sums, places, says: BTreeSet::new(), stays: BTreeMap::new() }
    }

    fn take(&mut self, session: &'a str, room: &'a str, event: &'a Event) {
        match event {
            Event::Invoke { send, act } => {
                self.sums.operations += 1;
                if matches!(act, Act::Say { .. }) {
                    self.sums.sent += 1;
                    self.says.insert(send);
                }
            }
            Event::Ok { send, answer } if self.says.contains(send.as_str()) => {
                self.sums.acknowledged += 1;
                let ActResult::Reflected { stanza_id } = answer else { return };
                let lost = !self.places.contains_key(&(room, stanza_id));
                self.sums.lost = self.sums.lost.map(|before| before + usize::from(lost));
            }
            Event::Refused { send, .. } => self.sums.refused += usize::from(self.says.contains(send.as_str())),
            Event::Unknown { send } => self.sums.unknown += usize::from(self.says.contains(send.as_str())),
            Event::Left { .. } => drop(self.stays.remove(&(session, room))),
            Event::Received { stanza_id, delayed, .. } => self.show((session, room), stanza_id, *delayed),
            _ => {}
        }
    }

    fn show(&mut self, (session, room): (&'a str, &'a str), stanza_id: &'a str, delayed: bool) {
        self.sums.delivered += usize::from(!delayed);
        let (shown, highest) = self.stays.entry((session, room)).or_default();
        if !shown.insert(stanza_id) && !delayed {
            self.sums.doubled += 1;
        }
        let Some(place) = self.places.get(&(room, stanza_id)).copied() else { return };
        let late = usize::from(place < *highest && !delayed);
        *highest = place.max(*highest);
        self.sums.out_of_order = self.sums.out_of_order.map(|before| before + late);
    }
}
