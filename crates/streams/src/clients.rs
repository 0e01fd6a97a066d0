//! The way in for clients, by the settings of the node.

use std::sync::Arc;
use std::time::Duration;

use conclave_node::listening::descriptors;
use conclave_node::metrics::Metrics;
use conclave_node::node::Node;
use conclave_node::session::handle::End;
use conclave_node::session::table::SessionTable;
use conclave_node::settings::{Limits, PlainWithoutTls};
use conclave_xmpp::backlog::Amount;
use conclave_xmpp::parser::{Limits as ParserLimits, NAMESPACES_MAX};
use conclave_xmpp::stream::{StreamSettings, TlsPolicy};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::connection::silence::{BLANK_AFTER, Pings, WEB_BLANK_AFTER};
use crate::connection::{Entrance, Terms};
use crate::listener;
use crate::logins::Logins;
use crate::pace::Pace;
use crate::parking::Parking;
use crate::places::Places;
use crate::tls::Tls;
use crate::turned_away::Farewells;

/// Depth of elements before the login: SASL and binding need three.
const DEPTH_BEFORE_LOGIN: usize = 8;

/// An empty table of sessions with the limits of the settings.
pub fn session_table(limits: &Limits, node: u32, metrics: Arc<Metrics>) -> SessionTable {
    let outbound = Amount { bytes: limits.outbound_queue_bytes_max, stanzas: limits.outbound_queue_stanzas_max };
    SessionTable::new(outbound, node, metrics)
}

/// Ends the sessions of deleted accounts as soon as this node learns of the deletion.
pub async fn end_deleted(node: Arc<Node>) {
    let mut meta = node.cluster.meta();
    loop {
        let sessions = &node.sessions;
        for account in sessions.accounts() {
            // A node that was stalled learns of a deletion together with the next account of that name. The sessions come first here,
            // so that none of them is newer than the account.
            let (handles, generation) = (sessions.of(&account), node.accounts.get(&account).map(|account| account.generation));
            handles
                .iter()
                .filter(|handle| Some(handle.generation) != generation)
                .for_each(|handle| handle.end(End::AccountDeleted));
        }
        tokio::select! {
            changed = meta.changed() => if changed.is_err() { return },
            () = node.shutdown.cancelled() => return,
        }
    }
}

/// Lets clients in until the node's `shutdown`.
pub fn take(node: &Arc<Node>, tls: Option<&watch::Receiver<Tls>>, listeners: impl Iterator<Item = (TcpListener, Entrance)>) {
    let Limits { connections_max, connections_per_address_max, .. } = node.settings.limits;
    let places = Places::for_clients(connections_max, connections_per_address_max);
    descriptors::reserve_for(node.hub.shards().len());
    let logins = logins(node);
    let parking = Parking::new(node);
    tokio::spawn(parking.clone().inherit(node.hub.peers.keeper.bequests()));
    let farewells = Farewells::new(node.metrics.clone());
    if let Some(tls) = tls.cloned() {
        node.metrics.register_certificate(move || tls.borrow().end());
    }
    for (listener, entrance) in listeners {
        let loopback = listener.local_addr().is_ok_and(|address| address.ip().is_loopback());
        let terms = Arc::new(Terms { logins: logins.clone(), ..terms(node, tls, entrance, loopback, parking.clone()) });
        node.connections.spawn(listener::accept(listener, terms, places.clone(), farewells.clone(), node.connections.clone()));
    }
}

/// The terms of one listener's connections. A listener on loopback has clients of this machine only, unless a balancer passes on
/// those of others.
pub fn terms(
    node: &Arc<Node>,
    tls: Option<&watch::Receiver<Tls>>,
    entrance: Entrance,
    loopback: bool,
    parking: Arc<Parking>,
) -> Terms {
    let limits = &node.settings.limits;
    let balancers = node.settings.proxy_protocol_from.clone();
    let trial = loopback && balancers.is_empty() && node.settings.plain_without_tls == PlainWithoutTls::Loopback;
    let is_web = matches!(entrance, Entrance::Web(_));
    let seconds = |seconds: u32| Duration::from_secs(seconds.into());
    let pings = Pings { after: seconds(limits.ping_after_seconds), answer_max: seconds(limits.ping_answer_seconds_max) };
    // RFC 7395 §3.9: there is no STARTTLS over WebSocket.
    let policy = match (tls.filter(|_| !is_web), trial) {
        (None, _) => TlsPolicy::Unavailable,
        (Some(_), true) => TlsPolicy::Optional,
        (Some(_), false) => TlsPolicy::Required,
    };
    let accounts = node.accounts.clone();
    Terms {
        stream: Arc::new(stream_settings(node, policy, trial)),
        tls: tls.cloned(),
        entrance,
        balancers,
        unauthenticated_max: seconds(limits.unauthenticated_seconds_max),
        blank_after: if is_web { WEB_BLANK_AFTER } else { BLANK_AFTER },
        pings: (limits.ping_after_seconds > 0).then(|| if is_web { pings.over_web() } else { pings }),
        rooms_max: limits.rooms_per_session_max,
        pace: Pace::of(limits),
        look_up: Arc::new(move |account| accounts.get(account)),
        logins: logins(node),
        parking,
        hub: node.hub.clone(),
        shutdown: node.shutdown.clone(),
    }
}

fn logins(node: &Node) -> Arc<Logins> {
    Arc::new(Logins::new(node.settings.limits.login_failures_per_minute, node.metrics.clone()))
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
        offers_management: node.settings.limits.resume_seconds_max > 0,
        decoy_secret: decoy.secret,
        iterations: decoy.iterations,
    }
}
