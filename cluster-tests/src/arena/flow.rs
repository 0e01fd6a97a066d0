//! A flow is one direction between two ends, for all connections there: how bytes pass now, and what has happened to them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use super::passage::Passage;
use crate::dice::Dice;

/// A connection that must break does so in the middle of the next bytes that it carries. If none come in this time, it is reset.
const RESET_WITHIN: Duration = Duration::from_secs(1);

/// A flow is whole until a passage is laid on it. Several passages can lie on it, each under its own number, and the flow is as
/// bad as all of them together.
pub struct Flow {
    layers: Mutex<BTreeMap<u32, Passage>>,
    passage: watch::Sender<Passage>,
    /// The orders that the connections have had so far.
    told: watch::Sender<Told>,
    /// When the slow wire is free again.
    free_at: Mutex<Option<Instant>>,
    dice: Mutex<Dice>,
    counts: Mutex<Counts>,
}

/// How often the connections of a flow were told to break, and how often they were stranded. Each connection keeps the numbers
/// from the moment in which it was made: only later orders concern it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Told {
    pub breaks: u64,
    pub strands: u64,
}

/// What has happened to the bytes of a flow since its beginning.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    /// Bytes that have arrived.
    pub passed: u64,
    /// Bytes that came while nothing passed. A new connection counts as one.
    pub held: u64,
    /// Bytes that were late or slow on purpose.
    pub delayed: u64,
    /// Connections that were reset.
    pub reset: u64,
}

impl Counts {
    /// The sum of both.
    pub fn and(self, other: Counts) -> Counts {
        Counts {
            passed: self.passed + other.passed,
            held: self.held + other.held,
            delayed: self.delayed + other.delayed,
            reset: self.reset + other.reset,
        }
    }

    /// What has been added since `before`.
    pub fn since(self, before: Counts) -> Counts {
        Counts {
            passed: self.passed - before.passed,
            held: self.held - before.held,
            delayed: self.delayed - before.delayed,
            reset: self.reset - before.reset,
        }
    }
}

impl Default for Flow {
    fn default() -> Flow {
        Flow {
            layers: Mutex::default(),
            passage: watch::Sender::default(),
            told: watch::Sender::default(),
            free_at: Mutex::default(),
            dice: Mutex::new(Dice::new(1)),
            counts: Default::default(),
        }
    }
}

impl Flow {
    /// Lays a passage on the flow, until its number is lifted.
    pub fn lay(&self, number: u32, passage: Passage) {
        self.change(|layers| layers.insert(number, passage));
    }

    pub fn lift(&self, number: u32) {
        self.change(|layers| layers.remove(&number));
    }

    pub fn lift_all(&self) {
        self.change(|layers| layers.clear());
    }

    /// Breaks all connections that exist now. Each breaks in the middle of what it carries next, or soon if it carries nothing.
    pub fn break_all(&self) {
        self.told.send_modify(|told| told.breaks += 1);
    }

    /// Strands all connections that exist now: they never carry anything again, and nobody closes them. New connections are
    /// whole.
    pub fn strand_all(&self) {
        self.told.send_modify(|told| told.strands += 1);
    }

    pub fn counts(&self) -> Counts {
        *lock(&self.counts)
    }

    fn change<T>(&self, change: impl FnOnce(&mut BTreeMap<u32, Passage>) -> T) {
        let mut layers = lock(&self.layers);
        change(&mut layers);
        let passage = layers.values().copied().fold(Passage::default(), Passage::and);
        self.passage.send_replace(passage);
    }

    pub(super) fn told(&self) -> Told {
        *self.told.borrow()
    }

    /// Counts bytes that have come through a connection. `told` is the result of [`Flow::told`] from the time when
    /// the connection was made.
    pub(super) fn came(&self, bytes: usize, told: Told) {
        let passage = *self.passage.borrow();
        if passage.held || self.told().strands != told.strands {
            lock(&self.counts).held += bytes as u64;
        } else if passage.delay + passage.jitter > Duration::ZERO || passage.bytes_per_second > 0 || passage.loss_percent > 0 {
            lock(&self.counts).delayed += bytes as u64;
        }
    }

    pub(super) fn arrived(&self, bytes: usize) {
        lock(&self.counts).passed += bytes as u64;
    }

    pub(super) fn was_reset(&self) {
        lock(&self.counts).reset += 1;
    }

    /// Waits until bytes that came at this time may arrive.
    pub(super) async fn travel(&self, came: Instant) {
        let passage = *self.passage.borrow();
        let jitter = usize::try_from(passage.jitter.as_micros()).unwrap_or(usize::MAX);
        let more = if jitter == 0 { 0 } else { lock(&self.dice).below(jitter) };
        let retransmissions = passage.retransmission_delay(&mut lock(&self.dice));
        let there = came + passage.delay + retransmissions + Duration::from_micros(more as u64);
        if there > Instant::now() {
            sleep_until(there).await;
        }
    }

    pub(super) fn is_slow(&self) -> bool {
        self.passage.borrow().bytes_per_second > 0
    }

    /// Waits until this many bytes have gone through the slow wire. All connections of the flow share the wire.
    pub(super) async fn squeeze(&self, bytes: usize) {
        let limit = self.passage.borrow().bytes_per_second;
        if limit == 0 {
            return;
        }
        let takes = Duration::from_secs_f64(bytes as f64 / f64::from(limit));
        let through = {
            let mut free_at = lock(&self.free_at);
            let begins = free_at.map_or_else(Instant::now, |free| free.max(Instant::now()));
            *free_at.insert(begins + takes)
        };
        let mut passage = self.passage.subscribe();
        let lifted = async { drop(passage.wait_for(|passage| passage.bytes_per_second != limit).await) };
        tokio::select! {
            () = sleep_until(through) => {}
            () = lifted => *lock(&self.free_at) = None,
        }
    }

    /// Waits until the flow holds nothing back. A stranded connection waits for ever.
    pub(super) async fn passes(&self, told: Told) {
        let (mut passage, mut later) = (self.passage.subscribe(), self.told.subscribe());
        loop {
            if later.borrow_and_update().strands != told.strands {
                return std::future::pending().await;
            }
            if !passage.borrow_and_update().held {
                return;
            }
            // `self` owns both senders, so neither channel closes meanwhile.
            tokio::select! {
                _ = passage.changed() => {}
                _ = later.changed() => {}
            }
        }
    }

    /// Waits until the connection must break.
    pub(super) async fn breaks_off(&self, told: Told) {
        let (mut passage, mut later) = (self.passage.subscribe(), self.told.subscribe());
        let closed = async { drop(passage.wait_for(|passage| passage.closed).await) };
        let broken = async { drop(later.wait_for(|later| later.breaks != told.breaks).await) };
        tokio::select! {
            () = closed => {}
            () = async { broken.await; sleep(RESET_WITHIN).await } => {}
        }
    }

    /// Waits until the connection is stranded.
    pub(super) async fn strands(&self, told: Told) {
        drop(self.told.subscribe().wait_for(|later| later.strands != told.strands).await);
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
