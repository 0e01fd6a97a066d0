//! The connection's end of a session's queue. A stanza is first held back while the client is inactive (XEP-0352), then counted
//! (XEP-0198). In the other order, a dropped stanza would shift all later counts.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use conclave_xmpp::client_state::{self, HeldBack};
use conclave_xmpp::management::{Miscount, Unacknowledged};
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::time::Instant;

use super::{OutboundLimits, Outgoing, SLICES_MAX};

/// After so many stanzas the server asks an active client, and an inactive one. The answer costs a phone energy.
const ASK_AT: usize = 32;
const ASK_INACTIVE_AT: usize = 256;

/// With fewer stanzas it asks so long after its last question, so that a quiet session keeps few. It never asks in a packet of its own.
const ASK_AFTER: Duration = Duration::from_secs(5);

/// The end of the queue for the client's connection.
#[derive(Debug)]
pub struct Outflow {
    receiver: UnboundedReceiver<Outgoing>,
    pub(super) taken: VecDeque<Outgoing>,
    /// Stanzas that have left the queue before: they were held back, or a broken connection lost them.
    pub(super) first: VecDeque<Outgoing>,
    /// So many items of the queue are from before the present connection.
    stale: usize,
    /// Only while the client is inactive.
    pub(super) held_back: Option<Box<HeldBack>>,
    /// Only with stream management.
    pub(super) counted: Option<Box<Counted>>,
}

impl Outflow {
    pub(super) fn of(receiver: UnboundedReceiver<Outgoing>) -> Outflow {
        Outflow { receiver, taken: VecDeque::new(), first: VecDeque::new(), stale: 0, held_back: None, counted: None }
    }

    /// Whether stanzas are counted from here on, and kept until the client acknowledges them.
    pub fn set_counted(&mut self, is_counted: bool) {
        self.counted = is_counted.then(Box::default);
    }

    /// The client has so many stanzas.
    pub fn acknowledge(&mut self, has: u32) -> Result<(), Miscount> {
        let Some(counted) = &mut self.counted else { return Ok(()) };
        counted.awaits_answer = false;
        counted.unacknowledged.acknowledge(has)
    }

    /// The client is back with so many stanzas, and gets the others again. XEP-0352 §5.2: it is active.
    pub fn resume(&mut self, has: u32) -> Result<(), Miscount> {
        self.acknowledge(has)?;
        self.first = self.take_unacknowledged();
        self.stale = self.taken.len() + self.receiver.len();
        self.set_active(true);
        Ok(())
    }

    /// All that has left the queue, and that the client may lack.
    fn take_unacknowledged(&mut self) -> VecDeque<Outgoing> {
        self.counted.iter_mut().flat_map(|counted| counted.unacknowledged.take()).chain(self.first.drain(..)).collect()
    }

    /// Whether somebody looks at the client.
    pub fn set_active(&mut self, is_active: bool) {
        if !is_active {
            self.held_back.get_or_insert_default();
        } else if let Some(mut held_back) = self.held_back.take() {
            self.first.extend(held_back.release().into_iter().map(Outgoing::Stanza));
        }
    }

    /// Whether any item may be held back or dropped.
    pub(super) fn sifts(&self) -> bool {
        self.stale > 0 || self.held_back.is_some()
    }

    /// Gives the next item of the queue back if it is the next to be written.
    pub(super) fn sift(&mut self, outgoing: Outgoing) -> Option<Outgoing> {
        let is_stale = self.stale > 0;
        self.stale -= usize::from(is_stale);
        let can_wait = match (&outgoing, &mut self.held_back) {
            // An acknowledgement for the former connection is lower than that of `<resumed/>`.
            (Outgoing::Framed(_), _) => return Some(outgoing).filter(|_| !is_stale),
            (_, None) => return Some(outgoing),
            (Outgoing::Stanza(stanza), Some(held_back)) => held_back.takes(stanza),
            (Outgoing::Whole(stanza), Some(_)) => client_state::is_chat_state(stanza),
        };
        if let Some(held_back) = self.held_back.as_mut().filter(|_| !can_wait) {
            self.first.extend(held_back.release().into_iter().map(Outgoing::Stanza).chain([outgoing]));
        }
        None
    }

    /// Takes the queue away, with all that still comes. This one stays empty.
    pub fn take(&mut self) -> Outflow {
        let (_, closed) = mpsc::unbounded_channel();
        std::mem::replace(self, Outflow::of(closed))
    }

    /// The stanzas in it that other users sent to this very session.
    pub fn stanzas_of_users(mut self) -> impl Iterator<Item = Bytes> {
        let unacknowledged = self.take_unacknowledged();
        let rest = std::iter::from_fn(move || self.receiver.try_recv().ok());
        unacknowledged.into_iter().chain(self.taken).chain(rest).filter_map(|outgoing| match outgoing {
            Outgoing::Whole(stanza) => Some(stanza),
            Outgoing::Stanza(_) | Outgoing::Framed(_) => None,
        })
    }

    /// Waits until something is to be written. Cancel-safe.
    pub async fn ready(&mut self) {
        if self.is_drained() {
            self.taken.extend(self.receiver.recv().await);
        }
        self.take_ready();
    }

    /// Takes the stanzas that are there now, at most those of one write. Says whether there are any.
    pub fn take_ready(&mut self) -> bool {
        while self.taken.len() < SLICES_MAX / 3 {
            match self.receiver.try_recv() {
                Ok(outgoing) => self.taken.push_back(outgoing),
                Err(_) => break,
            }
        }
        !self.is_drained()
    }

    fn is_drained(&self) -> bool {
        self.taken.is_empty() && self.first.is_empty()
    }

    /// Frees the memory of a burst, so that an idle session is small.
    pub fn shrink(&mut self) {
        if self.is_drained() {
            (self.taken, self.first) = Default::default();
        }
    }
}

/// The stanzas to a client that acknowledges them.
#[derive(Debug, Default)]
pub(super) struct Counted {
    unacknowledged: Unacknowledged<Outgoing>,
    asked_at: Option<Instant>,
    awaits_answer: bool,
    /// Stanzas since the last question.
    unasked: usize,
    /// Whether the client was not asked since a stanza of another user. Its sender gets an error if it is never acknowledged.
    is_urgent: bool,
}

impl Counted {
    pub fn note(&mut self, outgoing: &Outgoing, length: usize, limits: OutboundLimits) {
        if !matches!(outgoing, Outgoing::Framed(_)) {
            self.unacknowledged.push(outgoing.clone(), length, (limits.stanzas_max, limits.bytes_max));
            self.unasked += 1;
            self.is_urgent |= matches!(outgoing, Outgoing::Whole(_));
        }
    }

    /// Whether the present batch ends with a request for an acknowledgement.
    pub fn asks(&mut self, is_inactive: bool) -> bool {
        let ask_at = if is_inactive { ASK_INACTIVE_AT } else { ASK_AT };
        let is_due = || !self.awaits_answer && self.asked_at.is_none_or(|at| at.elapsed() >= ASK_AFTER);
        let asks = std::mem::take(&mut self.is_urgent) || self.unasked >= ask_at || (self.unasked > 0 && is_due());
        if asks {
            (self.asked_at, self.awaits_answer, self.unasked) = (Some(Instant::now()), true, 0);
        }
        asks
    }
}
