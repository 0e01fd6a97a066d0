//! Records when the machine itself stalls during a run. A thread only sleeps and writes a byte. If even this thread is late, all
//! processes of the machine are.

use std::fs::File;
use std::io::{Result, Seek, Write};
use std::path::Path;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::judge::Event;
use crate::traffic::recorder::Recorder;

/// How long the thread sleeps. Its five syncs a second are nothing compared with those of the nodes.
const PULSE: Duration = Duration::from_millis(200);

/// If the thread is later than this, the machine has stalled.
const STALL_MIN: Duration = Duration::from_millis(100);

/// The thread that records stalls. [`Stalls::end`] ends it.
pub struct Stalls {
    stop: Sender<()>,
    thread: JoinHandle<()>,
}

impl Stalls {
    /// Begins to record. The byte goes into this directory, which must be on the disk of the nodes.
    pub fn begin(recorder: Recorder, dir: &Path) -> Result<Stalls> {
        let (stop, stopped) = channel();
        let path = dir.join("pulse");
        let mut file = File::create(&path)?;
        let thread = std::thread::spawn(move || {
            loop {
                let due = Instant::now() + PULSE;
                if !matches!(stopped.recv_timeout(PULSE), Err(RecvTimeoutError::Timeout)) {
                    break;
                }
                beat(&mut file, &path);
                if due.elapsed() > STALL_MIN {
                    recorder.record("machine", 0, "", Event::Stalled { since: recorder.time_of(due) });
                }
            }
        });
        Ok(Stalls { stop, thread })
    }

    pub fn end(self) {
        drop(self.stop);
        // If the thread has panicked, its message is printed already. A stall that is not recorded excuses nothing.
        let _ = self.thread.join();
    }
}

/// Writes a byte, and syncs it to the disk.
fn beat(file: &mut File, path: &Path) {
    let written = file.rewind().and_then(|()| file.write_all(b".")).and_then(|()| file.sync_all());
    written.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
}
