//! How many stanzas of a client are handled (XEP-0198). A stanza is handled when each request that it led to has its answer.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, OwnedSemaphorePermit};

/// The stanzas of one session.
#[derive(Debug, Default)]
pub struct Tally {
    counts: Mutex<Counts>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Counts {
    begun: u64,
    /// For each stanza that is not handled, how many came before it.
    open: BTreeSet<u64>,
    /// The same for a stanza that never will be.
    given_up: Option<u64>,
}

/// A stanza is not handled for as long as this exists.
#[derive(Debug)]
pub struct Unhandled {
    tally: Arc<Tally>,
    before: u64,
}

/// A request holds this until it is answered.
#[derive(Debug, Default)]
pub struct Turn {
    /// A session may leave only so many requests unanswered.
    pub permit: Option<OwnedSemaphorePermit>,
    /// The stanza that led to the request, if stanzas are counted.
    pub stanza: Option<Arc<Unhandled>>,
}

impl Tally {
    /// Counts the next stanza.
    pub fn begin(self: &Arc<Tally>) -> Arc<Unhandled> {
        let mut counts = self.counts();
        let before = counts.begun;
        counts.begun += 1;
        counts.open.insert(before);
        Arc::new(Unhandled { tally: self.clone(), before })
    }

    /// How many stanzas have come.
    pub fn begun(&self) -> u64 {
        self.counts().begun
    }

    /// How many stanzas come before the first one that is not handled.
    pub fn handled(&self) -> u64 {
        let counts = self.counts();
        counts.open.first().copied().or(counts.given_up).unwrap_or(counts.begun)
    }

    /// Counts the open stanzas as handled. Their requests are repeated without the client.
    pub fn write_off(&self) {
        self.counts().open.clear();
    }

    /// Waits until so many are handled. Only the holder of the session may wait. Cancel-safe.
    pub async fn reaches(&self, count: u64) {
        while self.handled() < count {
            self.changed.notified().await;
        }
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Unhandled {
    /// The session ends before its last stanza is on its way. The client must not be told that it is handled.
    pub fn give_up(&self) {
        self.tally.counts().given_up = Some(self.before);
    }
}

impl Drop for Unhandled {
    fn drop(&mut self) {
        self.tally.counts().open.remove(&self.before);
        self.tally.changed.notify_one();
    }
}
