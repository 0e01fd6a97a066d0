//! The holder's side of the journal: sends one batch at a time to a standby, and picks another standby after a failure.
//!
//! ```text
//!        hurry, tick, link_broke, no standby          wake
//! idle ───────────────────────────────────────► due ───────► sending ──► confirmed or failed ──► idle
//! ```

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use conclave_meta::{Incarnation, Location};

use super::mirror::Mode;
use super::{Batch, SessionUpdate};

/// The minimum interval between batches. Under load, a batch then has the stanzas of many frames.
const BATCH_EVERY: Duration = Duration::from_millis(2);

/// The interval for replicating changes that are not urgent: the edges' log positions, and the clients' acknowledgements.
pub const LIGHT_EVERY: Duration = Duration::from_secs(1);

/// The lower bound of the timeout for a standby. Within the timeout, the standby must receive the next chunk of a journal batch,
/// or confirm the batch.
const PATIENCE_MIN: Duration = Duration::from_millis(250);

/// The longest time that the holder delays a stanza while it waits for a standby to mirror it. This is long enough to fail over
/// to another standby.
const WITHHELD_MAX: Duration = Duration::from_millis(500);

/// The upper limit of the timeout for a standby's reply. The timeout doubles each time it expires, so that slow links still work.
pub const PATIENCE_MAX: Duration = Duration::from_secs(5);

/// A journal batch of at least this size may get a longer timeout. On a 2 Mbit/s link, such a batch would use up the shortest
/// timeout, `PATIENCE_MIN`.
const LONG_BYTES: usize = 64 * 1024;

/// The pause before the holder looks for a standby again, after it has tried all nodes without success.
const AGAIN_AFTER: Duration = Duration::from_millis(100);

/// Actions for the node or the simulation, which must execute them in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HolderOutput {
    /// Apply this mode to all mirrored sessions.
    SetMode(Mode),
    /// Make a batch, report it with `sending`, and send it. Then call `confirmed` or `failed`.
    Send(NextBatch),
    /// Release what has waited for the batch with this number.
    Release(u64),
    /// Close the stream to the standby.
    Close,
    /// Ask a former standby to drop its copy of the journal.
    Forget {
        /// The former standby.
        node: u32,
        /// The number of a batch that the new standby has.
        number: u64,
    },
}

/// How long the holder keeps a new standby although there is a safer one, which may just have failed. A change sends all sessions
/// again.
const RECONSIDER_AFTER: Duration = Duration::from_secs(10);

/// What speaks against a node as a standby. The earlier fields weigh more.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct StandbyRisk {
    /// It has a bad link or disk.
    pub has_low_score: bool,
    /// It would fail with the holder's machine.
    pub shares_machine: bool,
    /// It would fail with the holder's zone.
    pub shares_zone: bool,
}

impl StandbyRisk {
    /// The risk of a standby at `other` for a holder at `own`.
    pub fn of(own: &Location, other: &Location, has_low_score: bool) -> StandbyRisk {
        StandbyRisk {
            has_low_score,
            shares_machine: own.machine.is_some() && own.machine == other.machine,
            shares_zone: own.zone.is_some() && own.zone == other.zone,
        }
    }
}

/// A batch that is to be made.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NextBatch {
    /// The node that gets the batch.
    pub standby: Incarnation,
    /// The batch's sequence number.
    pub number: u64,
    /// Whether the batch begins a new stream, and so must have the full state of all mirrored sessions.
    pub is_whole: bool,
    told: BTreeMap<u16, u64>,
}

/// Decides when a batch is due, which node gets it, and what clients wait for meanwhile.
#[derive(Debug)]
pub struct HolderDriver {
    stage: Stage,
    mode: Mode,
    candidates: Vec<Incarnation>,
    link: Option<Link>,
    /// The node to which the last batch was sent; 0 to begin again at the first candidate.
    standby: u32,
    /// The nodes that may have a copy of the journal, including the current standby. A node leaves this set once it is told to
    /// drop its copy.
    former: BTreeSet<u32>,
    /// How many standbys have failed in a row.
    failed: usize,
    patience: Duration,
    /// The number of the newest batch.
    number: u64,
    /// The earliest time for the next batch.
    next: Duration,
    /// The earliest time at which the holder leaves a working standby for a safer one.
    reconsider_at: Duration,
    waits_since: Option<Duration>,
    out: VecDeque<HolderOutput>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Idle,
    Due,
    Sending { began: Duration, is_long: bool },
}

#[derive(Debug, Default)]
struct Link {
    standby: Incarnation,
    /// The log index that each shard's edge has delivered, as last sent to the standby.
    told: BTreeMap<u16, u64>,
    /// How long the last batch of at least `LONG_BYTES` took. Only such batches reveal the link's bandwidth.
    long_took: Duration,
}

/// The candidates for the standby of the node `me`, and for the target of its migration: the other live nodes, in cyclic order of
/// their numbers. `living` pairs each live node with whether it is draining. Those are left out, unless all are draining.
pub fn successors(me: u32, living: impl Iterator<Item = (Incarnation, bool)>) -> Vec<Incarnation> {
    let mut others: Vec<_> = living.filter(|(other, _)| other.node != me).collect();
    others.sort_by_key(|(other, _)| (other.node < me, other.node));
    let all_drain = others.iter().all(|(_, drains)| *drains);
    others.into_iter().filter(|(_, drains)| all_drain || !drains).map(|(other, _)| other).collect()
}

/// Puts the safest [`successors`] of the node `me` first. `members` includes the dead nodes, so that a death in the holder's zone
/// does not change the order.
pub fn sort_by_risk(
    successors: &mut [Incarnation],
    me: u32,
    members: impl Iterator<Item = u32>,
    risk: impl Fn(u32) -> StandbyRisk,
) {
    successors.sort_by_cached_key(|successor| risk(successor.node));

    // The nodes of a zone fail together, so each takes another standby.
    let rank_in_zone = members.filter(|node| *node < me && risk(*node).shares_zone).count();
    if let Some(safest) = successors.chunk_by_mut(|one, next| risk(one.node) == risk(next.node)).next() {
        safest.rotate_left(rank_in_zone % safest.len());
    }
}

impl NextBatch {
    /// Makes the batch. `positions` has the last log index that each edge has delivered, in the order of the shards.
    pub fn with(&self, pages: Vec<(u64, Option<SessionUpdate>)>, positions: impl Iterator<Item = u64>) -> Batch {
        Batch { number: self.number, positions: moved(&self.told, positions).collect(), pages }
    }
}

impl Default for HolderDriver {
    fn default() -> HolderDriver {
        HolderDriver {
            stage: Stage::Idle,
            mode: Mode::Alone,
            candidates: Vec::new(),
            link: None,
            standby: 0,
            former: BTreeSet::new(),
            failed: 0,
            patience: PATIENCE_MIN,
            number: 0,
            next: Duration::ZERO,
            reconsider_at: Duration::ZERO,
            waits_since: None,
            out: VecDeque::new(),
        }
    }
}

impl HolderDriver {
    /// The next output for the caller to execute.
    pub fn next_output(&mut self) -> Option<HolderOutput> {
        self.out.pop_front()
    }

    /// When the caller must call `wake` next; `None` if nothing is due.
    pub fn deadline(&self) -> Option<Duration> {
        match self.stage {
            Stage::Idle => None,
            Stage::Due => Some(self.next),
            Stage::Sending { .. } => self.waits_since.filter(|_| self.mode != Mode::Late).map(|since| since + WITHHELD_MAX),
        }
    }

    /// Since when batches have waited in vain for a confirmation; `None` if no batch is waiting.
    pub fn waits_since(&self) -> Option<Duration> {
        self.waits_since
    }

    /// Takes the current [`successors`], and whether the journal has sessions. They are ignored while a batch is due or under way,
    /// so call this after each batch, and whenever meta changes.
    pub fn note_candidates(&mut self, candidates: Vec<Incarnation>, has_sessions: bool) {
        if self.stage != Stage::Idle {
            return;
        }

        if self.link.as_ref().is_some_and(|link| !candidates.contains(&link.standby)) {
            self.close();
        }

        self.candidates = candidates;
        if self.candidates.is_empty() {
            self.waits_since = None;
            self.set_mode(Mode::Alone);
        } else if self.mode == Mode::Alone {
            self.set_mode(Mode::Withholding);
        }

        if self.link.is_none() && (has_sessions || !self.former.is_empty()) {
            self.hurry();
        }
    }

    /// Changes to the first candidate if that is safer than the standby. Call this after `note_candidates`, which must have got
    /// the candidates in the order of their `risk`.
    pub fn reconsider(&mut self, risk: impl Fn(u32) -> StandbyRisk, now: Duration) {
        if self.stage != Stage::Idle || self.link.is_none() || now < self.reconsider_at {
            return;
        }

        if self.candidates.first().is_some_and(|first| risk(first.node) < risk(self.standby)) {
            self.standby = 0;
            self.close();
            self.hurry();
        }
    }

    /// Whether `hurry` has an effect now. Until it has, the caller must remember that something is urgent.
    pub fn can_hurry(&self) -> bool {
        self.stage == Stage::Idle && !self.candidates.is_empty()
    }

    /// Makes a batch due, because a client or a task waits for it.
    pub fn hurry(&mut self) {
        if self.can_hurry() {
            self.stage = Stage::Due;
        }
    }

    /// Makes a batch due if a session or the position of an edge has changed. Call this every [`LIGHT_EVERY`] while the journal
    /// has sessions.
    pub fn tick(&mut self, is_touched: bool, positions: impl Iterator<Item = u64>) {
        if self.link.as_ref().is_some_and(|link| is_touched || moved(&link.told, positions).next().is_some()) {
            self.hurry();
        }
    }

    /// Handles the end of the stream to the standby while no batch is under way.
    pub fn link_broke(&mut self) {
        self.close();
        self.hurry();
    }

    /// Does the work that is due at the deadline.
    pub fn wake(&mut self, now: Duration) {
        match self.stage {
            _ if self.deadline().is_none_or(|deadline| now < deadline) => {}
            Stage::Due => self.send(now),
            _ => self.set_mode(Mode::Late),
        }
    }

    /// Notes the batch that was made for `Send`, and its encoded length. Returns the timeout for the standby.
    pub fn sending(&mut self, batch: &Batch, bytes: usize, now: Duration) -> Duration {
        let Some(link) = &mut self.link else { return self.patience };
        let is_long = bytes >= LONG_BYTES;
        link.told.extend(&batch.positions);
        self.stage = Stage::Sending { began: now, is_long };
        self.waits_since.get_or_insert(now);
        if is_long { self.patience.max(4 * link.long_took).min(PATIENCE_MAX) } else { self.patience }
    }

    /// Handles the standby's confirmation of the batch that is under way.
    pub fn confirmed(&mut self, now: Duration) {
        let Stage::Sending { began, is_long } = self.stage else { return };
        let Some(link) = &mut self.link else { return };

        let took = now.saturating_sub(began);
        let number = self.number;
        if is_long {
            link.long_took = took;
        }

        self.stage = Stage::Idle;
        self.failed = 0;
        self.waits_since = None;
        self.patience = (4 * took).clamp(PATIENCE_MIN, PATIENCE_MAX);
        self.out.push_back(HolderOutput::Release(number));

        if took < WITHHELD_MAX {
            self.set_mode(Mode::Withholding);
        }

        let former = self.former.iter().filter(|node| **node != self.standby);
        self.out.extend(former.map(|node| HolderOutput::Forget { node: *node, number }));
        self.former.retain(|node| *node == self.standby);
    }

    /// Handles a batch that was refused, lost with its stream, or not confirmed in time.
    pub fn failed(&mut self, has_timed_out: bool) {
        if has_timed_out {
            self.patience = (2 * self.patience).min(PATIENCE_MAX);
        }

        self.close();
        self.stage = Stage::Idle;
        self.failed += 1;
        if self.failed >= self.candidates.len() {
            self.set_mode(Mode::Late);
            self.next += AGAIN_AFTER;
        }
    }

    fn send(&mut self, now: Duration) {
        let after = self.candidates.iter().position(|candidate| candidate.node == self.standby).map_or(0, |last| last + 1);
        // A batch is due only while there is a candidate.
        let next = self.candidates[after % self.candidates.len()];
        let is_whole = self.link.is_none();
        if is_whole {
            self.reconsider_at = now + RECONSIDER_AFTER;
        }
        let Link { standby, told, .. } = self.link.get_or_insert_with(|| Link { standby: next, ..Link::default() });

        self.stage = Stage::Sending { began: now, is_long: false };
        self.standby = standby.node;
        self.number += 1;
        self.next = now + BATCH_EVERY;
        self.former.insert(standby.node);
        self.out.push_back(HolderOutput::Send(NextBatch {
            standby: *standby,
            number: self.number,
            is_whole,
            told: told.clone(),
        }));
    }

    fn close(&mut self) {
        self.out.extend(self.link.take().map(|_| HolderOutput::Close));
    }

    fn set_mode(&mut self, mode: Mode) {
        if std::mem::replace(&mut self.mode, mode) != mode {
            self.out.push_back(HolderOutput::SetMode(mode));
        }
    }
}

/// The edges' log positions, by shard, that differ from those last sent to the standby.
fn moved(told: &BTreeMap<u16, u64>, positions: impl Iterator<Item = u64>) -> impl Iterator<Item = (u16, u64)> {
    (0..).zip(positions).filter(|(shard, position)| told.get(shard).copied().unwrap_or(0) != *position)
}
