//! Chooses this node's time by the rules of [`conclave_cluster::clocks`], and saves the time to disk for the node's next start.

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicI64, Ordering};

use conclave_cluster::clocks::{self, Clocks};
use conclave_muc::ClockGaps;
use conclave_raft::directory::{DEFAULT_MODE, Durability, replace_file};
use conclave_xmpp::Timestamp;
use tokio::sync::watch;
use tracing::{debug, warn};

use crate::locks::Locked;
use crate::ticks;

/// The text file in the data directory in which the node regularly saves the current time. At startup, the node checks its system
/// clock against that time. Without the file, it trusts the clock. Each further line has the start and end of a clock gap.
pub const FILE: &str = "time";

/// How often the node saves its time to disk, in milliseconds. If the system clock looks wrong after a restart, the node
/// continues from the saved time. The node's time then lags by the downtime plus at most this interval.
const SAVE_EVERY_MS: u64 = 60_000;

/// The clock offsets of the peers that have answered.
pub(super) struct PeerOffsets {
    pub settled: Vec<i64>,
    /// See [`Clocks::is_new`].
    pub new: Vec<i64>,
}

pub(super) struct Time {
    clocks: Mutex<Clocks>,
    pub gaps: watch::Sender<ClockGaps>,
    file: PathBuf,
    saved_ms: AtomicI64,
}

impl Time {
    pub fn start(dir: &Path) -> Time {
        let file = dir.join(FILE);
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let times: Vec<Timestamp> = text.split_whitespace().map_while(Timestamp::parse).collect();
        if times.is_empty() && file.exists() {
            warn!("cannot read a time from {}; trusting the system clock", file.display());
        }
        let mut gaps = ClockGaps::default();
        times.get(1..).unwrap_or_default().as_chunks().0.iter().for_each(|&[start, end]| gaps.add(start..end));
        let saved = times.first().and_then(|time| i64::try_from(time.0).ok()).map(|time| time - ticks::monotonic_ms());
        let clocks = Clocks::start(ticks::system_offset(), saved);
        ticks::choose_offset(clocks.used());
        if let Some(downtime) = saved.and_then(|saved| clocks::gap(saved, clocks.used(), ticks::monotonic_ms())) {
            gaps.add(downtime);
        }
        Time { clocks: Mutex::new(clocks), gaps: watch::Sender::new(gaps), file, saved_ms: AtomicI64::new(0) }
    }

    /// Edits the gaps. If they change, tells the shards and makes a save due. The caller holds the lock on `clocks`.
    fn edit_gaps<T>(&self, edit: impl FnOnce(&mut ClockGaps) -> T) -> T {
        let mut gaps = self.gaps.borrow().clone();
        let result = edit(&mut gaps);
        if gaps != *self.gaps.borrow() {
            self.gaps.send_replace(gaps);
            self.saved_ms.store(0, Ordering::Relaxed);
        }
        result
    }

    /// The time that this node reports to the others, in milliseconds since 1970.
    pub fn opinion_ms(&self) -> i64 {
        self.clocks.locked().opinion().saturating_add(ticks::monotonic_ms())
    }

    /// See [`Clocks::is_new`].
    pub fn is_new(&self) -> bool {
        self.clocks.locked().is_new()
    }

    /// Whether a majority of the cluster's nodes agrees with the time that this node reports. `members` is the number of nodes,
    /// including this one.
    pub fn is_confirmed(&self, PeerOffsets { settled: others, .. }: &PeerOffsets, members: usize) -> bool {
        let own = self.clocks.locked().opinion();
        2 * (1 + others.iter().filter(|other| clocks::agree(own, **other)).count()) > members
    }

    /// Chooses the node's time, given the clock offsets of the other nodes. Returns an alarm text if the chosen time disagrees
    /// with the system clock.
    pub fn compare(&self, peers: &PeerOffsets, members: usize) -> Option<String> {
        let (mut clocks, wall) = (self.clocks.locked(), ticks::system_offset());

        // A new cluster has only new clocks to choose from.
        let others = if clocks.is_new() && peers.settled.is_empty() { &peers.new } else { &peers.settled };
        clocks.join(&peers.settled, &peers.new, members);

        let before = clocks.opinion();
        clocks.compare(wall, others, members);
        if let Some(used) = self.edit_gaps(|gaps| clocks.track_gaps(gaps, before, others, ticks::monotonic_ms())) {
            ticks::choose_offset(used);
        }
        if clocks::agree(wall, clocks.used()) {
            let dispute =
                "the system clock differs from another node's, and no majority decides. Synchronise the clocks of all nodes";
            return clocks.is_disputed(others, members).then(|| dispute.to_owned());
        }
        let (off, side) = (in_words(wall.abs_diff(clocks.used())), if wall > clocks.used() { "ahead" } else { "behind" });
        let advice = if clocks.has_jumped() {
            "Correct it. If all system clocks are right, run `conclave cluster repair-time --accept-clocks`"
        } else {
            "Synchronise the clocks of all nodes"
        };
        Some(format!("the system clock is {off} {side}, so the node ignores it. {advice}"))
    }

    /// Whether the node ignores its system clock because of a jump.
    pub fn has_jumped(&self) -> bool {
        self.clocks.locked().has_jumped()
    }

    /// Trusts the system clock from now on. Returns whether it had an unconfirmed jump or gap.
    pub fn accept(&self) -> bool {
        let mut clocks = self.clocks.locked();
        let has_jumped = clocks.has_jumped();
        clocks.accept(ticks::system_offset());
        self.edit_gaps(|gaps| gaps.confirm_until(clocks::date(clocks.opinion(), ticks::monotonic_ms()))) || has_jumped
    }

    /// Saves the current time to the file every `SAVE_EVERY_MS`. A failed write leaves an older time there. That is harmless: at
    /// its next start, the node merely overestimates its downtime. A node that `is_alone` syncs the file, because nothing else
    /// could check its clock after a power loss. A new node saves nothing, or its next start would trust its unchecked clock.
    pub async fn save_if_due(&self, is_alone: bool) {
        let now = ticks::wall_clock();
        let now_ms = i64::try_from(now.0).unwrap_or(i64::MAX);
        if now_ms.abs_diff(self.saved_ms.load(Ordering::Relaxed)) < SAVE_EVERY_MS || self.is_new() {
            return;
        }
        self.saved_ms.store(now_ms, Ordering::Relaxed);
        let file = self.file.clone();
        let gaps: String = self.gaps.borrow().as_slice().iter().map(|gap| format!("{} {}\n", gap.start, gap.end)).collect();
        let text = format!("{now}\n{gaps}");

        let durability = if is_alone { Durability::Synced } else { Durability::Unsynced };
        let save = move || replace_file(&file, text.as_bytes(), DEFAULT_MODE, durability);
        if let Ok(Err(cause)) = tokio::task::spawn_blocking(save).await {
            debug!("cannot save the time in {}: {cause}", self.file.display());
        }
    }
}

fn in_words(ms: u64) -> String {
    let units = [(86_400_000, "days"), (3_600_000, "hours"), (60_000, "minutes")];
    let (length, unit) = units.into_iter().find(|(length, _)| ms >= 2 * length).unwrap_or((1000, "seconds"));
    format!("{} {unit}", (ms + length / 2) / length)
}
