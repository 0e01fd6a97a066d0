//! The way in for clients, by the settings of the node.

use std::sync::Arc;
use std::time::Duration;

use conclave_node::metrics::Metrics;
use conclave_node::node::Node;
use conclave_node::outbound::OutboundLimits;
use conclave_node::session::handle::End;
use conclave_node::session::table::SessionTable;
use conclave_node::settings::{Limits, PlainWithoutTls};
use conclave_xmpp::parser::{Limits as ParserLimits, NAMESPACES_MAX};
use conclave_xmpp::stream::{StreamSettings, TlsPolicy};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::connection::Terms;
use crate::connection::silence::{BLANK_AFTER, Pings};
use crate::listener;
use crate::pace::Pace;
use crate::places::Places;
use crate::tls::Tls;
use crate::turned_away::Farewells;

/// Depth of elements before the login: SASL and binding need three.
const DEPTH_BEFORE_LOGIN: usize = 8;

/// An empty table of sessions with the limits of the settings.
pub fn session_table(limits: &Limits, node: u32, metrics: Arc<Metrics>) -> SessionTable {
    let outbound = OutboundLimits { bytes_max: limits.outbound_queue_bytes_max, stanzas_max: limits.outbound_queue_stanzas_max };
    SessionTable::new(outbound, node, metrics)
}

/// Ends the sessions of deleted accounts as soon as this node learns of the deletion.
pub async fn end_deleted(node: Arc<Node>) {
    let mut meta = node.cluster.meta();
    loop {
        let sessions = &node.sessions;
        let deleted = sessions.accounts().into_iter().filter(|account| node.accounts.credentials(account).is_none());
        deleted.flat_map(|account| sessions.of(&account)).for_each(|handle| handle.end(End::AccountDeleted));
        tokio::select! {
            changed = meta.changed() => if changed.is_err() { return },
            () = node.shutdown.cancelled() => return,
        }
    }
}

/// Lets clients in until the node's `shutdown`.
pub fn take(node: &Arc<Node>, tls: Option<&watch::Receiver<Tls>>, c2s: Vec<TcpListener>, c2s_tls: Vec<TcpListener>) {
    let Limits { connections_max, connections_per_address_max, .. } = node.settings.limits;
    let places = Places::new(connections_max, connections_per_address_max);
    let farewells = Farewells::new(node.metrics.clone());
    if let Some(tls) = tls.cloned() {
        node.metrics.register_certificate(move || tls.borrow().end());
    }
    let accept = |listener: TcpListener, direct_tls: bool| {
        let loopback = listener.local_addr().is_ok_and(|address| address.ip().is_loopback());
        let terms = Arc::new(terms(node, tls, direct_tls, loopback));
        node.connections.spawn(listener::accept(listener, terms, places.clone(), farewells.clone(), node.connections.clone()));
    };
    c2s.into_iter().for_each(|listener| accept(listener, false));
    c2s_tls.into_iter().for_each(|listener| accept(listener, true));
}

/// The terms of one listener's connections. A listener on loopback has clients of this machine only, unless a balancer passes on
/// those of others.
pub fn terms(node: &Arc<Node>, tls: Option<&watch::Receiver<Tls>>, direct_tls: bool, loopback: bool) -> Terms {
    let limits = &node.settings.limits;
    let balancers = node.settings.proxy_protocol_from.clone();
    let trial = loopback && balancers.is_empty() && node.settings.plain_without_tls == PlainWithoutTls::Loopback;
    let policy = match (tls, trial) {
        (None, _) => TlsPolicy::Unavailable,
        (Some(_), true) => TlsPolicy::Optional,
        (Some(_), false) => TlsPolicy::Required,
    };
    let accounts = node.accounts.clone();
    Terms {
        stream: Arc::new(stream_settings(node, policy, trial)),
        tls: tls.cloned(),
        direct_tls,
        balancers,
        unauthenticated_max: Duration::from_secs(limits.unauthenticated_seconds_max.into()),
        blank_after: BLANK_AFTER,
        pings: (limits.ping_after_seconds > 0).then(|| Pings {
            after: Duration::from_secs(limits.ping_after_seconds.into()),
            answer_max: Duration::from_secs(limits.ping_answer_seconds_max.into()),
        }),
        rooms_max: limits.rooms_per_session_max,
        pace: Pace { per_second: limits.session_stanzas_per_second, burst: limits.session_stanzas_burst },
        look_up: Arc::new(move |account| accounts.credentials(account)),
        hub: node.hub.clone(),
        shutdown: node.shutdown.clone(),
    }
}

fn stream_settings(node: &Node, tls: TlsPolicy, plain_without_tls: bool) -> StreamSettings {
    let limits = &node.settings.limits;
    let decoy = node.accounts.decoy();
    StreamSettings {
        domain: node.settings.domain.to_string(),
        tls,
        plain_without_tls,
        before_authentication: ParserLimits {
            stanza_bytes_max: limits.unauthenticated_bytes_max,
            depth_max: limits.depth_max.min(DEPTH_BEFORE_LOGIN),
            attributes_max: limits.attributes_max,
            namespaces_max: NAMESPACES_MAX,
            stream_bytes_max: Some(limits.unauthenticated_bytes_max),
        },
        authenticated: ParserLimits {
            stanza_bytes_max: limits.stanza_bytes_max,
            depth_max: limits.depth_max,
            attributes_max: limits.attributes_max,
            namespaces_max: NAMESPACES_MAX,
            stream_bytes_max: None,
        },
        decoy_secret: decoy.secret,
        iterations: decoy.iterations,
    }
}
