//! A client's session on this node, from bind to end. [`OpenSession`] owns it; a session can outlive its connection.
//!
//! A session begins with an id from this node. The account's home then decides whether the session gets the full JID, and ends
//! the session that had the JID before. When a session ends, it leaves its rooms, the home forgets it, and its unread stanzas
//! bounce. When the node stops, the homes keep the session's seats instead. A resumable session may also move between nodes.

pub mod ack_counter;
pub mod arrival;
pub mod binding;
pub(crate) mod budget;
pub mod conversations;
mod departure;
pub mod handle;
mod late_leave;
pub(crate) mod mirror;
pub mod proxy_requests;
mod remote;
pub mod requests;
pub mod table;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::BindOptions;
use conclave_cluster::journal::SnapshotHeader;
use conclave_cluster::journal::adoption::Adopted;
use conclave_cluster::journal::arrival::MOVING_MAX;
use conclave_xmpp::{BareJid, JidError, Timestamp};
use futures_util::future::join;
use tokio::runtime::Handle;
use tokio::time::{sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use crate::edge::hub::Hub;
use crate::sessions::bounce;
use crate::sessions::outbound::Outflow;
use ack_counter::AckCounter;
use handle::{EndCause, SessionHandle};
use requests::Requests;

/// When a session ends, it asks the homes to free its seats and its JID. This is how long it waits for such a request to commit.
/// The request stays pending after the timeout.
const LEAVE_MAX: Duration = Duration::from_secs(5);

/// How long the reply to `<enable/>` waits for the standby and the account's home to record a resumable session. After this
/// timeout, the recording continues in the background.
const KEEPING_MAX: Duration = Duration::from_secs(1);

/// Owns a client's session. Dropping it ends the session, even during a panic.
pub struct OpenSession {
    pub requests: Requests,
    /// The current connection's end of the outbound queue.
    pub outflow: Outflow,
    /// Cancelled when the node is drained or stops.
    shutdown: CancellationToken,
    /// `Some` if the session has come to this node without its client.
    adopted: Option<Adopted>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NotBound {
    Resource(JidError),
    /// The account has reached its limit of sessions.
    TooMany,
    /// A newer session has bound the full JID. The field is that session's id. To take the JID, retry with a higher session id.
    Behind(u64),
    /// The account's shard has no reachable home.
    Unreachable,
}

impl OpenSession {
    /// Starts a session and binds its full JID. This ends any session that had the JID before.
    pub async fn bind(
        hub: &Arc<Hub>,
        account: &BareJid,
        generation: u64,
        (resource, options): (&str, BindOptions),
        shutdown: &CancellationToken,
    ) -> Result<OpenSession, NotBound> {
        let mut session = OpenSession::begin(hub, account, generation, resource, shutdown).map_err(NotBound::Resource)?;
        let mut held = binding::bind(hub, session.handle(), options).await;
        if let Err(NotBound::Behind(id)) = held {
            hub.sessions.begin_after(id);
            session = OpenSession::begin(hub, account, generation, resource, shutdown).map_err(NotBound::Resource)?;
            held = binding::bind(hub, session.handle(), options).await;
        }
        held?;
        if shutdown.is_cancelled() {
            session.handle().end(EndCause::Stopped);
        }
        Ok(session)
    }

    /// Starts a session without binding a JID, so only this node knows the session. The session can still send requests and get
    /// answers.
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
        OpenSession { requests, outflow: Outflow::default(), shutdown: shutdown.clone(), adopted: None }
    }

    /// Starts mirroring the session to the standby, so that its client can resume it at any node within `seconds`.
    pub async fn start_mirroring(&self, seconds: u32, acks: Arc<AckCounter>) {
        let (hub, handle) = (self.requests.hub(), self.handle());
        let (jid, priority) = (handle.session.jid.clone(), handle.standing().priority);
        let account = hub.shard_of(&jid.to_bare());
        let shards = self.requests.shards().chain([account]).map(|shard| (shard, None)).collect();
        let header = SnapshotHeader {
            jid,
            generation: handle.generation,
            resets: handle.resets(),
            login_version: handle.login_version(),
            has_account_features: handle.has_account_features(),
            has_push: false,
            moves: 0,
            revocations: 0,
            seconds,
            priority,
            shards,
            moves_level: Timestamp::default(),
        };
        handle.start_mirroring(&hub.journal, header, acks);
        handle.mirror_push();
        let _ = timeout(KEEPING_MAX, join(self.requests.note_at_account(), hub.journal.flush())).await;
    }

    /// Waits until no node can move the session with a snapshot that it has fetched from here. A client must not resume before
    /// that. Returns false if the client must try again, for example because such a node has taken the session.
    pub async fn outlast_moves(&self) -> bool {
        let handle = self.handle();

        while let Some(given) = handle.outbound().given() {
            sleep_until(given + MOVING_MAX).await;
            if handle.outbound().given() != Some(given) {
                continue;
            }

            // A stopping node must not revoke the snapshot of its own migration.
            if !self.is_heard() {
                return false;
            }

            handle.change_header(SnapshotHeader::revoke_snapshots);
            if !self.requests.publish_revision().await {
                return false;
            }
            if handle.outbound().given() == Some(given) {
                break;
            }
        }
        true
    }

    pub fn handle(&self) -> &Arc<SessionHandle> {
        self.requests.handle()
    }

    /// Ends the session and waits until the home has unbound it. It then no longer counts towards the account's session limit.
    pub async fn give_way(self) {
        binding::unbind(self.requests.hub(), self.handle()).await;
    }

    /// Whether the node still executes the client's stanzas. False once the session has ended, because another session may have
    /// the JID by then.
    pub fn is_heard(&self) -> bool {
        !self.handle().is_ended() && !self.is_stopped()
    }

    /// Whether the node has stopped serving this session because of a shutdown. The node stops serving resumable sessions as soon
    /// as the shutdown begins. It serves the other sessions until the resumable ones have migrated.
    pub fn is_stopped(&self) -> bool {
        self.shutdown.is_cancelled() && (self.handle().moves().is_some() || self.requests.hub().journal.is_closed())
    }
}

impl Drop for OpenSession {
    fn drop(&mut self) {
        // Clear `bound` now, without waiting for the home to unbind the session. While the flag is set, the node could rebind the
        // session.
        self.handle().standing().bound = false;
        if self.handle().why_ended() == Some(EndCause::Moved) {
            return departure::let_go(self.requests.hub(), self.handle());
        }
        self.handle().stop_mirroring();
        // When the node stops, its sessions keep their seats. The clients can return through another node within the grace
        // period.
        if self.is_stopped() {
            return self.requests.hub().sessions.forget(self.handle());
        }
        // If there is no tokio runtime, the process is exiting, so skip ending the session.
        let Ok(runtime) = Handle::try_current() else { return };
        match late_leave::delay(self) {
            Some(delay) => runtime.spawn(late_leave::end(self.requests.take(), delay, self.shutdown.clone())),
            None => runtime.spawn(end(self.requests.take())),
        };
    }
}

async fn end(mut requests: Requests) {
    requests.end_in_rooms(false).await;
    let (hub, handle) = (requests.hub(), requests.handle());
    binding::unbind(hub, handle).await;
    hub.sessions.forget(handle);
    bounce::give_back(hub, &handle.session, handle.outbound().close().collect()).await;
}
