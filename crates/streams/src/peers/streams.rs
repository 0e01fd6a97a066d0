//! All connections with remotes, for as long as this node is the gateway.

use std::sync::{Arc, Mutex};

use conclave_node::locks::Locked;
use conclave_node::tasks;
use conclave_xmpp::peer::{Event, Role};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::debug;

use super::connection::{Accepted, LAST_READ_MAX, Permits, RemoteConnection, SETTLE_MAX};
use super::ends::{Direction, EndReport};
use super::quotas::Quotas;
use super::{AckGuard, Listener, Receiver, RemoteKind, RemoteStream, Route, Transport, components, from_server, host, to_server};

pub struct Streams {
    pub(super) transport: Arc<Transport>,
    pub(super) gate: Arc<Gate>,
    pub(super) quotas: Quotas,
    /// Cancelled by `close` and by `abort`.
    pub(super) closing: CancellationToken,
    from_servers: TaskTracker,
    /// Why the last attempt to reach the host failed, if it did.
    pub(super) host_failure: Mutex<Option<String>>,
}

/// The way from the readers to the receiver, until the streams are aborted.
pub(super) struct Gate {
    receiver: Mutex<Option<Arc<dyn Receiver>>>,
    pub aborted: CancellationToken,
    /// Has a token for each stream whose end the receiver has not heard of.
    pub end_reports: TaskTracker,
}

impl Gate {
    pub fn receiver(&self) -> Option<Arc<dyn Receiver>> {
        self.receiver.locked().clone()
    }

    pub fn pass(&self, event: Event, guard: AckGuard) {
        match (event, self.receiver()) {
            (Event::Stanza(stanza), Some(receiver)) => receiver.stanza(stanza, guard),
            (Event::Refused { from, to, reply }, Some(receiver)) => receiver.refused(&from, &to, reply, guard),
            (Event::Dropped(why), _) => debug!("dropped an element of a peer: {why}"),
            _ => {}
        }
    }
}

impl Streams {
    pub(super) fn new(transport: Arc<Transport>, receiver: Arc<dyn Receiver>) -> Streams {
        let gate = Arc::new(Gate {
            receiver: Mutex::new(Some(receiver)),
            aborted: CancellationToken::new(),
            end_reports: TaskTracker::new(),
        });
        let quotas = Quotas::new(transport.settings.limits.s2s_streams_max);
        Streams {
            transport,
            closing: gate.aborted.child_token(),
            gate,
            quotas,
            from_servers: TaskTracker::new(),
            host_failure: Mutex::default(),
        }
    }

    /// Makes one attempt to open and authenticate a stream to the host or to another server. Cancel-safe.
    /// The error tells the operator what to do. It is not for users, because it may name addresses of the node's network.
    pub async fn connect(&self, route: &Route) -> Result<RemoteStream, String> {
        let connected = self.closing.run_until_cancelled(Box::pin(self.open(route))).await;
        connected.unwrap_or_else(|| Err("this node is no longer the gateway".to_owned()))
    }

    /// Drops all connections. Nothing more reaches the receiver, except for a call that another thread is just making.
    pub fn abort(&self) {
        let _receiver = self.gate.receiver.locked().take();
        self.gate.aborted.cancel();
    }

    /// Asks other servers to close their streams.
    pub fn begin_closing(&self) {
        self.closing.cancel();
    }

    /// Reads the streams of other servers until they close or time out, and then aborts.
    pub async fn close(&self) {
        self.begin_closing();
        self.from_servers.close();
        let _ = timeout(SETTLE_MAX + LAST_READ_MAX, self.from_servers.wait()).await;
        self.abort();

        self.gate.end_reports.close();
        self.gate.end_reports.wait().await;
    }

    pub(super) fn accept(self: Arc<Self>, listener: Listener, accepted: Accepted) {
        if listener == Listener::Component {
            tasks::spawn(self.closing.clone().run_until_cancelled_owned(components::admit(self, accepted)));
        } else {
            let serving = from_server::serve(self.clone(), listener, accepted);
            self.from_servers.spawn(self.gate.aborted.clone().run_until_cancelled_owned(serving));
        }
    }

    async fn open(&self, route: &Route) -> Result<RemoteStream, String> {
        let remote = &route.remote;
        match self.transport.kind_of(remote.as_str()) {
            Some(kind @ RemoteKind::Host) => {
                let connected = host::connect(&self.transport).await;
                *self.host_failure.locked() = connected.as_ref().err().cloned();
                Ok(self.start(connected?, route, kind, Box::new(())))
            }
            Some(kind @ RemoteKind::Server) => {
                let permits = self.quotas.outgoing(&route.remote)?;
                Ok(self.start(to_server::connect(&self.transport, route).await?, route, kind, permits))
            }
            Some(RemoteKind::Component) => Err(format!("the component {remote} is not connected; check that it runs")),
            None if self.transport.is_push_only(remote.as_str()) => {
                Err(format!("this cluster does not federate with {remote}; see `s2s_push_only`"))
            }
            None => Err(format!("this cluster does not federate with {remote}; see `s2s`, `s2s_allow` and `s2s_deny`")),
        }
    }

    fn start(
        &self,
        connection: RemoteConnection<impl Role + Send + 'static>,
        route: &Route,
        kind: RemoteKind,
        permits: Permits,
    ) -> RemoteStream {
        let remote = route.remote.clone();
        let revoked = self.transport.revoked(move |policy| policy.kind_of(remote.as_str()) == Some(kind));
        let (stream, reading) = RemoteStream::split(connection, self.gate.clone(), revoked, permits);
        stream.report_end(EndReport::new(&self.gate, &route.remote, Direction::Outgoing));
        tasks::spawn(reading);
        stream
    }
}
