//! What a node tells administrators about itself, beside its metrics.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::ticks;

/// How many events a node keeps, in memory. A cluster has a few on a bad day, and some dozens while it is upgraded.
pub const EVENTS_MAX: usize = 200;

/// One event, as a node has seen it.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct Event {
    /// When, in milliseconds since 1970, by the node's clock.
    pub time_ms: u64,
    /// The node that has seen it.
    pub node: u32,
    /// For machines; a name that never changes.
    pub event: String,
    /// The node that it is about. Null: none.
    #[serde(default)]
    pub about: Option<u32>,
    /// Which life of that node; null if that does not matter.
    #[serde(default)]
    pub life: Option<u32>,
    /// For people.
    pub text: String,
}

/// Tells when the certificate ends that clients get now. `None`: there is no certificate, or nobody can tell.
pub type CertificateEnd = Box<dyn Fn() -> Option<SystemTime> + Send + Sync>;

/// What a node knows about itself.
pub struct About {
    /// When this process began to serve as a node, in milliseconds since 1970.
    pub began_ms: u64,
    /// The end of its certificate.
    pub certificate_end: CertificateEnd,
    events: Mutex<VecDeque<Event>>,
}

impl About {
    /// A node that begins now.
    pub fn new(certificate_end: CertificateEnd) -> About {
        About { began_ms: ticks::wall_clock().0, certificate_end, events: Mutex::default() }
    }

    /// Keeps an event. The oldest one goes if there are too many.
    pub fn note(&self, event: Event) {
        let mut events = self.events();
        if events.len() >= EVENTS_MAX {
            events.pop_front();
        }
        events.push_back(event);
    }

    /// The newest events, at most so many, the oldest of them first.
    pub fn newest(&self, most: usize) -> Vec<Event> {
        let events = self.events();
        events.iter().skip(events.len().saturating_sub(most)).cloned().collect()
    }

    fn events(&self) -> MutexGuard<'_, VecDeque<Event>> {
        self.events.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for About {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("About").field("began_ms", &self.began_ms).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_events_are_kept() {
        let about = About::new(Box::new(|| None));
        for time_ms in 0..EVENTS_MAX as u64 + 5 {
            about.note(Event { time_ms, node: 1, event: "e".to_owned(), about: None, life: None, text: String::new() });
        }
        let times = |most| about.newest(most).iter().map(|event| event.time_ms).collect::<Vec<_>>();
        assert_eq!(times(usize::MAX), (5..EVENTS_MAX as u64 + 5).collect::<Vec<_>>());
        assert_eq!(times(2), [203, 204]);
    }
}
