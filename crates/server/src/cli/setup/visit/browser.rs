//! Opens the page behind an invitation at one address, and checks the certificate as a browser does.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use conclave_logins::{authorities, client_tls, http_client, read_body};
use conclave_node::accounts::links::JOIN_PATH;
use reqwest::{StatusCode, Url};
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use crate::cli::setup::network::{ANSWER_MAX, CA_VARIABLE};

/// Our page is far smaller.
const PAGE_BYTES_MAX: usize = 1024 * 1024;

/// The page's script names this path in every version.
const PAGE_MARK: &str = "/xmpp-websocket";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::cli::setup) enum Trust {
    SystemCas,
    /// The admin has chosen a CA, whose root perhaps only the clients have. The request has no secret.
    AnyCa,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum PageError {
    #[error("another server answers")]
    OtherServer,
    #[error("the status is {0}")]
    Unavailable(StatusCode),
    #[error("{0}")]
    Connection(String),
}

impl From<reqwest::Error> for PageError {
    fn from(error: reqwest::Error) -> PageError {
        let root = std::iter::successors(Some(&error as &dyn std::error::Error), |&error| error.source()).last();
        PageError::Connection(root.unwrap_or(&error).to_string())
    }
}

pub(super) struct Browser {
    tls: ClientConfig,
    verifier: Arc<Verifier>,
}

impl Browser {
    pub fn new(trust: Trust) -> Result<Browser, String> {
        let mut tls = client_tls(CA_VARIABLE, None)?;
        let verifier = Arc::new(Verifier {
            trust,
            roots: authorities(CA_VARIABLE, None)?,
            algorithms: tls.crypto_provider().signature_verification_algorithms,
            has_met_unknown_ca: AtomicBool::new(false),
        });

        tls.dangerous().set_certificate_verifier(verifier.clone());
        Ok(Browser { tls, verifier })
    }

    pub fn has_met_unknown_ca(&self) -> bool {
        self.verifier.has_met_unknown_ca.load(Ordering::Relaxed)
    }

    pub async fn open(&self, site: &Url, address: SocketAddr) -> Result<(), PageError> {
        let host = site.host_str().unwrap_or_default();
        let client = http_client(site, self.tls.clone()).no_proxy().resolve(host, address).timeout(ANSWER_MAX).build()?;

        let response = client.get(format!("{}://{host}:{}{JOIN_PATH}", site.scheme(), address.port())).send().await?;
        if response.status().is_server_error() {
            return Err(PageError::Unavailable(response.status()));
        }

        let page = read_body(response, PAGE_BYTES_MAX).await?.unwrap_or_default();
        if String::from_utf8_lossy(&page).contains(PAGE_MARK) { Ok(()) } else { Err(PageError::OtherServer) }
    }
}

#[derive(Debug)]
struct Verifier {
    trust: Trust,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
    has_met_unknown_ca: AtomicBool,
}

type Signed = Result<HandshakeSignatureValid, Error>;

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer,
        chain: &[CertificateDer],
        name: &ServerName,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let leaf = ParsedCertificate::try_from(leaf)?;
        verify_server_name(&leaf, name)?;

        // This check begins with the dates, so an unknown CA does not hide an expiry.
        match verify_server_cert_signed_by_trust_anchor(&leaf, &self.roots, chain, now, self.algorithms.all) {
            Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) if self.trust == Trust::AnyCa => {
                self.has_met_unknown_ca.store(true, Ordering::Relaxed);
            }
            verdict => verdict?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], leaf: &CertificateDer, signature: &DigitallySignedStruct) -> Signed {
        crypto::verify_tls12_signature(message, leaf, signature, &self.algorithms)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &CertificateDer, signature: &DigitallySignedStruct) -> Signed {
        crypto::verify_tls13_signature(message, leaf, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
