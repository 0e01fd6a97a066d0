//! Starts, runs and stops one node.

pub mod certificate;
pub mod data_directory;
mod dependencies;
pub(crate) mod drain;
mod error;
pub(crate) mod health;
pub mod huge_pages;
pub mod memory;
pub mod mounts;
pub(crate) mod notify;
pub mod open_files;
mod parts;
mod relays;
pub mod root_certificates;
mod signals;

use std::fmt::Display;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use conclave_config::{Addresses, Settings};
use conclave_logins::Sources;
use conclave_node::accounts::outside_logins::OutsideLogins;
use conclave_node::edge::shared_feed::SharedFeed;
use conclave_node::listeners::Families;
use conclave_node::membership::says_removed;
use conclave_node::node::HAND_OVER_MAX;
use conclave_node::tasks;
use conclave_node::telemetry::about::About;
use conclave_node::telemetry::metrics::Metrics;
use conclave_node::{Node, listeners, vital};
use conclave_streams::connection::Entrance;
use conclave_streams::peers::{Listener, Setup, Transport};
use conclave_streams::port::{Admission, Port};
use conclave_streams::tls::{Renewal, Tls};
use conclave_streams::web_chat::WebChat;
use conclave_streams::{clients, gateway};
use futures_util::future::join_all;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{OnceCell, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{info, warn};

use crate::admin::api;
use crate::admin::listener::SocketFile;
use crate::admin::startup::Early;
use crate::backend::Backend;
use crate::run::health::{Health, StartStage};
use crate::{acme, admin, http, restart};
use signals::{closed, stdin_pipe};

pub use error::{LOW_PORTS_ADVICE, StartError};
pub use signals::Signals;

/// How long a starting node waits until every shard has a home. It then accepts clients anyway; requests to a shard without a
/// home get a `wait` error.
const HOMES_MAX: Duration = Duration::from_secs(10);

/// How long a starting node then waits for the archives of its homes. A short delay spares the first status a `degraded`.
const LOADING_MAX: Duration = Duration::from_secs(3);

/// How often a starting node checks whether all shards have homes.
const HOMES_LOOK_AGAIN: Duration = Duration::from_millis(5);

/// A node that has waited this long for its cluster opens the console. In an ordinary restart the port stays closed, so that
/// callers of the API try another node.
const CONSOLE_DELAY: Duration = Duration::from_secs(5);

pub struct Running {
    pub node: Arc<Node>,
    _socket: SocketFile,
}

/// Runs a node until SIGTERM or SIGINT. With `end_with_stdin` it also ends when the other end of standard input is closed.
pub async fn serve(settings: Settings, end_with_stdin: bool) -> Result<(), StartError> {
    let signals = Signals::new().map_err(StartError::Signals)?;
    signals::outlive_harmless().map_err(StartError::Signals)?;
    let stdin = if end_with_stdin { Some(stdin_pipe().map_err(StartError::Signals)?) } else { None };
    open_files::raise();
    tasks::spawn(huge_pages::allow_when_large());
    let wanted = async {
        tokio::select! {
            signal = signals.wait() => info!(name: "node_stops", "{signal} received; shutting down"),
            () = closed(stdin) => {
                info!(name: "node_stops", "standard input closed (the parent stopped this node or exited); shutting down");
            }
        }
    };
    tokio::pin!(wanted);
    let (health, dir) = (Arc::new(Health::default()), settings.dir.clone());
    tasks::spawn(notify::follow(health.stage()));
    let running = tokio::select! {
        started = Running::start_seen(settings, health) => match started {
            Err(StartError::Cluster(error)) if says_removed(&error.to_string()) => return over(&error, &dir),
            started => started?,
        },
        // React to a shutdown signal even during startup, when the node may still be waiting for its peers.
        () = &mut wanted => {
            notify::stopping();
            return Ok(());
        }
    };
    tokio::select! {
        () = &mut wanted => notify::stopping(),
        reason = running.node.cluster.failed() => {
            return if says_removed(&reason) { over(&reason, &dir) } else { Err(StartError::Failed(reason)) };
        }
        () = running.node.restart.clone().cancelled_owned() => return stop_and_restart(running, wanted).await,
    }
    running.stop().await;
    Ok(())
}

/// Stops the node and restarts the process. `wanted` is the shutdown signal: if it fires during the stop, there is no restart.
async fn stop_and_restart(running: Running, wanted: impl Future<Output = ()>) -> Result<(), StartError> {
    info!(name: "node_restarts", "this node is being undrained; restarting");
    running.stop().await;
    huge_pages::allow();

    tokio::select! {
        biased;
        () = wanted => notify::stopping(),
        () = std::future::ready(()) => return Err(StartError::Restart(restart::exec())),
    }
    Ok(())
}

/// Logs that this node was removed from its cluster. Returns `Ok`, because an error exit would make a service manager restart the
/// node.
fn over(reason: &dyn Display, dir: &Path) -> Result<(), StartError> {
    warn!("{reason}");
    if let Err(cause) = admin::identity::mark_removed(dir) {
        warn!(
            "cannot record the removal in {}: {cause}; confirm it with `conclave cluster status` on another node",
            dir.display()
        );
    }
    Ok(())
}

impl Running {
    /// Starts a node, and reports the progress to `health`. Returns once the node accepts clients.
    pub async fn start_seen(settings: Settings, health: Arc<Health>) -> Result<Running, StartError> {
        let dir = settings.dir.clone();
        conclave_raft::directory::make(&dir).map_err(|cause| StartError::Directory(dir.clone(), cause))?;
        // The socket comes first: a command that arrives during the next steps then waits for its answer.
        let socket = admin::socket(&dir);
        let bound = admin::startup::bind(&socket).await;
        let sources = Sources::load(&settings).map_err(StartError::Setting)?;
        let metrics = Arc::new(Metrics::new());
        let backend = Backend::load(&settings, metrics.clone()).map_err(StartError::Setting)?;
        let ca = acme::Ca::load(&settings).map_err(StartError::Setting)?;
        let renewal = certificate::initial(&settings)?;
        let tls = renewal.as_ref().map(Renewal::current);
        let setup = Setup::load(&settings, tls.as_ref()).map_err(StartError::Setting)?;
        setup.warnings.iter().for_each(|warning| warn!("{warning}"));
        root_certificates::findings(&settings, &sources).into_iter().filter_map(Result::err).for_each(|text| warn!("{text}"));
        let web_chat = WebChat::load(&settings).map_err(StartError::Setting)?.map(Arc::new);
        let admission = settings.close_when_unready.then(watch::Sender::<Admission>::default);
        let c2s = bind(&settings, &settings.c2s, admission.as_ref()).await?;
        let c2s_tls = bind(&settings, &settings.c2s_tls, admission.as_ref()).await?;
        let websocket = bind(&settings, &settings.websocket.addresses, admission.as_ref()).await?;
        let http = listen(&settings, &settings.http).await?;
        let for_challenges = listen(&settings, &settings.acme_listen).await?;
        let of = |listeners: &[TcpListener]| listeners.iter().filter_map(|listener| listener.local_addr().ok()).collect();
        let mut addresses = Addresses {
            c2s: c2s.iter().map(Port::address).collect(),
            c2s_tls: c2s_tls.iter().map(Port::address).collect(),
            websocket: websocket.iter().map(Port::address).collect(),
            http: of(&http),
            ..Addresses::default()
        };
        let for_peers = listen_for_peers(&settings, admission.as_ref(), &mut addresses).await?;
        let settings = Arc::new(settings);
        let (shutdown, ended, connections) = (CancellationToken::new(), CancellationToken::new(), TaskTracker::new());
        // If the start fails or is cancelled, dropping this guard stops the listeners that are already running.
        let given_up = ended.clone().drop_guard();
        metrics.register_directory(dir.clone());
        conclave_node::telemetry::memory::register_gauges(&metrics);
        let answers = Arc::new(health.answers(metrics.clone(), settings.clone()));
        for (listener, address) in http.into_iter().zip(&addresses.http) {
            info!("metrics and health on http://{address}");
            tasks::spawn(http::listener::serve(listener, answers.clone(), ended.clone()));
        }
        let early_health = health.clone();
        let early = Early {
            settings: settings.clone(),
            waits_for: Arc::new(move || early_health.waits_for()),
            http: addresses.http.clone(),
            ended: ended.clone(),
        };
        let parts = tokio::select! {
            parts = parts::start(&settings, &addresses, metrics, &health, backend.clone(), setup.component_domains()) => parts.map_err(StartError::Cluster)?,
            never = early.serve(bound.as_ref().map(|(listener, _)| listener)) => match never {},
            Err(cause) = serve_console_while_waiting(&settings, &health, tls.as_ref()) => return Err(cause),
        };
        let for_api = listen(&settings, &settings.api).await?;
        let addresses = Addresses { api: of(&for_api), peer: Some(parts.cluster.peer_address()), ..addresses };
        let (admin, socket) = match bound.filter(|(_, file)| file.is_in_place()) {
            Some(bound) => bound,
            // Replacing the socket is safe now: this process holds the directory's lock, so no other node uses the directory.
            None => admin::listener::bind(&socket).map_err(|cause| StartError::Admin(socket.clone(), cause))?,
        };
        let certificate = tls.clone();
        let certificate_end = Box::new(move || certificate.as_ref()?.borrow().expiry());
        let feed = SharedFeed::of_hub(parts.hub.clone(), parts.cluster.meta().borrow().topology().shards());
        tasks::spawn(ended.clone().run_until_cancelled_owned(feed.clone().run()));
        let node = Node {
            settings,
            cluster: parts.cluster,
            outside: OutsideLogins::start(sources, parts.accounts.clone(), parts.metrics.clone()),
            accounts: parts.accounts,
            sessions: parts.sessions,
            hub: parts.hub,
            feed,
            replicas: parts.replicas,
            archives: parts.archives,
            erasure: parts.erasure,
            inventories: parts.inventories,
            transfers: parts.transfers,
            probes: parts.probes,
            metrics: parts.metrics,
            about: About::new(certificate_end),
            look_again: renewal.as_ref().map(Renewal::look_again),
            certificate_covers: renewal.as_ref().map(Renewal::covers),
            addresses,
            shutdown,
            ended,
            restart: CancellationToken::new(),
            connections,
            streams_ended: OnceCell::new(),
            linger_seconds: AtomicU32::new(0),
            stop_wait: Default::default(),
        };
        let running = Running { node: Arc::new(node), _socket: socket };
        tasks::spawn(admin::listener::serve(admin, running.node.clone()));
        let logins = clients::logins(&running.node);
        for listener in for_api {
            api::start(listener, &running.node, tls.as_ref(), &logins);
        }
        vital::spawn("the account deletion watcher", clients::end_deleted(running.node.clone()));
        vital::spawn("the drain watcher", drain::follow(running.node.clone()));
        tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(admin::backup::follow_alarm(running.node.clone())));
        tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(admin::disk_pressure::relieve(running.node.clone())));
        tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(admin::archive_limit::watch(running.node.clone())));
        tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(admin::trash_expiry::follow(running.node.clone())));
        let unmarking = crate::restored::unmark_when_complete(running.node.clone());
        tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(unmarking));
        tasks::spawn(admin::events::record(running.node.clone()));
        tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(memory::watch(running.node.metrics.alarms.clone())));
        tasks::spawn(
            running.node.ended.clone().run_until_cancelled_owned(crate::open_rooms::warn_at_start(running.node.clone())),
        );
        if let Some(renewal) = renewal {
            let hangups = signal(SignalKind::hangup()).map_err(StartError::Signals)?;
            let warning = crate::upload_host::follow(running.node.clone(), renewal.current());
            tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(warning));
            let comparing = health.clone().follow_certificates(running.node.clone(), renewal.current());
            tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(comparing));
            let meta = ca.is_some().then(|| running.node.cluster.meta());
            let renewing = renewal.follow(hangups, meta, running.node.metrics.clone());
            tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(renewing));
        }
        let caught_up = health.clone().follow_replicas(running.node.clone());
        tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(caught_up));
        let adopted = health.clone().follow_adoptions(running.node.clone());
        tasks::spawn(running.node.ended.clone().run_until_cancelled_owned(adopted));
        if let Some((ca, tls)) = ca.zip(tls.clone()) {
            certificate::start_acme(&running.node, ca, for_challenges);
            certificate::await_first(&running.node, tls, &health).await;
        }
        health.waits("for homes of its shards".to_owned());
        running.await_homes().await;
        // A large archive may take longer. The node then serves, and the status says what it still loads.
        let _ = tokio::time::timeout(LOADING_MAX, running.await_own_homes_loaded()).await;
        let web = Entrance::Web(running.node.settings.websocket.clone());
        let entrances = [(c2s, Entrance::StartTls), (c2s_tls, Entrance::DirectTls), (websocket, web)];
        let entrances =
            entrances.into_iter().flat_map(|(listeners, entrance)| listeners.into_iter().zip(std::iter::repeat(entrance)));
        let transport = Transport::start(&running.node, setup, &parts.forwarding, for_peers);
        vital::spawn("the probes of the dependencies", dependencies::watch_all(running.node.clone(), transport.clone(), backend));
        gateway::start(&running.node, transport.clone());
        clients::take(&running.node, tls.as_ref(), &transport, web_chat, &logins, entrances);
        health.serves(&running.node);
        if let Some(admission) = admission {
            let following = health::admission::follow(health, running.node.clone(), admission);
            tasks::spawn(running.node.shutdown.clone().run_until_cancelled_owned(following));
        }
        given_up.disarm();
        running.say_where();
        Ok(running)
    }

    /// Transfers this node's leaderships to its peers, then shuts the node down. Returns when the client streams have closed or
    /// timed out. Occupants can reconnect through another node within the grace period.
    pub async fn stop(self) {
        let node = &self.node;
        node.cluster.hand_over(HAND_OVER_MAX).await;
        node.end_streams().await;
        node.ended.cancel();
        node.cluster.end().await;
    }

    async fn await_homes(&self) {
        let homes = async {
            while !self.node.hub.homeless_for(Duration::ZERO).is_empty() {
                tokio::time::sleep(HOMES_LOOK_AGAIN).await;
            }
        };
        if tokio::time::timeout(HOMES_MAX, homes).await.is_err() {
            warn!(name: "homes_missing", "some shards have no home yet; clients are told to wait");
        }
    }

    /// A home decides before its archive is open, but the status counts it as loading until then.
    async fn await_own_homes_loaded(&self) {
        let node = &self.node;
        let me = node.cluster.me().borrow().node;
        let shards = node.cluster.meta().borrow().topology().shards();

        loop {
            let inventory = node.inventories.of(node.cluster.raft(), me, None).await;
            let mut own_homes = (0..shards).filter(|shard| node.hub.home_of(*shard) == Some(me));
            if own_homes.all(|shard| inventory.replica(shard).is_some()) {
                return;
            }
            tokio::time::sleep(HOMES_LOOK_AGAIN).await;
        }
    }

    fn say_where(&self) {
        let Settings { domain, service_domain, dir, .. } = self.node.settings.as_ref();
        info!(name: "node_serves", "serving {domain}, rooms at {service_domain}, data in {}", dir.display());
        self.node.addresses.c2s.iter().for_each(|address| info!("listening for clients on {address} (STARTTLS)"));
        self.node.addresses.c2s_tls.iter().for_each(|address| info!("listening for clients on {address} (TLS)"));
        self.node.addresses.websocket.iter().for_each(|address| info!("listening for clients on {address} (WebSocket)"));
        self.node.addresses.component.iter().for_each(|address| info!("listening for components on {address}"));
        self.node.addresses.s2s.iter().for_each(|address| info!("listening for other servers on {address} (STARTTLS)"));
        self.node.addresses.s2s_tls.iter().for_each(|address| info!("listening for other servers on {address} (TLS)"));
    }
}

/// Dropping this future closes the ports again.
async fn serve_console_while_waiting(
    settings: &Settings,
    health: &Health,
    tls: Option<&watch::Receiver<Tls>>,
) -> Result<(), StartError> {
    // Cannot fail: `health` has the sender.
    let _ = health.stage().wait_for(|stage| matches!(stage, StartStage::Waits(_))).await;
    tokio::time::sleep(CONSOLE_DELAY).await;

    let listeners = listen(settings, &settings.api).await?;
    join_all(listeners.into_iter().map(|listener| api::serve_console(listener, settings, tls))).await;
    Ok(())
}

async fn listen(settings: &Settings, addresses: &[SocketAddr]) -> Result<Vec<TcpListener>, StartError> {
    let mut listeners = Vec::new();
    for address in addresses {
        let listening = listeners::listen_for(*address, Families::at(address.port(), settings));
        listeners.push(listening.await.map_err(|cause| StartError::Listen(*address, cause))?);
    }
    Ok(listeners)
}

async fn bind(
    settings: &Settings,
    addresses: &[SocketAddr],
    admission: Option<&watch::Sender<Admission>>,
) -> Result<Vec<Port>, StartError> {
    let mut ports = Vec::new();
    for address in addresses {
        let binding = Port::bind(*address, Families::at(address.port(), settings), admission.map(watch::Sender::subscribe));
        ports.push(binding.await.map_err(|cause| StartError::Listen(*address, cause))?);
    }
    Ok(ports)
}

/// Listens for components and other servers, and notes where in `bound`.
async fn listen_for_peers(
    settings: &Settings,
    admission: Option<&watch::Sender<Admission>>,
    bound: &mut Addresses,
) -> Result<Vec<(Port, Listener)>, StartError> {
    let mut listeners = Vec::new();
    for (wanted, bound, kind) in [
        (&settings.component_listen, &mut bound.component, Listener::Component),
        (&settings.s2s, &mut bound.s2s, Listener::Server),
        (&settings.s2s_tls, &mut bound.s2s_tls, Listener::ServerTls),
    ] {
        // A component usually knows only one address.
        for port in bind(settings, wanted, admission.filter(|_| kind != Listener::Component)).await? {
            bound.push(port.address());
            listeners.push((port, kind));
        }
    }
    Ok(listeners)
}

#[cfg(test)]
mod tests;
