//! Probes this node's relays for calls, and reports them to meta.

use std::net::IpAddr;

use conclave_meta::{MetaRequest, NodeRelays};
use conclave_node::Node;
use conclave_streams::peers::read_turn_secret;
use conclave_xmpp::external_services::IceServer;
use conclave_xmpp::keyed_hash;
use futures_util::future::join_all;
use tokio::net::lookup_host;
use tokio::task::spawn_blocking;
use tracing::info;

use crate::coturn::is_public;
use crate::stun::{self, Reached};
use crate::upload_host::https_host;

pub(super) async fn probe_and_report(node: &Node) -> Result<(), String> {
    let servers = node.settings.turn_urls.clone();
    let probed = servers.iter().filter(|_| node.settings.turn_probe);
    let outcome: Result<(), String> = join_all(probed.map(|server| probe(node, server))).await.into_iter().collect();

    let secret_hash = match secret_hash(node).await {
        Err(_) if !servers.iter().any(IceServer::is_turn) => None,
        read => read.map_err(|fault| format!("clients get no credentials for calls: {fault}"))?,
    };
    report(node, secret_hash.map(|secret_hash| NodeRelays { servers, secret_hash, is_failing: outcome.is_err() })).await;
    outcome
}

async fn probe(node: &Node, server: &IceServer) -> Result<(), String> {
    match stun::probe(server).await {
        Ok(Reached::AsNamed) => Ok(()),
        Ok(Reached::BehindNat { public }) => check_is_published(node, public).await,
        Err(fault) => {
            Err(format!("the relay {server} {fault}; check coturn or your TURN server, and its address in `turn_urls`"))
        }
    }
}

/// Behind NAT, only DNS can tell that the public address has changed. It tells nothing if it names a load balancer.
async fn check_is_published(node: &Node, public: IpAddr) -> Result<(), String> {
    let host = node.cluster.meta().borrow().service().get("web_url").and_then(|url| https_host(url));
    let Some(host) = host.filter(|_| node.settings.close_when_unready) else { return Ok(()) };
    let Ok(found) = lookup_host((host.as_str(), 0)).await else { return Ok(()) };

    let is_comparable = |address: &IpAddr| is_public(*address) && address.is_ipv4() == public.is_ipv4();
    let published: Vec<IpAddr> = found.map(|address| address.ip()).filter(is_comparable).collect();
    if published.is_empty() || published.contains(&public) {
        return Ok(());
    }
    Err(format!(
        "the relay does not answer at {public}, and {host} does not have that address; publish its DNS record, or repeat \
         `conclave setup` with the present address after --calls"
    ))
}

async fn secret_hash(node: &Node) -> Result<Option<u64>, String> {
    let Some(path) = node.settings.turn_secret_file.clone() else { return Ok(None) };
    let secret = spawn_blocking(move || read_turn_secret(&path)).await.map_err(|cause| cause.to_string())??;

    let key = node.cluster.meta().borrow().accounts().secret("relays").unwrap_or_default();
    Ok(keyed_hash(&key, &secret).first_chunk().copied().map(u64::from_le_bytes))
}

async fn report(node: &Node, relays: Option<NodeRelays>) {
    let number = node.cluster.me().borrow().node;
    let meta = node.cluster.meta().borrow().clone();
    let is_outdated = meta.topology().nodes().get(&number).is_some_and(|entry| entry.relays != relays);

    if is_outdated && let Err(error) = node.cluster.ask(MetaRequest::ReportRelays { node: number, relays }).await {
        info!(%error, "could not record this node's relays in meta; retrying after the next probe");
    }
}
