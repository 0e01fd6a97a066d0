//! The two files of a certificate, in the forms in which people save them.

use std::path::{Path, PathBuf};

use conclave_node::settings::{CertificateFiles, EncodingError, decode_text};
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::TlsError;

/// The words that tell an encrypted key: in PKCS #8 its first line, in the older forms a header (RFC 1421 §4.6.1.1).
const ENCRYPTED: [&[u8]; 2] = [b"-----BEGIN ENCRYPTED PRIVATE KEY-----", b"Proc-Type: 4,ENCRYPTED"];

/// What the files have. A renewal compares all of it, because the time of a file says little when a link to the file is replaced.
#[derive(Clone, PartialEq, Eq)]
pub struct Contents {
    certificate: Vec<u8>,
    key: Vec<u8>,
}

impl Contents {
    /// Reads both files.
    pub fn read(files: &CertificateFiles) -> Result<Contents, TlsError> {
        Ok(Contents { certificate: text(&files.certificate)?, key: text(&files.key)? })
    }

    /// The certificates, the node's own first.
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

fn text(path: &PathBuf) -> Result<Vec<u8>, TlsError> {
    let bytes = std::fs::read(path).map_err(|cause| TlsError::Unreadable(path.clone(), cause))?;
    let text = match decode_text(&bytes) {
        Ok(text) => text,
        // The blocks are ASCII, and the text around them does not count (RFC 7468 §2).
        Err(EncodingError::NotUtf8(_)) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(cause) => return Err(TlsError::Encoding(path.clone(), cause)),
    };
    Ok(with_blocks_apart(&text).into_bytes())
}

/// The parser skips a block whose BEGIN is not at the start of a line. That happens where files were joined and the first lacks
/// its last line break or the second has a byte order mark, and where a block is indented.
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
