//! Simulates a power loss by undoing the unsynced changes in the journal.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use super::journal::{DiskEvent, DiskRecord};
use crate::dice::Dice;

/// A disk writes a whole sector, or nothing of it.
const SECTOR: usize = 512;

/// How much was lost.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Lost {
    /// Writes and changes of length.
    pub changes: usize,
    /// Names that were created, removed or changed.
    pub names: usize,
}

/// Undoes the unsynced changes. With the seed `whim`, a random part of them survives.
pub fn lose(dir: &Path, aside: &Path, records: &[DiskRecord], whim: Option<u64>) -> io::Result<Lost> {
    let mut dice = whim.map(Dice::new);
    let synced = synced(records);
    let mut lost = Lost::default();
    let mut places = BTreeMap::new();
    find_files(dir, &mut places)?;
    find_files(aside, &mut places)?;
    for (inode, changes) in unsynced_changes(records, &synced) {
        lost.changes += changes.len();
        if let Some(path) = places.get(&inode) {
            forget_changes(path, &changes, dice.as_mut())?;
        }
    }
    let mut names = unsynced_names(records, &synced);
    if let Some(dice) = &mut dice {
        // File systems persist directory changes in order, so only the oldest ones can survive.
        names.drain(..dice.below(names.len() + 1));
    }
    lost.names = names.len();
    names.into_iter().rev().try_for_each(forget_name)?;
    Ok(lost)
}

/// For each inode, the journal offset up to which its changes are synced.
fn synced(records: &[DiskRecord]) -> BTreeMap<u64, u64> {
    let mut synced = BTreeMap::new();
    for record in records {
        if let DiskEvent::Synced { inode, upto } = record.event {
            let known = synced.entry(inode).or_default();
            *known = upto.max(*known);
        }
    }
    synced
}

fn unsynced_changes<'a>(records: &'a [DiskRecord], synced: &BTreeMap<u64, u64>) -> BTreeMap<u64, Vec<&'a DiskEvent>> {
    let mut changes: BTreeMap<u64, Vec<&DiskEvent>> = BTreeMap::new();
    for DiskRecord { at, event } in records {
        match event {
            // A new file may have the inode number of a deleted one. Older changes are not the new file's.
            DiskEvent::Created { inode, linked: false, .. } => drop(changes.remove(inode)),
            DiskEvent::Changed { inode, .. } if synced.get(inode).is_none_or(|upto| at >= upto) => {
                changes.entry(*inode).or_default().push(event)
            }
            _ => (),
        }
    }
    changes
}

fn unsynced_names<'a>(records: &'a [DiskRecord], synced: &BTreeMap<u64, u64>) -> Vec<&'a DiskEvent> {
    let is_lost = |record: &&DiskRecord| {
        let lost_in = |parent: &u64| synced.get(parent).is_none_or(|upto| record.at >= *upto);
        match &record.event {
            DiskEvent::Created { parent, .. } | DiskEvent::Removed { parent, .. } => lost_in(parent),
            DiskEvent::Renamed { parents, .. } | DiskEvent::Exchanged { parents, .. } => parents.iter().any(lost_in),
            DiskEvent::Changed { .. } | DiskEvent::Synced { .. } => false,
        }
    };
    records.iter().filter(is_lost).map(|record| &record.event).collect()
}

fn find_files(dir: &Path, places: &mut BTreeMap<u64, PathBuf>) -> io::Result<()> {
    let Ok(entries) = fs::read_dir(dir) else { return Ok(()) };
    for entry in entries {
        let path = entry?.path();
        let meta = fs::symlink_metadata(&path)?;
        if meta.is_dir() {
            find_files(&path, places)?;
        } else if meta.is_file() {
            places.insert(meta.ino(), path);
        }
    }
    Ok(())
}

fn forget_changes(path: &Path, changes: &[&DiskEvent], dice: Option<&mut Dice>) -> io::Result<()> {
    let last = fs::read(path)?;
    let file = OpenOptions::new().write(true).open(path)?;
    for change in changes.iter().rev() {
        let DiskEvent::Changed { offset, old, old_size, .. } = change else { continue };
        file.set_len(*old_size)?;
        file.write_all_at(old, *offset)?;
    }
    if let Some(dice) = dice {
        let kept = keep_some(&fs::read(path)?, &last, dice);
        fs::write(path, kept)?;
    }
    Ok(())
}

/// Returns a mixture of the content that is surely on the disk and the content that was written last.
fn keep_some(synced: &[u8], last: &[u8], dice: &mut Dice) -> Vec<u8> {
    let mut kept = synced.to_vec();
    if last.len() < kept.len() && dice.below(2) == 0 {
        kept.truncate(last.len());
    }
    // The chance, in eighths, that a changed sector reaches the disk. Both extremes are equally likely.
    let share = [0, 1, 4, 7, 8][dice.below(5)];
    for (number, sector) in last.chunks(SECTOR).enumerate() {
        let start = number * SECTOR;
        if synced.get(start..start + sector.len()) != Some(sector) && dice.below(8) < share {
            let end = start + sector.len();
            kept.resize(end.max(kept.len()), 0);
            kept[start..end].copy_from_slice(sector);
        }
    }
    if kept.len() < last.len() && dice.below(2) == 0 {
        kept.resize(last.len(), 0);
    }
    kept
}

fn forget_name(name: &DiskEvent) -> io::Result<()> {
    match name {
        // The content of the directory is lost with its name.
        DiskEvent::Created { path, directory: true, .. } => drop(fs::remove_dir_all(path)),
        DiskEvent::Created { path, inode, .. } if inode_of(path) == Some(*inode) => fs::remove_file(path)?,
        DiskEvent::Removed { path, directory: true, .. } => drop(fs::create_dir(path)),
        DiskEvent::Removed { path, aside, .. } if inode_of(path).is_none() => fs::hard_link(aside, path)?,
        DiskEvent::Exchanged { inode, from, to, .. } if inode_of(to) == Some(*inode) => {
            let spare = to.with_extension("exchanged");
            fs::rename(to, &spare)?;
            fs::rename(from, to)?;
            fs::rename(&spare, from)?;
        }
        DiskEvent::Renamed { inode, from, to, replaced, .. } if inode_of(to) == Some(*inode) => {
            fs::rename(to, from)?;
            if let Some(aside) = replaced {
                fs::hard_link(aside, to)?;
            }
        }
        _ => (),
    }
    Ok(())
}

fn inode_of(path: &Path) -> Option<u64> {
    fs::symlink_metadata(path).ok().map(|meta| meta.ino())
}
