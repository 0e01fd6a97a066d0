//! Connects to the host, as its component (XEP-0114).

use std::net::SocketAddr;

use conclave_xmpp::StreamCondition;
use conclave_xmpp::component::ToHost;
use conclave_xmpp::peer::End;
use tokio::net::{TcpStream, lookup_host};

use super::connection::{ADDRESS_MAX, RemoteConnection, broken, tuned, within};
use super::{Transport, files};

/// Uses the first address that answers. The operator has chosen the addresses, so the guard does not judge them.
pub(super) async fn connect(transport: &Transport) -> Result<RemoteConnection<ToHost>, String> {
    let secret = files::in_background(&transport.settings, files::host_secret).await.ok_or("the node is stopping")??;
    let mut failures = Vec::new();
    for host in &transport.settings.host {
        let found = within(ADDRESS_MAX, async { lookup_host(host).await.map(Vec::from_iter).map_err(broken) }).await;
        for address in found.inspect_err(|end| failures.push(format!("{host}: {end}"))).unwrap_or_default() {
            let end = match within(ADDRESS_MAX, open(transport, address, &secret)).await {
                Ok(connection) => return Ok(connection),
                Err(end) => end,
            };
            match advice(&end) {
                Some(advice) => return Err(format!("{host} refuses {}: {end}; {advice}", transport.settings.service_domain)),
                None => failures.push(format!("{address}: {end}")),
            }
        }
    }
    failures.push("check that the host runs, and that `host` names its port for components".to_owned());
    Err(failures.join("; "))
}

async fn open(transport: &Transport, address: SocketAddr, secret: &str) -> Result<RemoteConnection<ToHost>, End> {
    let tcp = tuned(TcpStream::connect(address).await.map_err(broken)?);
    let machine = ToHost::begin(transport.settings.service_domain.clone(), secret.to_owned(), transport.limits());
    let mut connection = RemoteConnection::new(Box::new(tcp), machine);
    connection.proven().await.map(|_| connection)
}

/// What to do about a refusal; `None` if another address may do better.
fn advice(end: &End) -> Option<&'static str> {
    let End::Theirs(condition, _) = end else { return None };
    Some(match condition {
        StreamCondition::NotAuthorized => {
            "check that the host has a component of this name, with the secret in `host_secret_file`"
        }
        StreamCondition::HostUnknown => "add a component of this name to the host's settings, or correct `service_domain`",
        StreamCondition::Conflict => "it still has another connection. In Prosody, set component_conflict_resolve = \"kick_old\"",
        _ => return None,
    })
}
