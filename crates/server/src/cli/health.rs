//! `conclave health` reports the result of `/healthz`, for supervisors that can run a program but cannot send HTTP requests.

#[cfg(test)]
mod tests;

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{env, thread};

use conclave_config::{SettingFlags, Settings, variable_of};
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_daemon::args::WhichNode;

/// The timeout for asking the node for its addresses. If it expires, the command takes the address from the settings.
const ASK_MAX: Duration = Duration::from_secs(1);

/// The timeout for `/healthz`. The sum of this and [`ASK_MAX`] is below the five seconds that supervisors often allow a health
/// check.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// The maximum size of the HTTP response from `/healthz`. A normal body has only a line or two.
const ANSWER_BYTES_MAX: usize = 16 * 1024;

/// Why `conclave health` failed.
#[derive(Debug, thiserror::Error)]
pub enum HealthError {
    /// The node's monitoring address cannot be determined.
    #[error("{0}")]
    Nowhere(CliError),
    #[error("the node is running but has no monitoring address; set `http`, for example to \"127.0.0.1:9222\"")]
    Silent,
    #[error("no response from the node at http://{0}/healthz: {1}")]
    Unanswered(SocketAddr, io::Error),
    #[error("the node is not healthy: {0}")]
    Unhealthy(String),
}

/// Runs `conclave health`. Fails unless the node's `/healthz` reports that the node is healthy.
pub fn run(node: &WhichNode) -> Result<(), HealthError> {
    let address = match where_it_says(node) {
        Ok(addresses) => *addresses.first().ok_or(HealthError::Silent)?,
        // The node may still serve `/healthz` although its admin socket is missing or hangs.
        Err(cause) => where_its_settings_say(node).ok_or(HealthError::Nowhere(cause))?,
    };
    let mut refused = None;
    for address in reachable(address) {
        match get(address, "/healthz", ANSWER_MAX) {
            Ok((200, _)) => return Ok(()),
            Ok((_, body)) => return Err(HealthError::Unhealthy(body)),
            Err(cause) => refused = refused.or(Some(HealthError::Unanswered(address, cause))),
        }
    }
    refused.map_or(Ok(()), Err)
}

/// Asks the running node for its monitoring addresses.
fn where_it_says(node: &WhichNode) -> Result<Vec<SocketAddr>, CliError> {
    let node = WhichNode { dir: node.dir.clone(), config: node.config.clone() };
    let (said, hears) = mpsc::channel();
    // Run the admin client on a detached thread, because its own timeout is too long.
    thread::spawn(move || drop(said.send(obtain(&node, &GetStatus {}))));
    match hears.recv_timeout(ASK_MAX) {
        Ok(Ok(status)) => Ok(status.addresses.http),
        Ok(Err(CliError::Starting(starting))) => Ok(starting.http),
        Ok(Err(cause)) => Err(cause),
        Err(_) => Err(CliError::Refused(format!("the node did not report its addresses within {} s", ASK_MAX.as_secs()))),
    }
}

/// The node's monitoring address according to the settings file and the environment, read as `conclave serve` reads them.
fn where_its_settings_say(node: &WhichNode) -> Option<SocketAddr> {
    let config = node.config.clone().or_else(|| env::var_os(variable_of("config")).map(Into::into));
    let settings = Settings::load(config.as_deref(), env::vars_os(), &SettingFlags::default()).ok()?;
    // Skip addresses with port 0: the system chose their real port, so the settings do not contain it.
    settings.http.into_iter().find(|address| address.port() != 0)
}

/// The addresses at which to try reaching a listener on `address`. A wildcard is replaced by loopback. For the IPv6 wildcard,
/// IPv4 loopback is tried second.
fn reachable(address: SocketAddr) -> Vec<SocketAddr> {
    let v4 = SocketAddr::from((Ipv4Addr::LOCALHOST, address.port()));
    match address {
        SocketAddr::V4(address) if address.ip().is_unspecified() => vec![v4],
        SocketAddr::V6(address) if address.ip().is_unspecified() => vec![(Ipv6Addr::LOCALHOST, address.port()).into(), v4],
        address => vec![address],
    }
}

/// Sends a GET request, and returns the status and the body. `max` is the timeout for the whole response.
fn get(address: SocketAddr, path: &str, max: Duration) -> io::Result<(u16, String)> {
    let until = Instant::now() + max;
    let mut stream = TcpStream::connect_timeout(&address, max)?;
    stream.set_write_timeout(Some(max))?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n")?;
    let mut said = Vec::new();
    let mut piece = [0; 1024];
    while said.len() < ANSWER_BYTES_MAX {
        let left = until.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        stream.set_read_timeout(Some(left))?;
        match stream.read(&mut piece) {
            Ok(0) => break,
            Ok(count) => said.extend_from_slice(&piece[..count]),
            Err(cause) if cause.kind() == io::ErrorKind::Interrupted => {}
            // A read timeout is reported as `WouldBlock`.
            Err(cause) if cause.kind() == io::ErrorKind::WouldBlock => return Err(io::ErrorKind::TimedOut.into()),
            Err(cause) => return Err(cause),
        }
    }
    parse_http(&String::from_utf8_lossy(&said)).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "invalid HTTP response"))
}

fn parse_http(answer: &str) -> Option<(u16, String)> {
    let (head, text) = answer.split_once("\r\n\r\n")?;
    let status = head.strip_prefix("HTTP/1.1 ")?.get(..3)?.parse().ok()?;
    Some((status, text.trim().to_owned()))
}
