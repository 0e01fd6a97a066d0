//! Sends a request to the addresses of a URL's host, until one answers. The request must be safe to repeat.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use reqwest::Url;
use tokio::time::{Instant, sleep, timeout_at};

use crate::failover::Failover;
use crate::gate::CALLS_MAX;

/// The pause before the one retry at an address. It is short, because a person waits.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Why a request to one address has failed. The text names the URL.
pub(crate) enum Failure {
    /// The connection broke, or the server is busy.
    Transient(String),
    /// A retry would fail in the same way.
    Permanent(String),
}

impl Failover<SocketAddr> {
    pub async fn ask_host<T, F>(&self, url: &Url, deadline: Instant, request: impl Fn(SocketAddr) -> F) -> Result<T, String>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let addresses = timeout_at(deadline, look_up(url)).await.unwrap_or_else(|late| Err(late.into()));
        let addresses = addresses.map_err(|cause| format!("{url}: cannot resolve its host: {cause}"))?;

        let request = &request;
        let attempt = |address| async move {
            match timeout_at(deadline, with_retry(address, request)).await {
                Ok(Ok(answer)) => Ok(answer),
                Ok(Err(Failure::Transient(cause) | Failure::Permanent(cause))) => Err(cause),
                Err(_) => Err(format!("{url}: timed out after {CALLS_MAX:?} at {}", address.ip())),
            }
        };
        self.ask(addresses, attempt).await
    }
}

async fn with_retry<T, F>(address: SocketAddr, request: &impl Fn(SocketAddr) -> F) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    match request(address).await {
        Err(Failure::Transient(_)) => {}
        outcome => return outcome,
    }

    sleep(RETRY_PAUSE).await;
    request(address).await
}

async fn look_up(url: &Url) -> io::Result<Vec<SocketAddr>> {
    #[cfg(test)]
    if let Some(addresses) = crate::tests::addresses::of_every_host() {
        return Ok(addresses);
    }

    let ldap_port = if url.scheme() == "ldaps" { 636 } else { 389 };
    let port = url.port_or_known_default().unwrap_or(ldap_port);
    let host = format!("{}:{port}", url.host_str().unwrap_or_default());
    let addresses = tokio::net::lookup_host(host).await?.collect();
    Ok(interleaved(addresses))
}

/// Alternates IPv6 and IPv4, because often a whole family is unreachable (RFC 8305 §4).
pub(crate) fn interleaved(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let prefers_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (preferred, others): (Vec<_>, Vec<_>) = addresses.into_iter().partition(|address| address.is_ipv6() == prefers_ipv6);

    let mut others = others.into_iter();
    let mut all = Vec::new();
    for address in preferred {
        all.push(address);
        all.extend(others.next());
    }
    all.extend(others);
    all
}
