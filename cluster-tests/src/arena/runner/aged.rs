//! Runs on a cluster that has a past: archives of several segments, files, accounts, and purged logs. A new replica of such a
//! cluster begins with a snapshot, and must fetch the rest.

mod audit;
mod filling;
mod holdings;

use std::collections::BTreeMap;
use std::time::Instant;

use conclave_node::membership::raft_dir;
use conclave_raft::inspect;

pub(super) use filling::DISK_BYTES;

use self::holdings::Holdings;
use super::{CHECKPOINTED, KEPT_VARIABLE, LOG_ENTRIES_KEPT};
use crate::arena::wait::START_LIMIT;
use crate::arena::{Arena, Ground};
use crate::judge::History;
use crate::judge::journal::checkpoints::{self, Checkpoint};
use crate::judge::journal::reader::{self, Logs};
use crate::traffic::phones::http::FILES_URL;

/// Few, because each shard gets an archive. On seven nodes, each node still has a replica.
const SHARDS: u16 = 3;

/// How often the nodes get the time for a checkpoint. On a busy machine, one may be late.
const PURGE_ATTEMPTS: u32 = 4;

/// What a cluster had when its run began.
pub(super) struct Past {
    acknowledged: Holdings,
    /// The journal of each shard begins here.
    checkpoints: BTreeMap<u16, Checkpoint>,
}

/// Adds the settings that [`Past::create`] needs.
pub(super) fn ground(ground: Ground) -> Ground {
    ground
        .with_side_ports()
        .with("CONCLAVE_SHARDS", &SHARDS.to_string())
        .with("CONCLAVE_FILES_URL", FILES_URL)
        .with("CONCLAVE_ARCHIVE_DAYS", "0")
        .with(KEPT_VARIABLE, "0")
}

impl Past {
    /// Fills a new cluster, and lets it purge its logs. Then restarts it so that it purges nothing more.
    pub fn create(arena: &mut Arena) -> Result<Past, String> {
        let mut acknowledged = Holdings { accounts: filling::import(arena)?, ..Holdings::default() };
        let imported = Instant::now();
        filling::upload(arena, &mut acknowledged)?;
        stop_when_purged(arena, imported)?;

        let dirs = arena.node_dirs();
        let checkpoints = checkpoints::newest(&dirs)?;
        for shard in 0..SHARDS {
            let messages = holdings::read_archives(dirs.values(), shard)?;
            if messages.len() != filling::MESSAGES {
                return Err(format!("shard {shard} has {} of {} imported messages", messages.len(), filling::MESSAGES));
            }
            acknowledged.shard(shard).messages = messages;
        }

        arena.set_variable(KEPT_VARIABLE, &LOG_ENTRIES_KEPT.to_string());
        arena.keep_log_copies();
        arena.heal(START_LIMIT)?;
        Ok(Past { acknowledged, checkpoints })
    }

    /// Reads the logs of the stopped nodes.
    pub fn read_logs(&self, arena: &Arena) -> Logs {
        reader::read_after(&self.checkpoints, &arena.node_dirs(), &arena.log_copies())
    }

    /// Names all that was acknowledged, before the run or in it, and that a replica lacks on its own disk. No node may run.
    pub fn audit(mut self, arena: &Arena, history: &History, logs: &Logs) -> Vec<String> {
        self.acknowledged.add_history(history);
        for (shard, changes) in &logs.archived {
            self.acknowledged.shard(*shard).apply(changes);
        }
        audit::losses(&self.acknowledged, &arena.node_dirs())
    }
}

/// Kills all nodes once each has purged its logs. Only the disk of a stopped node shows that.
fn stop_when_purged(arena: &Arena, mut since: Instant) -> Result<(), String> {
    for _ in 0..PURGE_ATTEMPTS {
        std::thread::sleep(CHECKPOINTED.saturating_sub(since.elapsed()));
        arena.up().into_iter().try_for_each(|node| arena.kill(node))?;
        if is_purged(arena)? {
            return Ok(());
        }

        arena.heal(START_LIMIT)?;
        since = Instant::now();
    }
    Err("the nodes do not purge their logs".to_owned())
}

fn is_purged(arena: &Arena) -> Result<bool, String> {
    for dir in arena.node_dirs().values() {
        let (_, groups) = inspect(&raft_dir(dir)).map_err(|error| error.to_string())?;
        if groups.iter().filter_map(|group| group.entries.first()).any(|entry| entry.index == 0) {
            return Ok(false);
        }
    }
    Ok(true)
}
