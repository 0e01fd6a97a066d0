//! What a node stands on: its disk and its clock. A fault can make either of them bad while the node runs.

use std::fs;
use std::path::{Path, PathBuf};

use conclave_node::membership::raft_dir;
use conclave_preload::{Clock, Disk, LimitedVolume, Lost, Orders};

use super::Arena;
use super::copies::copy_dir;

/// The disk and the clock of a node. Their files lie beside its directory.
#[derive(Clone)]
pub(super) struct Base {
    pub disk: Disk,
    pub clock: Clock,
}

impl Base {
    pub fn under(dir: &Path) -> Result<Base, String> {
        let beside = |ending: &str| dir.with_extension(ending);
        let clock = Clock::new(&beside("clock")).map_err(|error| format!("cannot make the clock: {error}"))?;
        let disk = Disk::new(dir, &beside("journal")).map_err(|error| format!("cannot make the disk: {error}"))?;
        Ok(Base { disk, clock })
    }
}

/// What a disk has done of what it was ordered to do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Suffered {
    /// Calls that failed.
    pub failed: u64,
    /// Syncs that were slow.
    pub slowed: u64,
    /// The first call that failed since the last order.
    pub hit: Option<String>,
}

impl Arena {
    /// Makes these calls of a node fail from now on, and no others. The form is `call[@part]:nth:ERROR`, see `crates/preload`.
    pub fn fail_calls(&self, node: u32, order: Option<&str>) -> Result<(), String> {
        self.order(node, |orders| orders.fail = order.map(str::to_owned))
    }

    /// Makes each sync of a node take this many milliseconds longer from now on; 0 is no delay.
    pub fn slow_syncs(&self, node: u32, ms: u64) -> Result<(), String> {
        self.order(node, |orders| orders.slow_sync_ms = Some(ms).filter(|ms| *ms > 0))
    }

    /// Puts the directory of a node on this volume, or back on the real one.
    pub fn set_volume(&self, node: u32, volume: Option<LimitedVolume>) -> Result<(), String> {
        self.order(node, |orders| orders.volume = volume)
    }

    pub(super) fn order(&self, node: u32, change: impl FnOnce(&mut Orders)) -> Result<(), String> {
        self.with(node, |node| {
            change(&mut node.orders);
            // A node that has not started yet gets the orders with its first start.
            if node.started { node.base.disk.order(&node.orders).map_err(|error| error.to_string()) } else { Ok(()) }
        })
    }

    /// What the disk of a node has suffered so far.
    pub fn suffered(&self, node: u32) -> Result<Suffered, String> {
        self.with(node, |node| {
            let disk = &node.base.disk;
            let counted = |count: std::io::Result<u64>| count.map_err(|error| error.to_string());
            Ok(Suffered { failed: counted(disk.failed())?, slowed: counted(disk.slowed())?, hit: disk.hit() })
        })
    }

    /// Cuts the power of a node: its process dies, and what was not synced is lost. With a `whim`, which is a seed, some of it
    /// stays.
    pub fn lose_power(&self, node: u32, whim: Option<u64>) -> Result<Lost, String> {
        self.doors.close(node);
        self.with(node, |node| {
            if let Some(process) = &mut node.process {
                process.kill()?;
            }
            node.base.disk.lose_power(whim).map_err(|error| error.to_string())
        })
    }

    /// Takes the log and the state from a node, which still knows its number. Its process must have ended. The files are moved to
    /// `node1.lost`.
    pub fn lose_log(&self, node: u32) -> Result<(), String> {
        let (dir, lost) = (raft_dir(&self.node_dir(node)), self.beside(node, "lost"));
        fs::rename(&dir, &lost).map_err(|error| format!("{}: {error}", dir.display()))?;
        // The disk's journal is about files that are gone. Forget it: what was not synced stays as it is.
        self.with(node, |node| node.base.disk.forgive().map_err(|error| error.to_string()))
    }

    /// Copies the log and the state of a node, whose process must have ended.
    pub fn back_up(&self, node: u32) -> Result<(), String> {
        let (dir, copy) = (raft_dir(&self.node_dir(node)), self.beside(node, "copy"));
        copy_dir(&dir, &copy).map_err(|error| format!("{}: {error}", dir.display()))
    }

    /// Puts the copy in the place of the original. The original is moved to `node1.lost`.
    pub fn restore(&self, node: u32) -> Result<(), String> {
        self.lose_log(node)?;
        let (dir, copy) = (raft_dir(&self.node_dir(node)), self.beside(node, "copy"));
        fs::rename(&copy, &dir).map_err(|error| format!("{}: {error}", copy.display()))
    }

    fn beside(&self, node: u32, ending: &str) -> PathBuf {
        self.node_dir(node).with_extension(ending)
    }

    /// Sets the wall clock of a node this many milliseconds ahead, and makes it this many millionths too fast. Both may be
    /// negative.
    pub fn set_clock(&self, node: u32, ahead_ms: i64, drift_ppm: i64) -> Result<(), String> {
        self.with(node, |node| node.base.clock.set(ahead_ms, drift_ppm).map_err(|error| error.to_string()))
    }

    /// How often a node has read the wrong time since its clock was set.
    pub fn wrong_reads(&self, node: u32) -> Result<u64, String> {
        self.with(node, |node| node.base.clock.wrong_reads().map_err(|error| error.to_string()))
    }
}
