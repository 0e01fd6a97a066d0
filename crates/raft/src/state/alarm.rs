//! Exits the process after a failed write that sled does not report.
//!
//! Sled writes on its own threads. It records a failure, but does not always wake the thread that waits for the write, for
//! example for the first part of a batch. A flush would then hang forever, and the node would neither save checkpoints nor exit.

use std::convert::Infallible;
use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use super::StateError;
use crate::fatal;

/// The polling interval. After an error, the alarm waits one more interval: the failed caller can give a better report.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A watchdog thread that exits the process once sled has recorded a failure. Dropping this value stops the thread.
///
/// Sled writes on its own threads. It records a failure, but does not always wake the thread that waits for the write, for
/// example for the first part of a batch. A flush would then hang forever, and the node would neither save checkpoints nor exit.
pub(super) struct Alarm {
    _raised: Sender<Infallible>,
}

impl Alarm {
    /// Starts watching the database that uses `settings`. Call it before opening the database, because opening writes too.
    pub(super) fn raise(path: &Path, settings: sled::Config) -> Result<Self, StateError> {
        let (raised, end) = mpsc::channel();
        let watched = path.to_owned();
        let thread = thread::Builder::new().name("state alarm".to_owned()).spawn(move || watch(&watched, &settings, &end));
        thread.map_err(StateError::io(path, "start a thread for"))?;
        Ok(Self { _raised: raised })
    }
}

fn watch(path: &Path, settings: &sled::Config, end: &Receiver<Infallible>) {
    let mut noted = None;
    while end.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
        if let Some(error) = noted {
            fatal::stop(path, "write", &error);
        }
        // `global_error` is undocumented, but sled's version is pinned. Sled sets it only if it could not change the file.
        noted = settings.global_error().err();
    }
}
