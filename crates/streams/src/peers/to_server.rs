//! Opens streams to other servers: to send stanzas, or to verify a dialback key.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use conclave_xmpp::peer::{End, Event};
use conclave_xmpp::s2s::{Claim, Errand, Fallback, ToServer};
use tokio::net::TcpStream;
use tracing::{debug, info};

use super::connection::{ADDRESS_MAX, RemoteConnection, broken, tuned, within};
use super::setup::Federation;
use super::trust::Trust;
use super::{Route, Transport};

/// Why a connection has given no stream.
pub(super) struct Failure {
    pub end: End,
    /// Set if the peer may have refused our certificate.
    pub fallback: Option<Fallback>,
}

impl From<End> for Failure {
    fn from(end: End) -> Failure {
        Failure { end, fallback: None }
    }
}

/// The connections to one address of a server.
struct Attempt<'a> {
    transport: &'a Transport,
    trust: &'a Trust,
    route: &'a Route,
    errand: &'a Errand,
    address: SocketAddr,
    is_direct_tls: bool,
    /// Set once any address of the server may have refused our certificate.
    suspects_certificate: &'a AtomicBool,
}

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
    let suspects_certificate = &AtomicBool::new(false);
    let attempt =
        |address, is_direct_tls| Attempt { transport, trust, route, errand, address, is_direct_tls, suspects_certificate }.run();
    let reached = names.reach(route.remote.as_str(), &transport.settings.s2s_networks, attempt).await;

    let warning = trust.purpose_warning().filter(|_| suspects_certificate.load(Ordering::Relaxed));
    reached.map_err(|end| match (end, warning) {
        (End::Rejected(why), Some(warning)) => End::Rejected(format!("{why}; {warning}")),
        (end, Some(warning)) => End::Broken(format!("{end}; {warning}")),
        (end, None) => end,
    })
}

impl Attempt<'_> {
    /// Connects once, and once more if the peer may have refused our certificate.
    async fn run(self) -> Result<RemoteConnection<ToServer>, End> {
        let (first, fallback) = match self.negotiate(None).await {
            Ok(connection) => return Ok(connection),
            Err(Failure { end, fallback: None }) => return Err(end),
            Err(Failure { end, fallback: Some(fallback) }) => (end, fallback),
        };
        self.suspects_certificate.store(true, Ordering::Relaxed);

        let second = match fallback {
            Fallback::WithoutExternal => "dialback on a new connection",
            Fallback::WithoutCertificate => "dialback without our certificate",
        };
        match (self.negotiate(Some(fallback)).await, self.errand) {
            // Strangers cause verifications, so those leave no line in the log.
            (verified, Errand::Verify { .. }) => verified.map_err(|failure| failure.end),
            (Ok(connection), Errand::Prove(_)) => {
                info!("reached {} by {second}; the first connection failed: {first}", self.route.remote);
                Ok(connection)
            }
            // Not even a rejection is final, because the next address may take our certificate.
            (Err(Failure { end, .. }), Errand::Prove(_)) => Err(End::Broken(format!("{first}; {second} failed too: {end}"))),
        }
    }

    /// A timeout has no fallback, because silence is no refusal.
    async fn negotiate(&self, fallback: Option<Fallback>) -> Result<RemoteConnection<ToServer>, Failure> {
        let mut connection = within(ADDRESS_MAX, self.secure(fallback)).await?;

        // The proof gets longer, because the remote may have to find and ask us.
        let Err(mut failure) = within(self.transport.proof_max(), prove(&mut connection)).await else { return Ok(connection) };
        let refusal = connection.machine.sasl_failure().map(str::to_owned);
        connection.close(&failure.end).await;

        // A peer that dislikes our certificate may not even offer EXTERNAL.
        if refusal.is_some() || matches!(failure.end, End::Theirs(..)) {
            self.suspects_certificate.store(true, Ordering::Relaxed);
        }
        if let Some(why) = refusal.filter(|_| !matches!(failure.end, End::Rejected(_))) {
            failure.end = End::Broken(format!("the peer answered EXTERNAL with {why}, and then: {}", failure.end));
        }
        Err(failure)
    }

    async fn secure(&self, fallback: Option<Fallback>) -> Result<RemoteConnection<ToServer>, Failure> {
        let Route { local, remote } = self.route;
        let mut machine =
            ToServer::begin(local.clone(), remote.clone(), self.errand.clone(), self.is_direct_tls, self.transport.limits());
        if fallback.is_some() {
            machine.skip_external();
        }

        let tcp = TcpStream::connect(self.address).await.map_err(broken)?;
        let mut connection = RemoteConnection::new(Box::new(tuned(tcp)), machine);
        if let Err(end) = until_tls(&mut connection).await {
            connection.close(&end).await;
            return Err(end.into());
        }

        connection.io = self.trust.connect(connection.take_io(), remote.as_str(), self.is_direct_tls, fallback).await?;
        connection.machine.secured();
        Ok(connection)
    }
}

async fn until_tls(connection: &mut RemoteConnection<ToServer>) -> Result<(), End> {
    while !matches!(connection.next().await?, Event::StartTls) {}
    connection.flush().await
}

async fn prove(connection: &mut RemoteConnection<ToServer>) -> Result<(), Failure> {
    let proven = connection.proven().await;
    proven.map(drop).map_err(|end| Failure { fallback: connection.machine.fallback(&end), end })
}
