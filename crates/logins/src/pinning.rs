//! Trusts a server whose own certificate is in the file of CAs.
//!
//! The usual check refuses many self-made certificates: `openssl req -x509` marks them as CAs, and Samba's name no host. The
//! holder of a key in that file could issue any certificate to itself, so accepting them trusts nobody new.

use std::sync::Arc;

use rustls::CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, Error, SignatureScheme};

type Signed = Result<HandshakeSignatureValid, Error>;

#[derive(Debug)]
pub(crate) struct Pinning {
    pub pinned: Vec<CertificateDer<'static>>,
    pub usual: Arc<WebPkiServerVerifier>,
}

impl ServerCertVerifier for Pinning {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer,
        intermediates: &[CertificateDer],
        host: &ServerName,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verdict = self.usual.verify_server_cert(shown, intermediates, host, ocsp, now);
        match verdict {
            // The usual check begins with the dates, so no other flaw hides them.
            Err(Error::InvalidCertificate(Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. })) => verdict,
            Err(_) if self.pinned.iter().any(|pinned| pinned[..] == shown[..]) => Ok(ServerCertVerified::assertion()),
            _ => verdict,
        }
    }

    fn verify_tls12_signature(&self, message: &[u8], shown: &CertificateDer, proof: &DigitallySignedStruct) -> Signed {
        self.usual.verify_tls12_signature(message, shown, proof)
    }

    fn verify_tls13_signature(&self, message: &[u8], shown: &CertificateDer, proof: &DigitallySignedStruct) -> Signed {
        self.usual.verify_tls13_signature(message, shown, proof)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

/// Adds the remedy to the cause of a failed connection, if that is the certificate. `key` is the setting with the CAs.
pub(crate) fn with_advice(cause: String, key: &str) -> String {
    if !cause.contains("invalid peer certificate") {
        return cause;
    }
    format!(
        "{cause}; a certificate must be unexpired, and either name the host and come from a trusted CA, or be in `{key}` itself"
    )
}
