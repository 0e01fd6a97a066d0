//! A client's session on this node, from bind to end. [`OpenSession`] owns it; the connection is only what the session has at the moment.
//!
//! A session begins with an id of this node. The home of its account then decides whether it holds its full JID, and ends another session that held it. At its
//! end the session leaves its rooms, the home forgets it, and stanzas that its client never read go back to their senders. When the node stops, the homes
//! keep the session's seats instead.

pub mod asking_as;
pub mod binding;
pub mod handle;
pub mod requests;
pub mod table;
pub mod tally;

use std::sync::Arc;
use std::time::Duration;

use conclave_xmpp::{BareJid, JidError};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::bouncing;
use crate::hub::Hub;
use crate::outbound::Outflow;
use handle::{End, SessionHandle};
use requests::Requests;

/// How long a session that ends waits until a home has committed that. The home carries it out in any case.
const LEAVE_MAX: Duration = Duration::from_secs(5);

/// One session of a client. It ends when this is dropped, by a panic too.
pub struct OpenSession {
    /// The way of its stanzas into the node.
    pub requests: Requests,
    /// Stanzas that wait for the client to read them.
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
        resource: &str,
        shutdown: &CancellationToken,
    ) -> Result<OpenSession, NotBound> {
        let mut session = OpenSession::begin(hub, account, resource, shutdown).map_err(NotBound::Resource)?;
        let mut held = binding::bind(hub, session.handle()).await;
        if let Err(NotBound::Behind(id)) = held {
            hub.sessions.begin_behind(id);
            session = OpenSession::begin(hub, account, resource, shutdown).map_err(NotBound::Resource)?;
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
        resource: &str,
        shutdown: &CancellationToken,
    ) -> Result<OpenSession, JidError> {
        let (handle, outflow) = hub.sessions.begin(account, resource)?;
        Ok(OpenSession { requests: Requests::new(hub.clone(), handle), outflow, shutdown: shutdown.clone() })
    }

    /// How others reach it, and how it is told to end.
    pub fn handle(&self) -> &Arc<SessionHandle> {
        self.requests.handle()
    }

    /// Ends the session, and returns when its account has room for another one.
    pub async fn give_way(self) {
        binding::unbind(self.requests.hub(), self.handle()).await;
    }

    /// Whether its client still has a say. After its end another session may hold its JID. After the node began to stop, the homes have answered for the last
    /// time.
    pub fn is_heard(&self) -> bool {
        !self.handle().is_ended() && !self.shutdown.is_cancelled()
    }
}

impl Drop for OpenSession {
    fn drop(&mut self) {
        // The homes may be out of reach for a while, in which nobody must bind the session again.
        self.handle().standing().bound = false;
        // A node that stops leaves its sessions in their rooms: they have the grace to come back through another node.
        if self.shutdown.is_cancelled() {
            return self.requests.hub().sessions.forget(self.handle());
        }
        // Without a runtime the process is at its end.
        let Ok(runtime) = Handle::try_current() else { return };
        runtime.spawn(end(self.requests.take(), self.outflow.take()));
    }
}

async fn end(mut requests: Requests, unread: Outflow) {
    requests.leave_rooms(&[]).await;
    let (hub, handle) = (requests.hub(), requests.handle());
    binding::unbind(hub, handle).await;
    hub.sessions.forget(handle);
    bouncing::give_back(hub, handle, unread);
}
