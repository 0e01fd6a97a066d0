//! Saves the logs of a failed test from the removal of its directory.

use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;

/// How much of each log a failed test prints.
const LINES_PRINTED: usize = 25;

/// When dropped in a panic, prints the end of a log, and copies all of it to a file that stays.
pub(crate) struct KeptLog {
    path: PathBuf,
    earlier_runs: Vec<u8>,
}

impl KeptLog {
    pub(crate) fn new(path: PathBuf) -> KeptLog {
        KeptLog { path, earlier_runs: Vec::new() }
    }

    /// Call this before a new process truncates the file.
    pub(crate) fn rotate(&mut self) {
        self.earlier_runs.extend(fs::read(&self.path).unwrap_or_default());
    }

    fn keep(&self) -> io::Result<()> {
        let last_run = fs::read(&self.path)?;
        let text = String::from_utf8_lossy(&last_run);
        let lines: Vec<&str> = text.lines().collect();
        eprintln!("--- {}\n{}", self.path.display(), lines[lines.len().saturating_sub(LINES_PRINTED)..].join("\n"));

        let (mut copy, path) = tempfile::Builder::new().prefix("conclave-test-").suffix(".log").tempfile()?.keep()?;
        copy.write_all(&self.earlier_runs)?;
        copy.write_all(&last_run)?;
        eprintln!("--- the whole log is in {}", path.display());
        Ok(())
    }
}

impl Drop for KeptLog {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // A node that never started has no log, and a second panic would abort all tests.
            let _ = self.keep();
        }
    }
}
