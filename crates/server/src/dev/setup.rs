//! Creates the accounts of a new cluster, and waits until the cluster is fully available.

use std::collections::HashSet;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use conclave_config::variable_of;
use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::cluster::{ClusterStatus, RaftGroupRow};
use conclave_daemon::admin::operations::accounts::{UserAdd, UserList};
use conclave_daemon::admin::operations::admins::GrantAdmin;
use conclave_daemon::admin::operations::cluster::GetClusterStatus;
use conclave_daemon::admin::operations::deletions::UserAddNew;
use conclave_daemon::admin::operations::settings::SetSetting;
use conclave_daemon::admin::{NodeStatus, Reason, Refusal, Response, SocketRequest};
use futures_util::{StreamExt, TryStreamExt, stream};

use super::members::NodeLayout;
use super::{ACCOUNTS, ADMIN, DOMAIN, DevError, PASSWORD};
use crate::args::DevArgs;

/// The timeout for a cluster to become fully available.
pub(super) const COMPLETE_MAX: Duration = Duration::from_secs(30);

/// How often the cluster is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The timeout for `/readyz`.
const READINESS_MAX: Duration = Duration::from_secs(2);

/// How many accounts are added at once. The admin socket serves no more connections than this.
const ADDING_MAX: usize = 8;

/// How many replicas a shard has, given enough nodes.
const REPLICAS: usize = 3;

/// Runs blocking calls to nodes on a separate thread.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done,
        Err(panicked) => std::panic::resume_unwind(panicked.into_panic()),
    }
}

/// The name and password of each account.
pub(super) fn wanted_accounts(dev: &DevArgs) -> Vec<(String, String)> {
    let usual = ACCOUNTS.iter().map(|name| ((*name).to_owned(), PASSWORD.to_owned()));
    usual.chain(dev.users.iter().cloned()).collect()
}

/// Creates the accounts that do not exist yet, through the first node.
pub(super) async fn prepare_accounts(places: &[NodeLayout], dev: &DevArgs) -> Result<(), DevError> {
    let Some(dir) = places.first().map(|place| place.dir.clone()) else { return Ok(()) };
    let (mut accounts, mut names) = (wanted_accounts(dev), HashSet::new());
    // The first password of a name counts, so a second one must not race it.
    accounts.retain(|(name, _)| names.insert(name.trim_end_matches(&format!("@{DOMAIN}")).to_lowercase()));
    add_accounts(&dir, accounts).await?;

    blocking(move || grant_console(&dir)).await
}

/// Takes pairs of a name and a password.
pub(super) async fn add_accounts(dir: &Path, accounts: Vec<(String, String)>) -> Result<(), DevError> {
    let until = Instant::now() + COMPLETE_MAX;
    let added = stream::iter(accounts).map(|(name, password)| {
        let dir = dir.to_owned();
        blocking(move || add(&dir, &name, &password, until))
    });
    added.buffered(ADDING_MAX).try_collect().await
}

fn grant_console(dir: &Path) -> Result<(), DevError> {
    let grant = GrantAdmin { name: ADMIN.to_owned(), password: None, keeps_password: true, local: true };
    match ask_leader(dir, &grant, Instant::now() + COMPLETE_MAX)? {
        Err(Refusal::Refused { reason: Reason::Unavailable, text }) => Err(DevError::Account(text)),
        // The user may have suspended the account. That must not prevent the start.
        _ => Ok(()),
    }
}

fn add(dir: &Path, name: &str, password: &str, until: Instant) -> Result<(), DevError> {
    match ask_leader(dir, &UserAddNew(UserAdd { name: name.to_owned(), password: password.to_owned(), local: true }), until)? {
        Ok(_) | Err(Refusal::Refused { reason: Reason::Exists, .. }) => Ok(()),
        Err(refusal) => Err(DevError::Account(refusal.to_string())),
    }
}

/// The address of the web chat at `port`, if the nodes inherit a folder for it.
pub(super) fn web_chat_url(port: u16) -> Option<String> {
    std::env::var_os(variable_of("web_chat_dir")).map(|_| format!("http://{DOMAIN}:{port}/chat/"))
}

/// Points `files_url` and `web_url` at `port`, unless the environment has these settings.
pub(super) async fn prepare_urls(place: &NodeLayout, port: u16) -> Result<(), DevError> {
    // Browsers trust `http://localhost`, whereas they would warn of the cluster's own CA.
    let files_scheme = if web_chat_url(port).is_some() { "http" } else { "https" };
    let urls = [("files_url", format!("{files_scheme}://{DOMAIN}:{port}/files")), ("web_url", format!("http://{DOMAIN}:{port}"))];

    for (key, url) in urls {
        let value = std::env::var(variable_of(key)).unwrap_or(url);
        let request = SetSetting { key: key.to_owned(), value, now: false };
        let dir = place.dir.clone();
        let response = blocking(move || ask_leader(&dir, &request, Instant::now() + COMPLETE_MAX)).await?;
        response.map_err(|refusal| DevError::Incomplete(refusal.to_string()))?;
    }
    Ok(())
}

/// Retries a request while there is no leader, which happens before the first election and on an overloaded machine.
fn ask_leader<R: SocketRequest>(dir: &Path, request: &R, until: Instant) -> Result<Response<R>, DevError> {
    loop {
        match ask(dir, request)? {
            Err(Refusal::Refused { reason: Reason::Unavailable, .. }) if Instant::now() < until => {
                std::thread::sleep(POLL_INTERVAL)
            }
            response => return Ok(response),
        }
    }
}

/// Waits until every node is ready and has replicated the accounts, and every shard has a leader and all its replicas.
pub(super) async fn complete(places: &[NodeLayout], statuses: &[NodeStatus]) -> Result<(), DevError> {
    let nodes: Vec<(NodeLayout, Option<SocketAddr>)> =
        places.iter().zip(statuses).map(|(place, status)| (place.clone(), status.addresses.http.first().copied())).collect();
    blocking(move || {
        let start = Instant::now();
        loop {
            let Some(missing) = missing(&nodes)? else { return Ok(()) };
            if start.elapsed() > COMPLETE_MAX {
                return Err(DevError::Incomplete(missing));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    })
    .await
}

/// Describes what the cluster still lacks to be fully available. `None` if it lacks nothing.
fn missing(nodes: &[(NodeLayout, Option<SocketAddr>)]) -> Result<Option<String>, DevError> {
    let Some((first, _)) = nodes.first() else { return Ok(None) };
    let accounts = accounts(&first.dir)?;
    for (place, http) in nodes {
        if let Some(reason) = http.and_then(|http| readiness(http).err()) {
            return Ok(Some(format!("node {} is not ready: {reason}", place.number)));
        }
        if self::accounts(&place.dir)? != accounts {
            return Ok(Some(format!("node {} has not replicated all accounts", place.number)));
        }
    }
    if nodes.len() == 1 {
        // In a one-node cluster, there are no other replicas to wait for.
        return Ok(None);
    }
    match ask(&first.dir, &GetClusterStatus {})? {
        Ok(status) => Ok(lacking(&status, nodes.len())),
        Err(refusal) => Ok(Some(refusal.to_string())),
    }
}

/// Describes the first Raft group that lacks a leader or a replica.
fn lacking(status: &ClusterStatus, nodes: usize) -> Option<String> {
    // The second of two nodes stays a learner.
    let has_few = |group: &RaftGroupRow| {
        let learners = if nodes < REPLICAS { group.learners.len() } else { 0 };
        group.voters.len() + learners < nodes.min(REPLICAS)
    };

    let group = status.groups.iter().find(|group| group.leader.is_none() || has_few(group) || group.is_moving())?;
    let name = group.shard.map_or_else(|| "meta".to_owned(), |shard| format!("shard {shard}"));
    Some(match group.leader {
        None => format!("{name} has no leader"),
        Some(_) => format!("{name} has only {} of its replicas", group.voters.len()),
    })
}

/// The first page of a node's account list. The caller compares it between nodes, to see whether the accounts have replicated.
fn accounts(dir: &Path) -> Result<Vec<String>, DevError> {
    match ask(dir, &UserList { after: None, prefix: None, or_name: None })? {
        Ok(page) => Ok(page.rows),
        Err(refusal) => Err(DevError::Account(refusal.to_string())),
    }
}

fn ask<R: SocketRequest>(dir: &Path, ask: &R) -> Result<Response<R>, DevError> {
    AdminClient::connect(dir).and_then(|mut client| client.ask(ask)).map_err(DevError::Admin)
}

/// Succeeds if the body of `/readyz` is "ok", and otherwise returns the body as the error. The status code is not enough: it is
/// 200 even while a few shards have no home.
fn readiness(http: SocketAddr) -> Result<(), String> {
    let said = exchange(http).map_err(|cause| cause.to_string())?;
    let (head, words) = said.split_once("\r\n\r\n").unwrap_or(("", &said));
    let all_is_well = head.starts_with("HTTP/1.1 200 ") && words.trim() == "ok";
    if all_is_well { Ok(()) } else { Err(words.trim().to_owned()) }
}

/// Whether a load balancer would send clients to this node.
pub(super) async fn passes_readyz(http: SocketAddr) -> bool {
    let response = tokio::task::spawn_blocking(move || exchange(http)).await;
    matches!(response, Ok(Ok(text)) if text.starts_with("HTTP/1.1 200 "))
}

fn exchange(http: SocketAddr) -> io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&http, READINESS_MAX)?;
    stream.set_read_timeout(Some(READINESS_MAX))?;
    stream.write_all(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n")?;
    let mut said = String::new();
    stream.take(64 * 1024).read_to_string(&mut said)?;
    Ok(said)
}
