//! Small volumes, and the limit of the archives.

use conclave_node::membership::raft_dir;
use conclave_node::storage::archives;
use conclave_node::storage::space::bytes_below;
use conclave_preload::LimitedVolume;

use super::ledger::{Duty, Kind};
use super::site::{OLD_MESSAGE_BYTES, OLD_MESSAGES, Site};
use super::{Finding, SHARDS};
use crate::dice::Dice;

/// The setting `disk_reserve_bytes`.
pub(super) const RESERVE_BYTES: u64 = 4 << 20;

/// About the size of a shard's archive.
const SHARD_BYTES: u64 = OLD_MESSAGES as u64 * OLD_MESSAGE_BYTES as u64;

/// Enough for all the talk of a run, but not for another shard.
const SLACK_BYTES: u64 = SHARD_BYTES * 3 / 5;

/// It takes all shards many times. A larger one would only make the nodes write larger log segments.
pub(super) const ROOMY: LimitedVolume = LimitedVolume { size: 12 * RESERVE_BYTES, taken: 0 };

/// One shard on it raises the alarm `disk_full`.
pub(super) const TINY: LimitedVolume = LimitedVolume { size: RESERVE_BYTES + SLACK_BYTES, taken: 0 };

/// The free space of a nearly full volume. A move must leave twice the reserve free, so only the last one takes a shard.
const FREE_BYTES: [u64; 3] = [TINY.size, TINY.size, 2 * RESERVE_BYTES + 3 * SHARD_BYTES];

impl Site {
    /// Whether no node is about to get more data. Only then does its size say which limit it can bear.
    fn has_steady_sizes(&self) -> Result<bool, String> {
        let status = self.status()?;
        let is_undamaged = self.ledger.ids(|item| item.is_damaged).is_empty();
        Ok(is_undamaged && self.troubles.impaired.is_empty() && self.is_at_rest(&status) && status.reasons.is_empty())
    }

    pub fn fill_disks(&mut self, seed: u16) -> Result<(), Finding> {
        if !self.has_steady_sizes()? {
            return self.skip("data is on its way");
        }

        let mut dice = Dice::new(seed.into());
        for (node, dir) in self.arena.node_dirs() {
            let entries = std::fs::read_dir(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;
            let counted = entries.flatten().map(|entry| entry.path()).filter(|path| *path != raft_dir(&dir));
            let used: u64 = counted.map(|path| bytes_below(&path)).sum();
            let free = dice.pick(&FREE_BYTES);

            self.note(&format!("node {node} uses {used} bytes, and has {free} free"));
            self.arena.set_volume(node, Some(LimitedVolume { size: used + free, taken: 0 }))?;
        }
        Ok(())
    }

    pub fn enlarge_volumes(&self) -> Result<(), String> {
        self.arena.nodes().into_iter().try_for_each(|node| self.arena.set_volume(node, Some(ROOMY)))
    }

    pub fn limit_archives(&mut self, evicts: bool) -> Result<(), Finding> {
        let has_evicted = !self.ledger.ids(|item| item.duty == Duty::MayEvict).is_empty();
        if has_evicted || !self.has_steady_sizes()? {
            return self.skip("the ledger could not bound the evictions");
        }

        let sizes = self.arena.node_dirs().into_values().map(|dir| bytes_below(&dir.join(archives::DIR)));
        let largest = sizes.max().unwrap_or(0);
        if !evicts {
            return self.set("archive_bytes_max", largest + SLACK_BYTES);
        }

        // A node evicts the excess and a tenth of the limit at once, and perhaps two more tenths during the run.
        for shard in 0..SHARDS {
            let old = self.ledger.ids(|item| item.shard == shard && matches!(item.kind, Kind::Imported));
            for id in old.iter().take(old.len() / 2) {
                self.ledger.update(*id, |item| item.excuse(Duty::MayEvict));
            }
        }
        self.set("archive_bytes_max", largest / 100 * 95)
    }

    pub fn set(&mut self, setting: &str, value: u64) -> Result<(), Finding> {
        self.run("settings set", &[setting, &value.to_string()]).map(drop)
    }
}
