//! How many stanzas of each ended session this node has handled (XEP-0198 §5). With that count, a client that resumes too late
//! sends no duplicates.

use std::collections::{HashMap, VecDeque};
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

use crate::locks::Locked;

/// How long a count is remembered. At most `REMEMBERED_MAX` counts are kept.
const REMEMBERED_FOR: Duration = Duration::from_secs(3600);
const REMEMBERED_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub struct EndedSessions(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    handled: HashMap<u64, u64>,
    /// The keys of `handled` with the times at which the sessions ended, oldest first.
    ended: VecDeque<(Instant, u64)>,
}

impl EndedSessions {
    pub fn note(&self, session: u64, count: u64) {
        let Counts { handled, ended } = &mut *self.0.locked();
        handled.insert(session, count);
        ended.push_back((Instant::now(), session));
        while let Some((_, oldest)) =
            ended.front().filter(|(at, _)| ended.len() > REMEMBERED_MAX || at.elapsed() > REMEMBERED_FOR)
        {
            handled.remove(oldest);
            ended.pop_front();
        }
    }

    pub fn handled(&self, session: u64) -> Option<u64> {
        self.0.locked().handled.get(&session).copied()
    }
}
