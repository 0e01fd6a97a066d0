//! When the entries of a shard were decided and done, by the clock of the history. Clients show both: a home decides a message
//! after the client has sent it, and the message is done before any client is shown it. Entries without such times get limits
//! from those before and after them. The clock of the entries helps only if it fits everything that clients show.

use std::collections::BTreeMap;

use super::{Asked, Room};
use crate::judge::{Deed, Event, LoggedEntry, Run};

/// The precision of the entries' clock, in microseconds. Times of entries are rounded down to it.
const CLOCK_TICK: i64 = 1000;

#[derive(Default)]
pub(crate) struct Order {
    /// Ascending.
    indexes: Vec<u64>,
    /// For each index, the time before which the entry cannot have been decided.
    decided: Vec<u64>,
    /// For each index, the time by which the entry was done; `u64::MAX` if no client was seen to know of it.
    done: Vec<u64>,
    /// Whether the clock of the entries could be used.
    by_clock: bool,
}

/// A span of microseconds.
#[derive(Clone, Copy)]
struct Span {
    from: u64,
    to: u64,
}

impl Order {
    /// The times of all shards in the journal.
    pub fn of_shards(run: &Run, asked: &BTreeMap<&str, Asked<'_>>, rooms: &BTreeMap<&str, Room<'_>>) -> BTreeMap<u16, Order> {
        let shown = first_shown(rooms);
        let known = |entry: &LoggedEntry| span(entry, asked, &shown);
        let offset = offset(run, &known);
        let mut orders: BTreeMap<u16, Order> = BTreeMap::new();
        for entry in &run.journal {
            let order = orders.entry(entry.shard).or_default();
            let span = known(entry).unwrap_or(Span { from: 0, to: u64::MAX });
            order.by_clock = offset.is_some();
            let by_clock = offset.map_or(0, |offset| u64::try_from(entry.microseconds() - offset).unwrap_or(0));
            let before = order.decided.last().copied().unwrap_or(0);
            order.indexes.push(entry.index);
            order.decided.push(before.max(span.from).max(by_clock));
            order.done.push(span.to);
        }
        orders.values_mut().for_each(Order::hand_back);
        orders
    }

    /// An entry was done no later than the entries after it.
    fn hand_back(&mut self) {
        let mut after = u64::MAX;
        for done in self.done.iter_mut().rev() {
            after = after.min(*done);
            *done = after;
        }
    }

    /// The time before which an entry cannot have been decided.
    pub fn decided(&self, index: u64) -> u64 {
        let place = self.indexes.partition_point(|other| *other <= index);
        place.checked_sub(1).map_or(0, |place| self.decided[place])
    }

    /// The time by which an entry was done; `u64::MAX` if no client was seen to know of it.
    pub fn done(&self, index: u64) -> u64 {
        let place = self.indexes.partition_point(|other| *other < index);
        self.done.get(place).copied().unwrap_or(u64::MAX)
    }

    /// The last entry that was surely done at this time; 0 if none was.
    pub fn surely_at(&self, at: u64) -> u64 {
        let place = self.done.partition_point(|done| *done <= at);
        place.checked_sub(1).map_or(0, |place| self.indexes[place])
    }

    /// The last entry before this time that every healthy replica must have some seconds later.
    pub fn due_at(&self, at: u64) -> u64 {
        if self.by_clock { self.possibly_at(at) } else { self.surely_at(at) }
    }

    /// The last entry that may have been done at this time.
    pub fn possibly_at(&self, at: u64) -> u64 {
        let place = self.decided.partition_point(|decided| *decided <= at);
        place.checked_sub(1).map_or(0, |place| self.indexes[place])
    }
}

/// When a client first saw each message, by room and stanza id.
fn first_shown<'a>(rooms: &BTreeMap<&'a str, Room<'a>>) -> BTreeMap<(&'a str, &'a str), u64> {
    let mut shown = BTreeMap::new();
    for room in rooms.values() {
        for line in &room.lines {
            if let Event::Received { stanza_id, .. } = &line.event {
                shown.entry((room.jid, stanza_id.as_str())).or_insert(line.at);
            }
        }
    }
    shown
}

/// The span in which a message or a moderator's retraction was decided and done; none if its sender is not known.
fn span(entry: &LoggedEntry, asked: &BTreeMap<&str, Asked<'_>>, shown: &BTreeMap<(&str, &str), u64>) -> Option<Span> {
    let room = entry.room.as_deref()?;
    let asked = || asked.get(entry.deed.send()?);
    let to = match &entry.deed {
        Deed::Message { stanza_id, .. } => shown.get(&(room, stanza_id.as_str())).copied(),
        // A void entry is not the one that was answered.
        Deed::Retract { .. } if !entry.void => asked()?.answer().and(asked()?.end).map(|end| end.at),
        _ => return None,
    };
    Some(Span { from: asked()?.line.at, to: to.unwrap_or(u64::MAX) })
}

/// How far the clock of the entries is ahead of the history's, at most. None if the run had wrong clocks, or if no constant
/// difference fits all entries.
fn offset(run: &Run, known: &dyn Fn(&LoggedEntry) -> Option<Span>) -> Option<i64> {
    if run.plan.faults.iter().any(|class| class.contains("clock")) {
        return None;
    }
    let (mut least, mut most) = (i64::MIN, i64::MAX);
    for entry in run.journal.iter().filter(|entry| !entry.void) {
        let Some(span) = known(entry) else { continue };
        most = most.min(entry.microseconds().saturating_add(CLOCK_TICK).saturating_sub_unsigned(span.from));
        if span.to != u64::MAX {
            least = least.max(entry.microseconds().saturating_sub_unsigned(span.to));
        }
    }
    (least <= most && most != i64::MAX).then_some(most)
}
