//! How the clients find the service (RFC 6120 §3.2).

use std::net::SocketAddr;

use conclave_streams::peers::srv_targets;
use tokio::net::lookup_host;
use tokio_rustls::rustls::RootCertStore;

/// The port of a domain without SRV records.
const PORT_DEFAULT: u16 = 5222;

pub(in crate::drill) struct Entrance {
    /// Each as `host:port`.
    pub targets: Vec<String>,
    /// The CAs that the clients trust.
    pub roots: RootCertStore,
}

impl Entrance {
    /// The targets of the domain's SRV records, or else the domain itself.
    pub async fn targets_of(domain: &str) -> Vec<String> {
        let domain = idna::domain_to_ascii(domain).unwrap_or_else(|_| domain.to_owned());

        // As for an app, a failed lookup counts as one without records.
        let targets = srv_targets(&format!("_xmpp-client._tcp.{domain}")).await.unwrap_or_default();
        if targets.is_empty() { vec![format!("{domain}:{PORT_DEFAULT}")] } else { targets }
    }

    /// Looks the targets up again, because a DNS server can drop a dead node. The order is the same each time.
    pub async fn addresses(&self) -> Result<Vec<SocketAddr>, String> {
        let mut addresses = Vec::new();
        let mut failure = String::new();
        for target in &self.targets {
            match lookup_host(target).await {
                Ok(found) => addresses.extend(found),
                Err(cause) => failure = format!("cannot resolve {target}: {cause}"),
            }
        }

        addresses.sort();
        addresses.dedup();
        if addresses.is_empty() { Err(failure) } else { Ok(addresses) }
    }
}
