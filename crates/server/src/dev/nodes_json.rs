//! `nodes.json`: the process ids and addresses of the nodes, for other tools.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use conclave_daemon::admin::NodeStatus;
use conclave_raft::directory::{Durability, replace_file};
use serde::Serialize;

use super::DevError;
use super::members::NodeLayout;

#[derive(Serialize, Debug)]
pub struct DevNodeRow {
    pub node: usize,
    /// The id of the node's most recent process.
    pub pid: u32,
    /// The address for clients, with STARTTLS or in plaintext.
    pub c2s: Option<SocketAddr>,
    /// The address for clients with direct TLS.
    pub c2s_tls: Option<SocketAddr>,
    /// The address for metrics and health checks.
    pub http: Option<SocketAddr>,
    /// The address of the HTTP API.
    pub api: Option<SocketAddr>,
    /// The URL of the console. It is the same for all nodes, and leads to a living one.
    pub console: String,
    /// The URL for WebSocket clients. The same port accepts `wss`.
    pub websocket: Option<String>,
    /// The address on which the node listens for other nodes.
    pub peer: Option<SocketAddr>,
}

impl DevNodeRow {
    /// Builds a node's entry in `nodes.json` from the process id and the addresses in its status.
    pub(super) fn of(place: &NodeLayout, status: &NodeStatus, console: &str) -> DevNodeRow {
        DevNodeRow {
            node: place.number,
            pid: status.pid,
            c2s: status.addresses.c2s.first().copied(),
            c2s_tls: status.addresses.c2s_tls.first().copied(),
            http: status.addresses.http.first().copied(),
            api: status.addresses.api.first().copied(),
            console: console.to_owned(),
            websocket: status.addresses.websocket.first().map(|address| format!("ws://{address}/xmpp-websocket")),
            peer: Some(place.peer),
        }
    }
}

/// Replaces `nodes.json` atomically, so that other programs never read a partial file.
pub(super) fn write(dir: &Path, nodes: &[DevNodeRow]) -> Result<(), DevError> {
    let path = path(dir);
    let failed = |cause| DevError::File(path.clone(), cause);
    let mut text = serde_json::to_string_pretty(nodes).map_err(|cause| failed(cause.into()))?;
    text.push('\n');

    // A power loss ends the processes that the file lists.
    replace_file(&path, text.as_bytes(), 0o644, Durability::Unsynced).map_err(failed)
}

/// Removes `nodes.json`, if it exists.
pub(super) fn remove(dir: &Path) -> Result<(), DevError> {
    match std::fs::remove_file(path(dir)) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => Err(DevError::File(path(dir), cause)),
        _ => Ok(()),
    }
}

fn path(dir: &Path) -> PathBuf {
    dir.join("nodes.json")
}
