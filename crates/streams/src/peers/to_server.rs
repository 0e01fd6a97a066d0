//! Opens streams to other servers: to send stanzas, or to verify a dialback key.

use std::net::SocketAddr;

use conclave_xmpp::peer::{End, Event};
use conclave_xmpp::s2s::{Claim, Errand, ToServer};
use tokio::net::TcpStream;
use tracing::debug;

use super::connection::{ADDRESS_MAX, RemoteConnection, broken, tuned, within};
use super::setup::Federation;
use super::{Route, Transport};

pub(super) async fn connect(transport: &Transport, route: &Route) -> Result<RemoteConnection<ToServer>, String> {
    open(transport, route, &Errand::Prove(transport.dialback_secret)).await.map_err(|end| match end {
        End::Rejected(why) => {
            format!("{why}; check that `certificate` is valid for {}, and that its DNS records lead here", route.local)
        }
        end => end.to_string(),
    })
}

/// Asks the server of the claimed domain whether the key is its own, on a new stream.
pub(super) async fn verify(transport: &Transport, claim: &Claim) -> Result<(), End> {
    let Claim { local, remote, id, key } = claim.clone();
    debug!("verifying a dialback key of {remote}");
    let connection =
        within(transport.proof_max(), open(transport, &Route { local, remote }, &Errand::Verify { id, key })).await?;
    connection.close(&End::Closed).await;
    Ok(())
}

async fn open(transport: &Transport, route: &Route, errand: &Errand) -> Result<RemoteConnection<ToServer>, End> {
    let Federation { names, trust } = transport.federation.as_ref().ok_or_else(|| End::Broken("`s2s` is not set".to_owned()))?;
    let secure = |address: SocketAddr, is_direct_tls| async move {
        let machine =
            ToServer::begin(route.local.clone(), route.remote.clone(), errand.clone(), is_direct_tls, transport.limits());
        let mut connection = RemoteConnection::new(Box::new(tuned(TcpStream::connect(address).await.map_err(broken)?)), machine);
        if let Err(end) = until_tls(&mut connection).await {
            return fail(connection, end).await;
        }
        connection.io = trust.connect(connection.take_io(), route.remote.as_str(), is_direct_tls).await?;
        connection.machine.secured();
        Ok(connection)
    };
    let attempt = |address, is_direct_tls| async move {
        let mut connection = within(ADDRESS_MAX, secure(address, is_direct_tls)).await?;
        // The proof gets longer, because the remote may have to find and ask us.
        match within(transport.proof_max(), connection.proven()).await {
            Ok(_) => Ok(connection),
            Err(end) => fail(connection, end).await,
        }
    };
    names.reach(route.remote.as_str(), &transport.settings.s2s_networks, attempt).await
}

async fn until_tls(connection: &mut RemoteConnection<ToServer>) -> Result<(), End> {
    while !matches!(connection.next().await?, Event::StartTls) {}
    connection.flush().await
}

async fn fail(connection: RemoteConnection<ToServer>, end: End) -> Result<RemoteConnection<ToServer>, End> {
    connection.close(&end).await;
    Err(end)
}
