//! A skewed wall clock for one process. Monotonic time is unchanged, so timers are not affected.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The length of the control file: four native-endian 64-bit integers. They are the clock's offset, its drift, the start of the
/// drift, and the count of skewed reads.
const BYTES: u64 = 32;

/// The offset of the count of skewed reads in the control file.
const READS_AT: u64 = 24;

/// The wall clock of one process.
#[derive(Debug, Clone)]
pub struct Clock {
    control: PathBuf,
}

impl Clock {
    /// The clock is right until it is set. This creates the file `control`, which nobody else may write to.
    pub fn new(control: &Path) -> io::Result<Clock> {
        File::create(control)?.set_len(BYTES)?;
        Ok(Clock { control: control.to_owned() })
    }

    /// Makes `command` read this clock. The clock can also be set after the process has started.
    pub fn preload(&self, command: &mut Command) {
        super::put_before(command, "clock.so");
        command.env("WRONG_CLOCK", &self.control);
    }

    /// Sets the clock `ahead_ms` milliseconds forward, or back if the number is negative. From now on it also runs too fast by
    /// `drift_ppm` millionths, or too slow if that is negative.
    pub fn set(&self, ahead_ms: i64, drift_ppm: i64) -> io::Result<()> {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
        let since = i64::try_from(since.as_nanos()).unwrap_or(i64::MAX);
        let words = [ahead_ms.saturating_mul(1_000_000), drift_ppm, since, 0];
        let bytes: Vec<u8> = words.into_iter().flat_map(i64::to_ne_bytes).collect();
        OpenOptions::new().write(true).open(&self.control)?.write_all_at(&bytes, 0)
    }

    /// How many times the process has read a wrong time since the clock was set.
    pub fn wrong_reads(&self) -> io::Result<u64> {
        super::word(&File::open(&self.control)?, READS_AT)
    }
}
