//! Injects disk faults into one process. `c/disk.c` intercepts the calls.
//!
//! Start a process on the disk and kill it. Then [`Disk::lose_power`] takes back everything that the process had not synced.

mod journal;
mod power;

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::word;
pub use power::Lost;

/// The size of a string in the control file, including its NUL terminator.
const TEXT_BYTES: usize = 512;

/// Offsets in the control file, which is `struct control` of `c/faults.h`.
const TOLD_AT: u64 = 0;
const SLOW_SYNC_AT: u64 = 8;
const SLOW_FAIL_AT: u64 = 16;
const SLOWED_AT: u64 = 24;
const FAILED_AT: u64 = 32;
const FAIL_AT: u64 = 40;
const LIE_AT: u64 = FAIL_AT + TEXT_BYTES as u64;
const VOLUME_AT: u64 = LIE_AT + TEXT_BYTES as u64;
const CONTROL_BYTES: u64 = VOLUME_AT + 16;

/// The faults to inject. The comment at the top of `c/disk.c` defines their syntax.
#[derive(Debug, Clone, Default)]
pub struct Orders {
    /// `call[@part]:nth:ERROR[:once]`
    pub fail: Option<String>,
    /// `call[@part]`
    pub lie: Option<String>,
    /// Milliseconds before each sync. With `u64::MAX`, syncs hang until the order changes.
    pub slow_sync_ms: Option<u64>,
    /// Milliseconds that a failing call takes before it returns its error.
    pub slow_fail_ms: Option<u64>,
    /// The volume that the directory is on, in place of the real one.
    pub volume: Option<LimitedVolume>,
}

/// A volume of limited size. `statvfs` reports it, and a file that outgrows it gets `ENOSPC`.
#[derive(Debug, Clone, Copy, Default)]
pub struct LimitedVolume {
    /// In bytes.
    pub size: u64,
    /// The bytes that other programs have taken.
    pub taken: u64,
}

impl Orders {
    pub fn fail(order: &str) -> Self {
        Self { fail: Some(order.to_owned()), ..Self::default() }
    }

    /// Makes syncs report success without persisting anything.
    pub fn lie(order: &str) -> Self {
        Self { lie: Some(order.to_owned()), ..Self::default() }
    }
}

/// A directory whose unsynced changes can be taken back, and the journal that makes this possible.
#[derive(Debug, Clone)]
pub struct Disk {
    dir: PathBuf,
    journal: PathBuf,
}

impl Disk {
    /// `dir` must exist. `journal` must be outside of it, on the same file system.
    pub fn new(dir: &Path, journal: &Path) -> io::Result<Self> {
        let dir = dir.canonicalize()?;
        if journal.starts_with(&dir) {
            return Err(io::Error::other(format!("{} would journal itself", journal.display())));
        }
        Ok(Self { dir, journal: journal.to_owned() })
    }

    /// Makes `command` run on this disk. Changes that an earlier process did not sync stay unsynced.
    pub fn preload(&self, command: &mut Command, orders: &Orders) -> io::Result<()> {
        journal::cut_torn_tail(&self.journal)?;
        OpenOptions::new().write(true).create(true).truncate(false).open(self.control())?.set_len(CONTROL_BYTES)?;
        self.order(orders)?;
        super::put_before(command, "disk.so");
        command.env("FORGETFUL_DIR", &self.dir).env("FORGETFUL_JOURNAL", &self.journal);
        command.env("FORGETFUL_CONTROL", self.control());
        Ok(())
    }

    /// Replaces all orders at once, even for a running process. Call [`Disk::preload`] first.
    pub fn order(&self, orders: &Orders) -> io::Result<()> {
        let _ = fs::remove_file(self.hit_file());
        let control = OpenOptions::new().read(true).write(true).open(self.control())?;
        for (ms, at) in [(orders.slow_sync_ms, SLOW_SYNC_AT), (orders.slow_fail_ms, SLOW_FAIL_AT)] {
            let ms = i64::try_from(ms.unwrap_or(0)).unwrap_or(i64::MAX);
            control.write_all_at(&ms.to_ne_bytes(), at)?;
        }
        for (text, at) in [(&orders.fail, FAIL_AT), (&orders.lie, LIE_AT)] {
            control.write_all_at(&padded(text.as_deref().unwrap_or_default())?, at)?;
        }
        let LimitedVolume { size, taken } = orders.volume.unwrap_or_default();
        control.write_all_at(&[size.to_ne_bytes(), taken.to_ne_bytes()].concat(), VOLUME_AT)?;
        // This must be last: when the library sees a new number, it reads the other fields.
        control.write_all_at(&(word(&control, TOLD_AT)? + 1).to_ne_bytes(), TOLD_AT)
    }

    /// How many syncs were delayed since the first [`Disk::preload`].
    pub fn slowed(&self) -> io::Result<u64> {
        word(&File::open(self.control())?, SLOWED_AT)
    }

    /// How many calls were made to fail since the first [`Disk::preload`].
    pub fn failed(&self) -> io::Result<u64> {
        word(&File::open(self.control())?, FAILED_AT)
    }

    /// The first call that was made to fail: its name, its number among such calls, and the path below the directory.
    pub fn hit(&self) -> Option<String> {
        fs::read_to_string(self.hit_file()).ok().map(|line| line.trim_end().to_owned())
    }

    /// Simulates a power loss. The process must be dead. After an error, the files are unusable.
    ///
    /// Without `whim`, all unsynced data is lost. With that seed, random unsynced sectors survive, because disks reorder writes.
    pub fn lose_power(&self, whim: Option<u64>) -> io::Result<Lost> {
        let lost = power::lose(&self.dir, &self.aside(), &journal::read(&self.journal)?, whim)?;
        let _ = fs::remove_file(&self.journal);
        let _ = fs::remove_dir_all(self.aside());
        Ok(lost)
    }

    /// Treats everything as synced, and forgets the journal. The process must be dead.
    pub fn forgive(&self) -> io::Result<()> {
        let _ = fs::remove_dir_all(self.aside());
        match fs::remove_file(&self.journal) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    fn control(&self) -> PathBuf {
        self.beside(".control")
    }

    fn aside(&self) -> PathBuf {
        self.beside(".aside")
    }

    fn hit_file(&self) -> PathBuf {
        self.beside(".hit")
    }

    fn beside(&self, ending: &str) -> PathBuf {
        let mut name = self.journal.clone().into_os_string();
        name.push(ending);
        name.into()
    }
}

fn padded(text: &str) -> io::Result<[u8; TEXT_BYTES]> {
    if text.len() >= TEXT_BYTES {
        return Err(io::Error::other(format!("an order is too long: {text}")));
    }
    if text.contains('\0') {
        return Err(io::Error::other(format!("an order has a 0 in it: {text:?}")));
    }
    Ok(std::array::from_fn(|at| text.as_bytes().get(at).copied().unwrap_or(0)))
}
