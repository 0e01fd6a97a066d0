//! A room's own limits erase what they have hidden for a whole wait.
//!
//! Only the archive knows which messages the limits hide. So the home asks it from time to time, and logs the answer with the
//! time. When that time is due, it asks again, and erases what both answers cover.

use std::sync::Arc;

use conclave_xmpp::Timestamp;

use crate::archive::{Archived, Joined, MessageSource, Retention, older_part, place_of};
use crate::change::{Change, Entry};
use crate::clock::ClockTime;
use crate::clock_gaps::ClockGaps;
use crate::config::RoomConfig;
use crate::effect::Effect;
use crate::features::{history, retention};
use crate::planted::{self, Bug};
use crate::room::{Room, RoomState};

/// The maximum number of waiting ranges in a room. They are spread over the wait, so an erasure is late by a hundredth of it.
const WAITING_MAX: u64 = 100;

/// The oldest messages of a room, by the log index of the last one. 0 stands for no message.
///
/// A room that has stopped archiving counts the messages of its archive and of its history apart.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Oldest {
    /// In the live part of the archive. Their copies in the history are included.
    pub archive: u64,
    /// In the older part of the archive.
    pub older: u64,
    /// In the history alone.
    pub history: u64,
}

/// The oldest messages of each part of an archive, as in [`Oldest`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Debug, Default)]
pub struct PartEnds {
    /// In the live part.
    pub live: u64,
    /// In the older part.
    pub older: u64,
}

/// Messages that wait for their erasure.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Waiting {
    /// The messages.
    pub hidden: Oldest,
    /// When the home found them hidden.
    pub since: ClockTime,
}

/// What a room's limits have erased, and what they are about to erase.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Trimming {
    /// It never shrinks.
    pub erased: Oldest,
    /// The oldest first.
    pub waiting: Vec<Waiting>,
    /// The room's limit of messages when the home last found those hidden; 0 without such a limit, or if none wait.
    pub messages_max: u32,
}

/// Asks which messages a room's limits hide at one moment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HiddenQuery {
    /// The archive to ask. `None` if the query needs none.
    pub archive: Option<u64>,
    retention: Retention,
    config: Arc<RoomConfig>,
    /// The last hidden message of the history.
    in_history: u64,
}

/// The wait between hiding and erasing.
pub struct Wait<F> {
    /// The present time.
    pub now: ClockTime,
    /// Its length.
    pub period_ms: u64,
    /// Whether a wait that began at some time is over.
    pub is_due: F,
}

impl Oldest {
    fn in_archive(self) -> PartEnds {
        PartEnds { live: self.archive, older: self.older }
    }

    fn common(self, other: Oldest) -> Oldest {
        Oldest {
            archive: self.archive.min(other.archive),
            older: self.older.min(other.older),
            history: self.history.min(other.history),
        }
    }

    fn union(self, other: Oldest) -> Oldest {
        Oldest {
            archive: self.archive.max(other.archive),
            older: self.older.max(other.older),
            history: self.history.max(other.history),
        }
    }
}

impl Trimming {
    /// The state after the limits were found to hide `hidden`. What has become visible again stops waiting.
    fn after(&self, hidden: Oldest, wait: &Wait<impl Fn(ClockTime) -> bool>) -> Trimming {
        let is_apart = self.waiting.last().is_none_or(|last| last.since.plus(wait.period_ms / WAITING_MAX) <= wait.now);
        let has_room = is_apart && (self.waiting.len() as u64) < WAITING_MAX;
        let newest = has_room.then_some(Waiting { hidden, since: wait.now });

        let mut next = Trimming { erased: self.erased, ..Trimming::default() };
        let mut covered = self.erased;
        for Waiting { hidden: earlier, since } in self.waiting.iter().copied().chain(newest) {
            let still_hidden = if planted::is(Bug::ShownLinesErased) { earlier } else { earlier.common(hidden) };
            if covered.union(still_hidden) == covered {
                continue;
            }
            covered = covered.union(still_hidden);

            if (wait.is_due)(since) {
                next.erased = next.erased.union(still_hidden);
            } else {
                next.waiting.push(Waiting { hidden: still_hidden, since });
            }
        }
        next
    }
}

impl HiddenQuery {
    /// The hidden messages in [both archives](crate::archive::both_archives). `None` while some of their records are missing.
    ///
    /// # Errors
    /// Fails if a source cannot be read.
    pub fn answer<S: MessageSource>(&self, [shown, feed_only]: &[S; 2]) -> Result<Option<PartEnds>, S::Damage> {
        let older = shown.older();
        let joined = Joined::of(shown, older.as_ref(), self.retention)?;

        // Feed-only messages do not count against the limit of messages. They end with their neighbours, or by their age.
        let aside = feed_only.extent(Retention { messages_max: None, ..self.retention })?;

        let live = joined.last_hidden_live().max(aside.after).unwrap_or(0);
        Ok(joined.count().and(Some(PartEnds { live, older: joined.last_hidden_older().unwrap_or(0) })))
    }
}

impl Room {
    /// Whether the room has limits that erase, or messages that wait.
    pub fn may_trim(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| existing.config.limits_erase) || self.waits_since().is_some()
    }

    /// `None` unless the room [may trim](Room::may_trim).
    pub fn hidden_query(&self, now: Timestamp, gaps: &ClockGaps) -> Option<HiddenQuery> {
        let existing = self.existing.as_deref().filter(|_| self.may_trim())?;
        let config = existing.config.clone();
        if !config.limits_erase {
            return Some(HiddenQuery { archive: None, retention: Retention::default(), config, in_history: 0 });
        }

        let retention = retention::of_room(&config, now, gaps);
        Some(HiddenQuery { archive: existing.archive, retention, config, in_history: history::last_hidden(existing, retention) })
    }

    /// The change that follows from the [answer](HiddenQuery::answer) `in_archive`. `None` if nothing changes, or if the answer
    /// is about other limits or another archive.
    pub fn trim(&self, query: &HiddenQuery, in_archive: PartEnds, wait: &Wait<impl Fn(ClockTime) -> bool>) -> Option<Change> {
        let existing = self.existing.as_deref()?;
        let is_other_archive = query.archive.is_some() && query.archive != existing.archive;
        if is_other_archive || existing.config.limits() != query.config.limits() {
            return None;
        }

        let present = existing.trimming.clone().unwrap_or_default();
        let mut next =
            present.after(Oldest { archive: in_archive.live, older: in_archive.older, history: query.in_history }, wait);
        if !next.waiting.is_empty() {
            next.messages_max = existing.config.archive_messages;
        }
        (next != *present).then(|| Change::Trim(Arc::new(next)))
    }

    /// When the oldest of the waiting messages were found hidden.
    pub fn waits_since(&self) -> Option<ClockTime> {
        Some(self.existing.as_deref()?.trimming.as_ref()?.waiting.first()?.since)
    }

    /// How far the archive is erased.
    pub fn trimmed(&self) -> PartEnds {
        self.existing.as_deref().map(RoomState::trimmed).unwrap_or_default()
    }

    /// Call this when another room has erased the archive that this one shares.
    pub fn follow_trim(&mut self, trimmed: PartEnds) {
        if let Some(existing) = self.existing.as_deref_mut() {
            existing.note_trimmed(trimmed);
        }
    }
}

impl RoomState {
    pub(crate) fn trimmed(&self) -> PartEnds {
        self.trimming.as_ref().map(|trimming| trimming.erased.in_archive()).unwrap_or_default()
    }

    pub(crate) fn note_trimmed(&mut self, trimmed: PartEnds) {
        let known = self.trimmed();
        if trimmed.live > known.live || trimmed.older > known.older {
            let erased = &mut Arc::make_mut(self.trimming.get_or_insert_default()).erased;
            *erased = erased.union(Oldest { archive: trimmed.live, older: trimmed.older, history: 0 });
        }
    }
}

/// How many messages of the history are newer than all that wait for their erasure. `None` if the limit of messages tells that.
///
/// The archive counts markers and reactions against the limit. The history lacks them, so its messages reach further back.
pub(crate) fn history_shown(existing: &RoomState) -> Option<u64> {
    let trimming = existing.trimming.as_ref()?;
    let last = trimming.waiting.iter().map(|waiting| waiting.hidden.archive).max()?;

    // A raised limit shows the messages again before the home has followed it.
    let is_still_hidden = (1..=trimming.messages_max).contains(&existing.config.archive_messages);
    is_still_hidden.then(|| existing.history.iter().filter(|message| place_of(&message.stanza_id) > Some(last)).count() as u64)
}

pub(crate) fn apply(room: &mut Room, trimming: &Arc<Trimming>) -> Vec<Effect> {
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let former = existing.trimming.replace(trimming.clone()).unwrap_or_default();
    existing.note_trimmed(former.erased.in_archive());

    if trimming.erased != former.erased {
        let last = trimming.erased.archive.max(trimming.erased.history);
        history::forget(existing, |message| place_of(&message.stanza_id).is_some_and(|index| index <= last));
    }
    Vec::new()
}

/// The wipes that an entry puts into the archive. `room` is the room before the entry.
pub(crate) fn wipes(room: &Room, entry: &Entry) -> Vec<Archived> {
    let (Change::Trim(trimming), Some(id)) = (&entry.change, room.archive()) else { return Vec::new() };
    let (before, after) = (room.trimmed(), trimming.erased.in_archive());

    let wipe = |archive, before: u64, after| {
        // The id of an archive is the log index of its first message.
        let messages = id.max(before + 1)..=after;
        (!messages.is_empty()).then_some(Archived::Trimmed { archive, index: entry.index, time: entry.time, messages })
    };
    wipe(id, before.live, after.live).into_iter().chain(wipe(older_part(id), before.older, after.older)).collect()
}
