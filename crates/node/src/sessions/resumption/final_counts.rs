//! How many stanzas of each ended session this node has handled (XEP-0198 §5). By that count, a client that resumes too late
//! repeats nothing.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// For how long, and of how many ended sessions, the count is remembered.
const REMEMBERED_FOR: Duration = Duration::from_secs(3600);
const REMEMBERED_MAX: usize = 100_000;

/// The resumable sessions that have ended at this node.
#[derive(Debug, Default)]
pub struct EndedSessions(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    handled: HashMap<u64, u64>,
    /// The same sessions, in the order of their ends.
    ended: VecDeque<(Instant, u64)>,
}

impl EndedSessions {
    /// Records the count of handled stanzas of an ended session.
    pub fn note(&self, session: u64, count: u64) {
        let Counts { handled, ended } = &mut *self.counts();
        handled.insert(session, count);
        ended.push_back((Instant::now(), session));
        while let Some((_, oldest)) =
            ended.front().filter(|(at, _)| ended.len() > REMEMBERED_MAX || at.elapsed() > REMEMBERED_FOR)
        {
            handled.remove(oldest);
            ended.pop_front();
        }
    }

    /// The count of a session, if it has ended here.
    pub fn handled(&self, session: u64) -> Option<u64> {
        self.counts().handled.get(&session).copied()
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
