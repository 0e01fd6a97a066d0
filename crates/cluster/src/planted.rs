//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

#[cfg(debug_assertions)]
use std::sync::atomic::{AtomicUsize, Ordering};

#[cfg(debug_assertions)]
use conclave_muc::{Affiliation, Change, change::Item};

#[cfg(debug_assertions)]
use crate::{
    home::HomeOutput,
    replica::Replica,
    shard::entry::{ShardChange, ShardEntry},
};

pub(crate) use switch::is;

switch::bugs! {
    pub enum Bug {
        /// The home treats its proposals as committed before Raft has committed them.
        AcknowledgeBeforeCommit = "acknowledge-before-commit",
        /// Replicas apply entries that were decided in a former epoch.
        EpochCheckOff = "epoch-check-off",
        /// The home answers without a barrier, so it may no longer be the leader.
        BarrierOff = "barrier-off",
        /// Answers and refusals do not wait for entries that were proposed before them.
        RefusalOvertakes = "refusal-overtakes",
        /// The home decides a retried request again, although the request is already in the log.
        DuplicateCheckOff = "duplicate-check-off",
        /// The home decides requests on the committed state, without the entries in flight.
        JudgedByCommitted = "judged-by-committed",
        /// An edge loses a frame now and then, and counts it as applied.
        FrameDropped = "frame-dropped",
        /// A ring keeps only four frames, and does not report that older frames are missing.
        RingTooShort = "ring-too-short",
        /// An edge is told that the frames it missed are lost, although other replicas still have them.
        GapPullOff = "gap-pull-off",
        /// A replica assumes that a subscribing edge has all frames.
        MissedFramesSkipped = "missed-frames-skipped",
        /// An edge whose stream to the home ends does not look for the next home.
        HomeClungTo = "home-clung-to",
        /// Replicas that are not the home do not apply bans, so the next home does not know them.
        #[cfg(debug_assertions)]
        BanUnseen = "ban-unseen",
        /// The grace period of a detached session never ends.
        DetachEndless = "detach-endless",
        /// The home ends the grace period of a session even if the session has come back.
        ExpireStale = "expire-stale",
        /// The home treats a new incarnation of a node as the old one.
        IncarnationIgnored = "incarnation-ignored",
        /// Sessions of nodes that died are not detached.
        GhostSweepOff = "ghost-sweep-off",
        /// A shard's snapshot omits the occupants of its rooms.
        SnapshotWithoutOccupancy = "snapshot-without-occupancy",
        /// A shard's snapshot omits the request numbers by which the home detects retries of logged requests.
        SnapshotWithoutRepeats = "snapshot-without-repeats",
        /// A busy shard forgets a logged request's number too early, while the client can still resume at another node and retry
        /// it.
        RepeatsForgotten = "repeats-forgotten",
        /// The home accepts requests from a node that no longer holds their session.
        FormerNodeHeard = "former-node-heard",
        /// The answer to a presence probe is sent after the next entry, although that entry may make the answer stale.
        ProbeOvertaken = "probe-overtaken",
        /// The home bounces a session's messages as undelivered, even though the session has since been resumed.
        UntakenAfterResume = "untaken-after-resume",
        /// When a session's queue is half full, the edge refuses single messages of an archive page instead of the whole page.
        PageTorn = "page-torn",
    }
}

/// With `Bug::FrameDropped`, edges lose one in this many frames.
#[cfg(debug_assertions)]
const FRAME_LOST_EVERY: usize = 97;

/// The number of frames that edges have received since `Bug::FrameDropped` was planted.
#[cfg(debug_assertions)]
static FRAMES: AtomicUsize = AtomicUsize::new(0);

/// Plants the named bug for the whole process, in place of any earlier bug of this crate. Returns false if the crate has no such
/// bug.
#[cfg(debug_assertions)]
pub fn plant(name: &str) -> bool {
    FRAMES.store(0, Ordering::SeqCst);
    switch::plant(name)
}

/// Whether the planted `Bug::FrameDropped` makes the edge drop the current frame.
#[cfg(debug_assertions)]
pub(crate) fn loses_frame() -> bool {
    is(Bug::FrameDropped) && FRAMES.fetch_add(1, Ordering::Relaxed) % FRAME_LOST_EVERY == FRAME_LOST_EVERY - 1
}

#[cfg(not(debug_assertions))]
pub(crate) const fn loses_frame() -> bool {
    is(Bug::FrameDropped)
}

/// If `Bug::AcknowledgeBeforeCommit` is planted, applies the proposals in flight as if they were committed.
#[cfg(debug_assertions)]
pub(crate) fn acknowledge_before_commit(replica: &mut Replica, out: &mut Vec<HomeOutput>) {
    if !is(Bug::AcknowledgeBeforeCommit) || replica.serves().is_none() {
        return;
    }
    let proposed = out.iter().rev().filter_map(|output| match output {
        HomeOutput::Propose(entry) => Some(entry.clone()),
        _ => None,
    });
    let mut proposed: Vec<Vec<u8>> = proposed.take(replica.in_flight()).collect();
    while let Some(entry) = proposed.pop() {
        let index = replica.shard().applied() + 1;
        // Decoding the entry cannot fail: the home encoded it a moment ago.
        let _ = replica.committed(index, &entry, 0, out);
    }
}

/// The entry as a replica applies it. With `Bug::BanUnseen`, replicas other than the home leave out bans.
#[cfg(debug_assertions)]
pub(crate) fn as_applied(mut entry: ShardEntry, is_home: bool) -> ShardEntry {
    if is(Bug::BanUnseen)
        && !is_home
        && let ShardChange::Room { change: Change::Moderate(moderation), .. } = &mut entry.change
    {
        moderation.items.retain(|item| !matches!(item, Item::Affiliation { affiliation: Affiliation::Outcast, .. }));
    }
    entry
}
