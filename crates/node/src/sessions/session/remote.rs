//! The sessions of the gateway. They have no client, so the gateway acknowledges and resumes them.

use std::sync::Arc;

use conclave_accounts::BindOptions;
use conclave_cluster::edge::{Bounce, Undelivered};
use conclave_cluster::gateway;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_muc::removed_untold;
use conclave_xmpp::backlog::{Amount, Backlog};
use conclave_xmpp::{BareJid, Encoded, FullJid, Session};
use tokio_util::sync::CancellationToken;

use super::handle::{EndCause, SessionHandle};
use super::{NotBound, OpenSession, binding};
use crate::edge::hub::Hub;

impl OpenSession {
    /// Starts a session of the gateway. That writes no log, so discovery costs none.
    pub fn begin_remote(hub: &Arc<Hub>, jid: &FullJid, shutdown: &CancellationToken) -> OpenSession {
        let handle = hub.sessions.make(Session { jid: jid.clone(), id: hub.sessions.next_id() }, gateway::GENERATION);
        handle.outbound().with(Backlog::begin_counting);
        hub.sessions.put(&handle);
        OpenSession::of(hub, handle, shutdown)
    }

    /// Binds and mirrors a session of the gateway, so that the next gateway can take it. `Behind` ends the session.
    pub async fn make_movable(&self) -> Result<(), NotBound> {
        let hub = self.requests.hub();
        let bound = binding::bind(hub, self.handle(), BindOptions::default()).await;
        if let Err(NotBound::Behind(id)) = bound {
            hub.sessions.begin_after(id);
            self.handle().end(EndCause::Replaced);
        }
        bound?;
        self.start_mirroring(0, Arc::default()).await;
        Ok(())
    }

    /// Ends the session, and returns its stanzas to their senders for the reason `why`.
    pub async fn give_back(self, why: Undelivered) {
        let handle = self.handle();
        handle.stop_mirroring();
        for bounce in handle.outbound().close().filter_map(|unread| Bounce::of_unread(&handle.session, &unread)) {
            self.requests.hub().bounce(Bounce { why, ..bounce }).await;
        }
    }
}

impl SessionHandle {
    /// Prepares a session that the gateway has taken over. It writes again all that is unconfirmed.
    pub fn resume_unconfirmed(self: &Arc<Self>) {
        let outbound = self.outbound();
        let confirmed = outbound.with(|backlog| backlog.progress().0 - backlog.unacknowledged().stanzas as u64);
        // The count is the backlog's own, so it fits. XEP-0198 counts modulo 2^32.
        let _ = outbound.resume(confirmed as u32, "");
        outbound.with(|backlog| {
            backlog.rewind();
            backlog.prove();
        });
        self.touch();
    }

    /// Whether this is a remote session, or the gateway's own.
    pub fn is_of_gateway(&self) -> bool {
        self.generation == gateway::GENERATION
    }

    pub fn has_seats(&self) -> bool {
        !self.rooms().nicks().is_empty()
    }

    /// One of the rooms in which the session has a seat.
    pub fn any_room(&self) -> Option<BareJid> {
        self.rooms().nicks().keys().next().cloned()
    }

    /// The presence with status 333 for each of the session's seats.
    pub fn removals(&self) -> Vec<Encoded> {
        self.rooms().nicks().iter().map(|(room, nick)| removed_untold(room, nick)).collect()
    }

    /// The stanzas that are not written, or not acknowledged.
    pub fn unconfirmed(&self) -> Amount {
        self.outbound().with(|backlog| backlog.waiting().plus(backlog.unacknowledged()))
    }

    /// Whether the session has no open request, no seat and no unconfirmed stanza.
    pub fn is_idle(&self) -> bool {
        self.unanswered.available_permits() == UNANSWERED_MAX && !self.has_seats() && self.unconfirmed().stanzas == 0
    }
}
