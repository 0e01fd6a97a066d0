//! Sessions that outlive their connections (XEP-0198 §5). A parked session keeps its seats, and its stanzas queue up. No log is written.
//!
//! On this node a session has one holder: a connection, or a small task while it is parked. A connection that resumes it asks the
//! last one that has claimed it. So of several at once each gets it in turn, the last one keeps it, and none waits for a later one.

mod claiming;

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use conclave_node::Node;
use conclave_node::hub::Hub;
use conclave_node::journal::bequeathing::MOVES_MAX;
use conclave_node::metrics::SessionEnd;
use conclave_node::session::OpenSession;
use conclave_node::session::handle::{End, SessionHandle};
use conclave_node::session::requests::ParkingNotices;
use conclave_node::session::tally::Tally;
use conclave_xmpp::management;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use crate::connection::why_ended;
use crate::pace::{Meter, Pace};
pub(crate) use claiming::Unclaimed;

/// The sessions of this node that can be resumed.
pub struct Parking {
    /// Tokens are made with this. It is the same on all nodes.
    secret: [u8; 32],
    seconds_max: u32,
    /// Whether the operator has set that. Else the cluster needs the feature level at which a session outlives its node.
    is_asked_for: bool,
    pace: Pace,
    hub: Arc<Hub>,
    shutdown: CancellationToken,
    /// A session that comes from another node holds a permit meanwhile.
    moves: Semaphore,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    /// The way to the last holder of each session, and since when the session is parked.
    holders: HashMap<u64, (oneshot::Sender<Successor>, Option<Instant>)>,
}

/// The way to a connection that wants the session.
type Successor = oneshot::Sender<Box<Parked>>;

/// All that goes from one connection to the next.
pub(crate) struct Parked {
    pub session: OpenSession,
    pub ticket: Ticket,
    /// A client does not get a new burst by resuming at the same node.
    pub meter: Meter,
}

/// A session can be resumed for as long as this exists.
pub(crate) struct Ticket {
    handle: Arc<SessionHandle>,
    pub seconds: u32,
    pub tally: Arc<Tally>,
    place: Place,
}

/// A place in the row of those that claim a session. If it is dropped, the next one learns that there is no session here.
struct Place {
    parking: Arc<Parking>,
    session: u64,
    claims: oneshot::Receiver<Successor>,
    successor: Option<Successor>,
}

impl Parking {
    /// The parking of a node, by its settings.
    pub fn new(node: &Node) -> Arc<Parking> {
        Arc::new(Parking {
            secret: node.accounts.secret("resume"),
            seconds_max: node.settings.limits.resume_seconds_max,
            is_asked_for: node.settings.given.contains("resume_seconds_max"),
            pace: Pace::of(&node.settings.limits),
            hub: node.hub.clone(),
            shutdown: node.shutdown.clone(),
            moves: Semaphore::new(MOVES_MAX),
            table: Mutex::default(),
        })
    }

    /// Makes a session one that can be resumed, unless the client or the settings allow it no time. Returns its token, too.
    pub(crate) async fn issue(
        self: &Arc<Self>,
        session: &OpenSession,
        seconds: u32,
        tally: Arc<Tally>,
    ) -> Option<(String, Ticket)> {
        let is_on = self.is_asked_for || session.can_be_kept();
        let seconds = Some(seconds.min(self.seconds_max)).filter(|seconds| is_on && *seconds > 0)?;
        let handle = session.handle().clone();
        let place = self.first_place(handle.session.id)?;
        session.keep(seconds, tally.clone()).await;
        let token = management::token(&self.secret, &handle.session.jid.to_bare(), handle.session.id);
        Some((token, Ticket { handle, seconds, tally, place }))
    }

    /// Takes the one of these sessions that has been parked for longest.
    pub(crate) async fn take_oldest(self: &Arc<Self>, sessions: &[u64]) -> Option<Box<Parked>> {
        let parked = sessions.iter().filter_map(|session| Some((self.table().holders.get(session)?.1?, *session)));
        let (_, oldest) = parked.min()?;
        self.take(oldest).await.1
    }

    /// Begins the row, unless there is one.
    fn first_place(self: &Arc<Self>, session: u64) -> Option<Place> {
        let (holder, claims) = oneshot::channel();
        match self.table().holders.entry(session) {
            Entry::Occupied(_) => return None,
            Entry::Vacant(entry) => entry.insert((holder, None)),
        };
        Some(Place { parking: self.clone(), session, claims, successor: None })
    }

    /// Becomes the last in the row, and waits for its turn. The session is there if the one before had it.
    async fn take(self: &Arc<Self>, session: u64) -> (Place, Option<Box<Parked>>) {
        let ((holder, claims), (successor, handed)) = (oneshot::channel(), oneshot::channel());
        // The claim is sent under the lock, so that the former holder cannot call the session parked in between.
        drop(self.table().holders.insert(session, (holder, None)).map(move |(former, _)| former.send(successor)));
        let place = Place { parking: self.clone(), session, claims, successor: None };
        (place, handed.await.ok())
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Parked {
    /// Holds the session until a connection claims it, its time is over, or the server ends it.
    pub fn park(self: Box<Self>) {
        self.ticket.place.note_parked();
        // Without a runtime the process is at its end.
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(self.wait());
        }
    }

    async fn wait(mut self: Box<Self>) {
        let (handle, time) = (self.session.handle().clone(), Duration::from_secs(self.ticket.seconds.into()));
        debug!(session = %handle.session.jid, "parked");
        let mut notices = ParkingNotices::of(&self.session.requests);
        tokio::select! {
            biased;
            _ = handle.ended() => {}
            () = self.ticket.is_claimed() => {}
            () = sleep(time) => {}
            never = notices.send() => match never {},
        }
        // The next holder may park the session again, and its notices have to follow these.
        drop(notices);
        match self.ticket.place.successor.take() {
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
        let place = &mut self.place;
        if !place.claims.is_terminated() {
            place.successor = (&mut place.claims).await.ok();
        }
        if place.successor.is_none() {
            pending().await
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if self.handle.why_ended() == Some(End::Moved) {
            return;
        }
        self.place.parking.hub.ended.note(self.place.session, self.tally.handled());
    }
}

impl Place {
    /// This holds for as long as the table is locked.
    fn is_last(&self) -> bool {
        !self.claims.is_terminated() && self.claims.is_empty()
    }

    fn note_parked(&self) {
        let mut table = self.parking.table();
        if let Some((_, since)) = table.holders.get_mut(&self.session).filter(|_| self.is_last()) {
            *since = Some(Instant::now());
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut table = self.parking.table();
        if self.is_last() {
            table.holders.remove(&self.session);
        }
    }
}
