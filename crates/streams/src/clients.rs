//! Starts the listeners for clients, as the node's settings say.

use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::Account;
use conclave_config::{Limits, PlainWithoutTls, ProxiedListener};
use conclave_node::listeners::descriptors;
use conclave_node::node::Node;
use conclave_node::sessions::pace::Pace;
use conclave_node::sessions::registration::Registrar;
use conclave_node::sessions::resumption::parking::Parking;
use conclave_node::sessions::session::handle::EndCause;
use conclave_node::sessions::session::table::SessionTable;
use conclave_node::tasks;
use conclave_node::telemetry::metrics::Metrics;
use conclave_node::vital;
use conclave_xmpp::BareJid;
use conclave_xmpp::backlog::Amount;
use conclave_xmpp::parser::{NAMESPACES_MAX, ParserLimits};
use conclave_xmpp::stream::{StreamSettings, TlsPolicy};
use tokio::sync::watch;

use crate::challenges::Challenges;
use crate::connection::silence::{BLANK_AFTER, Pings, WEB_BLANK_AFTER};
use crate::connection::{Entrance, ListenerSettings};
use crate::listener;
use crate::logins::Logins;
use crate::peers::Transport;
use crate::port::Port;
use crate::slots::ConnectionSlots;
use crate::tls::Tls;
use crate::turned_away::Farewells;
use crate::web_chat::WebChat;

/// The maximum nesting depth of XML elements before the login. SASL and binding need three levels.
const DEPTH_BEFORE_LOGIN: usize = 8;

pub fn session_table(limits: &Limits, node: u32, metrics: Arc<Metrics>) -> SessionTable {
    let outbound = Amount { bytes: limits.outbound_queue_bytes_max, stanzas: limits.outbound_queue_stanzas_max };
    SessionTable::new(outbound, node, metrics)
}

/// Each change of meta makes `end_deleted` visit all connected accounts. It then pauses this long for each, so that a series of
/// changes shares one visit.
const PAUSE_PER_ACCOUNT: Duration = Duration::from_micros(10);

/// Ends the sessions of an account as soon as this node learns of its deletion, its suspension or a reset of its password, and
/// those of guests when `guests` is off.
pub async fn end_deleted(node: Arc<Node>) {
    let (mut meta, mut terms) = (node.cluster.meta(), node.hub.terms.clone());
    loop {
        let sessions = &node.sessions;
        let accounts = sessions.accounts();
        let pause = PAUSE_PER_ACCOUNT * accounts.len() as u32;
        for account in accounts {
            // The account may have been deleted and re-created since the last check, so compare generations. Read the sessions
            // before the generation. In the other order, a new account's session could be checked against the old generation and
            // wrongly ended.
            let (handles, found) = (sessions.of(&account), look_up(&node, &account));
            if found.as_ref().is_some_and(|found| found.is_suspended) {
                handles.iter().filter(|handle| !handle.is_of_gateway()).for_each(|handle| handle.end(EndCause::AccountSuspended));
            }

            let resets = found.as_ref().map_or(0, |found| found.resets);
            let older = handles.iter().filter(|handle| handle.predates(resets) && !handle.is_of_gateway());
            older.for_each(|handle| handle.end(EndCause::ByAdministrator));

            let generation = found.map(|found| found.generation);
            let service = node.hub.service();
            let is_guest = generation.is_none() && service.is_guest(&account);
            if is_guest && service.has_guests() {
                continue;
            }
            let cause =
                if service.domains.has_accounts && !is_guest { EndCause::AccountDeleted } else { EndCause::ByAdministrator };
            handles
                .iter()
                .filter(|handle| Some(handle.generation) != generation && !handle.is_of_gateway())
                .for_each(|handle| handle.end(cause));
        }

        tokio::time::sleep(pause).await;
        tokio::select! {
            changed = meta.changed() => if changed.is_err() { return },
            Ok(()) = terms.changed() => {}
            () = node.shutdown.cancelled() => return,
        }
    }
}

/// While a host keeps the accounts, nobody logs in here: a local `ann` would speak as the host's.
fn look_up(node: &Node, account: &BareJid) -> Option<Account> {
    node.accounts.get(account).filter(|_| node.hub.service().domains.has_accounts)
}

/// Starts accepting clients on `listeners`, until the node's `shutdown` is cancelled.
pub fn take(
    node: &Arc<Node>,
    tls: Option<&watch::Receiver<Tls>>,
    transport: &Arc<Transport>,
    web_chat: Option<Arc<WebChat>>,
    logins: &Arc<Logins>,
    listeners: impl Iterator<Item = (Port, Entrance)>,
) {
    let Limits { connections_max, connections_per_address_max, .. } = node.settings.limits;
    let places = ConnectionSlots::for_clients(connections_max, connections_per_address_max);
    descriptors::reserve_for(node.hub.shards().len());
    let registrar = registrar(node);
    let parking = node.new_parking();
    tasks::spawn(parking.clone().take_migrations(node.hub.peers.standby.migrations()));
    vital::spawn("the task that asks for pushes", parking.clone().watch_queues());
    vital::spawn("the task that adopts the sessions of dead nodes", parking.clone().adopt_orphans());
    let farewells = Farewells::new(node.metrics.clone());
    if let Some(tls) = tls.cloned() {
        node.metrics.register_certificate(move || tls.borrow().expiry());
    }
    for (listener, entrance) in listeners {
        let loopback = listener.address().ip().is_loopback();
        let terms = Arc::new(ListenerSettings {
            farewells: farewells.clone(),
            logins: logins.clone(),
            registrar: registrar.clone(),
            transport: Some(transport.clone()),
            web_chat: web_chat.clone(),
            admission: listener.admission(),
            ..terms(node, tls, entrance, loopback, parking.clone())
        });
        node.connections.spawn(listener::accept(listener, terms, places.clone(), farewells.clone(), node.connections.clone()));
    }
}

/// Builds the settings for one listener's connections. A `loopback` listener may allow logins without TLS, because its clients
/// are local. That exception does not apply with a load balancer, which could forward remote clients.
pub fn terms(
    node: &Arc<Node>,
    tls: Option<&watch::Receiver<Tls>>,
    entrance: Entrance,
    loopback: bool,
    parking: Arc<Parking>,
) -> ListenerSettings {
    let limits = &node.settings.limits;
    let listener = match entrance {
        Entrance::StartTls => ProxiedListener::C2s,
        Entrance::DirectTls => ProxiedListener::C2sTls,
        Entrance::Web(_) => ProxiedListener::WebSocket,
    };
    let balancers = node.settings.balancers(listener).to_vec();
    let trial =
        loopback && node.settings.proxy_protocol_from.is_empty() && node.settings.plain_without_tls == PlainWithoutTls::Loopback;
    let is_web = matches!(entrance, Entrance::Web(_));
    let seconds = |seconds: u32| Duration::from_secs(seconds.into());
    let pings = Pings { after: seconds(limits.ping_after_seconds), answer_max: seconds(limits.ping_answer_seconds_max) };
    // RFC 7395 §3.9: there is no STARTTLS over WebSocket.
    let policy = match (tls.filter(|_| !is_web), trial) {
        (None, _) => TlsPolicy::Unavailable,
        (Some(_), true) => TlsPolicy::Optional,
        (Some(_), false) => TlsPolicy::Required,
    };
    let of_node = node.clone();
    ListenerSettings {
        stream: Arc::new(stream_settings(node, policy, trial)),
        tls: tls.cloned(),
        entrance,
        balancers,
        farewells: Farewells::new(node.metrics.clone()),
        unauthenticated_max: seconds(limits.unauthenticated_seconds_max),
        token_connection_max: Some(seconds(limits.token_connection_seconds_max)).filter(|max| !max.is_zero()),
        blank_after: if is_web { WEB_BLANK_AFTER } else { BLANK_AFTER },
        pings: (limits.ping_after_seconds > 0).then(|| if is_web { pings.over_web() } else { pings }),
        rooms_max: limits.rooms_per_session_max,
        pace: Pace::of(limits),
        look_up: Arc::new(move |account| look_up(&of_node, account)),
        meta_applied: node.cluster.meta_applied(),
        outside: node.outside.clone(),
        registrar: registrar(node),
        logins: logins(node),
        parking,
        hub: node.hub.clone(),
        transfers: node.transfers.clone(),
        transport: None,
        web_chat: None,
        challenges: node.settings.acme_directory.is_some().then(|| Challenges::new(node.cluster.clone())),
        admission: None,
        shutdown: node.shutdown.clone(),
    }
}

fn registrar(node: &Node) -> Arc<Registrar> {
    Registrar::new(
        node.accounts.clone(),
        node.outside.clone(),
        node.hub.clone(),
        node.settings.limits.password_changes_per_minute,
    )
}

/// Creates a rate limiter for logins. The listeners of clients and of the HTTP API share one.
pub fn logins(node: &Node) -> Arc<Logins> {
    Arc::new(Logins::new(&node.settings.limits, node.metrics.clone()))
}

fn stream_settings(node: &Node, tls: TlsPolicy, plain_without_tls: bool) -> StreamSettings {
    let (before_authentication, authenticated) = parser_limits(&node.settings.limits);
    let decoy = node.accounts.decoy();
    StreamSettings {
        domain: node.settings.domain.to_string(),
        tls,
        plain_without_tls,
        before_authentication,
        authenticated,
        offers_management: node.settings.limits.resume_seconds_max > 0,
        decoy_secret: decoy.secret,
        iterations: decoy.iterations,
    }
}

/// The limits of a stream before and after its authentication.
pub(crate) fn parser_limits(limits: &Limits) -> (ParserLimits, ParserLimits) {
    let &Limits { stanza_bytes_max, depth_max, attributes_max, unauthenticated_bytes_max, .. } = limits;
    let after =
        ParserLimits { stanza_bytes_max, depth_max, attributes_max, namespaces_max: NAMESPACES_MAX, stream_bytes_max: None };
    let before = ParserLimits {
        stanza_bytes_max: unauthenticated_bytes_max,
        depth_max: depth_max.min(DEPTH_BEFORE_LOGIN),
        stream_bytes_max: Some(unauthenticated_bytes_max),
        ..after
    };
    (before, after)
}
