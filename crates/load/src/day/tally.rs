//! What all devices did and saw in the measured windows.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use tokio::time::{Instant, sleep_until};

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
    /// The number of the window that is being measured.
    open: Cell<Option<usize>>,
    windows: RefCell<Vec<Window>>,
    /// By the number of the message. Its deliveries count for its window even if they come later.
    sent: RefCell<BTreeMap<usize, Sent>>,
}

struct Sent {
    window: usize,
    at: Instant,
}

#[derive(Clone, Default)]
pub struct Window {
    totals: BTreeMap<Event, u32>,
    latencies_ms: Vec<f64>,
    lags_ms: Vec<f64>,
}

impl Tally {
    pub async fn measure_until(&self, end: Instant) {
        self.open.set(Some(self.windows.borrow().len()));
        self.windows.borrow_mut().push(Window::default());

        sleep_until(end).await;
        self.open.set(None);
    }

    pub fn count(&self, event: Event) {
        if let Some(window) = self.open.get() {
            *self.windows.borrow_mut()[window].totals.entry(event).or_default() += 1;
        }
    }

    pub fn record_send(&self, message: usize, due: Instant) {
        if let Some(window) = self.open.get() {
            self.sent.borrow_mut().insert(message, Sent { window, at: Instant::now() });
            self.windows.borrow_mut()[window].lags_ms.push(due.elapsed().as_secs_f64() * 1e3);
        }
    }

    /// Skips a message that had to wait for the device to connect.
    pub fn record_delivery(&self, message: usize, connected: Instant) {
        if let Some(sent) = self.sent.borrow().get(&message).filter(|sent| sent.at >= connected) {
            self.windows.borrow_mut()[sent.window].latencies_ms.push(sent.at.elapsed().as_secs_f64() * 1e3);
        }
    }

    pub fn window(&self, number: usize) -> Window {
        self.windows.borrow()[number].clone()
    }
}

impl Window {
    pub fn total(&self, event: Event) -> f64 {
        self.totals.get(&event).copied().unwrap_or(0).into()
    }

    /// The messages with a body that were sent.
    pub fn messages(&self) -> f64 {
        self.total(Event::RoomMessage) + self.total(Event::DirectMessage)
    }

    pub fn latencies(&self) -> Distribution {
        Distribution::new(self.latencies_ms.iter().copied(), "ms")
    }

    pub fn lags(&self) -> Distribution {
        Distribution::new(self.lags_ms.iter().copied(), "ms")
    }
}
