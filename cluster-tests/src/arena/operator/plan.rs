//! What an operator does, and what happens to its site. Any step may follow any other, so a plan stays valid as it shrinks.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::fates::FateStep;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Plan {
    pub(super) setup: Setup,
    pub(super) steps: Vec<Step>,
}

#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, Deserialize)]
pub(super) struct Setup {
    pub nodes: u32,
    /// Whether a new replica begins with a snapshot and fetches its archive. Otherwise it replays the whole log.
    pub purges_logs: bool,
    /// Whether the cluster replaces the replicas of a dead node within seconds, or never.
    pub repairs: bool,
    pub has_zones: bool,
    /// Whether a new node takes the address of a lost one, and so succeeds it.
    pub reuses_addresses: bool,
    /// Whether the site has an API, an admin, and data of every kind for wrong names and values to hit.
    #[serde(default)]
    pub has_typos: bool,
    /// Whether the run follows the fates of marked items, and leaves the retention settings at their defaults.
    #[serde(default)]
    pub has_fates: bool,
    /// Whether `rooms_max` is so low that a flood fills the trash.
    #[serde(default)]
    pub has_small_trash: bool,
    /// Whether the uploaded files are in an S3 bucket.
    #[serde(default)]
    pub has_bucket: bool,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Step {
    /// A fault that lasts until `Recover`.
    Impair(Target, Impairment),
    /// A node loses power, and starts again.
    Crash(Target),
    /// All nodes do.
    Blackout,
    /// A site's data takes hours to copy, and that of a run a moment. So the disks refuse downloads until a command has waited.
    DelayDownloads(Download),
    Damage(Damage),
    /// Each volume shrinks until it is nearly full.
    FillDisks {
        seed: u16,
    },
    /// Sets `archive_bytes_max` just above the size of the largest node's archives, or just below.
    LimitArchives {
        evicts: bool,
    },
    SetReplicas(u8),
    Add {
        small_disk: bool,
    },
    Remove {
        target: Target,
        waits: bool,
    },
    CancelRemoval,
    Drain(Target),
    /// Stops a node if the check agrees.
    Stop(Target, Check, Purpose),
    Roll,
    Upgrade,
    Verify,
    BackUp,
    /// Restores the last backup onto as many empty nodes as the cluster has. Without a backup, it first makes one.
    Restore,
    Salvage,
    /// Copies of the running machines run for a while, at other addresses.
    StartClones,
    Mistake(Mistake),
    Typo(Typo),
    /// The time server of all machines is a year ahead for a while.
    WrongClocks {
        adds_node: bool,
    },
    Retract {
        shard: u16,
    },
    Upload {
        shard: u16,
    },
    Fate(FateStep),
    /// Ends all faults, and follows the advice of the status until the cluster is healthy.
    Recover,
    /// Recovers, and compares all disks and answers with the ledger.
    Audit,
}

/// Chooses a node when the step begins. The oldest node without a fault stands in if no node fits.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Target {
    /// Counts round the nodes that have no fault.
    Sound(u8),
    Impaired,
    Leaving,
    Newest,
    MetaLeader,
    /// A node that has the item with the fewest intact copies.
    RarestCopy,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Impairment {
    Down,
    LostDisk,
    HungDisk,
    Frozen,
    Isolated,
    /// The link to one other node is cut.
    CutLink,
}

/// What a new replica fetches after its snapshot.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Download {
    Archives,
    /// Uploads fail meanwhile, too.
    Files,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Damage {
    pub shard: u16,
    /// The number of replicas that it hits.
    pub copies: u8,
    pub harm: Harm,
    /// Chooses the replicas and the items.
    pub seed: u16,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Harm {
    FlipSameMessage,
    FlipDifferentMessages,
    /// The replicas stop. One loses the end of a segment, and each other one a message.
    TruncateSegment,
    FlipFile,
    DeleteFile,
}

/// The command that allows a stop. Each must be enough by itself.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Check {
    Wait,
    CanStop,
    DrainWhenSafe,
}

/// What the operator does with a node that it has stopped.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Purpose {
    Restart,
    Compact,
    /// Runs `accept-loss --archives`, although no status has advised it.
    AcceptLoss,
    StayDown,
    /// Gives up its disk, adds an empty node, and removes the old one.
    Replace,
}

/// A command that the program must refuse.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Mistake {
    RemoveUnknownNode,
    DrainUnknownNode,
    UndrainUnknownNode,
    InitMember,
    RestoreOverMember,
    AcceptLossWhileRunning,
    CompactWhileRunning,
}

/// The operator gives wrong names or values, which the program may accept. It notices that soon, and takes all back.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Typo {
    pub interface: Interface,
    pub value: WrongValue,
    /// Chooses a share of what the interface offers.
    pub seed: u16,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum Interface {
    Settings,
    RoomOptions,
    Commands,
    Api,
    AdHocCommands,
}

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(super) enum WrongValue {
    Zero,
    One,
    Maximum,
    /// Of the present value, as after a mix-up of units.
    Thousandth,
}

impl Plan {
    pub fn read(path: &Path) -> Result<Plan, String> {
        let text = fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
        serde_json::from_slice(&text).map_err(|error| format!("{} is not a plan: {error}", path.display()))
    }

    /// Writes JSON with one step in each line.
    pub fn write(&self, path: &Path) -> Result<(), String> {
        let setup = serde_json::json!(self.setup);
        let steps: Vec<String> = self.steps.iter().map(|step| format!("    {}", serde_json::json!(step))).collect();
        let text = format!("{{\n  \"setup\": {setup},\n  \"steps\": [\n{}\n  ]\n}}\n", steps.join(",\n"));
        fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
    }
}

impl Step {
    pub fn is_fault(self) -> bool {
        matches!(
            self,
            Step::Impair(..)
                | Step::Crash(_)
                | Step::Blackout
                | Step::DelayDownloads(_)
                | Step::Damage(_)
                | Step::FillDisks { .. }
        )
    }
}
