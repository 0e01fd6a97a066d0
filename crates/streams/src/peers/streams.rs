//! All connections with remotes, for as long as this node is the gateway.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use conclave_node::locks::Locked;
use conclave_node::tasks;
use conclave_xmpp::BareJid;
use conclave_xmpp::peer::{Event, Role};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::debug;

use super::connection::{Accepted, LAST_READ_MAX, Permits, RemoteConnection, SETTLE_MAX};
use super::ends::{Direction, EndReport};
use super::quotas::Quotas;
use super::{AckGuard, Listener, Receiver, RemoteKind, RemoteStream, Route, Transport, components, from_server, host, to_server};

const REFUSED_SENDER: &str = "the host does not let the stream of `service_domain` send for it. In Prosody, set \
    validate_from_addresses = false on that component. In ejabberd, list both among the hosts of one listener";

pub struct Streams {
    pub(super) transport: Arc<Transport>,
    pub(super) gate: Arc<Gate>,
    pub(super) quotas: Quotas,
    /// Cancelled by `close` and by `abort`.
    pub(super) closing: CancellationToken,
    from_servers: TaskTracker,
    /// Why the last attempt to reach the host failed, if it did.
    pub(super) host_failure: Mutex<Option<String>>,
    /// The further domains of rooms that the first stream to the host cannot carry; `None` before that stream has opened.
    refused_domains: watch::Sender<Option<Vec<BareJid>>>,
    /// Why the last attempt to open the stream of a further domain failed.
    further_failures: Mutex<BTreeMap<BareJid, String>>,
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

    pub fn pass(&self, event: Event, guard: AckGuard, stream: Option<u64>) {
        match (event, self.receiver()) {
            (Event::Stanza(stanza), Some(receiver)) => receiver.stanza(stanza, guard, stream),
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
            refused_domains: watch::Sender::new(None),
            further_failures: Mutex::default(),
        }
    }

    /// Makes one attempt to open and authenticate a stream to the host or to another server. Cancel-safe.
    /// The error tells the operator what to do. It is not for users, because it may name addresses of the node's network.
    pub async fn connect(&self, route: &Route) -> Result<RemoteStream, String> {
        let connected = self.closing.run_until_cancelled(Box::pin(self.open(route))).await;
        connected.unwrap_or_else(|| Err("this node is no longer the gateway".to_owned()))
    }

    /// Makes one attempt to open the stream on which the host sends the stanzas for a further domain of rooms.
    pub async fn connect_further(&self, domain: &BareJid) -> Result<RemoteStream, String> {
        let connected = host::connect(&self.transport, domain).await;
        match &connected {
            Ok(_) => self.further_failures.locked().remove(domain),
            Err(cause) => self.further_failures.locked().insert(domain.clone(), cause.clone()),
        };

        let route = Route { local: domain.clone(), remote: self.transport.settings.domain.clone() };
        Ok(self.start(connected?, &route, RemoteKind::Host, Box::new(())))
    }

    /// Returns once the first stream has shown that it carries the stanzas of `domain`, or with `false` that it does not.
    pub async fn until_carried(&self, domain: &BareJid, is_carried: bool) {
        let is_so =
            |refused: &Option<Vec<BareJid>>| refused.as_ref().is_some_and(|refused| refused.contains(domain) != is_carried);
        // This fails only without a sender, which `self` has.
        let _ = self.refused_domains.subscribe().wait_for(is_so).await;
    }

    /// One sentence for each further domain whose rooms the host's users cannot reach.
    pub fn further_failures(&self) -> Vec<String> {
        let mut causes = self.further_failures.locked().clone();
        causes.extend(self.refused_domains.borrow().iter().flatten().map(|domain| (domain.clone(), REFUSED_SENDER.to_owned())));
        causes
            .iter()
            .map(|(domain, cause)| format!("the users of the host cannot reach the rooms at {domain}: {cause}"))
            .collect()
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
                let connected = host::connect_first(&self.transport, &self.gate).await;
                *self.host_failure.locked() = connected.as_ref().err().cloned();

                let host::FirstStream { connection, refused } = connected?;
                self.refused_domains.send_replace(Some(refused.clone()));
                let mut stream = self.start(connection, route, kind, Box::new(()));
                stream.refused_senders = refused;
                Ok(stream)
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
