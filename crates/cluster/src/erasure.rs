//! Decides when hidden data may be erased: by the mildest rule of the last `undo_hours` (I38). Readers use the present rule.
//!
//! A node samples its limits and its clocks. It keeps each sample for that period of its running time, which is monotonic and summed
//! across starts. A steady clock gives equal samples, so ordinary expiry is punctual. A lowered limit and a jump of a clock both wait.

mod series;
mod stored;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use conclave_meta::Limit;
use conclave_muc::{ClockGaps, ClockTime};
use conclave_xmpp::Timestamp;
use conclave_xmpp::timestamp::{DAY_MS, HOUR_MS};

use crate::planted::{self, Bug};
use series::Series;

/// The sample of the time before a node began to take samples. Any rule may have been in force then.
const UNKNOWN: i64 = i64::MAX;
const NO_LIMIT: i64 = i64::MAX - 1;

/// Samples of a clock that differ by less count as equal. So ordinary expiry is at most this late.
const DRIFT_MS_MAX: i64 = 60_000;

/// A shard's trash holds this many times its share of `rooms_max`. Rooms are not spread evenly, and all may be destroyed at once.
const TRASH_SHARES: u64 = 2;

/// The least number of rooms that a shard's trash holds, however small `rooms_max` is.
const TRASH_ROOMS_MIN: u64 = 64;

/// Something on which erasure depends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Rule {
    /// A setting.
    Limit(Limit),
    /// The wall clock, without its gaps.
    Calendar,
    /// The clock of this shard, as it ages files.
    ShardClock(u16),
    /// The same clock, as it ages the rooms in the trash. Erasing the overdue files must not shorten their wait.
    TrashClock(u16),
    /// The wall clock, as it ages the accounts and groups in the trash.
    TrashCalendar,
}

/// Why hidden data has not been erased yet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum HoldCause {
    /// The node has not had the data for a whole period.
    NewReplica,
    /// A clock has jumped ahead, or the cluster was down.
    Clock,
    /// The limit had this milder value before it was last lowered.
    Lowered(u64),
}

/// A milder rule that is still in force for erasure.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Hold {
    /// What is milder.
    pub cause: HoldCause,
    /// For how much longer it is.
    pub left_ms: u64,
}

/// The samples of one node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct UndoWindow {
    running_ms: u64,
    /// A higher value is milder. A clock's value is how far it is behind the running time.
    series: BTreeMap<Rule, Series>,
}

/// What may be erased in one shard. Each place that erases by a limit asks this.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cutoffs {
    messages: Timestamp,
    files: Option<ClockTime>,
    rooms: Option<ClockTime>,
    /// For how much longer a jump of the clock, or a new replica, keeps `rooms` back.
    rooms_held_ms: u64,
    /// How long ended rooms stay in the trash. 0: they do not get there.
    pub(crate) period_ms: u64,
    pub(crate) trash_bounds: TrashBounds,
}

/// When the accounts and groups in the trash are due.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TrashCalendar {
    /// What the wall clock would show without the jumps of the period.
    steady: Option<Timestamp>,
    /// For how much longer a jump of the clock, or a new node, keeps `steady` back.
    held_ms: u64,
    period_ms: u64,
    now: Timestamp,
}

/// What a shard's trash holds at most: of persistent rooms, and again of temporary ones.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct TrashBounds {
    pub rooms: u64,
    /// For the rooms of one creator that clients have ended.
    pub creator_bytes: u64,
}

/// Messages from before this time may be erased. Only [`Cutoffs`] makes one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Erasable(Timestamp);

impl Rule {
    /// A new node must not exceed its bounds, so it takes those as they are. It lets nothing expire for one period.
    fn begins_unknown(self) -> bool {
        matches!(
            self,
            Rule::Limit(Limit::ArchiveDays | Limit::FilesDays) | Rule::ShardClock(_) | Rule::TrashClock(_) | Rule::TrashCalendar
        )
    }

    /// Whether this clock tells the ages that `limit` bounds.
    fn times(self, limit: Limit) -> bool {
        matches!((self, limit), (Rule::Calendar, Limit::ArchiveDays) | (Rule::ShardClock(_), Limit::FilesDays))
    }
}

impl UndoWindow {
    /// How long the node has run, over all its starts.
    pub fn running_ms(&self) -> u64 {
        self.running_ms
    }

    /// Samples the settings and the wall clock. Returns whether the node must store the window now.
    pub fn sample(&mut self, running_ms: u64, value_of: impl Fn(Limit) -> u64, now: Timestamp, gaps: &ClockGaps) -> bool {
        self.running_ms = self.running_ms.max(running_ms);

        let mut has_changed = false;
        for limit in Limit::ALL {
            has_changed |= self.note(Rule::Limit(limit), sample_of(limit, value_of(limit)));
        }
        has_changed |= self.note(Rule::TrashCalendar, signed(self.running_ms) - signed(now.0));
        self.expire();

        // A gap that a peer or the operator confirms ages all messages at once, like a jump.
        let span_ms = self.mildest(Limit::ArchiveDays).map_or(0, |days| days.saturating_mul(DAY_MS));
        let calendar = gaps.before(now, span_ms).plus(span_ms);
        self.note(Rule::Calendar, signed(self.running_ms) - signed(calendar.0)) | has_changed
    }

    /// Samples the clock of a shard. Returns whether the node must store the window now.
    pub fn sample_shard(&mut self, shard: u16, clock: ClockTime) -> bool {
        let lag = signed(self.running_ms) - signed(clock.0);

        let mut has_changed = false;
        for rule in [Rule::ShardClock(shard), Rule::TrashClock(shard)] {
            // A shard's clock never falls behind. Only a replica does, while it replays its log.
            let lag = self.series.get(&rule).map_or(lag, |series| lag.min(series.newest()));
            has_changed |= self.note(rule, lag);
        }

        self.expire();
        has_changed
    }

    /// The mildest value of a limit within the period. `None` for no limit.
    pub fn mildest(&self, limit: Limit) -> Option<u64> {
        let series = self.series.get(&Rule::Limit(limit))?;
        let value = if planted::is(Bug::LimitErasesAtOnce) { series.newest() } else { series.mildest() };
        u64::try_from(value).ok().filter(|_| value < NO_LIMIT)
    }

    /// How long samples last.
    pub fn period_ms(&self) -> u64 {
        self.mildest(Limit::UndoHours).unwrap_or(0).saturating_mul(HOUR_MS)
    }

    /// What may be erased in `shard`, one of `shards`.
    pub fn cutoffs(&self, shard: u16, shards: u16) -> Cutoffs {
        let period_ms = self.period_ms();
        if period_ms == 0 {
            return Cutoffs::IMMEDIATE;
        }

        let before = |clock: Rule, age_ms: Option<u64>| self.slowest(clock)?.checked_sub(age_ms?);
        let days = |limit| self.mildest(limit).map(|days| days.saturating_mul(DAY_MS));
        let share = |limit| self.mildest(limit).map_or(u64::MAX, |max| max.div_ceil(shards.max(1).into()));
        Cutoffs {
            messages: Timestamp(before(Rule::Calendar, days(Limit::ArchiveDays)).unwrap_or(0)),
            files: before(Rule::ShardClock(shard), days(Limit::FilesDays)).map(ClockTime),
            rooms: before(Rule::TrashClock(shard), Some(period_ms)).map(ClockTime),
            rooms_held_ms: self.held_ms(Rule::TrashClock(shard)),
            period_ms,
            trash_bounds: TrashBounds {
                rooms: share(Limit::RoomsMax).saturating_mul(TRASH_SHARES).max(TRASH_ROOMS_MIN),
                creator_bytes: share(Limit::AccountMemoryBytesMax),
            },
        }
    }

    /// When the accounts and groups in the trash are due, as of `now`.
    pub fn trash_calendar(&self, now: Timestamp) -> TrashCalendar {
        let steady = self.slowest(Rule::TrashCalendar).map(Timestamp);
        TrashCalendar { steady, held_ms: self.held_ms(Rule::TrashCalendar), period_ms: self.period_ms(), now }
    }

    /// Why `limit` erases less than its present value says. Of several causes, this is the one that an operator can undo.
    pub fn hold(&self, limit: Limit) -> Option<Hold> {
        let holds_of = |rule: Rule, series: &Series| {
            // An undo goes back by one value, but the data of the mildest one is erased first.
            let known = Vec::from_iter(series.former().filter(|(value, _)| *value != UNKNOWN));
            let (_, seen_ms) = known.first().copied().or(series.former().next())?;

            let cause = match (rule, known.last()) {
                (_, None) => HoldCause::NewReplica,
                (Rule::Limit(_), Some((NO_LIMIT, _))) => HoldCause::Lowered(0),
                (Rule::Limit(_), Some((former, _))) => HoldCause::Lowered(former.unsigned_abs()),
                _ => HoldCause::Clock,
            };
            Some(Hold { cause, left_ms: self.lasts_ms(seen_ms) })
        };

        let concerned = self.series.iter().filter(|(rule, _)| **rule == Rule::Limit(limit) || rule.times(limit));
        concerned.filter_map(|(rule, series)| holds_of(*rule, series)).max()
    }

    /// Lets `limit` erase by its present value, and by the present time.
    pub fn release(&mut self, limit: Limit) {
        let concerned = self.series.iter_mut().filter(|(rule, _)| **rule == Rule::Limit(limit) || rule.times(limit));
        concerned.for_each(|(_, series)| series.cap(i64::MIN));
        self.expire();
    }

    /// Lets `limit` erase as if it had been no milder than `value`.
    pub fn tighten(&mut self, limit: Limit, value: u64) {
        if let Some(series) = self.series.get_mut(&Rule::Limit(limit)) {
            series.cap(signed(value));
        }
    }

    fn note(&mut self, rule: Rule, value: i64) -> bool {
        let now = self.running_ms;
        let tolerance = if matches!(rule, Rule::Limit(_)) { 0 } else { DRIFT_MS_MAX };
        let first = || Series::of(if rule.begins_unknown() { UNKNOWN } else { value }, now);

        let is_new = !self.series.contains_key(&rule);
        self.series.entry(rule).or_insert_with(first).note(value, tolerance, now) || is_new
    }

    fn expire(&mut self) {
        let now = self.running_ms;
        if let Some(hours) = self.series.get_mut(&Rule::Limit(Limit::UndoHours)) {
            hours.expire(now, |hours| hours.unsigned_abs().saturating_mul(HOUR_MS));
        }

        let period_ms = self.period_ms();
        self.series.retain(|rule, series| {
            if *rule != Rule::Limit(Limit::UndoHours) {
                series.expire(now, |_| period_ms);
            }
            // The replica has moved away.
            now - series.last_seen_ms() <= period_ms.max(HOUR_MS)
        });
    }

    /// For how much longer a former value counts that was in force until `seen_ms`.
    fn lasts_ms(&self, seen_ms: u64) -> u64 {
        (seen_ms + self.period_ms()).saturating_sub(self.running_ms)
    }

    /// For how much longer the mildest former value of `rule` counts.
    fn held_ms(&self, rule: Rule) -> u64 {
        let mildest = self.series.get(&rule).and_then(|series| series.former().next());
        mildest.map_or(0, |(_, seen_ms)| self.lasts_ms(seen_ms))
    }

    /// What a clock would show without the jumps of the period. `None` if that is not known.
    fn slowest(&self, clock: Rule) -> Option<u64> {
        let series = self.series.get(&clock)?;
        let lag = if planted::is(Bug::JumpErasesAtOnce) { series.newest() } else { series.mildest() };
        u64::try_from(signed(self.running_ms).checked_sub(lag)?).ok().filter(|_| lag != UNKNOWN)
    }
}

impl Cutoffs {
    /// Everything is erased as soon as it is hidden, as with `undo_hours = 0`.
    pub const IMMEDIATE: Cutoffs = Cutoffs {
        messages: Timestamp(u64::MAX),
        files: Some(ClockTime(u64::MAX)),
        rooms: Some(ClockTime(u64::MAX)),
        rooms_held_ms: 0,
        period_ms: 0,
        trash_bounds: TrashBounds { rooms: 0, creator_bytes: 0 },
    };

    /// Gives up the hidden messages and files from before these times, because a disk needs their space.
    pub fn under_pressure(self, messages: Option<Timestamp>, files: Option<ClockTime>) -> Cutoffs {
        Cutoffs { messages: self.messages.max(messages.unwrap_or_default()), files: self.files.max(files), ..self }
    }

    /// Which of the messages from before `hidden` may be erased.
    pub fn messages(&self, hidden: Option<Timestamp>) -> Option<Erasable> {
        Some(Erasable(hidden?.min(self.messages))).filter(|before| before.0 > Timestamp(0))
    }

    /// Messages from this time on must stay, even if they are hidden.
    pub fn messages_kept_since(&self) -> Timestamp {
        self.messages
    }

    /// Which of the files that were stored until `hidden` may be erased.
    pub fn files(&self, hidden: Option<ClockTime>) -> Option<ClockTime> {
        hidden.min(self.files)
    }

    /// Whether a room that has been in the trash `since` then may be erased at `now`.
    pub(crate) fn is_due(&self, since: ClockTime, now: ClockTime) -> bool {
        Some(since) <= self.rooms && since.plus(self.period_ms) <= now
    }

    /// How long it takes until such a room is due, at the least.
    pub(crate) fn left_ms(&self, since: ClockTime, now: ClockTime) -> u64 {
        let by_clock = since.plus(self.period_ms).0.saturating_sub(now.0);
        let by_cutoff = self.rooms.map_or(u64::MAX, |cutoff| since.0.saturating_sub(cutoff.0));
        by_clock.max(by_cutoff.min(self.rooms_held_ms))
    }
}

impl TrashCalendar {
    /// Whether what has been in the trash `since` then may be erased.
    pub fn is_due(&self, since: Timestamp) -> bool {
        let deadline = since.plus(self.period_ms);
        self.period_ms == 0 || (Some(deadline) <= self.steady && deadline <= self.now)
    }

    /// How long it takes until that is due, at the least.
    pub fn left_ms(&self, since: Timestamp) -> u64 {
        let left_at = |time: Timestamp| since.plus(self.period_ms).0.saturating_sub(time.0);
        left_at(self.now).max(self.steady.map_or(u64::MAX, left_at).min(self.held_ms))
    }
}

impl Erasable {
    /// The time of the oldest message that must stay.
    pub fn before(self) -> Timestamp {
        self.0
    }
}

/// Whether `limit` keeps less with the setting `value` than with `former`.
pub fn is_lowered(limit: Limit, former: u64, value: u64) -> bool {
    sample_of(limit, value) < sample_of(limit, former)
}

fn sample_of(limit: Limit, value: u64) -> i64 {
    if value == 0 && limit != Limit::UndoHours { NO_LIMIT } else { signed(value).min(NO_LIMIT) }
}

fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
