//! TLS for clients: versions 1.3 and 1.2, with a certificate from PEM files.

mod acceptor;
mod end_point;
mod flaws;
mod lifetime;
mod pem_files;
mod renewal;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;
use std::{fmt, io};

use conclave_node::settings::{CertificateFiles, EncodingError};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, pem};
use tokio_rustls::rustls::{self, InconsistentKeys, ServerConfig};

use pem_files::Contents;

pub use acceptor::Acceptor;
pub use flaws::Flaws;
pub use renewal::Renewal;

/// The protocol that a client names when it begins with TLS (XEP-0368 §3).
pub const ALPN: &[u8] = b"xmpp-client";

/// The two ways into TLS, with one certificate.
#[derive(Clone)]
pub struct Tls {
    /// For a stream that begins in the clear and asks for TLS (RFC 6120 §5).
    pub starttls: Acceptor,
    /// For a connection that begins with TLS (XEP-0368). If a client names protocols, it has to name XMPP.
    pub direct: Acceptor,
    leaf: CertificateDer<'static>,
}

/// Why the certificate or its key cannot be used. Each error names the file.
#[derive(Debug)]
pub enum TlsError {
    /// A file cannot be read.
    Unreadable(PathBuf, io::Error),
    /// A file is a text that cannot be decoded.
    Encoding(PathBuf, EncodingError),
    /// A file is no PEM file.
    NotPem(PathBuf, pem::Error),
    /// The file of the certificate has no certificate.
    NoCertificate(PathBuf),
    /// The file of the key has no private key.
    NoKey(PathBuf),
    /// The key can be read only with a password.
    EncryptedKey(PathBuf),
    /// rustls cannot use the key.
    UnusableKey(PathBuf, rustls::Error),
    /// rustls cannot use the certificate.
    UnusableCertificate(PathBuf, rustls::Error),
    /// The key belongs to another certificate.
    KeyOfAnother(CertificateFiles),
    /// The key belongs to a certificate of the chain that is not the first. This is its position, from 1.
    ChainOrder(PathBuf, usize),
}

impl Tls {
    /// Reads both files.
    pub fn load(files: &CertificateFiles) -> Result<Tls, TlsError> {
        Tls::of(&Contents::read(files)?, files)
    }

    fn of(contents: &Contents, files: &CertificateFiles) -> Result<Tls, TlsError> {
        let chain = contents.chain(&files.certificate)?;
        let key = contents.private_key(&files.key)?;
        let Some(leaf) = chain.first().cloned() else {
            return Err(TlsError::NoCertificate(files.certificate.clone()));
        };
        let starttls = config(chain.clone(), key.clone_key(), files).map_err(|cause| {
            let has_the_key = |certificate| config(vec![certificate], key.clone_key(), files).is_ok();
            chain.into_iter().position(has_the_key).map_or(cause, |at| TlsError::ChainOrder(files.certificate.clone(), at + 1))
        })?;
        let mut direct = starttls.clone();
        direct.alpn_protocols = vec![ALPN.to_vec()];
        let end_point: Option<Arc<[u8]>> = end_point::of(&leaf).map(Arc::from);
        let acceptor = |config| Acceptor { config: Arc::new(config), end_point: end_point.clone() };
        Ok(Tls { starttls: acceptor(starttls), direct: acceptor(direct), leaf })
    }

    /// Whether the certificate is for this domain, by its subject alternative names.
    pub fn is_for(&self, domain: &str) -> bool {
        lifetime::is_for(&self.leaf, domain)
    }

    /// The last moment at which the certificate holds, if that can be told.
    pub fn end(&self) -> Option<SystemTime> {
        lifetime::end_of(&self.leaf)
    }
}

fn config(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    files: &CertificateFiles,
) -> Result<ServerConfig, TlsError> {
    let usable = |cause| TlsError::UnusableKey(files.key.clone(), cause);
    let provider = Arc::new(ring::default_provider());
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

impl fmt::Display for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TlsError::Unreadable(path, cause) => write!(f, "{} cannot be read: {cause}", path.display()),
            TlsError::Encoding(path, cause) => write!(f, "{} {cause}", path.display()),
            // The library's text quotes the line, which may hold a whole key.
            TlsError::NotPem(path, pem::Error::IllegalSectionStart { .. }) => {
                write!(f, "{} is not a PEM file: a BEGIN line must end with five dashes and a line break", path.display())
            }
            TlsError::NotPem(path, pem::Error::MissingSectionEnd { .. }) => {
                write!(f, "{} is not a PEM file: an END line is missing; check whether the file is truncated", path.display())
            }
            TlsError::NotPem(path, cause) => write!(f, "{} is not a PEM file: {cause}", path.display()),
            TlsError::NoCertificate(path) => {
                write!(f, "{} holds no certificate; expected -----BEGIN CERTIFICATE-----", path.display())
            }
            TlsError::NoKey(path) => {
                write!(f, "{} holds no private key; expected -----BEGIN PRIVATE KEY-----", path.display())
            }
            TlsError::EncryptedKey(path) => write!(
                f,
                "the private key in {0} is encrypted, which is not supported; decrypt it with: openssl pkey -in {0} -out \
                 NEW-FILE",
                path.display()
            ),
            TlsError::UnusableKey(path, cause) => write!(f, "the private key in {} cannot be used: {cause}", path.display()),
            TlsError::UnusableCertificate(path, cause) => {
                write!(f, "the certificate in {} cannot be used: {cause}", path.display())
            }
            TlsError::ChainOrder(path, position) => write!(
                f,
                "the chain in {} is in the wrong order: the private key belongs to certificate {position}; put that one first, \
                 and each issuer after the certificate that it signed",
                path.display()
            ),
            TlsError::KeyOfAnother(CertificateFiles { certificate, key }) => {
                write!(f, "the private key in {} does not match the certificate in {}", key.display(), certificate.display())
            }
        }
    }
}

impl std::error::Error for TlsError {}

#[cfg(test)]
mod tests;
