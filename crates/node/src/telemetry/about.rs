//! What a node reports to administrators besides metrics: recent events, its start time, and its certificate's expiry.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

use crate::locks::Locked;
use crate::ticks;

/// How many cluster events, such as the failure of a node, each node keeps in memory. Even an upgrade causes only some dozens.
pub const EVENTS_MAX: usize = 200;

/// A cluster event, as one node observed it.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct NodeEvent {
    /// When the event happened, in milliseconds since 1970, by the observing node's clock.
    pub time_ms: u64,
    /// The node that observed the event.
    pub node: u32,
    /// The event's stable, machine-readable name.
    pub event: String,
    /// The node that the event concerns, if any.
    #[serde(default)]
    pub about: Option<u32>,
    /// The incarnation number of the node that `about` names; `None` if the event concerns no particular incarnation.
    #[serde(default)]
    pub life: Option<u32>,
    /// A human-readable description.
    pub text: String,
}

/// When a certificate expires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CertificateExpiry {
    pub end: SystemTime,
    /// The log, the status and the alert warn when less than this time is left.
    pub warn_before: Duration,
}

/// Returns when the current certificate expires. `None`: there is no certificate, or its expiry cannot be read.
pub type CertificateEnd = Box<dyn Fn() -> Option<CertificateExpiry> + Send + Sync>;

pub struct About {
    /// When this process began to serve as a node, in milliseconds since 1970.
    pub began_ms: u64,
    pub certificate_end: CertificateEnd,
    events: Mutex<VecDeque<NodeEvent>>,
}

impl About {
    pub fn new(certificate_end: CertificateEnd) -> About {
        About { began_ms: ticks::wall_clock().0, certificate_end, events: Mutex::default() }
    }

    /// Records an event, and drops the oldest one if there are too many.
    pub fn note(&self, event: NodeEvent) {
        let mut events = self.events.locked();
        if events.len() >= EVENTS_MAX {
            events.pop_front();
        }
        events.push_back(event);
    }

    /// The newest `most` events, oldest first.
    pub fn newest(&self, most: usize) -> Vec<NodeEvent> {
        let events = self.events.locked();
        events.iter().skip(events.len().saturating_sub(most)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_events_are_kept() {
        let about = About::new(Box::new(|| None));
        for time_ms in 0..EVENTS_MAX as u64 + 5 {
            about.note(NodeEvent { time_ms, node: 1, event: "e".to_owned(), about: None, life: None, text: String::new() });
        }
        let times = |most| about.newest(most).iter().map(|event| event.time_ms).collect::<Vec<_>>();
        assert_eq!(times(usize::MAX), (5..EVENTS_MAX as u64 + 5).collect::<Vec<_>>());
        assert_eq!(times(2), [203, 204]);
    }
}
