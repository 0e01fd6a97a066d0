//! Watches the queues of phones and of parked sessions: it asks for pushes, and enforces `parked_bytes_max`.
//!
//! A large node has tens of thousands of these, and nearly all are quiet. So a round visits only the queues that have been used.

use std::collections::{HashMap, HashSet};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::sleep_until;
use tracing::warn;

use super::Parking;
use super::phones::Phone;
use crate::locks::Locked;
use crate::sessions::session::handle::{EndCause, SessionHandle};
use crate::ticks;

/// A push is late by up to this time. Its way to the phone takes longer.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// By default, parked sessions take at most one of this many parts of a node's memory. The allocator and a failover need the rest.
const MEMORY_PARTS: u64 = 4;

/// The operator's value, or else the default as far as the memory allows it.
pub(super) fn parked_bytes_max(setting: u64, is_given: bool, memory_bytes: u64) -> u64 {
    if is_given { setting } else { setting.min(memory_bytes / MEMORY_PARTS) }
}

struct Watcher {
    parking: Arc<Parking>,
    sessions: HashMap<u64, Watched>,
    /// The sessions that the next round visits even if their queues stay as they are.
    due: HashSet<u64>,
    /// The sum over `sessions`.
    parked_bytes: u64,
    changed: Sender<u64>,
    changes: Receiver<u64>,
}

#[derive(Default)]
struct Watched {
    handle: Weak<SessionHandle>,
    /// The memory of its queue at the last visit; 0 unless it was parked.
    parked_bytes: u64,
    phone: Option<Phone>,
}

impl Parking {
    /// Runs until this node stops.
    pub async fn watch_queues(self: Arc<Self>) {
        let (changed, changes) = mpsc::channel();
        let mut watcher =
            Watcher { parking: self.clone(), sessions: HashMap::new(), due: HashSet::new(), parked_bytes: 0, changed, changes };

        while self.shutdown.run_until_cancelled(sleep_until(ticks::next(LOOK_EVERY))).await.is_some() {
            watcher.visit_due();
            watcher.limit_memory();
        }
    }
}

impl Watcher {
    fn visit_due(&mut self) {
        let mut due = std::mem::take(&mut self.due);
        due.extend(self.changes.try_iter());

        for (id, handle) in std::mem::take(&mut *self.parking.hub.sessions.to_watch.locked()) {
            // A session that has left this node and come back has a new queue.
            let watched = self.sessions.entry(id).or_default();
            if !watched.handle.ptr_eq(&handle) {
                (watched.handle, watched.phone) = (handle, None);
            }
            due.insert(id);
        }

        due.into_iter().for_each(|id| self.visit(id));
    }

    fn visit(&mut self, id: u64) {
        let Some(mut watched) = self.sessions.remove(&id) else { return };
        self.parked_bytes -= watched.parked_bytes;
        let Some(handle) = watched.handle.upgrade().filter(|handle| !handle.is_ended()) else { return };

        // This comes first, so that a resumption after the next statement causes another visit.
        let (bytes, _) = handle.outbound().watch(id, &self.changed, |queue| queue.memory());
        let is_parked = self.parking.is_parked(id);
        watched.parked_bytes = if is_parked { bytes } else { 0 };

        watched.phone = handle.outbound().has_push().then(|| watched.phone.take().unwrap_or_default());
        if let Some(phone) = &mut watched.phone {
            phone.ask_if_due(&self.parking.hub, &handle, is_parked, &self.changed);
            self.due.extend(phone.is_waiting().then_some(id));
        }

        if is_parked || watched.phone.is_some() {
            self.parked_bytes += watched.parked_bytes;
            self.sessions.insert(id, watched);
        }
    }

    /// Ends the sessions with the most bytes in their queues. Ending the oldest would let a few accounts end all others.
    fn limit_memory(&mut self) {
        if self.parked_bytes <= self.parking.bytes_max {
            return;
        }

        warn!("the parked sessions exceed `parked_bytes_max`; ending those with the longest queues");
        let mut by_size = Vec::from_iter(self.sessions.iter().map(|(id, watched)| (watched.parked_bytes, *id)));
        by_size.sort_unstable();

        while self.parked_bytes > self.parking.bytes_max
            && let Some((_, id)) = by_size.pop()
        {
            let handle = self.sessions.get(&id).and_then(|watched| watched.handle.upgrade());
            if let Some(handle) = handle.filter(|_| self.parking.is_parked(id)) {
                handle.end(EndCause::SlowReader);
            }
            self.visit(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn only_the_default_shrinks_with_the_memory() {
        for (is_given, memory_bytes, bytes_max) in [(false, GIB, GIB / 4), (false, 64 * GIB, GIB), (true, GIB, GIB)] {
            assert_eq!(parked_bytes_max(GIB, is_given, memory_bytes), bytes_max);
        }
    }
}
