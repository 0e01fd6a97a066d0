//! The handle through which other tasks send stanzas to a session, or end it.

mod admission;
mod open_iqs;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use bytes::Bytes;
use conclave_accounts::Profile;
use conclave_accounts::rooms::RoomsOfSession;
use conclave_cluster::journal::questions::Questions;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::element::escape_attribute;
use conclave_xmpp::{Session, Timestamp};
use tokio::sync::{Notify, Semaphore};

use super::budget::Budget;
use super::mirror::Kept;
use crate::locks::Locked;
use crate::sessions::outbound::{Full, Outbound};
use crate::telemetry::metrics::SessionEnd;
use crate::ticks;
pub(crate) use admission::Taken;
use open_iqs::Awaited;

#[derive(Debug)]
pub struct SessionHandle {
    pub session: Session,
    pub generation: u64,
    /// `Account::resets` at the login; unset until the session is bound.
    resets: OnceLock<u64>,
    login_version: AtomicU64,
    /// The session's full JID, escaped for use as a `to` attribute.
    pub to: Bytes,
    /// A counter for the session's request numbers. Some requests take their number from the stanza's stream position instead.
    pub next_number: AtomicU64,
    /// Limits the session's unanswered requests: each holds one permit.
    pub unanswered: Arc<Semaphore>,
    standing: Mutex<BindingState>,
    has_account_features: AtomicBool,
    profile: Mutex<Profile>,
    rooms: Mutex<RoomsOfSession>,
    /// The session's unanswered IQs to other occupants, for the journal. They are recorded even if the session is not resumable,
    /// because the client may enable resumption while an IQ is unanswered.
    questions: Mutex<Questions>,
    awaited: Mutex<Awaited>,
    outbound: Outbound,
    /// The state for mirroring the session to the standby; unset until this node adds the session to its journal.
    pub(super) kept: OnceLock<Box<Kept>>,
    /// The resource budget that all sessions of the account share on this node; set when `SessionTable` creates the session.
    pub(super) budget: OnceLock<Arc<Budget>>,
    end: OnceLock<EndCause>,
    ended: Notify,
}

/// This node's record of the session's binding and presence priority at the account's home.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct BindingState {
    /// Whether the home was ever asked to bind the session.
    pub asked: bool,
    /// Whether the account's home has confirmed the resource binding. Becomes false again when the session ends.
    pub bound: bool,
    /// The priority of the session's presence; `None` if the session is unavailable.
    pub priority: Option<i8>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndCause {
    /// Another session has bound the same full JID (RFC 6120 §7.7.2.2).
    Replaced,
    /// Another connection tried to resume the session, and acknowledged more stanzas than were sent (XEP-0198 §4).
    Miscounted,
    SlowReader,
    /// This node was cut off from a shard for so long that stanzas to the session, or its seats, are lost.
    MissedStanzas,
    AccountDeleted,
    AccountSuspended,
    ByAdministrator,
    Stopped,
    /// The session continues on another node.
    Moved,
}

impl SessionHandle {
    pub fn new(session: Session, generation: u64, limits: Amount) -> SessionHandle {
        let mut to = String::new();
        escape_attribute(&mut to, session.jid.as_str());
        let outbound = Outbound::new(limits, to.len());
        SessionHandle {
            session,
            generation,
            resets: OnceLock::new(),
            login_version: AtomicU64::new(0),
            to: Bytes::from(to),
            next_number: AtomicU64::new(1),
            unanswered: Arc::new(Semaphore::new(UNANSWERED_MAX)),
            standing: Mutex::default(),
            has_account_features: AtomicBool::new(false),
            profile: Mutex::default(),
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

    /// Queues a stanza for the client. `shard` is the stanza's source; `None` means this node. An overflow ends the session.
    pub fn push(self: &Arc<Self>, shard: Option<u16>, outgoing: Outgoing) {
        self.push_at(shard, outgoing, ticks::wall_clock());
    }

    /// Queues a stanza for the client as `push` does, but records `time` as the time at which it was sent.
    pub(crate) fn push_at(self: &Arc<Self>, shard: Option<u16>, outgoing: Outgoing, time: Timestamp) {
        match (self.outbound.push(shard, outgoing, time), self.budget.get()) {
            (Err(Full), _) => self.end(EndCause::SlowReader),
            (Ok(true), Some(budget)) => budget.limit_queues(),
            (Ok(_), _) => {}
        }
        self.touch();
    }

    /// Locks the binding state. Requests about the binding are sent under this lock, so that they reach the home in order.
    pub fn standing(&self) -> MutexGuard<'_, BindingState> {
        self.standing.locked()
    }

    /// How often the account's password had been reset when the client logged in.
    pub fn resets(&self) -> u64 {
        self.resets.get().copied().unwrap_or_default()
    }

    pub fn set_resets(&self, resets: u64) {
        self.resets.get_or_init(|| resets);
    }

    /// Whether the client logged in before the account had this many resets.
    pub fn predates(&self, resets: u64) -> bool {
        self.resets.get().is_some_and(|own| *own < resets)
    }

    /// The newest version of the account's logins for which the client has shown the password.
    pub fn login_version(&self) -> u64 {
        self.login_version.load(Ordering::Relaxed)
    }

    /// Notes that the client has logged in at this version, or has set that password itself.
    pub fn advance_login(self: &Arc<Self>, version: u64) {
        if self.login_version.fetch_max(version, Ordering::Relaxed) < version {
            self.change_header(|header| header.login_version = header.login_version.max(version));
        }
    }

    /// Whether the session was bound with the features of an account. Those of guests and of the gateway lack them.
    pub fn has_account_features(&self) -> bool {
        self.has_account_features.load(Ordering::Relaxed)
    }

    pub(super) fn set_account_features(&self, has: bool) {
        self.has_account_features.store(has, Ordering::Relaxed);
    }

    /// What the account's home has last told this node about the account.
    pub fn profile(&self) -> MutexGuard<'_, Profile> {
        self.profile.locked()
    }

    /// The rooms in which the session has a seat, as far as the edges know.
    pub(crate) fn rooms(&self) -> MutexGuard<'_, RoomsOfSession> {
        self.rooms.locked()
    }

    /// The session's unanswered IQs to other occupants.
    pub(super) fn questions(&self) -> MutexGuard<'_, Questions> {
        self.questions.locked()
    }

    fn awaited(&self) -> MutexGuard<'_, Awaited> {
        self.awaited.locked()
    }

    pub fn outbound(&self) -> &Outbound {
        &self.outbound
    }

    /// Asks the connection or task that owns the session to end it. Only the first cause is recorded.
    pub fn end(&self, end: EndCause) {
        if self.end.set(end).is_ok() {
            self.ended.notify_waiters();
        }
    }

    /// Ends a client's session that has missed stanzas. The client gets no later stanza, because it catches up from the last one.
    pub(crate) fn reset(&self) {
        self.outbound.set_paused(true);
        self.end(EndCause::MissedStanzas);
    }

    /// Why the server ended the session; `None` if it has not done so.
    pub fn why_ended(&self) -> Option<EndCause> {
        self.end.get().copied()
    }

    /// The metric label for why the server ended the session; `None` if it has not done so.
    pub fn end_label(&self) -> Option<SessionEnd> {
        self.why_ended().map(|cause| match cause {
            EndCause::Replaced | EndCause::Miscounted => SessionEnd::Replaced,
            EndCause::SlowReader => SessionEnd::SlowReader,
            EndCause::AccountDeleted => SessionEnd::AccountDeleted,
            EndCause::AccountSuspended | EndCause::ByAdministrator => SessionEnd::Ended,
            EndCause::MissedStanzas => SessionEnd::Error,
            EndCause::Stopped => SessionEnd::Stopped,
            EndCause::Moved => SessionEnd::Moved,
        })
    }

    pub fn is_ended(&self) -> bool {
        self.end.get().is_some()
    }

    /// Waits until `end` is called, and returns the cause. Cancel-safe.
    pub async fn ended(&self) -> EndCause {
        loop {
            let ended = self.ended.notified();
            if let Some(end) = self.end.get() {
                return *end;
            }
            ended.await;
        }
    }
}
