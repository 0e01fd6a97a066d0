//! The settings of a Raft node.

use std::path::PathBuf;
use std::time::Duration;

use crate::Identity;

/// The arguments of [`crate::RaftNode::open`].
#[derive(Debug, Clone)]
pub struct RaftSettings {
    /// The data directory. It is created if missing, and only one process can use it at a time.
    pub dir: PathBuf,
    /// The node's id and TLS credentials.
    pub identity: Identity,
    /// The heartbeat and election timeouts.
    pub timing: Timing,
    /// The checkpoint intervals and the size limits of the log.
    pub sizes: Sizes,
    /// The command line that runs [`crate::accept_loss`] on this directory. Error messages suggest it to the operator.
    pub accept_loss: String,
}

/// The heartbeat and election timeouts. They must be the same on all nodes.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    /// The heartbeat interval. A leader skips the heartbeat to a replica that has answered within this time.
    pub heartbeat: Duration,
    /// The shortest election timeout; it should be three heartbeat intervals. A follower starts an election when its leader has
    /// been silent for `election_max` plus one election timeout.
    pub election_min: Duration,
    /// Whether a refused connection counts as proof that the leader's process is gone. If so, a follower starts an election as
    /// soon as its reconnect to the leader is refused.
    ///
    /// Turn this off if a refusal can have other causes, such as a firewall that sends resets or an address that moves.
    pub elect_on_death: bool,
    /// The longest election timeout; see [`Timing::election_min`]. It is also the period for which a follower refuses to vote
    /// after each message from its leader.
    pub election_max: Duration,
}

impl Timing {
    /// The time during which no other leader can be elected, counted from a majority's confirmation of the leader. It is 10% less
    /// than `election_max`, to allow for clock drift.
    pub(crate) fn lease(self) -> Duration {
        self.election_max * 9 / 10
    }

    /// The time between two pulses. It is short enough that a lease outlasts two lost pulses in a row.
    pub(crate) fn pulse(self) -> Duration {
        self.election_max * 2 / 7
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(150),
            election_min: Duration::from_millis(450),
            election_max: Duration::from_millis(700),
            elect_on_death: true,
        }
    }
}

/// The checkpoint intervals and the size limits of the log. They may differ between nodes.
#[derive(Debug, Clone, Copy)]
pub struct Sizes {
    /// A group writes a checkpoint after this many entries, if they have `checkpoint_bytes`. After a crash, the group replays at
    /// most twice as much, unless checkpoints have fallen behind.
    pub checkpoint_entries: u64,
    /// Entries below this total size wait for the periodic checkpoint. They are quick to replay, and take little memory.
    pub checkpoint_bytes: usize,
    /// The time between periodic checkpoints. All groups of a node write them at the same moment, to share one disk sync. After a
    /// crash, a group replays at most one interval's entries.
    pub checkpoint_interval: Duration,
    /// How many entries before the last checkpoint stay in the log, whatever their age.
    pub keep_entries: u64,
    /// How long further entries stay in the log for absent replicas, within a limit of bytes. A replica that lacks purged entries
    /// gets a snapshot.
    pub keep_time: Duration,
    /// Whether entries leave the log and its files after a day or two, whatever `keep_entries` says.
    pub expires_daily: bool,
    /// The size of a log segment, in bytes; smaller on a nearly full disk. The log grows and shrinks by whole segments.
    pub segment_bytes: u64,
    /// The size in bytes of the cache of recent log entries. All groups share it, to replicate and apply entries from memory.
    /// Entries that do not fit, or are some seconds old, are read from the log's files.
    pub tail_bytes: usize,
}

impl Sizes {
    /// The default sizes, but `keep_entries` alone decides what stays in the log. A value below the default also sets
    /// `checkpoint_bytes` to 0, because the group purges its log only after a checkpoint. A value above the default also keeps
    /// entries for longer than a day.
    pub fn keeping(keep_entries: u64) -> Sizes {
        let usual = Sizes::default();
        Sizes {
            keep_entries,
            keep_time: Duration::ZERO,
            expires_daily: keep_entries <= usual.keep_entries,
            checkpoint_bytes: if keep_entries < usual.keep_entries { 0 } else { usual.checkpoint_bytes },
            ..usual
        }
    }
}

impl Default for Sizes {
    fn default() -> Self {
        Self {
            checkpoint_entries: 1000,
            checkpoint_bytes: 1024 * 1024,
            checkpoint_interval: Duration::from_secs(10),
            keep_entries: 1000,
            // Long enough to reboot a machine, or to move a pod with its volume.
            keep_time: Duration::from_secs(30 * 60),
            expires_daily: true,
            segment_bytes: 16 * 1024 * 1024,
            tail_bytes: 16 * 1024 * 1024,
        }
    }
}
