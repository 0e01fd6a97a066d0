//! A link is the way to one remote. It outlives its streams. Sessions and readers leave their work here, and the link's task
//! writes.

mod ghosts;
mod task;
mod writer;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use conclave_cluster::edge::Undelivered;
use conclave_node::locks::Locked;
use conclave_node::sessions::session::handle::{EndCause, SessionHandle};
use conclave_node::{seed, ticks};
use conclave_xmpp::{BareJid, Jid};
use tokio::sync::Notify;

use super::Gateway;
use crate::peers::{AckGuard, RemoteKind, RemoteStream, Route};

/// The reader's own replies that may wait for the writer. More are dropped, because the reader must not wait.
const REPLY_BYTES_MAX: usize = 256 * 1024;

/// The answers to pings that may wait for the writer. An honest remote sends fewer, and the gateway pings again.
const ANSWERS_MAX: usize = 256;

/// How long the status warns after the host has answered a ping on another stream.
const SECOND_STREAM_WARNING_MS: u64 = 60_000;

/// After a takeover, stanzas wait this long for a component to reconnect, and do not go back.
const RECONNECT_MS: u64 = 10_000;

/// A domain gets another link if it becomes that of a component, or ceases to be.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct LinkKey {
    route: Route,
    is_component: bool,
}

impl LinkKey {
    fn new(route: &Route, kind: RemoteKind) -> LinkKey {
        LinkKey { route: route.clone(), is_component: kind == RemoteKind::Component }
    }
}

pub(super) struct Link {
    route: Route,
    kind: RemoteKind,
    /// The unpredictable start of the ids of the pings.
    ping_prefix: String,
    state: Mutex<State>,
    changed: Notify,
    ghosts: ghosts::Ghosts,
}

#[derive(Default)]
struct State {
    /// The sessions that have stanzas to write, each at most once.
    ready: VecDeque<Arc<Outlet>>,
    replies: Replies,
    answers: Vec<u64>,
    /// A component's new connection.
    offered: Option<RemoteStream>,
    is_connected: bool,
    /// Whether this gateway or a former one has had a stream to the remote.
    was_reached: bool,
    expected_until: u64,
    /// Why the last attempt to connect failed.
    failure: Option<String>,
    oldest_unconfirmed: Option<u64>,
    answered_elsewhere_at: Option<u64>,
}

/// The stanzas that belong to no session.
#[derive(Default)]
struct Replies {
    bytes: Vec<u8>,
    /// One for each stanza.
    guards: Vec<AckGuard>,
}

/// A link's end of a session's queue.
pub(super) struct Outlet {
    address: Jid,
    pub handle: Arc<SessionHandle>,
    is_ready: AtomicBool,
    taken: Notify,
    why_ended: OnceLock<Undelivered>,
}

impl Outlet {
    pub fn new(address: Jid, handle: Arc<SessionHandle>) -> Arc<Outlet> {
        Arc::new(Outlet { address, handle, is_ready: AtomicBool::new(false), taken: Notify::new(), why_ended: OnceLock::new() })
    }

    /// The reason for the senders, if it is not the timeout that an ended session gives by itself.
    pub fn why_ended(&self) -> Option<Undelivered> {
        self.why_ended.get().copied()
    }

    fn end(&self) {
        self.handle.end(EndCause::MissedStanzas);
    }
}

impl Gateway {
    /// The link for the stanzas between the domains of two addresses.
    pub(super) fn link(self: &Arc<Self>, local: &Jid, remote: &Jid) -> Arc<Link> {
        let domain = |jid: &Jid| BareJid::from_stored(jid.domain());
        let kind = self.transport.kind_of(remote.domain()).unwrap_or(RemoteKind::Server);
        let route = match kind {
            RemoteKind::Host => Route { local: self.domains.rooms.clone(), remote: self.domains.accounts.clone() },
            RemoteKind::Component => Route { local: self.domains.accounts.clone(), remote: domain(remote) },
            RemoteKind::Server => Route { local: domain(local), remote: domain(remote) },
        };

        let mut links = self.links.locked();
        let link = links.entry(LinkKey::new(&route, kind)).or_insert_with(|| {
            let ping_prefix = hex::encode(&seed::fresh()[..8]);
            let ghosts = ghosts::Ghosts::default();
            let link = Arc::new(Link { route, kind, ping_prefix, state: Mutex::default(), changed: Notify::new(), ghosts });
            self.link_tasks.spawn(task::run(self.clone(), link.clone()));
            link
        });
        link.clone()
    }

    /// Passes an IQ reply between domains to their link. A server may answer in another spelling than it was asked in.
    pub(super) fn note_answer(self: &Arc<Self>, local: &Jid, remote: &Jid, id: &str) {
        self.link(local, remote).note_answer(remote, id);

        for spelling in remote.other_spellings() {
            let route = Route { local: local.to_bare(), remote: spelling.to_bare() };
            let link = self.links.locked().get(&LinkKey::new(&route, RemoteKind::Server)).cloned();
            link.inspect(|link| link.note_answer(&spelling, id));
        }
    }
}

impl Link {
    /// Waits until the writer has taken a batch from the session. Sessions take turns.
    pub async fn write(&self, outlet: &Arc<Outlet>) {
        if !outlet.is_ready.swap(true, Ordering::SeqCst) {
            self.change(|state| state.ready.push_back(outlet.clone()));
        }
        outlet.taken.notified().await;
    }

    /// Writes a stanza that belongs to no session, and so is never confirmed or repeated.
    pub fn reply(&self, stanza: &[u8]) {
        self.refuse(stanza, None);
    }

    /// Like `reply`. The refused stanza is acknowledged when the socket has its error, or the error is dropped.
    pub fn refuse(&self, error: &[u8], guard: AckGuard) {
        self.change(|State { replies, .. }| {
            if replies.bytes.len() + error.len() <= REPLY_BYTES_MAX {
                replies.bytes.extend_from_slice(error);
                replies.guards.push(guard);
            }
        });
    }

    /// Takes an IQ reply from a domain, which may answer a ping.
    pub fn note_answer(&self, from: &Jid, id: &str) {
        let number = id
            .strip_prefix(&self.ping_prefix)
            .and_then(|number| number.parse::<u64>().ok())
            .filter(|_| self.route.remote == *from);
        self.change(|state| state.answers.extend(number.filter(|_| state.answers.len() < ANSWERS_MAX)));
    }

    pub fn offer(&self, stream: RemoteStream) {
        self.change(|state| state.offered = Some(stream));
    }

    pub fn assume_reachable(&self) {
        let mut state = self.state.locked();
        state.was_reached = true;
        state.expected_until = ticks::now() + RECONNECT_MS;
    }

    /// Whether the remote has no connection, and is not expected back from a former gateway.
    pub fn is_absent(&self) -> bool {
        !self.is_connected() && ticks::now() >= self.state.locked().expected_until
    }

    pub fn is_connected(&self) -> bool {
        let state = self.state.locked();
        state.is_connected || state.offered.is_some()
    }

    pub fn is_untried(&self) -> bool {
        let state = self.state.locked();
        !state.was_reached && state.failure.is_none()
    }

    pub fn oldest_unconfirmed(&self) -> Option<u64> {
        self.state.locked().oldest_unconfirmed
    }

    /// What `cluster status` says about the host.
    pub fn warning(&self) -> Option<String> {
        if self.kind != RemoteKind::Host {
            return None;
        }

        let state = self.state.locked();
        if let Some(failure) = &state.failure {
            return Some(format!("the gateway has no stream to the host: {failure}"));
        }

        state.answered_elsewhere_at.filter(|at| ticks::now() < at + SECOND_STREAM_WARNING_MS).map(|_| {
            format!(
                "the host has a second stream for {}, and the stanzas that it sends there are lost; end that connection",
                self.route.local
            )
        })
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.locked());
        self.changed.notify_one();
    }
}
