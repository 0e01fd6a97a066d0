//! The thread that writes: the files of all shards.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};

use conclave_archive::{Archive, Damage, Reader, Record};
use conclave_xmpp::Timestamp;
use tracing::{error, info, warn};

use super::records::Wipe;
use super::wiping::{repeat_wipes, wipe};
use super::{Found, Lack};

/// Exit code of a process that ends because of its disk: `EX_IOERR` of sysexits.h, as for the log.
const EXIT_IO: i32 = 74;

/// How the names of segments end.
const SEGMENT: &str = ".seg";

/// The archives, by shard.
pub(super) struct Files {
    dir: PathBuf,
    shards: BTreeMap<u16, Archive>,
    /// Each wipe waits for the disk, so they are collected and done together.
    wipes: BTreeMap<u16, Vec<Wipe>>,
}

impl Files {
    pub fn new(dir: PathBuf) -> Files {
        Files { dir, shards: BTreeMap::new(), wipes: BTreeMap::new() }
    }

    /// If the log has brought messages to the archive that are not there, the replica began with the state of another one.
    pub fn begin(&mut self, shard: u16, archived: u64) {
        let (dir, archive) = self.of(shard);
        let has = archive.last().map_or(0, |(index, _)| index);
        if archived > has {
            archive.set_missing(Some(archived)).unwrap_or_else(|cause| stop(dir, "record a gap in the archive in", &cause));
            info!(name: "archive_lacks", shard, "the archive ends at entry {has}; messages up to {archived} will be fetched");
        }
    }

    pub fn keep(&mut self, shard: u16, records: &[Record]) {
        let (dir, archive) = self.of(shard);
        for record in records {
            archive.append(record).unwrap_or_else(|cause| stop(dir, "write an archive in", &cause));
        }
        records.iter().filter_map(Wipe::of).for_each(|wipe| self.wipes.entry(shard).or_default().push(wipe));
    }

    /// Wipes what the records have asked for since the last call. After a start, the log asks for some again.
    pub fn finish_wiping(&mut self) {
        for (shard, wipes) in std::mem::take(&mut self.wipes) {
            let (dir, archive) = self.of(shard);
            wipe(archive, wipes).unwrap_or_else(|cause| stop(dir, "wipe messages in", &cause));
        }
    }

    pub fn tend(&mut self, shard: u16, before: Option<Timestamp>) {
        let (dir, archive) = self.of(shard);
        if let Some(before) = before {
            let gone =
                archive.forget_before(before.0).unwrap_or_else(|cause| stop(dir, "delete expired archive files in", &cause));
            if gone > 0 {
                info!(shard, "deleted {gone} archive files older than `archive_days`");
            }
        }
        // Damage is fetched again from another node.
        if let Some(Err(damage)) = archive.next_to_verify().map(|name| archive.verify(&name)) {
            error!(name: "archive_damaged", shard, "an archive is damaged: {damage}");
        }
    }

    pub fn sync(&mut self, shard: u16) {
        if let Some(archive) = self.shards.get_mut(&shard) {
            archive.sync().unwrap_or_else(|cause| stop(&self.dir, "sync an archive in", &cause));
        }
    }

    pub fn reader(&mut self, shard: u16) -> Reader {
        self.of(shard).1.reader()
    }

    pub fn find(&self, shard: u16) -> Option<Found> {
        let archive = self.shards.get(&shard)?;
        Some(Found { reader: archive.reader(), last: archive.last().map_or(0, |(index, _)| index) })
    }

    /// Files that cannot be deleted are left to the operator: nobody reads them any more.
    pub fn forget(&mut self, shard: u16) {
        self.shards.remove(&shard);
        let dir = self.dir.join(shard.to_string());
        if let Err(cause) = std::fs::remove_dir_all(&dir) {
            warn!(shard, "could not delete {}: {cause}", dir.display());
        }
    }

    pub fn lacks(&self) -> Vec<(u16, Lack)> {
        let lack = |archive: &Archive| {
            let named = |damage: &Damage| Some(damage.file.file_name()?.to_str()?.to_owned());
            let segments: Vec<String> = archive.damaged().iter().filter_map(named).collect();
            Lack { upto: archive.missing(), damaged: segments.into_iter().filter(|name| name.ends_with(SEGMENT)).collect() }
        };
        let all = self.shards.iter().map(|(shard, archive)| (*shard, lack(archive)));
        all.filter(|(_, lack)| *lack != Lack::default()).collect()
    }

    pub fn adopt(&mut self, shard: u16, name: &str, file: &Path) -> Result<(), String> {
        let (dir, archive) = self.of(shard);
        archive.adopt_segment(name, file).map_err(|damage| damage.to_string())?;
        // The peer may have been behind with its wipes. While there is a gap, nobody reads the segment before `complete`.
        if archive.missing().is_none() {
            repeat_wipes(archive).unwrap_or_else(|cause| stop(dir, "wipe messages in", &cause));
        }
        Ok(())
    }

    /// The segments that have come close the gap, if none has opened since. All wipes are repeated first: those in the new segments
    /// may concern old ones.
    pub fn complete(&mut self, shard: u16, upto: Option<u64>) {
        let (dir, archive) = self.of(shard);
        if upto.is_some() && archive.missing() == upto {
            repeat_wipes(archive).unwrap_or_else(|cause| stop(dir, "wipe messages in", &cause));
            archive.close_gap().unwrap_or_else(|cause| stop(dir, "mark the archive as complete in", &cause));
        }
    }

    fn of(&mut self, shard: u16) -> (&Path, &mut Archive) {
        let archive = self.shards.entry(shard).or_insert_with(|| {
            let dir = self.dir.join(shard.to_string());
            let archive = Archive::open(&dir).unwrap_or_else(|cause| stop(&dir, "open the archive in", &cause));
            archive.damaged().iter().for_each(|damage| error!(name: "archive_damaged", shard, "an archive is damaged: {damage}"));
            archive
        });
        (&self.dir, archive)
    }
}

/// Exits, as the Raft log does: after a failed write, the contents of the disk are unknown.
fn stop(dir: &Path, what: &str, cause: &dyn Display) -> ! {
    error!(name: "disk_failed", "could not {what} {}: {cause}; exiting. Repair the disk, then restart the node", dir.display());
    std::process::exit(EXIT_IO)
}
