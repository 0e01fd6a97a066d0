//! A node's relays for calls.

use conclave_xmpp::external_services::IceServer;

use super::proto;
use crate::wire::Decoded;
use crate::{NodeRelays, Undecodable};

pub(super) fn encode(relays: &NodeRelays) -> proto::NodeRelays {
    let urls = relays.servers.iter().map(IceServer::to_string).collect();
    proto::NodeRelays { urls, secret_hash: relays.secret_hash, failing: relays.is_failing }
}

pub(super) fn decode(relays: proto::NodeRelays) -> Decoded<NodeRelays> {
    let servers: Result<_, _> = relays.urls.iter().map(|url| IceServer::parse(url)).collect();
    let servers = servers.map_err(|_| Undecodable::lacks("a valid URL of a relay"))?;
    Ok(NodeRelays { servers, secret_hash: relays.secret_hash, is_failing: relays.failing })
}
