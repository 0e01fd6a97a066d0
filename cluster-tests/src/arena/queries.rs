//! What nodes say about themselves and about the cluster. The tests ask through the socket in the node's directory, because they
//! ask often, and a command takes longer to start than the node takes to answer. To change something, they run the commands that
//! people have: `program.rs`.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use conclave_daemon::admin::cluster::{ClusterHealth, ClusterStatus};
use conclave_daemon::admin::operations::accounts::UserList;
use conclave_daemon::admin::operations::cluster::GetClusterStatus;
use conclave_daemon::admin::operations::rooms::RoomShow;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_daemon::admin::rooms::RoomShown;
use conclave_daemon::admin::safe_stop::{DrainWhenSafe, Drains};
use conclave_daemon::admin::{NodeStatus, Response, SocketRequest, socket};
use conclave_testkit::net;

/// A healthy node answers within milliseconds, and a node that cannot reach the others says so after 2 s. If a node is silent for
/// longer, that counts as no answer.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// A replica may lack this many entries while clients talk. It gets them within a moment.
const BEHIND_MAX: u64 = 100;

pub(super) fn status(dir: &Path) -> Result<NodeStatus, String> {
    ask(dir, &GetStatus {})
}

pub(super) fn cluster(dir: &Path) -> Result<ClusterStatus, String> {
    ask(dir, &GetClusterStatus {})
}

pub(super) fn room(dir: &Path, room: &str) -> Result<RoomShown, String> {
    ask(dir, &RoomShow { room: room.to_owned() })
}

/// The bare JIDs of all accounts that the node knows.
pub(super) fn accounts(dir: &Path) -> Result<Vec<String>, String> {
    ask(dir, &UserList { after: None, prefix: None, or_name: None }).map(|page| page.rows)
}

/// Asks for what `conclave cluster drain --when-safe --wait` asks for. Fails until the node is drained.
pub(super) fn drain_when_safe(dir: &Path, node: u32) -> Result<(), String> {
    match ask(dir, &DrainWhenSafe { node })? {
        Drains { waits, is_done: true } if waits.is_empty() => Ok(()),
        Drains { waits, .. } if waits.is_empty() => Err(format!("node {node} still has clients")),
        Drains { waits, .. } => Err(waits.join("; ")),
    }
}

/// The value of a metric without labels; none if the node does not have it.
pub(super) fn gauge(http: SocketAddr, name: &str) -> Result<Option<u64>, String> {
    let page = net::try_get(http, "/metrics", Some(ANSWER_MAX)).map_err(|error| format!("the metrics at {http}: {error}"))?;
    Ok(page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()))
}

/// What the cluster lacks, as the node with this directory sees it. Unlike `cluster wait --balanced`, this counts alarms, and
/// does not wait for the end of a hold-down, which follows many faults.
pub(super) fn complaint(dir: &Path) -> Option<String> {
    let status = match cluster(dir) {
        Ok(status) => status,
        Err(error) => return Some(error),
    };

    if status.groups.iter().flat_map(|group| &group.behind).any(|replica| replica.entries > BEHIND_MAX) {
        return Some("a replica lags".to_owned());
    }
    if let Some(misplacement) = status.misplacement() {
        return Some(misplacement);
    }

    let two = status.nodes.len() == 2;
    match status.health {
        ClusterHealth::Healthy => None,
        // Two nodes are less safe than three, so a cluster of two always gives this one reason.
        ClusterHealth::Degraded if two && status.reasons.len() == 1 => None,
        other => Some(format!("{other:?}: {}", status.reasons.join("; "))),
    }
}

fn ask<R: SocketRequest>(dir: &Path, ask: &R) -> Result<R::Output, String> {
    let path = socket(dir);
    let response = exchange(&path, ask).map_err(|error| format!("{}: {error}", path.display()))?;
    response.map_err(|refusal| refusal.to_string())
}

fn exchange<R: SocketRequest>(path: &Path, ask: &R) -> std::io::Result<Response<R>> {
    let mut stream = UnixStream::connect(path)?;
    stream.set_read_timeout(Some(ANSWER_MAX))?;
    stream.set_write_timeout(Some(ANSWER_MAX))?;
    stream.write_all(format!("{}\n", ask.encode()?).as_bytes())?;
    let mut line = String::new();
    BufReader::new(stream).take(R::ANSWER_BYTES_MAX as u64).read_line(&mut line)?;
    Ok(R::decode_response(&line)?)
}
