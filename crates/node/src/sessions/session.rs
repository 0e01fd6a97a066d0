//! A client's session on this node, from bind to end. [`OpenSession`] owns it; the connection is only what the session has at the moment.
//!
//! A session begins with an id of this node. The home of its account then decides whether it holds its full JID, and ends another session that held it. At its
//! end the session leaves its rooms, the home forgets it, and stanzas that its client never read go back to their senders. When the node stops, the homes
//! keep the session's seats instead. A session that its client can resume may also come from another node, or go to one.

pub mod arriving;
pub mod asking_as;
pub mod binding;
pub(crate) mod budget;
mod departing;
pub mod ended;
pub mod handle;
pub(crate) mod kept;
pub mod requests;
pub mod table;
pub mod tally;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::journal::{self, Cover};
use conclave_xmpp::{BareJid, JidError, Timestamp};
use futures_util::future::join;
use tokio::runtime::Handle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::bouncing;
use crate::hub::Hub;
use crate::outbound::Outflow;
use handle::{End, SessionHandle};
use requests::Requests;
use tally::Tally;

/// How long a session that ends waits until a home has committed that. The home carries it out in any case.
const LEAVE_MAX: Duration = Duration::from_secs(5);

/// How long a client that enables resumption waits until other nodes can do that. They learn of the session in any case.
const KEEPING_MAX: Duration = Duration::from_secs(1);

/// One session of a client. It ends when this is dropped, by a panic too.
pub struct OpenSession {
    /// The way of its stanzas into the node.
    pub requests: Requests,
    /// The present connection's end of its queue.
    pub outflow: Outflow,
    /// Cancelled when the node is drained or ends.
    shutdown: CancellationToken,
}

/// Why a session is not bound.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NotBound {
    /// The resource is malformed.
    Resource(JidError),
    /// The account has all the sessions that it may have.
    TooMany,
    /// The session needs an id above this one.
    Behind(u64),
    /// No home of the account answers.
    Unreachable,
}

impl OpenSession {
    /// A session that holds its full JID. Another session that held it is ended.
    pub async fn bind(
        hub: &Arc<Hub>,
        account: &BareJid,
        generation: u64,
        resource: &str,
        shutdown: &CancellationToken,
    ) -> Result<OpenSession, NotBound> {
        let mut session = OpenSession::begin(hub, account, generation, resource, shutdown).map_err(NotBound::Resource)?;
        let mut held = binding::bind(hub, session.handle()).await;
        if let Err(NotBound::Behind(id)) = held {
            hub.sessions.begin_behind(id);
            session = OpenSession::begin(hub, account, generation, resource, shutdown).map_err(NotBound::Resource)?;
            held = binding::bind(hub, session.handle()).await;
        }
        held?;
        if shutdown.is_cancelled() {
            session.handle().end(End::Stopped);
        }
        Ok(session)
    }

    /// A session that nobody but this node knows. It can ask, and is answered.
    pub fn begin(
        hub: &Arc<Hub>,
        account: &BareJid,
        generation: u64,
        resource: &str,
        shutdown: &CancellationToken,
    ) -> Result<OpenSession, JidError> {
        Ok(OpenSession::of(hub, hub.sessions.begin(account, generation, resource)?, shutdown))
    }

    fn of(hub: &Arc<Hub>, handle: Arc<SessionHandle>, shutdown: &CancellationToken) -> OpenSession {
        let requests = Requests::new(hub.clone(), handle, BTreeSet::new());
        OpenSession { requests, outflow: Outflow::default(), shutdown: shutdown.clone() }
    }

    /// Whether the cluster has the feature level at which sessions move between nodes.
    pub fn can_be_kept(&self) -> bool {
        self.requests.hub().service().feature_level >= journal::SINCE_LEVEL
    }

    /// Lets the client resume the session at any node within so many seconds, if it can be kept.
    pub async fn keep(&self, seconds: u32, tally: Arc<Tally>) {
        let (hub, handle) = (self.requests.hub(), self.handle());
        if !self.can_be_kept() {
            return;
        }
        let (jid, priority) = (handle.session.jid.clone(), handle.standing().priority);
        let account = hub.shard_of(&jid.to_bare());
        let shards = self.requests.shards().chain([account]).map(|shard| (shard, None)).collect();
        let cover =
            Cover { jid, generation: handle.generation, moves: 0, seconds, priority, shards, moves_level: Timestamp::default() };
        handle.keep(&hub.journal, cover, tally);
        let _ = timeout(KEEPING_MAX, join(self.requests.note_at_account(), hub.journal.flush())).await;
    }

    /// How others reach it, and how it is told to end.
    pub fn handle(&self) -> &Arc<SessionHandle> {
        self.requests.handle()
    }

    /// Ends the session, and returns when its account has room for another one.
    pub async fn give_way(self) {
        binding::unbind(self.requests.hub(), self.handle()).await;
    }

    /// Whether its client still has a say. After its end another session may hold its JID.
    pub fn is_heard(&self) -> bool {
        !self.handle().is_ended() && !self.is_stopped()
    }

    /// Whether the node stops, and the homes have answered the session for the last time. While heirs take the resumable sessions,
    /// the others go on.
    pub fn is_stopped(&self) -> bool {
        self.shutdown.is_cancelled() && (self.handle().moves().is_some() || self.requests.hub().journal.is_closed())
    }
}

impl Drop for OpenSession {
    fn drop(&mut self) {
        // The homes may be out of reach for a while, in which nobody must bind the session again.
        self.handle().standing().bound = false;
        if self.handle().why_ended() == Some(End::Moved) {
            return departing::let_go(self.requests.hub(), self.handle());
        }
        self.handle().unkeep();
        // A node that stops leaves its sessions in their rooms: they have the grace to come back through another node.
        if self.is_stopped() {
            return self.requests.hub().sessions.forget(self.handle());
        }
        // Without a runtime the process is at its end.
        let Ok(runtime) = Handle::try_current() else { return };
        runtime.spawn(end(self.requests.take()));
    }
}

async fn end(mut requests: Requests) {
    requests.end_in_rooms(false).await;
    let (hub, handle) = (requests.hub(), requests.handle());
    binding::unbind(hub, handle).await;
    hub.sessions.forget(handle);
    bouncing::give_back(hub, &handle.session, handle.outbound().close().collect()).await;
}
