//! A node's identity and its TLS configuration. A certificate from the cluster CA proves the node's name.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};

use crate::NodeId;

/// The ALPN id of HTTP/2, the only protocol that peers speak after the handshake.
const ALPN: &[u8] = b"h2";

/// A node's id, and the TLS credentials that prove it to peers.
#[derive(Clone)]
pub struct Identity {
    /// The cluster's name, such as a UUID. It must be valid in a DNS name. Nodes of other clusters are rejected.
    pub cluster: String,
    /// The node's id.
    pub node: NodeId,
    /// The certificates of the cluster CA, in PEM. No other CA is trusted.
    pub ca: Vec<u8>,
    /// The node's certificate and any intermediates, in PEM. It must list the DNS name `node-<id>.<cluster>` as a subject
    /// alternative name, and allow both client and server authentication.
    pub certificate: Vec<u8>,
    /// The node's private key, in PEM.
    pub key: Vec<u8>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The private key must not be printed.
        formatter.debug_struct("Identity").field("cluster", &self.cluster).field("node", &self.node).finish_non_exhaustive()
    }
}

/// The DNS name that identifies a node in its certificate.
pub(super) fn name(cluster: &str, node: NodeId) -> String {
    format!("node-{node}.{cluster}")
}

/// The node's name as a TLS server name. `None` if the cluster's name is not valid in a DNS name.
pub(super) fn server_name(cluster: &str, node: NodeId) -> Option<ServerName<'static>> {
    ServerName::try_from(name(cluster, node)).ok()
}

/// Whether a certificate is valid for the DNS name of `node`.
pub(super) fn says(certificate: &CertificateDer<'_>, cluster: &str, node: NodeId) -> bool {
    let (Ok(parsed), Some(name)) = (ParsedCertificate::try_from(certificate), server_name(cluster, node)) else { return false };
    verify_server_name(&parsed, &name).is_ok()
}

/// The TLS configurations for outgoing and incoming connections.
pub(super) struct Credentials {
    pub client: Arc<ClientConfig>,
    pub server: Arc<ServerConfig>,
}

impl Credentials {
    /// Parses the PEM data, and verifies the node's certificate as its peers will.
    pub fn new(identity: &Identity) -> Result<Self, TransportError> {
        let name = name(&identity.cluster, identity.node);
        let server_name = server_name(&identity.cluster, identity.node).ok_or_else(|| TransportError::Name(name.clone()))?;
        let provider = crate::crypto_provider();
        let roots = Arc::new(roots(&identity.ca)?);
        let chain = certificates("the node's certificate", &identity.certificate)?;
        let key = PrivateKeyDer::from_pem_slice(&identity.key).map_err(|error| TransportError::pem("the node's key", error))?;
        let tls = |what| move |error: rustls::Error| TransportError::Tls { what, error };
        if !chain.first().is_some_and(|certificate| says(certificate, &identity.cluster, identity.node)) {
            return Err(TransportError::NotNamed(name));
        }
        let clients = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone()).build();
        let clients = clients.map_err(|error| TransportError::Authority(error.to_string()))?;
        let servers = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider.clone()).build();
        let servers = servers.map_err(|error| TransportError::Authority(error.to_string()))?;
        acceptable(&chain, &*clients, &*servers, &server_name)?;
        let client =
            client(provider.clone(), servers, chain.clone(), key.clone_key()).map_err(tls("the TLS client configuration"))?;
        let server = server(provider, clients, chain, key).map_err(tls("the TLS server configuration"))?;
        Ok(Self { client: Arc::new(client), server: Arc::new(server) })
    }
}

/// Verifies our own certificate as a client and as a server certificate, as every peer will.
fn acceptable(
    chain: &[CertificateDer<'static>],
    clients: &dyn ClientCertVerifier,
    servers: &dyn ServerCertVerifier,
    name: &ServerName<'_>,
) -> Result<(), TransportError> {
    let Some((end, intermediates)) = chain.split_first() else { return Ok(()) };
    let refused = |error| TransportError::Tls { what: "the node's certificate, as peers will see it", error };
    clients.verify_client_cert(end, intermediates, UnixTime::now()).map_err(refused)?;
    servers.verify_server_cert(end, intermediates, name, &[], UnixTime::now()).map_err(refused)?;
    Ok(())
}

fn client(
    provider: Arc<CryptoProvider>,
    servers: Arc<WebPkiServerVerifier>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, rustls::Error> {
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13])?;
    let mut config = builder.with_webpki_verifier(servers).with_client_auth_cert(chain, key)?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    // Disable TLS session resumption, so that each connection verifies the peer's certificate.
    config.resumption = Resumption::disabled();
    Ok(config)
}

fn server(
    provider: Arc<CryptoProvider>,
    clients: Arc<dyn ClientCertVerifier>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ServerConfig, rustls::Error> {
    let builder = ServerConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13])?;
    let mut config = builder.with_client_cert_verifier(clients).with_single_cert(chain, key)?;
    config.alpn_protocols = vec![ALPN.to_vec()];
    config.send_tls13_tickets = 0;
    Ok(config)
}

fn certificates(what: &'static str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TransportError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let found = found.map_err(|error| TransportError::pem(what, error))?;
    if found.is_empty() { Err(TransportError::pem(what, pem::Error::NoItemsFound)) } else { Ok(found) }
}

fn roots(pem: &[u8]) -> Result<RootCertStore, TransportError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates("the cluster CA", pem)? {
        roots.add(certificate).map_err(|error| TransportError::Authority(error.to_string()))?;
    }
    Ok(roots)
}

/// Errors of [`super::Transport::start`]. The operator has to fix each of them.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TransportError {
    #[error("{what} is not valid PEM: {reason}. Use the file that starts with -----BEGIN.")]
    Pem { what: &'static str, reason: String },
    #[error(
        "{0} is not a valid DNS name, so no certificate can contain it: use only letters, digits and hyphens in the cluster name"
    )]
    Name(String),
    #[error(
        "the node's certificate does not list {0} as a subject alternative name: is it another node's? Issue one for this node."
    )]
    NotNamed(String),
    #[error("the cluster CA cannot be used: {0}")]
    Authority(String),
    #[error("{what} cannot be used: {error}")]
    Tls { what: &'static str, error: rustls::Error },
}

impl TransportError {
    fn pem(what: &'static str, error: pem::Error) -> Self {
        let reason = match error {
            pem::Error::NoItemsFound => "it contains no PEM section of the expected type".to_owned(),
            other => other.to_string(),
        };
        Self::Pem { what, reason }
    }
}
