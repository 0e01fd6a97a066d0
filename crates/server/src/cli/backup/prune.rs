//! Deletes the old backups of a series: the files of a folder whose names differ only in their date.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use clap::Args;
use conclave_daemon::admin::backup::SILENCE_MAX;
use conclave_daemon::admin::call::CliError;
use conclave_node::storage::backup::BackupReader;

use super::output::INCOMPLETE;
use super::{check, is_standard, refused};
use crate::cli::bulk::{NodeDisk, PartFile, folder_of};
use crate::complaint::complain;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const YEAR_DIGITS: usize = 4;

/// The next backup is expected to exceed the newest by one of this many parts.
const GROWTH_PARTS: u64 = 10;

#[derive(Args, Clone, Copy, Debug)]
pub struct Retention {
    /// Delete the backups whose names differ from FILE only in their date, except the newest COUNT. Older ones go earlier if the
    /// next backup needs their space. The newest of each cluster always stays
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    keep: Option<u32>,
    /// Like --keep, but keep those that are at most DAYS older than the newest. With both, either keeps a backup
    #[arg(long, value_name = "DAYS")]
    keep_days: Option<u32>,
    #[arg(skip)]
    proof: Proof,
}

/// What shows that a backup counts as whole.
#[derive(Clone, Copy, Debug, Default)]
enum Proof {
    /// `create` has named it.
    #[default]
    Name,
    /// It may have come through a pipe, so it must be read.
    Content { accepts_loss: bool },
}

/// What the names of a series have before and after their date.
#[derive(PartialEq, Eq, Debug)]
struct Series<'a> {
    start: &'a str,
    end: &'a str,
}

#[derive(Clone, Debug)]
struct Stored {
    path: PathBuf,
    cluster: String,
    written: SystemTime,
    bytes: u64,
    is_whole: bool,
}

impl Retention {
    pub fn is_set(self) -> bool {
        self.keep.is_some() || self.keep_days.is_some()
    }

    pub(super) fn of_unverified_files(self, accepts_loss: bool) -> Retention {
        Retention { proof: Proof::Content { accepts_loss }, ..self }
    }

    /// Prunes the series of `file`, which need not exist.
    pub(super) fn prune(self, file: &Path, disk: &NodeDisk) -> Result<(), CliError> {
        if !self.is_set() {
            return Ok(());
        }

        let name = file.file_name().and_then(|name| name.to_str()).filter(|_| !is_standard(file));
        let series = name.and_then(Series::of).ok_or_else(|| {
            refused("--keep and --keep-days need a file with a date in its name, such as conclave-2027-01-31.backup".to_owned())
        })?;

        let folder = folder_of(file);
        let failed = |cause| refused(format!("cannot delete the old backups in {}: {cause}", folder.display()));
        self.prune_in(file, &series, disk).map_err(failed)
    }

    fn prune_in(self, file: &Path, series: &Series, disk: &NodeDisk) -> io::Result<()> {
        let folder = folder_of(file);
        let mut stored = Vec::new();
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            match entry.file_name().to_str().and_then(|name| series.suffix_of(name)) {
                Some(suffix) if suffix.ends_with(PartFile::SUFFIX) => remove_if_stale(&entry.path())?,
                Some(suffix @ ("" | INCOMPLETE)) => stored.extend(Stored::read(entry.path(), suffix.is_empty())),
                _ => {}
            }
        }

        // A backup from a clock that was ahead would count as the newest until its date.
        stored.retain(|backup| backup.written <= SystemTime::now() + DAY);
        stored.sort_by(|one, other| (other.written, &other.path).cmp(&(one.written, &one.path)));

        if let Proof::Content { accepts_loss } = self.proof {
            demote_until_whole(&mut stored, accepts_loss);
        }

        let (mut expired, mut optional) = self.divide(&stored);
        [&mut expired, &mut optional]
            .into_iter()
            .for_each(|list| list.retain(|backup| backup.path.file_name() != file.file_name()));
        expired.iter().try_for_each(|backup| remove(&backup.path))?;

        let usable_bytes = disk.space_at(&File::open(folder)?).map_or(u64::MAX, |space| space.usable_bytes());
        let next_bytes = stored.first().map_or(0, |newest| newest.bytes + newest.bytes / GROWTH_PARTS);
        for backup in displaced(&optional, next_bytes.saturating_sub(usable_bytes)) {
            remove(&backup.path)?;
            complain(&format!("deleted {} early, because the next backup needs its space", backup.path.display()));
        }
        Ok(())
    }

    /// Returns the backups that have expired, and those that may go if space is short. All lists begin with the newest.
    ///
    /// Only a whole backup makes others expire. So a job that keeps failing deletes nothing.
    fn divide(self, stored: &[Stored]) -> (Vec<&Stored>, Vec<&Stored>) {
        // A jump of the clock, or a long pause of the job, ages the backups by at most half of their days.
        let step_max = DAY * self.keep_days.unwrap_or(0).div_ceil(2).max(1);
        let (mut age, mut newer) = (Duration::ZERO, None::<SystemTime>);

        let (mut expired, mut optional) = (Vec::new(), Vec::new());
        let mut seen = BTreeSet::new();
        let mut whole_count = 0;
        for backup in stored {
            let is_superseded = seen.contains(&(&backup.cluster, true));
            let is_newest_of_its_kind = seen.insert((&backup.cluster, backup.is_whole));
            whole_count += u32::from(backup.is_whole);

            if backup.is_whole {
                age += newer.and_then(|newer| newer.duration_since(backup.written).ok()).unwrap_or_default().min(step_max);
                newer = Some(backup.written);
            }

            let is_counted = self.keep.is_some_and(|count| whole_count <= count);
            let is_recent = self.keep_days.is_some_and(|days| age <= DAY * days);
            match backup.is_whole {
                true if is_newest_of_its_kind => {}
                true if is_counted || is_recent => optional.push(backup),
                false if is_newest_of_its_kind && !is_superseded => optional.push(backup),
                _ => expired.push(backup),
            }
        }
        (expired, optional)
    }
}

/// Reads the newest backups through, until one is intact and whole.
fn demote_until_whole(stored: &mut [Stored], accepts_loss: bool) {
    for backup in stored.iter_mut().filter(|backup| backup.is_whole) {
        backup.is_whole = check::read(&backup.path).is_ok_and(|(_, contents)| accepts_loss || contents.is_whole());
        if backup.is_whole {
            return;
        }
    }
}

/// The oldest backups that free `missing_bytes`. None, if all of them together would not.
fn displaced<'a>(optional: &[&'a Stored], missing_bytes: u64) -> Vec<&'a Stored> {
    let mut freed_bytes = 0;
    let mut chosen = Vec::new();
    for backup in optional.iter().rev() {
        if freed_bytes < missing_bytes {
            freed_bytes += backup.bytes;
            chosen.push(*backup);
        }
    }
    if freed_bytes < missing_bytes { Vec::new() } else { chosen }
}

impl<'a> Series<'a> {
    /// The date is the last run of digits, with the signs that dates have.
    fn of(name: &'a str) -> Option<Series<'a>> {
        let last_digit = name.rfind(|sign: char| sign.is_ascii_digit())?;
        let run = name[..last_digit].trim_end_matches(is_of_date).len();
        let first_digit = run + name[run..].find(|sign: char| sign.is_ascii_digit())?;

        // In chat1-20270131, the 1 belongs to the name. In 31-01-2027, nothing follows the year.
        let is_year = |at: &usize| name.as_bytes()[*at..][..YEAR_DIGITS].iter().all(u8::is_ascii_digit);
        let date = (first_digit..(last_digit + 1).saturating_sub(YEAR_DIGITS)).find(is_year).unwrap_or(first_digit);

        Some(Series { start: &name[..date], end: name[last_digit..].trim_start_matches(is_of_date) })
    }

    /// What `name` has after a name of this series.
    fn suffix_of<'n>(&self, name: &'n str) -> Option<&'n str> {
        let dated = name.strip_prefix(self.start).filter(|rest| rest.starts_with(|sign: char| sign.is_ascii_digit()))?;
        dated.trim_start_matches(is_of_date).strip_prefix(self.end)
    }
}

fn is_of_date(sign: char) -> bool {
    sign.is_ascii_digit() || "TZ:_-".contains(sign)
}

impl Stored {
    /// `None` unless this version can read the file as a backup.
    fn read(path: PathBuf, is_whole: bool) -> Option<Stored> {
        let metadata = fs::symlink_metadata(&path).ok().filter(fs::Metadata::is_file)?;
        let (head, _) = BackupReader::open(BufReader::new(File::open(&path).ok()?)).ok()?;
        Some(Stored { path, cluster: head.cluster, written: metadata.modified().ok()?, bytes: metadata.len(), is_whole })
    }
}

/// A running backup writes to its part more often than [`SILENCE_MAX`].
fn remove_if_stale(part: &Path) -> io::Result<()> {
    let age = fs::symlink_metadata(part).and_then(|part| part.modified()).ok().and_then(|written| written.elapsed().ok());
    if age > Some(2 * SILENCE_MAX) { remove(part) } else { Ok(()) }
}

/// Another job may have been faster.
fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path).or_else(|cause| if cause.kind() == ErrorKind::NotFound { Ok(()) } else { Err(cause) })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A word is a cluster and an age in days. A question mark makes the backup incomplete.
    fn backups(words: &str) -> Vec<Stored> {
        let backup = |word: &str| Stored {
            path: word.into(),
            cluster: word[..1].to_owned(),
            written: SystemTime::UNIX_EPOCH + DAY * (1000 - word[1..].trim_end_matches('?').parse::<u32>().unwrap()),
            bytes: 10,
            is_whole: !word.ends_with('?'),
        };
        words.split(' ').map(backup).collect()
    }

    fn names(backups: &[&Stored]) -> String {
        Vec::from_iter(backups.iter().map(|backup| backup.path.to_str().unwrap())).join(" ")
    }

    #[test]
    fn only_a_whole_backup_makes_others_expire_and_each_cluster_keeps_its_newest() {
        for (keep, keep_days, stored, expired, optional) in [
            (Some(2), None, "a0 a1 a2 a3", "a2 a3", "a1"),
            (None, Some(2), "a0 a1 a2 a3", "a3", "a1 a2"),
            (None, Some(2), "a50 a51 a52 a53", "a53", "a51 a52"),
            (None, Some(4), "a0 a365 a366 a367 a368", "a368", "a365 a366 a367"),
            (Some(2), Some(1), "a0 a400 a401", "a401", "a400"),
            (Some(1), None, "b0 b1 a2 a3", "b1 a3", ""),
            (Some(2), None, "a0? a1? a2? a3 a4", "a1? a2?", "a0? a4"),
            (None, Some(1), "a0? a9 a10", "", "a0? a10"),
            (Some(9), None, "a0 a1?", "a1?", ""),
        ] {
            let stored = backups(stored);
            let divided = Retention { keep, keep_days, proof: Proof::Name }.divide(&stored);
            assert_eq!([names(&divided.0), names(&divided.1)], [expired, optional], "{stored:?}");
        }
    }

    #[test]
    fn the_oldest_make_room_unless_that_would_not_help() {
        let stored = backups("a1 a2 a3");
        let optional = Vec::from_iter(&stored);
        assert_eq!([0, 1, 11, 30, 31].map(|bytes| names(&displaced(&optional, bytes))), ["", "a3", "a3 a2", "a3 a2 a1", ""]);
    }

    #[test]
    fn a_series_has_the_names_that_differ_only_in_their_date() {
        for (file, other, suffix) in [
            ("conclave-20270131T031700Z.backup", "conclave-20261231T031700Z.backup", Some("")),
            ("conclave-2027-01-31.backup", "conclave-2027-01-30.backup.incomplete", Some(INCOMPLETE)),
            ("conclave-7.backup", "conclave-12.backup.x3Fa9c.part", Some(".x3Fa9c.part")),
            ("chat1-20270131.backup", "chat2-20270131.backup", None),
            ("chat-1-2027-01-31.backup", "chat-2-2027-01-31.backup", None),
            ("chat1-20270131.backup", "chat1-20261231.backup", Some("")),
            ("chat-31-01-2027.backup", "chat-30-12-2026.backup", Some("")),
            ("chat1.20270131.backup", "chat2.20270131.backup", None),
            ("conclave-20270131.backup", "conclave-before-upgrade-20270131.backup", None),
            ("conclave-20270131.backup", "conclave-0.21.backup", None),
            ("sicherung-ä-3", "sicherung-ä-2", Some("")),
        ] {
            assert_eq!(Series::of(file).unwrap().suffix_of(other), suffix, "{other}");
        }
        assert_eq!(Series::of("conclave.backup"), None);
    }
}
