//! TLS for clients: versions 1.3 and 1.2, with a certificate from PEM files or from meta.

mod end_point;
mod flaws;
mod lifetime;
mod pem_files;
mod renewal;
mod unique;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use conclave_config::{CertificateFiles, EncodingError, Need};
use conclave_node::telemetry::about::CertificateExpiry;
use conclave_xmpp::ChannelBinding;
use tokio::net::TcpStream;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, pem};
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{self, InconsistentKeys, ProtocolVersion, ServerConfig, ServerConnection};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};
use x509_parser::parse_x509_certificate;

use pem_files::PemContents;
use unique::ClientFinished;

pub use flaws::Flaws;
pub use lifetime::days_or_hours;
pub(crate) use pem_files::read_certificates;
pub use renewal::Renewal;

/// The ALPN protocol name for direct TLS (XEP-0368 §3).
pub const ALPN: &[u8] = b"xmpp-client";

/// The acceptors for STARTTLS and for direct TLS. They share one certificate.
#[derive(Clone)]
pub struct Tls {
    /// The TLS acceptor for STARTTLS (RFC 6120 §5).
    pub starttls: Acceptor,
    /// The acceptor for direct TLS (XEP-0368). If a client offers ALPN protocols, `xmpp-client` must be among them.
    pub direct: Acceptor,
    /// The chain and its key, for streams with other servers.
    pub(crate) identity: Arc<SingleCertAndKey>,
    leaf: CertificateDer<'static>,
}

/// Why the certificate or its key cannot be used. Each error names the file.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("{0} cannot be read: {why}", why = Need::Read.explain(.0, .1))]
    Unreadable(PathBuf, io::Error),
    #[error("{0} {1}")]
    Encoding(PathBuf, EncodingError),
    #[error("{0} is not a PEM file: {flaw}", flaw = pem_flaw(.1))]
    NotPem(PathBuf, pem::Error),
    #[error("{0} holds no certificate; expected -----BEGIN CERTIFICATE-----")]
    NoCertificate(PathBuf),
    #[error("{0} holds no private key; expected -----BEGIN PRIVATE KEY-----")]
    NoKey(PathBuf),
    #[error("the private key in {0} is encrypted, which is not supported; decrypt it with: openssl pkey -in {0} -out NEW-FILE")]
    EncryptedKey(PathBuf),
    #[error("the private key in {0} cannot be used: {1}; use RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519")]
    UnusableKey(PathBuf, rustls::Error),
    #[error("the certificate in {0} cannot be used: {1}; it must be a complete X.509 certificate of version 3")]
    UnusableCertificate(PathBuf, rustls::Error),
    #[error("the private key in {} does not match the certificate in {}", .0.key.display(), .0.certificate.display())]
    KeyOfAnother(CertificateFiles),
    /// The private key matches a certificate other than the chain's first. The `usize` is that certificate's position, from 1.
    #[error(
        "the chain in {0} is in the wrong order: the private key belongs to certificate {1}; put that one first, and each \
         issuer after the certificate that it signed"
    )]
    ChainOrder(PathBuf, usize),
}

fn pem_flaw(cause: &pem::Error) -> String {
    match cause {
        // Do not use the PEM parser's error message: it quotes the malformed line, which may contain a whole private key.
        pem::Error::IllegalSectionStart { .. } => "a BEGIN line must end with five dashes and a line break".to_owned(),
        pem::Error::MissingSectionEnd { .. } => "an END line is missing; check whether the file is truncated".to_owned(),
        cause => cause.to_string(),
    }
}

impl Tls {
    pub fn load(files: &CertificateFiles) -> Result<Tls, TlsError> {
        Tls::of(&PemContents::read(files)?, files)
    }

    /// Loads a chain and its key that are in no file.
    pub fn from_pem(chain: &str, key: &str) -> Result<Tls, TlsError> {
        Tls::of(&PemContents::new(chain, key), &in_meta())
    }

    fn of(contents: &PemContents, files: &CertificateFiles) -> Result<Tls, TlsError> {
        let chain = contents.chain(&files.certificate)?;
        let key = contents.private_key(&files.key)?;
        let Some(leaf) = chain.first().cloned() else {
            return Err(TlsError::NoCertificate(files.certificate.clone()));
        };
        let starttls = config(chain.clone(), key.clone_key(), files).map_err(|cause| {
            let has_the_key = |certificate| config(vec![certificate], key.clone_key(), files).is_ok();
            chain
                .iter()
                .cloned()
                .position(has_the_key)
                .map_or(cause, |at| TlsError::ChainOrder(files.certificate.clone(), at + 1))
        })?;
        let identity = CertifiedKey::from_der(chain, key, starttls.crypto_provider());
        let identity = Arc::new(identity.map_err(|cause| TlsError::UnusableKey(files.key.clone(), cause))?.into());
        let mut direct = starttls.clone();
        direct.alpn_protocols = vec![ALPN.to_vec()];
        let end_point: Option<Arc<[u8]>> = end_point::of(&leaf).map(Arc::from);
        let acceptor = |config| Acceptor { config: Arc::new(config), end_point: end_point.clone() };
        Ok(Tls { starttls: acceptor(starttls), direct: acceptor(direct), identity, leaf })
    }

    /// Whether the certificate is for this domain, by its subject alternative names.
    pub fn is_for(&self, domain: &str) -> bool {
        lifetime::is_for(&self.leaf, domain)
    }

    /// Whether the certificate lists its purposes, and `clientAuth` is not among them (RFC 5280 §4.2.1.12).
    pub(crate) fn is_for_servers_only(&self) -> bool {
        let Ok((_, parsed)) = parse_x509_certificate(&self.leaf) else { return false };
        matches!(parsed.extended_key_usage(), Ok(Some(purposes)) if !purposes.value.client_auth)
    }

    /// When the certificate becomes valid; `None` if that cannot be read.
    pub fn start(&self) -> Option<SystemTime> {
        lifetime::start_of(&self.leaf)
    }

    /// When the certificate expires; `None` if that cannot be read.
    pub fn end(&self) -> Option<SystemTime> {
        lifetime::end_of(&self.leaf)
    }

    pub fn expiry(&self) -> Option<CertificateExpiry> {
        Some(lifetime::expiry(self.start().unwrap_or(SystemTime::UNIX_EPOCH), self.end()?))
    }
}

/// What messages say in place of file names, for a certificate from ACME.
fn in_meta() -> CertificateFiles {
    let place = PathBuf::from("the cluster's metadata");
    CertificateFiles { certificate: place.clone(), key: place }
}

fn config(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    files: &CertificateFiles,
) -> Result<ServerConfig, TlsError> {
    let usable = |cause| TlsError::UnusableKey(files.key.clone(), cause);
    let provider = unique::PROVIDER.clone();
    provider.key_provider.load_private_key(key.clone_key()).map_err(usable)?;
    ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(usable)?
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .map_err(|cause| match cause {
            rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch) => TlsError::KeyOfAnother(files.clone()),
            cause => TlsError::UnusableCertificate(files.certificate.clone(), cause),
        })
}

/// Accepts TLS connections with one certificate. Renewing the certificate creates new acceptors, which cannot resume earlier TLS
/// sessions. So channel binding always uses the certificate that the client was shown.
#[derive(Clone)]
pub struct Acceptor {
    config: Arc<ServerConfig>,
    /// The channel binding data for `tls-server-end-point`; `None` if it is undefined for the certificate's signature algorithm.
    end_point: Option<Arc<[u8]>>,
}

impl Acceptor {
    pub fn accept(&self, tcp: TcpStream) -> Accept<TcpStream> {
        TlsAcceptor::from(self.config.clone()).accept(tcp)
    }

    /// Like [`Acceptor::accept`], for a connection on which a client logs in.
    pub(crate) async fn accept_with_binding(&self, tcp: TcpStream) -> io::Result<(Box<TlsStream<TcpStream>>, ChannelBinding)> {
        // Boxed, so that the future of each connection stays small.
        let handshake = Box::pin(self.accept(tcp));
        let (accepted, finished) = unique::record(handshake).await;
        let tls = Box::new(accepted?);

        let binding = self.binding(tls.get_ref().1, finished);
        Ok((tls, binding))
    }

    fn binding(&self, connection: &ServerConnection, finished: ClientFinished) -> ChannelBinding {
        ChannelBinding {
            exporter: exporter(connection),
            unique: finished.into_binding(connection),
            server_end_point: self.end_point.as_deref().map(<[u8]>::to_vec),
        }
    }
}

/// The channel binding `tls-exporter` (RFC 9266); `None` before TLS 1.3. With earlier versions, this binding is safe only if the
/// extended master secret was negotiated, and this code cannot check that.
fn exporter(connection: &ServerConnection) -> Option<Vec<u8>> {
    if connection.protocol_version() != Some(ProtocolVersion::TLSv1_3) {
        return None;
    }
    connection.export_keying_material(vec![0; 32], b"EXPORTER-Channel-Binding", Some(&[])).ok()
}

#[cfg(test)]
mod tests;
