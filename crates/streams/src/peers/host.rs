//! Connects to the host, as its component (XEP-0114).

use std::net::SocketAddr;

use conclave_xmpp::component::ToHost;
use conclave_xmpp::peer::{End, Event};
use conclave_xmpp::{BareJid, Stanza, StreamCondition};
use tokio::net::{TcpStream, lookup_host};

use super::connection::{ADDRESS_MAX, RemoteConnection, broken, tuned, within};
use super::streams::Gate;
use super::{Transport, files};
use crate::connection::silence;

/// The id of the pings with which [`connect_first`] tries the further domains.
const TRIAL_ID: &str = "domain-trial";

/// The stream of `service_domain`, which carries the stanzas of all domains of rooms.
pub(super) struct FirstStream {
    pub connection: RemoteConnection<ToHost>,
    /// The further domains for which the host would end it.
    pub refused: Vec<BareJid>,
}

/// One wrong sender ends the stream for everybody. So each further domain sends a ping before any other stanza.
pub(super) async fn connect_first(transport: &Transport, gate: &Gate) -> Result<FirstStream, String> {
    let first = &transport.settings.service_domain;
    let mut connection = connect(transport, first).await?;
    let mut refused = Vec::new();

    for domain in transport.more_room_domains() {
        match within(ADDRESS_MAX, try_sender(transport, &mut connection, &domain, gate)).await {
            Ok(()) => {}
            Err(End::Theirs(StreamCondition::InvalidFrom, _)) => {
                refused.push(domain);
                drop(connection);
                connection = connect(transport, first).await?;
            }
            Err(end) => return Err(format!("the host does not answer a ping after one from {domain}: {end}")),
        }
    }
    Ok(FirstStream { connection, refused })
}

/// The answer to the further domain goes to its own stream. So a ping of the first domain shows that the host has read on.
async fn try_sender(
    transport: &Transport,
    connection: &mut RemoteConnection<ToHost>,
    domain: &BareJid,
    gate: &Gate,
) -> Result<(), End> {
    let (first, host) = (&transport.settings.service_domain, &transport.settings.domain);
    for from in [domain, first] {
        connection.send(&String::from_utf8_lossy(&silence::ping(from, TRIAL_ID).for_receiver(host.as_str())))?;
    }

    loop {
        match connection.next().await? {
            Event::Stanza(Stanza::Iq(iq)) if iq.head.id.as_deref() == Some(TRIAL_ID) && iq.head.to.as_ref() == Some(first) => {
                return Ok(());
            }
            event => gate.pass(event, None, None),
        }
    }
}

/// Uses the first address that answers. The operator has chosen the addresses, so the guard does not judge them.
pub(super) async fn connect(transport: &Transport, domain: &BareJid) -> Result<RemoteConnection<ToHost>, String> {
    let secret = files::in_background(&transport.settings, files::host_secret).await.ok_or("the node is stopping")??;
    let mut failures = Vec::new();
    for host in &transport.settings.host {
        let found = within(ADDRESS_MAX, async { lookup_host(host).await.map(Vec::from_iter).map_err(broken) }).await;
        for address in found.inspect_err(|end| failures.push(format!("{host}: {end}"))).unwrap_or_default() {
            let end = match within(ADDRESS_MAX, open(transport, domain, address, &secret)).await {
                Ok(connection) => return Ok(connection),
                Err(end) => end,
            };
            match advice(&end) {
                Some(advice) => return Err(format!("{host} refuses {domain}: {end}; {advice}")),
                None => failures.push(format!("{address}: {end}")),
            }
        }
    }
    failures.push("check that the host runs, and that `host` names its port for components".to_owned());
    Err(failures.join("; "))
}

async fn open(
    transport: &Transport,
    domain: &BareJid,
    address: SocketAddr,
    secret: &str,
) -> Result<RemoteConnection<ToHost>, End> {
    let tcp = tuned(TcpStream::connect(address).await.map_err(broken)?);

    let mut ours = transport.more_room_domains();
    ours.push(transport.settings.service_domain.clone());
    let machine = ToHost::begin(domain.clone(), ours, secret.to_owned(), transport.limits());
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
        StreamCondition::HostUnknown => "add a component of this name to the host's settings, as each domain of rooms needs one",
        StreamCondition::Conflict => "it still has another connection. In Prosody, set component_conflict_resolve = \"kick_old\"",
        _ => return None,
    })
}
