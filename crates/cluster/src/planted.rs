//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[cfg(debug_assertions)]
use conclave_muc::{Affiliation, Change, change::Item};

#[cfg(debug_assertions)]
use crate::{
    home::Output,
    replica::Replica,
    shard::entry::{ShardChange, ShardEntry},
};

/// A bug that can be planted in this crate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// The home takes its proposals for committed.
    AcknowledgeBeforeCommit,
    /// Replicas fold entries that were decided in a former epoch.
    EpochCheckOff,
    /// The home answers without a proof that it still is the home.
    BarrierOff,
    /// Answers and refusals do not wait for entries that were proposed before them.
    RefusalOvertakes,
    /// The home judges a repeated request again, though it is in the log.
    DuplicateCheckOff,
    /// The rules judge the committed state, without the entries in flight.
    JudgedByCommitted,
    /// An edge loses a frame now and then, and takes it for folded.
    FrameDropped,
    /// Replicas keep four frames, and do not say that the others are gone.
    RingTooShort,
    /// An edge is told that it has missed frames for good, though other replicas have them.
    GapPullOff,
    /// A replica assumes that an edge which attends has all frames.
    MissedFramesSkipped,
    /// An edge whose stream to the home ends does not look for the next home.
    HomeClungTo,
    /// Replicas that are not the home do not fold bans. So the next home does not know them.
    #[cfg(debug_assertions)]
    BanUnseen,
    /// The grace of a detached session never ends.
    DetachEndless,
    /// The home ends the grace of a session even if the session has come back.
    ExpireStale,
    /// The home takes a node that lives again for one that never died.
    IncarnationIgnored,
    /// Sessions of nodes that died are not detached.
    GhostSweepOff,
    /// A snapshot has no occupants.
    SnapshotWithoutOccupancy,
    /// A snapshot does not say which requests are in the log.
    SnapshotWithoutRepeats,
    /// A busy shard forgets a request before its client may repeat it at another node.
    RepeatsForgotten,
    /// The home takes requests from a node that has their session no more.
    FormerNodeHeard,
    /// The answer to a presence probe leaves after the next entry, which may take that presence back.
    ProbeOvertaken,
    /// A resumption does not clear the note that a session has left messages untaken.
    UntakenAfterResume,
    /// A crowded session is refused the messages of a page one by one.
    PageTorn,
}

/// All bugs, by name.
#[cfg(debug_assertions)]
pub const BUGS: &[(&str, Bug)] = &[
    ("acknowledge-before-commit", Bug::AcknowledgeBeforeCommit),
    ("epoch-check-off", Bug::EpochCheckOff),
    ("barrier-off", Bug::BarrierOff),
    ("refusal-overtakes", Bug::RefusalOvertakes),
    ("duplicate-check-off", Bug::DuplicateCheckOff),
    ("judged-by-committed", Bug::JudgedByCommitted),
    ("frame-dropped", Bug::FrameDropped),
    ("ring-too-short", Bug::RingTooShort),
    ("gap-pull-off", Bug::GapPullOff),
    ("missed-frames-skipped", Bug::MissedFramesSkipped),
    ("home-clung-to", Bug::HomeClungTo),
    ("ban-unseen", Bug::BanUnseen),
    ("detach-endless", Bug::DetachEndless),
    ("expire-stale", Bug::ExpireStale),
    ("incarnation-ignored", Bug::IncarnationIgnored),
    ("ghost-sweep-off", Bug::GhostSweepOff),
    ("snapshot-without-occupancy", Bug::SnapshotWithoutOccupancy),
    ("snapshot-without-repeats", Bug::SnapshotWithoutRepeats),
    ("repeats-forgotten", Bug::RepeatsForgotten),
    ("former-node-heard", Bug::FormerNodeHeard),
    ("probe-overtaken", Bug::ProbeOvertaken),
    ("untaken-after-resume", Bug::UntakenAfterResume),
    ("page-torn", Bug::PageTorn),
];

/// Every Nth frame is lost.
#[cfg(debug_assertions)]
const FRAME_LOST_EVERY: usize = 97;

/// Whether this bug is planted. In a release build this is always false, and the compiler drops the code of the bugs.
#[cfg(not(debug_assertions))]
pub(crate) const fn is(_: Bug) -> bool {
    false
}

/// Whether the edge must lose this frame.
#[cfg(not(debug_assertions))]
pub(crate) const fn loses_frame() -> bool {
    is(Bug::FrameDropped)
}

#[cfg(debug_assertions)]
pub use switch::plant;
#[cfg(debug_assertions)]
pub(crate) use switch::{is, loses_frame};

#[cfg(debug_assertions)]
mod switch {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::{BUGS, Bug, FRAME_LOST_EVERY};

    /// The place of the planted bug in `BUGS`, from 1; 0 if there is none.
    static PLANTED: AtomicUsize = AtomicUsize::new(0);

    /// Frames since the bug was planted.
    static FRAMES: AtomicUsize = AtomicUsize::new(0);

    /// Plants the bug of this name in the whole process, instead of the former one. If this crate has no bug of this name, it
    /// plants none and returns false.
    pub fn plant(name: &str) -> bool {
        let place = BUGS.iter().position(|(known, _)| *known == name).map_or(0, |place| place + 1);
        PLANTED.store(place, Ordering::SeqCst);
        FRAMES.store(0, Ordering::SeqCst);
        place > 0
    }

    pub(crate) fn is(bug: Bug) -> bool {
        let place = PLANTED.load(Ordering::Relaxed);
        place.checked_sub(1).and_then(|place| BUGS.get(place)).is_some_and(|(_, planted)| *planted == bug)
    }

    pub(crate) fn loses_frame() -> bool {
        is(Bug::FrameDropped) && FRAMES.fetch_add(1, Ordering::Relaxed) % FRAME_LOST_EVERY == FRAME_LOST_EVERY - 1
    }
}

/// Folds the newest proposals as if they were committed.
#[cfg(debug_assertions)]
pub(crate) fn acknowledge_before_commit(replica: &mut Replica, out: &mut Vec<Output>) {
    if !is(Bug::AcknowledgeBeforeCommit) || replica.serves().is_none() {
        return;
    }
    let proposed = out.iter().rev().filter_map(|output| match output {
        Output::Propose(entry) => Some(entry.clone()),
        _ => None,
    });
    let mut proposed: Vec<Vec<u8>> = proposed.take(replica.in_flight()).collect();
    while let Some(entry) = proposed.pop() {
        let index = replica.shard().applied() + 1;
        // This cannot fail: the home encoded the entry a moment ago.
        let _ = replica.committed(index, &entry, 0, out);
    }
}

/// The entry as a replica folds it. With this bug, replicas that are not the home leave out bans.
#[cfg(debug_assertions)]
pub(crate) fn as_folded(mut entry: ShardEntry, is_home: bool) -> ShardEntry {
    if is(Bug::BanUnseen)
        && !is_home
        && let ShardChange::Room { change: Change::Moderate(moderation), .. } = &mut entry.change
    {
        moderation.items.retain(|item| !matches!(item, Item::Affiliation { affiliation: Affiliation::Outcast, .. }));
    }
    entry
}
