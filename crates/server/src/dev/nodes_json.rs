//! `nodes.json`: where the nodes are, for other tools.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::members::Place;
use super::{DevError, write_file};
use crate::admin::Status;

/// One node.
#[derive(Serialize, Debug)]
pub struct Line {
    /// The number of the node.
    pub node: usize,
    /// The id of its process.
    pub pid: u32,
    /// Where clients connect, with STARTTLS or in the clear.
    pub c2s: Option<SocketAddr>,
    /// Where clients connect with TLS from the first byte.
    pub c2s_tls: Option<SocketAddr>,
    /// Where metrics and health are.
    pub http: Option<SocketAddr>,
    /// The URL for clients with WebSocket. The same port takes `wss`.
    pub websocket: Option<String>,
    /// Where other nodes reach it.
    pub peer: Option<SocketAddr>,
}

impl Line {
    /// Takes the addresses that the node reports.
    pub(super) fn of(place: &Place, status: &Status) -> Line {
        Line {
            node: place.number,
            pid: status.pid,
            c2s: status.addresses.c2s.first().copied(),
            c2s_tls: status.addresses.c2s_tls.first().copied(),
            http: status.addresses.http.first().copied(),
            websocket: status.addresses.websocket.first().map(|address| format!("ws://{address}/xmpp-websocket")),
            peer: Some(place.peer),
        }
    }
}

/// Writes the file in one step, so that a program never finds a part of it.
pub(super) fn write(dir: &Path, nodes: &[Line]) -> Result<(), DevError> {
    let (path, new) = (path(dir), dir.join("nodes.json.new"));
    let failed = |cause| DevError::File(path.clone(), cause);
    let mut text = serde_json::to_string_pretty(nodes).map_err(|cause| failed(cause.into()))?;
    text.push('\n');
    write_file(&new, &text, 0o644)?;
    std::fs::rename(&new, &path).map_err(failed)
}

/// Removes the file, if there is one.
pub(super) fn remove(dir: &Path) -> Result<(), DevError> {
    match std::fs::remove_file(path(dir)) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => Err(DevError::File(path(dir), cause)),
        _ => Ok(()),
    }
}

fn path(dir: &Path) -> PathBuf {
    dir.join("nodes.json")
}
