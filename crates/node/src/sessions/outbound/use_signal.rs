//! Tells a watcher that a queue may have changed, so that it need not poll the quiet ones.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;

use crate::locks::Locked;

/// Each request is answered once, which bounds the watcher's channel. The queue's lock orders the calls.
#[derive(Debug, Default)]
pub(super) struct UseSignal {
    /// Spares each delivery a second lock.
    is_requested: AtomicBool,
    request: Mutex<Option<Request>>,
}

#[derive(Debug)]
struct Request {
    session: u64,
    watcher: Sender<u64>,
}

impl UseSignal {
    pub fn request(&self, session: u64, watcher: &Sender<u64>) {
        *self.request.locked() = Some(Request { session, watcher: watcher.clone() });
        self.is_requested.store(true, Ordering::Relaxed);
    }

    pub fn send(&self) {
        if !self.is_requested.load(Ordering::Relaxed) {
            return;
        }

        self.is_requested.store(false, Ordering::Relaxed);
        if let Some(Request { session, watcher }) = self.request.locked().take() {
            // The watcher ends when the node stops.
            let _ = watcher.send(session);
        }
    }
}

impl Drop for UseSignal {
    fn drop(&mut self) {
        self.send();
    }
}
