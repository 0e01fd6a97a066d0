//! A restore and an accepted loss undo entries whose indexes clients still hold, in stanza ids. So the log jumps ahead. The undone
//! ids then lie before all new messages, and a client that catches up from one misses nothing.

use std::path::Path;

use conclave_raft::{GroupId, Stopped};

use super::archives::{archive_dir, open_archive, records_of, repeat_wipes};
use super::backup::name_of;
use super::backup::replay::{self, Replayed, ReplayedShard};
use crate::membership::raft_dir;
use crate::planted::{self, Bug};
use crate::ticks;

/// How many entries the log skips if the clock is of no use. A shard with 100 entries a second writes fewer in a year.
const JUMP_ENTRIES: u64 = 1 << 32;

/// The index after which a shard's log continues, if `last` is the last entry that stays.
pub(super) fn continuation(last: u64) -> u64 {
    if planted::is(Bug::RestoreReusesIndexes) {
        return last;
    }
    continuation_at(last, ticks::wall_clock().0.saturating_mul(1000))
}

/// No log grows as fast as the microseconds, so the time lies beyond every earlier history, also of the same backup. That holds
/// only while no log is put ahead of a sound clock. The time stays below 2^53, so JSON and metrics show it exactly.
fn continuation_at(last: u64, now_microseconds: u64) -> u64 {
    if now_microseconds > last.max(JUMP_ENTRIES) { now_microseconds } else { last.saturating_add(JUMP_ENTRIES) }
}

/// Whether the lone node in `dir` has lost entries, and must not start before [`begin_after_loss`].
pub fn is_due(dir: &Path) -> bool {
    conclave_raft::has_lost_entries(&raft_dir(dir))
}

/// Lets the shards of the lone node in `dir` jump. Its archives must have accepted the loss.
///
/// # Errors
/// A shard cannot be read or written. A second call completes the work.
pub fn begin_after_loss(dir: &Path, stopped: Stopped) -> Result<(), String> {
    for group in stopped.replicas().into_keys() {
        jump(dir, &stopped, group).map_err(|why| {
            format!("could not continue the log of {}: {why}. Repeat the command, or restore a backup", name_of(group))
        })?;
    }
    stopped.finish_jumps().map_err(|error| error.to_string())
}

fn jump(dir: &Path, stopped: &Stopped, group: GroupId) -> Result<(), Box<dyn std::error::Error>> {
    // No client holds an index of meta.
    let Some(shard) = group.0.checked_sub(1) else { return Ok(()) };
    let ReplayedShard { applied: Replayed { mut state, index }, archived, .. } = replay::shard(stopped, group)?;

    // No start will replay these entries.
    if !archived.is_empty() {
        let mut archive = open_archive(&archive_dir(dir, shard.try_into()?))?;
        archive.append_all(&records_of(&archived))?;
        repeat_wipes(&mut archive)?;
        archive.sync()?;
    }

    let changes = state.changes().into_iter().map(|(key, value)| (key.into(), value.map(Into::into)));
    Ok(stopped.jump(group, continuation(index), changes.collect())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000_000;
    const MINUTE: u64 = 60_000_000;

    #[test]
    fn each_restore_continues_beyond_all_earlier_histories() {
        let backups = [500, 500, NOW + 9, NOW + 9, 500];
        let mut newest = 100_000;
        for (minute, backup) in (0..).zip(backups) {
            let index = continuation_at(backup, NOW + minute * MINUTE);
            assert!(index > newest, "minute {minute}");
            newest = index + 100_000;
        }
    }

    #[test]
    fn the_log_jumps_although_the_clock_is_behind() {
        for (last, now) in [(500, 0), (500, MINUTE), (NOW, NOW - MINUTE)] {
            assert_eq!(continuation_at(last, now), last + JUMP_ENTRIES);
        }
    }
}
