//! A session as others see it: where it is reached, and that it is to end.

mod awaited;
mod offering;

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use bytes::Bytes;
use conclave_accounts::rooms::RoomsOfSession;
use conclave_cluster::journal::questions::Questions;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::element::escape_attribute;
use conclave_xmpp::{Session, Timestamp};
use tokio::sync::{Notify, Semaphore};

use super::budget::Budget;
use super::kept::Kept;
use crate::outbound::{Full, Outbound};
use crate::ticks;
use awaited::Awaited;
pub(crate) use offering::Taken;

/// A bound session, for everybody who sends to it.
#[derive(Debug)]
pub struct SessionHandle {
    /// Its full JID and its id.
    pub session: Session,
    /// The generation of its account.
    pub generation: u64,
    /// Its JID as it stands in `to`.
    pub to: Bytes,
    /// The number of its next request, unless that has the number of a stanza.
    pub next_number: AtomicU64,
    /// Requests that it may still leave unanswered.
    pub unanswered: Arc<Semaphore>,
    standing: Mutex<Standing>,
    rooms: Mutex<RoomsOfSession>,
    /// Noted for every session, because its client may enable resumption while one is open.
    questions: Mutex<Questions>,
    awaited: Mutex<Awaited>,
    outbound: Outbound,
    /// Only if the session is in the journal of this node.
    pub(super) kept: OnceLock<Box<Kept>>,
    /// That of its account, if the table of this node has made the session.
    pub(super) budget: OnceLock<Arc<Budget>>,
    end: OnceLock<End>,
    ended: Notify,
}

/// What the session is to its account's home, by the last request.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Standing {
    /// Whether the home was ever asked to bind it.
    pub asked: bool,
    /// Whether it is bound: from the home's consent to the session's end.
    pub bound: bool,
    /// The priority of its presence; nothing if it is unavailable.
    pub priority: Option<i8>,
}

/// Why the server ends a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// Another session has bound its full JID (RFC 6120 §7.7.2.2).
    Replaced,
    /// Another connection has tried to resume it with a count that is too high (XEP-0198 §4).
    Miscounted,
    /// Its client does not read.
    SlowReader,
    /// Its account is deleted.
    AccountDeleted,
    /// An administrator wants it to end.
    ByAdministrator,
    /// The node stops.
    Stopped,
    /// It goes on at another node.
    Moved,
}

impl SessionHandle {
    /// Nobody has asked its account's home about it yet.
    pub fn new(session: Session, generation: u64, limits: Amount) -> SessionHandle {
        let mut to = String::new();
        escape_attribute(&mut to, session.jid.as_str());
        let outbound = Outbound::new(limits, to.len());
        SessionHandle {
            session,
            generation,
            to: Bytes::from(to),
            next_number: AtomicU64::new(1),
            unanswered: Arc::new(Semaphore::new(UNANSWERED_MAX)),
            standing: Mutex::default(),
            rooms: Mutex::default(),
            questions: Mutex::default(),
            awaited: Mutex::default(),
            outbound,
            kept: OnceLock::new(),
            budget: OnceLock::new(),
            end: OnceLock::new(),
            ended: Notify::new(),
        }
    }

    /// Queues a stanza of a shard, or of this node. A session that lets its queue fill up is ended.
    pub fn push(self: &Arc<Self>, shard: Option<u16>, outgoing: Outgoing) {
        self.push_at(shard, outgoing, ticks::wall_clock());
    }

    /// The same for a stanza that was sent at this time.
    pub(crate) fn push_at(self: &Arc<Self>, shard: Option<u16>, outgoing: Outgoing, time: Timestamp) {
        match (self.outbound.push_in_steps(shard, outgoing, time), self.budget.get()) {
            (Err(Full), _) => self.end(End::SlowReader),
            (Ok(true), Some(budget)) => budget.limit_queues(),
            (Ok(_), _) => {}
        }
        self.touch();
    }

    /// Its standing. Requests about the binding are made while this is held, so that they reach the home in order.
    pub fn standing(&self) -> MutexGuard<'_, Standing> {
        self.standing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The rooms in which it sits, as the edges of all shards have heard.
    pub(super) fn rooms(&self) -> MutexGuard<'_, RoomsOfSession> {
        self.rooms.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Its IQs to other occupants that wait for their answers.
    pub(super) fn questions(&self) -> MutexGuard<'_, Questions> {
        self.questions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn awaited(&self) -> MutexGuard<'_, Awaited> {
        self.awaited.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The queue's own end.
    pub fn outbound(&self) -> &Outbound {
        &self.outbound
    }

    /// Asks the connection to end the session; the first reason counts.
    pub fn end(&self, end: End) {
        if self.end.set(end).is_ok() {
            self.ended.notify_waiters();
        }
    }

    /// Why the session is to be ended, or was.
    pub fn why_ended(&self) -> Option<End> {
        self.end.get().copied()
    }

    /// Whether the session is to be ended, or was.
    pub fn is_ended(&self) -> bool {
        self.end.get().is_some()
    }

    /// Waits until the session is to be ended. Cancel-safe.
    pub async fn ended(&self) -> End {
        loop {
            let ended = self.ended.notified();
            if let Some(end) = self.end.get() {
                return *end;
            }
            ended.await;
        }
    }
}
