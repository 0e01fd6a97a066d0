//! Compares the departures that a session was shown with those in the log. A session is shown everything in the order of the log.
//! So the messages before and after a farewell tell between which entries the departure must be.

use std::collections::{BTreeMap, BTreeSet};

use super::{Departure, Gone, Presence, Room, Session, Stay, bare};
use crate::judge::{Event, HistoryLine, LoggedEntry};

/// The arrivals and departures of others during one stay, as the session was shown them.
#[derive(Default)]
pub(crate) struct Goodbyes<'r, 'a> {
    /// Each farewell, with the departure that it tells of.
    pub matched: Vec<(&'a HistoryLine, &'r Departure<'a>)>,
    /// Farewells for which the log has no departure.
    pub unfounded: Vec<Unfounded<'a>>,
    /// Departures that the session should have been shown, and was not.
    pub missed: Vec<&'r Departure<'a>>,
    /// Arrivals that the session should have been shown, and was not: the entry and the nick.
    pub unseen: Vec<(&'a LoggedEntry, &'a str)>,
    /// Presences of nicks that nobody had at that time.
    pub phantoms: Vec<(&'a HistoryLine, String)>,
}

/// A farewell at a place where the log has no departure of that nick.
pub(crate) struct Unfounded<'a> {
    pub line: &'a HistoryLine,
    pub nick: String,
    /// The previous farewell of the same nick, if the session was not shown in between that the nick came back.
    pub repeats: Option<&'a HistoryLine>,
}

/// The state while the lines of a stay are read one by one.
struct Walk<'r, 'a> {
    departures: BTreeMap<&'a str, Vec<&'r Departure<'a>>>,
    /// How many departures of each nick come before the present line.
    passed: BTreeMap<&'a str, usize>,
    /// For each presence of a nick, the range of indexes to which it may belong.
    shown: BTreeMap<String, Vec<(u64, u64)>>,
    /// For each nick, the ranges of indexes in which it is taken.
    taken: &'r BTreeMap<&'a str, Vec<(u64, u64)>>,
    /// The last farewell of each nick that was shown to go, and not to come back.
    gone: BTreeMap<String, &'a HistoryLine>,
    /// The entry of the next line has at least this index.
    floor: u64,
    found: Goodbyes<'r, 'a>,
}

/// Compares a stay with the log. Finds nothing if it is not known which entry began the stay.
pub(crate) fn goodbyes<'r, 'a>(room: &'r Room<'a>, session: &Session<'a>, stay: &Stay<'a>) -> Goodbyes<'r, 'a> {
    let Some(first) = stay.entered() else { return Goodbyes::default() };
    let own = room.seating.seats.iter().filter(|seat| seat.jid == session.jid);
    let own: BTreeSet<(u64, &str)> = own.filter_map(|seat| Some((seat.until?.0.index, seat.nick))).collect();
    // A session learns in another way that it leaves itself, or that its own nick changes. When a room is destroyed, all stays
    // end.
    let of_others =
        |departure: &&Departure<'_>| departure.how != Gone::Destroyed && !own.contains(&(departure.entry.index, departure.nick));
    let mut departures: BTreeMap<&str, Vec<&Departure<'_>>> = BTreeMap::new();
    for departure in room.seating.departures.iter().filter(of_others) {
        departures.entry(departure.nick).or_default().push(departure);
    }
    let mut walk = Walk {
        shown: BTreeMap::new(),
        taken: &room.seating.taken,
        departures,
        passed: BTreeMap::new(),
        gone: BTreeMap::new(),
        floor: first + 1,
        found: Goodbyes::default(),
    };
    let ceilings = ceilings(room, stay);
    for ((line, sight), ceiling) in stay.lines.iter().zip(ceilings) {
        match (&line.event, sight) {
            (Event::Received { stanza_id, delayed: false, .. }, _) => {
                walk.floor = walk.floor.max(room.message(stanza_id).map_or(0, |entry| entry.index + 1));
            }
            (_, Some(super::Sight::Presence(presence))) if !presence.is_own() => walk.see(line, presence, ceiling),
            _ => {}
        }
    }
    let arrivals = room.seating.arrivals.iter().filter(|arrival| arrival.2 != bare(session.jid));
    let arrivals = arrivals.filter(|arrival| arrival.0.index > first && arrival.0.index < stay.seen);
    let is_shown = |(entry, nick, _): &(&LoggedEntry, &str, &str)| {
        let spans = walk.shown.get(*nick).map_or(&[][..], Vec::as_slice);
        spans.iter().any(|(from, to)| *from <= entry.index && entry.index < *to)
    };
    walk.found.unseen = arrivals.filter(|arrival| !is_shown(arrival)).map(|(entry, nick, _)| (*entry, *nick)).collect();
    walk.end(bare(session.jid), first, stay.seen)
}

/// For each line, the index of the first message that the session is shown from this line on.
pub(super) fn ceilings(room: &Room<'_>, stay: &Stay<'_>) -> Vec<u64> {
    let mut next = u64::MAX;
    let ceiling = |(line, _): &(&HistoryLine, _)| {
        if let Event::Received { stanza_id, delayed: false, .. } = &line.event {
            next = room.message(stanza_id).map_or(next, |entry| entry.index);
        }
        next
    };
    let mut ceilings: Vec<u64> = stay.lines.iter().rev().map(ceiling).collect();
    ceilings.reverse();
    ceilings
}

impl<'r, 'a> Walk<'r, 'a> {
    fn see(&mut self, line: &'a HistoryLine, presence: &Presence, ceiling: u64) {
        let Some(nick) = presence.nick.as_deref() else { return };
        if !presence.unavailable {
            self.gone.remove(nick);
            self.shown.entry(nick.to_owned()).or_default().push((self.floor, ceiling));
            let spans = self.taken.get(nick).map_or(&[][..], Vec::as_slice);
            if !spans.iter().any(|(from, to)| *from < ceiling && *to >= self.floor) {
                self.found.phantoms.push((line, nick.to_owned()));
            }
            return;
        }
        let repeats = self.gone.insert(nick.to_owned(), line);
        let Some((nick, all)) = self.departures.get_key_value(nick) else {
            self.found.unfounded.push(Unfounded { line, nick: nick.to_owned(), repeats });
            return;
        };
        let passed = self.passed.entry(nick).or_default();
        let next = (*passed..all.len()).find(|at| all[*at].entry.index >= self.floor);
        match next.filter(|at| all[*at].entry.index < ceiling) {
            Some(at) => {
                *passed = at + 1;
                self.floor = self.floor.max(all[at].entry.index);
                self.found.matched.push((line, all[at]));
            }
            None => self.found.unfounded.push(Unfounded { line, nick: (*nick).to_owned(), repeats }),
        }
    }

    /// Finds the departures that the session missed. Those of its own account do not count: they may be its own, and a session is
    /// not always shown these.
    fn end(mut self, own: &str, from: u64, to: u64) -> Goodbyes<'r, 'a> {
        let seen: BTreeSet<(u64, &str)> =
            self.found.matched.iter().map(|(_, departure)| (departure.entry.index, departure.nick)).collect();
        let due =
            |departure: &&&Departure<'_>| departure.bare != own && departure.entry.index > from && departure.entry.index < to;
        let missed = self.departures.values().flatten().filter(due);
        self.found.missed =
            missed.filter(|departure| !seen.contains(&(departure.entry.index, departure.nick))).copied().collect();
        self.found
    }
}
