//! What all devices did and saw in the measured window.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use tokio::time::Instant;

use crate::figures::Distribution;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    RoomMessage,
    DirectMessage,
    ChatState,
    Marker,
    Status,
    Login,
    Resumption,
    Delivery,
    Notification,
    Presence,
    ArchiveResult,
    Ack,
    AckRequest,
}

impl Event {
    /// The rows of what was received show whether the servers did the same work.
    pub const LABELS: [(Event, &str); 13] = [
        (Event::RoomMessage, "played: room messages"),
        (Event::DirectMessage, "    direct messages"),
        (Event::ChatState, "    chat states"),
        (Event::Marker, "    markers and receipts"),
        (Event::Status, "    changes of presence"),
        (Event::Login, "    logins"),
        (Event::Resumption, "    resumptions"),
        (Event::Delivery, "received: messages with a body"),
        (Event::Notification, "    chat states, markers and receipts"),
        (Event::Presence, "    presences"),
        (Event::ArchiveResult, "    results from archives"),
        (Event::Ack, "    acknowledgements"),
        (Event::AckRequest, "    requests for an acknowledgement"),
    ];
}

#[derive(Default)]
pub struct Tally {
    pub is_measuring: Cell<bool>,
    totals: RefCell<BTreeMap<Event, u32>>,
    /// When each message of the window was sent. Its deliveries count even if they come after the window.
    sent: RefCell<BTreeMap<usize, Instant>>,
    latencies_ms: RefCell<Vec<f64>>,
    lags_ms: RefCell<Vec<f64>>,
}

impl Tally {
    pub fn count(&self, event: Event) {
        if self.is_measuring.get() {
            *self.totals.borrow_mut().entry(event).or_default() += 1;
        }
    }

    pub fn record_send(&self, message: usize, due: Instant) {
        if self.is_measuring.get() {
            self.sent.borrow_mut().insert(message, Instant::now());
            self.lags_ms.borrow_mut().push(due.elapsed().as_secs_f64() * 1e3);
        }
    }

    /// Skips a message that had to wait for the device to connect.
    pub fn record_delivery(&self, message: usize, connected: Instant) {
        if let Some(sent) = self.sent.borrow().get(&message).filter(|sent| **sent >= connected) {
            self.latencies_ms.borrow_mut().push(sent.elapsed().as_secs_f64() * 1e3);
        }
    }

    pub fn total(&self, event: Event) -> u32 {
        self.totals.borrow().get(&event).copied().unwrap_or(0)
    }

    pub fn latencies(&self) -> Distribution {
        Distribution::new(self.latencies_ms.borrow().iter().copied(), "ms")
    }

    pub fn lags(&self) -> Distribution {
        Distribution::new(self.lags_ms.borrow().iter().copied(), "ms")
    }
}
