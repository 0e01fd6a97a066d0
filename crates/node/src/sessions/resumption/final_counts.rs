//! Remembers the count of handled stanzas for each session that has ended on this node. If a client tries to resume too late, it
//! gets that count (XEP-0198 §5). The client then knows which stanzas it need not resend.

use std::collections::{HashMap, VecDeque};
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

use crate::locks::Locked;

/// How long the node keeps an ended session's count of handled stanzas. It keeps at most `REMEMBERED_MAX` such counts.
const REMEMBERED_FOR: Duration = Duration::from_secs(3600);
const REMEMBERED_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub struct EndedSessions(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    handled: HashMap<u64, u64>,
    /// The end time and the id of each session in `handled`, oldest first.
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
