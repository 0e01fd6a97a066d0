//! Sessions that outlive their connections (XEP-0198 §5). A parked session keeps its seats, and its stanzas queue up. Parking
//! writes nothing to a Raft log.
//!
//! On this node a session has one owner: a connection, or a small task while the session is parked. Connections that want to
//! resume the session form a queue. Each requests the session from its predecessor, so the session passes along the queue and
//! stays with the newest connection. No connection waits for a later one, which rules out deadlocks.

mod claim;
mod eviction;
mod orphans;
mod phones;
mod reclaim;
mod watcher;

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_config::Settings;
use conclave_xmpp::management;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use crate::edge::hub::Hub;
use crate::locks::Locked;
use crate::sessions::pace::{Meter, Pace};
use crate::sessions::session::OpenSession;
use crate::sessions::session::ack_counter::AckCounter;
use crate::sessions::session::handle::{EndCause, SessionHandle};
use crate::sessions::session::requests::ParkingNotices;
use crate::telemetry::memory::MemoryLimit;
use crate::telemetry::metrics::SessionEnd;
pub use claim::Unclaimed;

pub struct Parking {
    /// The key for resumption tokens. It is the same on all nodes.
    secret: [u8; 32],
    seconds_max: u32,
    /// How long a session with push stays parked.
    with_push_max: Duration,
    /// The setting `parked_bytes_max`.
    bytes_max: u64,
    pace: Pace,
    hub: Arc<Hub>,
    shutdown: CancellationToken,
    holders: Mutex<HashMap<u64, Holder>>,
}

/// The connection or task that claimed a session last.
struct Holder {
    /// Asks it to hand the session over.
    claims: oneshot::Sender<Successor>,
    /// `None` if the session is not parked.
    parked: Option<ParkedSince>,
}

struct ParkedSince {
    since: Instant,
    handle: Arc<SessionHandle>,
}

/// The channel that hands the session to the next connection that resumes it.
type Successor = oneshot::Sender<Box<Parked>>;

/// The state of a resumable session, handed from its old connection to the one that resumes it.
pub struct Parked {
    pub session: OpenSession,
    pub ticket: Ticket,
    /// The rate limiter stays with the session, so that a client does not get a new burst by resuming at the same node.
    pub meter: Meter,
}

/// Makes a session resumable for as long as this ticket exists.
pub struct Ticket {
    handle: Arc<SessionHandle>,
    pub seconds: u32,
    pub acks: Arc<AckCounter>,
    place: ClaimTicket,
}

/// A connection's position in the queue to resume one session. If the ticket is dropped without a handover, the next connection
/// learns that the session is not on this node.
struct ClaimTicket {
    parking: Arc<Parking>,
    session: u64,
    claims: oneshot::Receiver<Successor>,
    successor: Option<Successor>,
}

impl Parking {
    pub(crate) fn new(settings: &Settings, secret: [u8; 32], hub: Arc<Hub>, shutdown: CancellationToken) -> Arc<Parking> {
        let is_given = settings.given.contains("parked_bytes_max");
        let bytes_max = watcher::parked_bytes_max(settings.limits.parked_bytes_max, is_given, MemoryLimit::read().bytes);

        let parking = Arc::new(Parking {
            secret,
            seconds_max: settings.limits.resume_seconds_max,
            with_push_max: Duration::from_secs(settings.limits.resume_push_seconds_max.into()),
            bytes_max,
            pace: Pace::of(&settings.limits),
            hub,
            shutdown,
            holders: Mutex::default(),
        });
        parking.hub.peers.standby.evict_from(&parking);
        parking
    }

    /// Makes a session resumable for `seconds`, capped by the settings, and returns its resumption token. `None` if `seconds` is
    /// 0 or resumption is disabled.
    pub async fn issue(self: &Arc<Self>, session: &OpenSession, seconds: u32, acks: Arc<AckCounter>) -> Option<(String, Ticket)> {
        let seconds = Some(seconds.min(self.seconds_max)).filter(|seconds| *seconds > 0)?;
        let handle = session.handle().clone();
        let place = self.first_place(handle.session.id)?;
        session.start_mirroring(seconds, acks.clone()).await;
        let token = management::token(&self.secret, &handle.session.jid.to_bare(), handle.session.id);
        Some((token, Ticket { handle, seconds, acks, place }))
    }

    pub(super) fn is_parked(&self, session: u64) -> bool {
        self.holders.locked().get(&session).is_some_and(|holder| holder.parked.is_some())
    }

    /// Registers the caller as the session's first owner on this node. `None` if the session is already owned or claimed here.
    fn first_place(self: &Arc<Self>, session: u64) -> Option<ClaimTicket> {
        let (holder, claims) = oneshot::channel();
        match self.holders.locked().entry(session) {
            Entry::Occupied(_) => return None,
            Entry::Vacant(entry) => entry.insert(Holder { claims: holder, parked: None }),
        };
        Some(ClaimTicket { parking: self.clone(), session, claims, successor: None })
    }

    /// Requests the session from the connection or task that claimed it last, and waits for the answer. Returns a ticket and the
    /// session; the session is `None` if it was not handed over. Later claims reach the caller through the ticket.
    async fn take(self: &Arc<Self>, session: u64) -> (ClaimTicket, Option<Box<Parked>>) {
        let ((holder, claims), (successor, handed)) = (oneshot::channel(), oneshot::channel());
        let holder = Holder { claims: holder, parked: None };
        // Insert our entry and notify the previous owner under one lock. Otherwise that owner could park the session in between,
        // and wrongly mark our entry as parked.
        drop(self.holders.locked().insert(session, holder).map(move |former| former.claims.send(successor)));
        let place = ClaimTicket { parking: self.clone(), session, claims, successor: None };
        (place, handed.await.ok())
    }
}

impl Parked {
    /// Holds the session until a connection claims it, its resumption time expires, or the server ends it.
    pub fn park(self: Box<Self>) {
        self.ticket.place.note_parked(self.session.handle());
        // The Tokio runtime is missing only while the process exits. The session is then simply dropped.
        if let Ok(runtime) = Handle::try_current() {
            runtime.spawn(self.wait());
        }
    }

    async fn wait(mut self: Box<Self>) {
        let (handle, time) = (self.session.handle().clone(), Duration::from_secs(self.ticket.seconds.into()));
        debug!(session = %handle.session.jid, "parked");
        let with_push_max = self.ticket.place.parking.with_push_max;
        let mut notices = ParkingNotices::of(&self.session.requests);
        tokio::select! {
            biased;
            _ = handle.ended() => {}
            () = self.ticket.is_claimed() => {}
            () = expiry(&handle, time, with_push_max) => {}
            never = notices.send() => match never {},
        }
        // Dropping `notices` tells the homes that the session is no longer parked. Do that before handing the session over,
        // because the next owner may park it again.
        drop(notices);
        match self.ticket.place.successor.take() {
            // The claiming task waits without a timeout, so the send fails only if the process is exiting.
            Some(successor) => drop(successor.send(self)),
            None => drop(self.end()),
        }
    }

    /// Records in the metrics why the session ends, and returns the session. The caller ends it by dropping it.
    pub fn end(self) -> OpenSession {
        let why = self.session.handle().end_label().unwrap_or(SessionEnd::Lost);
        self.session.requests.hub().metrics.sessions_ended.count(why);
        self.session
    }
}

/// Waits for `time`, and then for as long as the session has push, up to `with_push_max` in all.
async fn expiry(handle: &SessionHandle, time: Duration, with_push_max: Duration) {
    let until = Instant::now() + with_push_max.max(time);
    loop {
        if handle.outbound().has_push() {
            // Days of presences would fill the queue.
            handle.outbound().with(|backlog| backlog.set_active(false));
        }
        sleep_until(until.min(Instant::now() + time)).await;
        if !handle.outbound().has_push() || Instant::now() >= until {
            return;
        }
    }
}

impl Ticket {
    /// Waits until another connection asks to take over the session. Cancel-safe.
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
        if self.handle.why_ended() == Some(EndCause::Moved) {
            return;
        }
        self.place.parking.hub.ended.note(self.place.session, self.acks.handled());
    }
}

impl ClaimTicket {
    /// Whether this is still the newest claim on the session. The result stays valid only while `holders` is locked.
    fn is_last(&self) -> bool {
        !self.claims.is_terminated() && self.claims.is_empty()
    }

    fn note_parked(&self, handle: &Arc<SessionHandle>) {
        let mut holders = self.parking.holders.locked();
        if let Some(holder) = holders.get_mut(&self.session).filter(|_| self.is_last()) {
            holder.parked = Some(ParkedSince { since: Instant::now(), handle: handle.clone() });
        }
        drop(holders);

        self.parking.hub.sessions.to_watch.locked().insert(self.session, Arc::downgrade(handle));
    }
}

impl Drop for ClaimTicket {
    fn drop(&mut self) {
        let mut holders = self.parking.holders.locked();
        if self.is_last() {
            holders.remove(&self.session);
        }
    }
}
