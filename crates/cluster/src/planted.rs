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
#[cfg(debug_assertions)]
pub use switch::names;

switch::bugs! {
    enum Bug {
        /// Planted bug: the archive of a temporary room ends with its last occupant.
        TemporaryRoomErased = "temporary-room-erased",
        /// Planted bug: the home treats its proposals as committed before Raft has committed them.
        AcknowledgeBeforeCommit = "acknowledge-before-commit",
        /// Planted bug: the home sends a page of an archive although the room was destroyed during the read.
        EndedArchiveRead = "ended-archive-read",
        /// Planted bug: a lowered limit erases at once.
        LimitErasesAtOnce = "limit-erases-at-once",
        /// Planted bug: what a jump of a clock makes expire is erased at once.
        JumpErasesAtOnce = "jump-erases-at-once",
        /// Planted bug: the home ends a file as soon as it is hidden.
        HiddenFilesEnded = "hidden-files-ended",
        /// Planted bug: the home trims the history of a room as soon as it is hidden.
        HiddenHistoryTrimmed = "hidden-history-trimmed",
        /// Planted bug: an undelivered direct message expires with the archive.
        UndeliveredExpires = "undelivered-expires",
        /// Planted bug: the end of a tombstone erases the archive that it kept.
        KeptArchiveErased = "kept-archive-erased",
        /// Planted bug: the archive of a room in the trash is wiped.
        TrashedArchiveWiped = "trashed-archive-wiped",
        /// Planted bug: a room in the trash keeps the rights of a deleted account.
        TrashKeepsRights = "trash-keeps-rights",
        /// Planted bug: replicas apply entries that were decided in a former epoch.
        EpochCheckOff = "epoch-check-off",
        /// Planted bug: the home answers without a barrier, although it may no longer be the leader.
        BarrierOff = "barrier-off",
        /// Planted bug: an edge delivers what a blocked occupant sends to one session.
        BlockedOccupantHeard = "blocked-occupant-heard",
        /// Planted bug: a session that moves catches up on the private messages of a blocked occupant.
        BlockedOccupantReplayed = "blocked-occupant-replayed",
        /// Planted bug: the home sends answers and refusals without waiting for earlier proposals to commit.
        RefusalOvertakes = "refusal-overtakes",
        /// Planted bug: the home decides a retried request again, although it is already in the log.
        DuplicateCheckOff = "duplicate-check-off",
        /// Planted bug: the home ignores the entries in flight when it decides a request.
        JudgedByCommitted = "judged-by-committed",
        /// Planted bug: an edge sometimes drops a frame, but counts it as applied.
        FrameDropped = "frame-dropped",
        /// Planted bug: an edge sometimes delivers the messages of a frame twice.
        FrameDoubled = "frame-doubled",
        /// Planted bug: a ring keeps only four frames, and does not report that older frames are missing.
        RingTooShort = "ring-too-short",
        /// Planted bug: an edge is told that its missed frames are lost, although other replicas still have them.
        GapPullOff = "gap-pull-off",
        /// Planted bug: a replica assumes that a subscribing edge has missed no frames.
        MissedFramesSkipped = "missed-frames-skipped",
        /// Planted bug: after losing its stream to the home, an edge does not look for the next home.
        HomeClungTo = "home-clung-to",
        /// Planted bug: only the home applies bans, so they are lost in a failover.
        #[cfg(debug_assertions)]
        BanUnseen = "ban-unseen",
        /// Planted bug: the grace period of a detached session never ends.
        DetachEndless = "detach-endless",
        /// Planted bug: the home expires a detached session although the session has come back.
        ExpireStale = "expire-stale",
        /// Planted bug: the home does not detach the sessions of dead nodes.
        GhostSweepOff = "ghost-sweep-off",
        /// Planted bug: a shard's snapshot omits the occupants of its rooms.
        SnapshotWithoutOccupancy = "snapshot-without-occupancy",
        /// Planted bug: a shard's snapshot omits the numbers of logged requests, so the home cannot detect their retries.
        SnapshotWithoutRepeats = "snapshot-without-repeats",
        /// Planted bug: a busy shard forgets a logged request's number too early. The client can still resume at another node and
        /// retry the request.
        RepeatsForgotten = "repeats-forgotten",
        /// Planted bug: a busy shard forgets the requests of a session that is parked for hours after a move.
        SleepersForgotten = "sleepers-forgotten",
        /// Planted bug: the standby does not take over the sessions with push of a dead node.
        PhonesDieWithTheirNode = "phones-die-with-their-node",
        /// Planted bug: the home accepts a session's requests from a node that the session has left.
        FormerNodeHeard = "former-node-heard",
        /// Planted bug: the node acknowledges a client's stanza before the standby has recorded the stanza as handled.
        AcknowledgedUnkept = "acknowledged-unkept",
        /// Planted bug: a stanza is written to the client before the standby has it.
        WrittenUnkept = "written-unkept",
        /// Planted bug: a shard is told to forget request numbers too early, so it cannot detect a client's retries.
        FloorAhead = "floor-ahead",
        /// Planted bug: when a session moves to this node, the edges learn of the session only after its seats have moved.
        DeafAfterMove = "deaf-after-move",
        /// Planted bug: a session that moves to this node gets new stanzas before the older ones that it has missed.
        NewBeforeOld = "new-before-old",
        /// Planted bug: the journal lacks the presences that are held back for an inactive client.
        HeldUnkept = "held-unkept",
        /// Planted bug: a target node takes over parked sessions from a stopping node, but does not mirror them to its standby.
        TargetWithoutStandby = "heir-unkept",
        /// Planted bug: the gateway's lease counts from the home's answer, however late that comes.
        LeaseFromAnswer = "lease-from-answer",
        /// Planted bug: the home answers a presence probe only after the next entry. By then the answer may be stale.
        ProbeOvertaken = "probe-overtaken",
        /// Planted bug: the home bounces a session's messages as undelivered, although the session has been resumed.
        UntakenAfterResume = "untaken-after-resume",
        /// Planted bug: a session with a half-full queue gets only part of an archive page. The edge should refuse the whole
        /// page.
        PageTorn = "page-torn",
        /// Planted bug: the feed skips lost events without a notice.
        GapUnreported = "gap-unreported",
        /// Planted bug: a home logs the backend's settings of its own node, whose replica of meta may lag.
        OldSettingsLogged = "old-settings-logged",
        /// Planted bug: a home follows the groups of its own node, even if the shard has logged a higher revision.
        OldTeamsFollowed = "old-teams-followed",
        /// Planted bug: a guarded request passes when the wait for its verdict times out.
        AllowedAfterTimeout = "allowed-after-timeout",
        /// Planted bug: a home frees a deleted account's name while envelopes to it are under way.
        ClearedEarly = "cleared-early",
        /// Planted bug: the contacts of a deleted account keep their subscriptions with its name.
        ContactsInherited = "contacts-inherited",
        /// Planted bug: a home takes an envelope again, although its number is in the log.
        HeardIgnored = "heard-ignored",
        /// Planted bug: a home confirms envelopes before their entries are committed.
        HeardUnlogged = "heard-unlogged",
        /// Planted bug: the result of a query is made before its barrier, so it can follow a newer push.
        ResultStale = "result-stale",
        /// Planted bug: the gateway passes the stanzas of a sender under a sanction.
        BannedSenderPasses = "banned-sender-passes",
        /// Planted bug: the gateway passes what a remote room relays for a banned address.
        BannedAuthorRelayed = "banned-author-relayed",
        /// Planted bug: the gateway sends stanzas to a banned address.
        BannedReceiverServed = "banned-receiver-served",
        /// Planted bug: a banned address keeps its seats.
        BannedSeatKept = "banned-seat-kept",
    }
}

/// Whether the planted bug makes replicas apply entries to another state than the one that the home decided them against.
/// Assertions that rely on equal states must then pass, so that the bug reaches the checker that it is there to prove.
pub(crate) fn diverges_state() -> bool {
    #[cfg(debug_assertions)]
    if is(Bug::BanUnseen) {
        return true;
    }

    [Bug::AcknowledgeBeforeCommit, Bug::EpochCheckOff, Bug::JudgedByCommitted, Bug::SnapshotWithoutOccupancy].into_iter().any(is)
}

/// Planted bug: with `Bug::FrameDropped`, edges drop one frame in every `FRAME_LOST_EVERY`.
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

/// Planted bug: with `Bug::FrameDropped`, returns true now and then. The edge then drops the current frame.
#[cfg(debug_assertions)]
pub(crate) fn loses_frame() -> bool {
    is(Bug::FrameDropped) && FRAMES.fetch_add(1, Ordering::Relaxed) % FRAME_LOST_EVERY == FRAME_LOST_EVERY - 1
}

#[cfg(not(debug_assertions))]
pub(crate) const fn loses_frame() -> bool {
    is(Bug::FrameDropped)
}

/// Planted bug: with `Bug::FrameDoubled`, returns true for every seventh frame.
pub(crate) fn doubles_frame(index: Option<u64>) -> bool {
    is(Bug::FrameDoubled) && index.is_some_and(|index| index % 7 == 0)
}

/// Planted bug: with `Bug::AcknowledgeBeforeCommit`, applies the proposals in flight as if they were committed.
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

/// Planted bug: with `Bug::BanUnseen`, strips the bans from `entry` on all replicas but the home. Otherwise changes nothing.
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
