//! Sessions that outlive their connections (XEP-0198 §5). A parked session keeps its seats, and its stanzas queue up. No log is written.
//!
//! A session has one holder: a connection, or a small task while it is parked. A connection that resumes it asks the last one that
//! has claimed it. So of several at once each gets it in turn, the last one keeps it, and none waits for a later one.

use std::collections::{HashMap, VecDeque};
use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use conclave_node::metrics::SessionEnd;
use conclave_node::session::OpenSession;
use conclave_node::session::tally::Tally;
use conclave_xmpp::{BareJid, management};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::connection::why_ended;
use crate::pace::Meter;

/// For how long, and of how many ended sessions, the count is remembered. By it, a client that comes too late repeats nothing.
const REMEMBERED_FOR: Duration = Duration::from_secs(3600);
const REMEMBERED_MAX: usize = 100_000;

/// The sessions of this node that can be resumed.
pub struct Parking {
    secret: [u8; 32],
    seconds_max: u32,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    /// The way to the last holder of each session, and since when the session is parked.
    holders: HashMap<u64, (oneshot::Sender<Successor>, Option<Instant>)>,
    /// How many stanzas of each ended session were handled.
    handled: HashMap<u64, u64>,
    /// These sessions, in the order of their ends.
    ended: VecDeque<(Instant, u64)>,
}

/// The way to a connection that wants the session.
type Successor = oneshot::Sender<Box<Parked>>;

/// All that goes from one connection to the next.
pub(crate) struct Parked {
    pub ticket: Ticket,
    pub session: OpenSession,
    /// A client does not get a new burst by resuming.
    pub meter: Meter,
}

/// A session can be resumed for as long as this exists.
pub(crate) struct Ticket {
    parking: Arc<Parking>,
    session: u64,
    pub seconds: u32,
    pub tally: Arc<Tally>,
    claims: oneshot::Receiver<Successor>,
    successor: Option<Successor>,
}

impl Parking {
    /// Tokens are made with `secret`. Sessions wait at most `seconds_max` for their clients.
    pub fn new(secret: [u8; 32], seconds_max: u32) -> Arc<Parking> {
        Arc::new(Parking { secret, seconds_max, table: Mutex::default() })
    }

    /// Makes a session one that can be resumed, unless the client or the settings allow it no time. Returns its token, too.
    pub(crate) fn issue(self: &Arc<Self>, session: &OpenSession, seconds: u32, tally: Arc<Tally>) -> Option<(String, Ticket)> {
        let seconds = Some(seconds.min(self.seconds_max)).filter(|seconds| *seconds > 0)?;
        let (session, (holder, claims)) = (&session.handle().session, oneshot::channel());
        self.table().holders.insert(session.id, (holder, None));
        let ticket = Ticket { parking: self.clone(), session: session.id, seconds, tally, claims, successor: None };
        Some((management::token(&self.secret, &session.jid.to_bare(), session.id), ticket))
    }

    /// Takes a session from its holder. The error has the number of its stanzas that were handled, if that is known.
    pub(crate) async fn claim(&self, account: &BareJid, token: &str) -> Result<Box<Parked>, Option<u64>> {
        let session = management::session_of(&self.secret, account, token).ok_or(None)?;
        self.take(session).await.ok_or_else(|| self.table().handled.get(&session).copied())
    }

    /// Takes the one of these sessions that has been parked for longest.
    pub(crate) async fn take_oldest(&self, sessions: &[u64]) -> Option<Box<Parked>> {
        let parked = sessions.iter().filter_map(|session| Some((self.table().holders.get(session)?.1?, *session)));
        let (_, oldest) = parked.min()?;
        self.take(oldest).await
    }

    async fn take(&self, session: u64) -> Option<Box<Parked>> {
        let ((holder, claims), (successor, handed)) = (oneshot::channel(), oneshot::channel());
        // The claim is sent under the lock, so that the former holder cannot call the session parked in between.
        std::mem::replace(self.table().holders.get_mut(&session)?, (holder, None)).0.send(successor).ok()?;
        let mut parked = handed.await.ok()?;
        parked.ticket.claims = claims;
        Some(parked)
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Parked {
    /// Holds the session until a connection claims it, its time is over, or the server ends it.
    pub fn park(self) {
        self.ticket.note_parked();
        tokio::spawn(Box::new(self).wait());
    }

    async fn wait(mut self: Box<Self>) {
        let (handle, time) = (self.session.handle().clone(), Duration::from_secs(self.ticket.seconds.into()));
        debug!(session = %handle.session.jid, "parked");
        tokio::select! {
            biased;
            _ = handle.ended() => {}
            () = self.ticket.is_claimed() => {}
            () = sleep(time) => {}
        }
        match self.ticket.successor.take() {
            // A successor waits for the session until the process ends.
            Some(successor) => drop(successor.send(self)),
            None => drop(self.end()),
        }
    }

    /// Counts the end of the session, which comes when the result is dropped.
    pub fn end(self) -> OpenSession {
        let why = why_ended(self.session.handle(), false).unwrap_or(SessionEnd::Lost);
        self.session.requests.hub().metrics.sessions_ended.count(why);
        self.session
    }
}

impl Ticket {
    /// Waits until another connection wants the session. Cancel-safe.
    pub async fn is_claimed(&mut self) {
        if !self.claims.is_terminated() {
            self.successor = (&mut self.claims).await.ok();
        }
        if self.successor.is_none() {
            pending().await
        }
    }

    fn note_parked(&self) {
        let mut table = self.parking.table();
        let is_last = self.successor.is_none() && self.claims.is_empty();
        if let Some((_, since)) = table.holders.get_mut(&self.session).filter(|_| is_last) {
            *since = Some(Instant::now());
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let Table { holders, handled, ended } = &mut *self.parking.table();
        holders.remove(&self.session);
        handled.insert(self.session, self.tally.handled());
        ended.push_back((Instant::now(), self.session));
        while let Some((_, oldest)) =
            ended.front().filter(|(at, _)| ended.len() > REMEMBERED_MAX || at.elapsed() > REMEMBERED_FOR)
        {
            handled.remove(oldest);
            ended.pop_front();
        }
    }
}
