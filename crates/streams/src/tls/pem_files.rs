//! Reads the PEM files of a certificate and its key. Tolerates formatting errors that come from editing or concatenating such
//! files.

use std::path::{Path, PathBuf};

use conclave_config::{CertificateFiles, EncodingError, decode_text};
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::TlsError;

/// The markers of an encrypted key: the first line in PKCS #8, and a header in the older formats (RFC 1421 §4.6.1.1).
const ENCRYPTED: [&[u8]; 2] = [b"-----BEGIN ENCRYPTED PRIVATE KEY-----", b"Proc-Type: 4,ENCRYPTED"];

/// The contents of the certificate file and the key file. The node detects a renewed certificate by comparing contents, because
/// the modification time is unreliable when a symbolic link is replaced.
#[derive(Clone, PartialEq, Eq)]
pub struct PemContents {
    certificate: Vec<u8>,
    key: Vec<u8>,
}

impl PemContents {
    pub(super) fn new(chain: &str, key: &str) -> PemContents {
        PemContents { certificate: chain.into(), key: key.into() }
    }

    pub fn read(files: &CertificateFiles) -> Result<PemContents, TlsError> {
        Ok(PemContents { certificate: text(&files.certificate)?, key: text(&files.key)? })
    }

    /// The certificate chain, beginning with the node's own certificate.
    pub(super) fn chain(&self, path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let chain = CertificateDer::pem_slice_iter(&self.certificate).collect::<Result<_, _>>();
        chain.map_err(|cause| TlsError::NotPem(path.to_owned(), cause))
    }

    pub(super) fn private_key(&self, path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
        PrivateKeyDer::from_pem_slice(&self.key).map_err(|cause| match cause {
            _ if ENCRYPTED.iter().any(|words| contains(&self.key, words)) => TlsError::EncryptedKey(path.to_owned()),
            pem::Error::NoItemsFound => TlsError::NoKey(path.to_owned()),
            cause => TlsError::NotPem(path.to_owned(), cause),
        })
    }
}

/// Reads a file that must hold at least one certificate.
pub(crate) fn read_certificates(path: &PathBuf) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let certificates = PemContents { certificate: text(path)?, key: Vec::new() }.chain(path)?;
    if certificates.is_empty() { Err(TlsError::NoCertificate(path.clone())) } else { Ok(certificates) }
}

fn text(path: &PathBuf) -> Result<Vec<u8>, TlsError> {
    let bytes = std::fs::read(path).map_err(|cause| TlsError::Unreadable(path.clone(), cause))?;
    let text = match decode_text(&bytes) {
        Ok(text) => text,
        // A lossy conversion is safe: PEM blocks are ASCII, and the text around them is ignored (RFC 7468 §2).
        Err(EncodingError::NotUtf8(_)) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(cause) => return Err(TlsError::Encoding(path.clone(), cause)),
    };
    Ok(with_blocks_apart(&text).into_bytes())
}

/// Moves each BEGIN marker to the start of a line, because the parser would otherwise skip its block. A marker can be displaced
/// by indentation. In concatenated files, a missing line break or a byte order mark can displace it too.
fn with_blocks_apart(text: &str) -> String {
    let text = text.replace('\u{feff}', "");
    let lines = text
        .lines()
        .map(str::trim)
        .map(|line| if line.starts_with("-----END ") { line.replace("-----BEGIN ", "\n-----BEGIN ") } else { line.to_owned() });
    lines.map(|line| line + "\n").collect()
}

fn contains(text: &[u8], words: &[u8]) -> bool {
    text.windows(words.len()).any(|window| window == words)
}
