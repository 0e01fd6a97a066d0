//! Keeps the history of a run while it happens: in memory, and on disk for people who must find out why the run failed.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use crate::judge::{Event, History, HistoryLine};

/// All clients of a run share one recorder.
#[derive(Clone)]
pub struct Recorder {
    start: Instant,
    path: PathBuf,
    kept: Arc<Mutex<Kept>>,
}

struct Kept {
    history: History,
    file: File,
}

impl Recorder {
    /// Begins a run. Its lines are also written to this file, which loses its old content.
    pub fn to(path: &Path) -> std::io::Result<Recorder> {
        let kept = Kept { history: History::default(), file: File::create(path)? };
        Ok(Recorder { start: Instant::now(), path: path.to_owned(), kept: Arc::new(Mutex::new(kept)) })
    }

    /// When the run began. All times of the history count from this moment.
    pub fn start(&self) -> Instant {
        self.start
    }

    /// The file with the lines.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Keeps a line. The line gets its time and its place together, so both have the same order.
    pub fn record(&self, session: &str, node: u32, room: &str, event: Event) {
        self.record_since(None, session, node, room, event);
    }

    /// Keeps a line about an earlier moment, if there is one. In the file it comes after lines of later moments.
    pub fn record_since(&self, since: Option<Instant>, session: &str, node: u32, room: &str, event: Event) {
        // A thread that panicked while it recorded has failed the test already.
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let at = self.time_of(since.unwrap_or_else(Instant::now));
        let line = HistoryLine { at, session: session.to_owned(), node, room: room.to_owned(), event };
        writeln!(kept.file, "{line}").unwrap_or_else(|error| panic!("{}: {error}", self.path.display()));
        let place = kept.history.lines.partition_point(|line| line.at <= at);
        kept.history.lines.insert(place, line);
    }

    /// A moment as the history names it.
    pub fn time_of(&self, moment: Instant) -> u64 {
        u64::try_from(moment.saturating_duration_since(self.start).as_micros()).unwrap_or(u64::MAX)
    }

    /// All lines so far.
    pub fn history(&self) -> History {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner).history.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_recorded_is_on_disk_as_it_is_in_memory() {
        let directory = tempfile::tempdir().expect("a directory");
        let recorder = Recorder::to(&directory.path().join("run.jsonl")).expect("a file");
        recorder.record("A", 1, "r@s", Event::Joined);
        recorder.clone().record("B", 2, "r@s", Event::Left { why: "cut".to_owned() });
        let text = std::fs::read_to_string(recorder.path()).expect("it is there");
        assert_eq!(History::parse(&text).expect("a history"), recorder.history());
        assert_eq!(recorder.history().lines.len(), 2);
        assert!(recorder.history().lines[0].at <= recorder.history().lines[1].at);
    }
}
