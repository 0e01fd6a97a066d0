//! Removes temporary files and folders when SIGINT or SIGTERM ends the command. A signal runs no destructor.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use conclave_daemon::run::Signals;
use rustix::process::Signal;

/// A shell reports this plus the signal's number for a command that a signal has ended.
const EXIT_BY_SIGNAL: i32 = 128;

/// `None` until the handler is installed.
static PATHS: Mutex<Option<BTreeSet<PathBuf>>> = Mutex::new(None);

/// While this exists, a signal removes its path.
pub(in crate::cli) struct Leftover(PathBuf);

impl Leftover {
    /// No signal comes between `create` and the note of its path.
    pub fn create<T>(create: impl FnOnce() -> io::Result<T>, path_of: impl FnOnce(&T) -> &Path) -> io::Result<(T, Leftover)> {
        let mut paths = lock();
        if paths.is_none() {
            install_handler()?;
        }
        let paths = paths.get_or_insert_default();

        let created = create()?;
        let path = path_of(&created).to_owned();
        paths.insert(path.clone());
        Ok((created, Leftover(path)))
    }
}

impl Drop for Leftover {
    fn drop(&mut self) {
        lock().get_or_insert_default().remove(&self.0);
    }
}

fn lock() -> MutexGuard<'static, Option<BTreeSet<PathBuf>>> {
    PATHS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn install_handler() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let signals = {
        let _context = runtime.enter();
        Signals::new()?
    };

    std::thread::Builder::new().name("signals".to_owned()).spawn(move || end(runtime.block_on(signals.wait()))).map(drop)
}

fn end(signal: &str) {
    // The lock stays held, so that no other thread begins a file.
    let paths = lock();
    for path in paths.iter().flatten() {
        // The process ends either way, and `backup prune` removes the parts that stay.
        let _ = fs::remove_file(path).or_else(|_| fs::remove_dir_all(path));
    }

    let signal = if signal == "SIGINT" { Signal::INT } else { Signal::TERM };
    std::process::exit(EXIT_BY_SIGNAL + signal.as_raw());
}
