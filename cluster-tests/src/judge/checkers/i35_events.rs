//! I35, events: the backend handles each event of the committed history once and in order, and no other. The feed reports each gap,
//! and only a full disk or expiry may cause one. The occupants that follow from the events are those that the room lists.

mod expected;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use self::expected::Expected;
use super::logged_settings;
use crate::judge::evidence::{Evidence, Order};
use crate::judge::{BackendEvent, Breach, HistoryLine, InvariantVerdict, ListedOccupant, Payload};

/// The classes of faults during which a shard may count events without storing them.
const FULL_DISKS: [&str; 3] = ["disk_fills", "disk_full", "FullDisk"];

/// Without faults, an entry is committed within this time after its decision, in microseconds.
const COMMITTED_WITHIN: u64 = 5_000_000;

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    if evidence.backend.is_empty() {
        return InvariantVerdict::Untested("there was no backend".to_owned());
    }

    if let Err(breach) = evidence.orders.keys().try_for_each(|shard| logged_settings::check(evidence, *shard)) {
        return InvariantVerdict::Fail(vec![breach]);
    }

    let mut feeds: BTreeMap<u16, Feed<'_>> =
        evidence.orders.iter().map(|(shard, order)| (*shard, Feed::new(evidence, *shard, order))).collect();
    for &(line, event) in &evidence.backend {
        // All later events would differ too, so the first breach ends the check.
        if let Err(breach) = take(evidence, &mut feeds, line, event) {
            return InvariantVerdict::Fail(vec![breach]);
        }
    }

    if !matches!(evidence.backend.last(), Some((_, BackendEvent::CaughtUp { .. }))) {
        return InvariantVerdict::Inconclusive("the backend did not read the feed to its end".to_owned());
    }
    let checked = feeds.values().map(|feed| feed.matched.len()).sum();
    InvariantVerdict::of(Vec::new(), checked, "no room had an event")
}

fn take(
    evidence: &Evidence<'_>,
    feeds: &mut BTreeMap<u16, Feed<'_>>,
    line: &HistoryLine,
    event: &BackendEvent,
) -> Result<(), Breach> {
    match event {
        BackendEvent::Handled { payload } => {
            let shard = payload.data["shard"].as_u64().or(id_part(payload, 0));
            let feed = shard.and_then(|shard| u16::try_from(shard).ok()).and_then(|shard| feeds.get_mut(&shard));
            feed.ok_or_else(|| Breach::new("an event is of no shard in the journal".to_owned(), &[line]))?.handle(line, payload)
        }
        BackendEvent::CaughtUp { since } => feeds.values().try_for_each(|feed| feed.check_end(line, *since)),
        BackendEvent::Listed { of, occupants } => {
            let feed = evidence.rooms.get(of.as_str()).and_then(|room| feeds.get_mut(&room.shard?));
            feed.map_or(Ok(()), |feed| feed.check_occupants(line, of, occupants))
        }
        BackendEvent::Expired { shard, through } => {
            feeds.entry(*shard).and_modify(|feed| feed.expired = feed.expired.max(*through));
            Ok(())
        }
        BackendEvent::Configured { .. }
        | BackendEvent::Set { .. }
        | BackendEvent::InForce { .. }
        | BackendEvent::Answered { .. }
        | BackendEvent::Retried { .. } => Ok(()),
    }
}

fn id_part(payload: &Payload, part: usize) -> Option<u64> {
    payload.id.split('-').nth(part)?.parse().ok()
}

/// How far the backend has come with one shard.
struct Feed<'a> {
    shard: u16,
    order: &'a Order,
    expected: Vec<Expected<'a>>,
    /// How many of the expected events were handled, or reported as lost.
    position: usize,
    /// The positions of the handled ones.
    matched: BTreeSet<usize>,
    last_number: u64,
    may_lose: bool,
    /// Some replica lacks the records up to this log index.
    expired: u64,
    /// The rooms that were listed since the last gap or change of kinds; `None` before the first one.
    listed_again: Option<BTreeSet<String>>,
    /// By room, as the handled events tell.
    occupants: BTreeMap<String, BTreeSet<ListedOccupant>>,
}

impl<'a> Feed<'a> {
    fn new(evidence: &Evidence<'a>, shard: u16, order: &'a Order) -> Feed<'a> {
        Feed {
            shard,
            order,
            expected: expected::of_shard(evidence, shard),
            position: 0,
            matched: BTreeSet::new(),
            last_number: 0,
            may_lose: evidence.troubles.iter().any(|trouble| FULL_DISKS.contains(&trouble.class)),
            expired: 0,
            listed_again: None,
            occupants: BTreeMap::new(),
        }
    }

    fn breach(&self, what: &str, line: &HistoryLine) -> Breach {
        let breach = Breach::new(format!("the feed of shard {} {what}", self.shard), &[line]);
        match self.expected.get(self.position) {
            Some(next) => breach.with(&[next.entry]).recorded(&[&(next.kind, &next.data)]),
            None => breach,
        }
    }

    fn handle(&mut self, line: &HistoryLine, payload: &Payload) -> Result<(), Breach> {
        let is_expected = self.expected.get(self.position).is_some_and(|next| next.kind == payload.kind);
        let handled = match payload.kind.as_str() {
            "events.reset" => Err("is reset, although history did not go back".to_owned()),
            "events.lost" => self.skip(payload),
            "events.changed" if is_expected => {
                self.listed_again = Some(BTreeSet::new());
                self.count(id_part(payload, 1)).and_then(|()| self.compare(line, payload))
            }
            "events.changed" if self.position > 0 => Err("changes its kinds, although nobody has set them".to_owned()),
            "events.changed" => self.count(id_part(payload, 1)),
            _ => self.count(id_part(payload, 1)).and_then(|()| self.compare(line, payload)),
        };
        handled.map_err(|what| self.breach(&what, line))
    }

    fn count(&mut self, number: Option<u64>) -> Result<(), String> {
        let number = number.ok_or("has an event without a number")?;
        if number != self.last_number + 1 {
            return Err(format!("goes from number {} to {number}", self.last_number));
        }

        self.last_number = number;
        Ok(())
    }

    fn skip(&mut self, gap: &Payload) -> Result<(), String> {
        self.count(gap.data["first"].as_u64())?;

        let last = gap.data["last"].as_u64().filter(|last| *last >= self.last_number).ok_or("reports an empty gap")?;
        let end = self.position + (last - self.last_number + 1) as usize;
        let lost = self.expected.get(self.position..end).ok_or("loses more events than the log has")?;
        let unexpired = &lost[lost.partition_point(|event| event.entry.index <= self.expired)..];
        if !unexpired.is_empty() && !self.may_lose {
            return Err("loses events, although no disk was full".to_owned());
        }
        if unexpired.iter().any(|event| event.kind == "message.sent") {
            return Err("loses the event of an archived message".to_owned());
        }

        self.listed_again = Some(BTreeSet::new());
        self.position = end;
        self.last_number = last;
        Ok(())
    }

    /// The events of one entry may come in any order.
    fn compare(&mut self, line: &HistoryLine, payload: &Payload) -> Result<(), String> {
        let next = self.expected.get(self.position).ok_or_else(|| format!("has an uncommitted {}", payload.kind))?;
        let first = self.expected.partition_point(|event| event.entry.index < next.entry.index);
        let end = self.expected.partition_point(|event| event.entry.index <= next.entry.index);

        let committed = self.order.possibly_at(line.at);
        let mut open = (first..end).filter(|position| !self.matched.contains(position));
        let Some(found) = open.find(|position| self.expected[*position].matches(payload, committed)) else {
            return Err(format!("has a {} that is not the {} of entry {}", payload.kind, next.kind, next.entry.index));
        };

        self.matched.insert(found);
        self.position += 1;
        self.track_occupants(payload);
        Ok(())
    }

    fn track_occupants(&mut self, payload: &Payload) {
        let occupants = self.occupants.entry(payload.room.clone().unwrap_or_default()).or_default();
        if payload.kind == "room.destroyed" {
            occupants.clear();
        }
        let Ok(occupant) = ListedOccupant::deserialize(&payload.data) else { return };

        occupants.retain(|other| other.nick != occupant.nick && payload.data["previous_nick"] != other.nick);
        if payload.kind != "occupant.left" {
            occupants.insert(occupant);
        }
    }

    fn check_end(&self, line: &HistoryLine, since: u64) -> Result<(), Breach> {
        let due = self.order.due_at(since.saturating_sub(COMMITTED_WITHIN)).max(self.order.surely_at(since));
        match self.expected.get(self.position).filter(|next| next.entry.index <= due) {
            Some(next) => Err(self.breach(&format!("ends before the {} of entry {}", next.kind, next.entry.index), line)),
            None => Ok(()),
        }
    }

    /// After a gap or a change of kinds, the backend goes on from its next list.
    fn check_occupants(&mut self, line: &HistoryLine, room: &str, listed: &BTreeSet<ListedOccupant>) -> Result<(), Breach> {
        let tracked = self.occupants.insert(room.to_owned(), listed.clone()).unwrap_or_default();
        let is_outdated = self.listed_again.as_mut().is_some_and(|rooms| rooms.insert(room.to_owned()));
        if is_outdated || tracked == *listed {
            return Ok(());
        }
        Err(Breach::new(format!("{room} lists other occupants than its events tell"), &[line]).recorded(&[&tracked]))
    }
}
