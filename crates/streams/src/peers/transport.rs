//! What every node knows of its remotes, whether it is the gateway or not.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use conclave_config::Settings;
use conclave_meta::{Meta, ServiceSettings};
use conclave_node::Node;
use conclave_node::listeners::forwarding::{Forwarded, Forwarding};
use conclave_node::locks::Locked;
use conclave_node::tasks;
use conclave_node::telemetry::dependencies::Occasion;
use conclave_node::telemetry::logging::Seldom;
use conclave_xmpp::access::DomainLists;
use conclave_xmpp::component::Secrets;
use conclave_xmpp::peer::{End, PeerLimits};
use conclave_xmpp::{BareJid, StreamCondition};
use tokio::sync::watch;
use tracing::{debug, warn};

use super::connection::Accepted;
use super::policy::Policy;
use super::setup::Federation;
use super::{Listener, Receiver, RemoteKind, Setup, Streams, files, listening};
use crate::clients::parser_limits;
use crate::port::Port;

pub struct Transport {
    pub(super) settings: Arc<Settings>,
    pub(super) policy: watch::Sender<Policy>,
    component_domains: watch::Sender<Vec<BareJid>>,
    pub(super) federation: Option<Federation>,
    pub(super) dialback_secret: [u8; 32],
    /// The node to which connections are forwarded.
    pub(super) gateway: watch::Sender<Option<u32>>,
    streams: Mutex<Weak<Streams>>,
    // Two log lines, so that strangers at the public port cannot hide a component's wrong secret.
    refused_components: Seldom<(SocketAddr, String)>,
    refused_servers: Seldom<(SocketAddr, String)>,
    refused_push_services: Seldom<String>,
}

impl Transport {
    /// Starts accepting remotes on `listeners` and from other nodes, and follows the settings and their files.
    pub fn start(node: &Node, mut setup: Setup, forwarding: &Forwarding, listeners: Vec<(Port, Listener)>) -> Arc<Transport> {
        if let Some(federation) = &mut setup.federation {
            federation.names.failures = node.metrics.dependency_failures.clone();
        }

        let mut meta = node.cluster.meta();
        let service = meta.borrow_and_update().service().clone();
        let transport = Transport::new(node.settings.clone(), setup, &service, node.accounts.secret("dialback"));
        let taker = transport.clone();
        forwarding.open(move |Forwarded { listener, address, io, call, leaving }| {
            let accepted = Accepted { address, io: Box::new(io), permits: Box::new(call), leaving };
            taker.streams().map(|streams| streams.accept(listener, accepted)).is_some()
        });
        listening::start(node, &transport, forwarding, listeners);
        tasks::spawn(node.ended.clone().run_until_cancelled_owned(transport.clone().follow_settings(meta, service)));
        tasks::spawn(node.ended.clone().run_until_cancelled_owned(transport.clone().follow_files()));
        transport
    }

    pub(super) fn new(settings: Arc<Settings>, setup: Setup, service: &ServiceSettings, secret: [u8; 32]) -> Arc<Transport> {
        Arc::new(Transport {
            policy: watch::Sender::new(Policy::new(&settings, service, setup.components)),
            settings,
            component_domains: setup.component_domains,
            federation: setup.federation,
            dialback_secret: secret,
            gateway: watch::Sender::new(None),
            streams: Mutex::default(),
            refused_components: Seldom::default(),
            refused_servers: Seldom::default(),
            refused_push_services: Seldom::default(),
        })
    }

    /// Which kind of remote serves `domain`; `None` if there is no way to it, or if it is denied.
    pub fn kind_of(&self, domain: &str) -> Option<RemoteKind> {
        self.policy.borrow().kind_of(domain)
    }

    /// `s2s_allow` and `s2s_deny`. They also apply behind a host, where [`Transport::kind_of`] ignores them.
    pub fn domain_lists(&self) -> DomainLists {
        self.policy.borrow().lists.clone()
    }

    /// Whether `s2s_push_only` limits the stanzas to and from `domain`. It does not apply to the host or to components.
    pub fn is_push_only(&self, domain: &str) -> bool {
        self.policy.borrow().is_push_only(domain)
    }

    /// Whether `s2s_push_only` applies to `domain`, and does not list it.
    pub(crate) fn push_only_excludes(&self, domain: &str) -> bool {
        self.policy.borrow().push_only_excludes(domain)
    }

    /// Logs the domain of an excluded push service, at most once a minute. Apps do not show it to their users.
    pub(crate) fn note_excluded_push_service(&self, domain: &str) {
        self.refused_push_services.note(domain.to_owned(), |domain, number| {
            warn!(
                name: "push_service_refused",
                number,
                "refused a request for {domain}; if that is the push service of an app that you support, add it to \
                 `s2s_push_only` on all nodes"
            );
        });
    }

    /// Probes the name servers, but only after a failed lookup: a node that is not the gateway does not need them.
    pub async fn probe_dns(&self, occasion: Occasion) -> Result<(), String> {
        match &self.federation {
            Some(federation) if occasion == Occasion::AfterFailure => federation.names.probe(self.settings.domain.as_str()).await,
            _ => Ok(()),
        }
    }

    /// Fails if this node is the gateway, and its last attempt to reach the host has failed. The gateway keeps trying, and a
    /// connection of a probe would displace its stream.
    pub fn probe_host(&self) -> Result<(), String> {
        let Some(streams) = self.streams() else { return Ok(()) };
        if let Some(cause) = streams.host_failure.locked().clone() {
            return Err(format!("the users of the host cannot reach the rooms: {cause}"));
        }
        streams.further_failures().into_iter().next().map_or(Ok(()), Err)
    }

    /// The domains of the components, connected or not.
    pub fn components(&self) -> Vec<BareJid> {
        self.policy.borrow().components().keys().cloned().collect()
    }

    /// Names the node that is the gateway. A change closes the forwarded connections.
    pub fn forward_to(&self, gateway: Option<u32>) {
        self.gateway.send_if_modified(|known| std::mem::replace(known, gateway) != gateway);
    }

    /// Makes this node serve the remotes itself, until the result is aborted or closed. Aborts the result of an earlier call.
    pub fn open(self: &Arc<Self>, receiver: Arc<dyn Receiver>) -> Arc<Streams> {
        let streams = Arc::new(Streams::new(self.clone(), receiver));
        let former = std::mem::replace(&mut *self.streams.locked(), Arc::downgrade(&streams));
        former.upgrade().inspect(|former| former.abort());
        debug!("accepting the streams of peers");
        streams
    }

    /// The open streams, if this node is the gateway.
    pub(super) fn streams(&self) -> Option<Arc<Streams>> {
        let streams = self.streams.locked().upgrade().filter(|streams| !streams.closing.is_cancelled())?;
        (!streams.gate.receiver()?.may_be_replaced()).then_some(streams)
    }

    pub(super) fn domains(&self) -> [BareJid; 2] {
        [self.settings.domain.clone(), self.settings.service_domain.clone()]
    }

    pub(super) fn more_room_domains(&self) -> Vec<BareJid> {
        self.policy.borrow().more_rooms.clone()
    }

    pub(super) fn limits(&self) -> PeerLimits {
        let (unproven, proven) = parser_limits(&self.settings.limits);
        PeerLimits { unproven, proven }
    }

    /// Timeout for authenticating a stream.
    pub(super) fn proof_max(&self) -> Duration {
        Duration::from_secs(self.settings.limits.unauthenticated_seconds_max.into())
    }

    /// Returns when a change of the settings has made `is_allowed` false.
    pub(super) fn revoked<F: Fn(&Policy) -> bool>(&self, is_allowed: F) -> impl Future<Output = End> + use<F> {
        let mut policy = self.policy.subscribe();
        async move {
            let _ = policy.wait_for(move |policy| !is_allowed(policy)).await;
            End::ours(StreamCondition::PolicyViolation, "the server's settings no longer allow this stream")
        }
    }

    /// Logs why a remote was refused, at most once a minute.
    pub(super) fn note_refusal(&self, listener: Listener, address: SocketAddr, why: impl std::fmt::Display) {
        let (log, remote) = match listener {
            Listener::Component => (&self.refused_components, "a component"),
            Listener::Server | Listener::ServerTls => (&self.refused_servers, "another server"),
        };
        log.note((address, format!("refused {remote}: {why}")), |(address, text), number| {
            warn!(name: "remote_refused", address = %address.ip().to_canonical(), number, "{text}");
        });
    }

    async fn follow_settings(self: Arc<Self>, mut meta: watch::Receiver<Arc<Meta>>, mut known: ServiceSettings) {
        while let Ok(service) = meta.wait_for(|meta| *meta.service() != known).await.map(|meta| meta.service().clone()) {
            known = service;
            self.policy.send_modify(|policy| *policy = Policy::new(&self.settings, &known, policy.secrets.clone()));
        }
    }

    pub(super) async fn follow_files(self: Arc<Self>) {
        let components = async {
            self.settings.components_file.as_ref()?;
            let known = self.policy.borrow().secrets.clone();
            let apply = |secrets: Secrets| {
                self.component_domains.send_replace(secrets.keys().cloned().collect());
                self.policy.send_modify(|policy| policy.set_secrets(&self.settings, secrets));
            };
            files::follow("components_file", &self.settings, files::components, known, apply).await
        };
        let authorities = async {
            let (trust, _) =
                self.federation.as_ref().map(|federation| &federation.trust).zip(self.settings.s2s_ca_file.as_ref())?;
            files::follow("s2s_ca_file", &self.settings, files::authorities, trust.added(), |added| trust.set_added(added)).await
        };
        tokio::join!(components, authorities);
    }
}
