//! `conclave health`: what `/healthz` says, for supervisors that can only run a program.

mod probe;
#[cfg(test)]
mod tests;

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::mpsc;
use std::time::Duration;
use std::{env, error, fmt, io, thread};

use conclave_config::{SettingFlags, Settings, variable_of};

use crate::admin::call::{AskError, connect};
use crate::admin::{AdminRequest, AdminResponse};
use crate::cli::args::WhichNode;

/// The timeout for asking the node for its addresses. After it, the address comes from the settings.
const ASK_MAX: Duration = Duration::from_secs(1);

/// The timeout for `/healthz`. Together with [`ASK_MAX`] it stays below the five seconds that supervisors often allow.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Why the node does not count as alive.
#[derive(Debug)]
pub enum HealthError {
    /// The node's monitoring address cannot be determined.
    Nowhere(AskError),
    /// It has no address for monitoring.
    Silent,
    /// It does not answer there.
    Unanswered(SocketAddr, io::Error),
    /// It says that it cannot do its work.
    Unhealthy(String),
}

/// Fails if the node is not alive.
pub fn run(node: &WhichNode) -> Result<(), HealthError> {
    let address = match where_it_says(node) {
        Ok(addresses) => *addresses.first().ok_or(HealthError::Silent)?,
        // A node whose socket is missing or hangs may still answer at its address.
        Err(cause) => where_its_settings_say(node).ok_or(HealthError::Nowhere(cause))?,
    };
    let mut refused = None;
    for address in reachable(address) {
        match probe::get(address, "/healthz", ANSWER_MAX) {
            Ok(answer) if answer.status == 200 => return Ok(()),
            Ok(answer) => return Err(HealthError::Unhealthy(answer.text)),
            Err(cause) => refused = refused.or(Some(HealthError::Unanswered(address, cause))),
        }
    }
    refused.map_or(Ok(()), Err)
}

/// The addresses that the running node names through its socket.
fn where_it_says(node: &WhichNode) -> Result<Vec<SocketAddr>, AskError> {
    let node = WhichNode { dir: node.dir.clone(), config: node.config.clone() };
    let (said, hears) = mpsc::channel();
    // The socket has longer limits of its own. The thread ends with the program.
    thread::spawn(move || {
        let answer = connect(&node).and_then(|mut client| client.obtain(&AdminRequest::Status));
        // The receiver is gone if it has timed out.
        drop(said.send(answer));
    });
    match hears.recv_timeout(ASK_MAX) {
        Ok(Ok(AdminResponse::Status(status))) => Ok(status.addresses.http),
        Ok(Err(AskError::Starting(starting))) => Ok(starting.http),
        Ok(Ok(_)) => Err(AskError::strange()),
        Ok(Err(cause)) => Err(cause),
        Err(_) => Err(AskError::Refused(format!("the node did not report its addresses within {} s", ASK_MAX.as_secs()))),
    }
}

/// The address that `conclave serve` would take from the same file and environment.
fn where_its_settings_say(node: &WhichNode) -> Option<SocketAddr> {
    let config = node.config.clone().or_else(|| env::var_os(variable_of("config")).map(Into::into));
    let settings = Settings::load(config.as_deref(), env::vars_os(), &SettingFlags::default()).ok()?;
    // The system chooses port 0 anew at each start.
    settings.http.into_iter().find(|address| address.port() != 0)
}

/// Where a program of the same machine reaches a listener. One that listens everywhere does so on loopback, too; IPv6 may be off.
fn reachable(address: SocketAddr) -> Vec<SocketAddr> {
    let v4 = SocketAddr::from((Ipv4Addr::LOCALHOST, address.port()));
    match address {
        SocketAddr::V4(address) if address.ip().is_unspecified() => vec![v4],
        SocketAddr::V6(address) if address.ip().is_unspecified() => vec![(Ipv6Addr::LOCALHOST, address.port()).into(), v4],
        address => vec![address],
    }
}

impl fmt::Display for HealthError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            HealthError::Nowhere(cause) => cause.fmt(f),
            HealthError::Silent => {
                f.write_str("the node is running but has no monitoring address; set `http`, for example to \"127.0.0.1:9222\"")
            }
            HealthError::Unanswered(address, cause) => {
                write!(f, "no response from the node at http://{address}/healthz: {cause}")
            }
            HealthError::Unhealthy(text) => write!(f, "the node is not healthy: {text}"),
        }
    }
}

impl error::Error for HealthError {}
