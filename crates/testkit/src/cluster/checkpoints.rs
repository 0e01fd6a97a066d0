//! Preconditions for tests in which the Raft log must not bring a message back.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use super::{Cluster, Machine};
use crate::{CLUSTER_LIMIT, await_set_up, within};

/// Where the file `synced` of an archive has the synced length of the open segment.
const SYNCED_LENGTH: Range<usize> = 24..32;

impl Cluster {
    /// Precondition: a checkpoint has synced all of the archive's segment with the message `text`. Returns that segment.
    #[track_caller]
    pub fn await_checkpoint(&self, machine: usize, text: &str) -> PathBuf {
        // A message that never reaches the archive is lost, so this wait is no set-up.
        let what = format!("{text:?} in the archive of machine {machine}");
        let segment = within(CLUSTER_LIMIT, &what, || segment_with(&self[machine], text));

        await_set_up(CLUSTER_LIMIT, &format!("a checkpoint of {what}"), || {
            self.node(machine).assert_runs();
            is_synced(&segment).then_some(())
        });
        segment
    }

    /// Precondition: the logs of the machines no longer have the message `text`. Needs `log_entries_kept = 0`.
    ///
    /// A node does not report a purge, but purges between two checkpoints. For the second one, `send` must send `next_text`.
    #[track_caller]
    pub fn await_log_purged(&self, machines: &[usize], text: &str, next_text: &str, send: impl FnOnce(&str)) {
        for machine in machines {
            self.await_checkpoint(*machine, text);
        }

        send(next_text);
        for machine in machines {
            self.await_checkpoint(*machine, next_text);
        }
    }
}

fn segment_with(machine: &Machine, text: &str) -> Option<PathBuf> {
    // The other folders hold fetches that are under way.
    let folders = fs::read_dir(machine.data.join("archive")).ok()?.flatten();
    let shards = folders.filter_map(|folder| folder.file_name().to_str()?.parse::<u16>().ok());

    let body = format!("<body>{text}</body>");
    let mut segments = shards.flat_map(|shard| machine.files(&format!("archive/{shard}"), "seg"));
    segments.find(|path| fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(&body)))
}

fn is_synced(segment: &Path) -> bool {
    let mark = fs::read(segment.with_file_name("synced")).unwrap_or_default();
    fs::metadata(segment).is_ok_and(|file| mark.get(SYNCED_LENGTH) == Some(&file.len().to_le_bytes()))
}
