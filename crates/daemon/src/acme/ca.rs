//! The HTTP client for the CA, and the account there.

use std::pin::Pin;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use conclave_config::Settings;
use conclave_logins::{client_tls, explain_http, http_client, read_body, retry_after, secure_url};
use conclave_meta::{AcmeAccount, AcmeCause, AcmeCertificate, AcmeKey};
use http_body_util::{BodyExt, Full};
use hyper::{Request, Response, StatusCode};
use instant_acme::{Account, BodyWrapper, BytesResponse, CertificateIdentifier, HttpClient, NewAccount, RetryPolicy};
use rcgen::KeyPair;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::error::{AcmeError, describe};

const DIRECTORY: &str = "acme_directory";
const CA_FILE: &str = "acme_ca_file";

/// The timeout for one request. A CA may issue the certificate before it responds.
const REQUEST_MAX: Duration = Duration::from_secs(45);

/// The CA's addresses share this timeout, so a dead one leaves time for the next.
const CONNECT_MAX: Duration = Duration::from_secs(10);

/// The maximum size of a response, and so of the chain in meta. A chain has about 4 KiB.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;

/// How to wait for the validation, and then for the certificate. The CA needs some ten seconds to give up on a dead address.
pub(super) const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(90));

#[derive(Clone)]
pub struct Ca {
    directory: String,
    client: reqwest::Client,
}

impl Ca {
    /// Checks the settings, and connects nowhere. `None` without `acme_directory`.
    pub fn load(settings: &Settings) -> Result<Option<Ca>, String> {
        let Some(directory) = settings.acme_directory.clone() else { return Ok(None) };
        let url = secure_url(DIRECTORY, &directory)?;
        directory.parse::<hyper::Uri>().map_err(|cause| format!("`{DIRECTORY}`: {directory:?} is not a URL: {cause}"))?;

        let tls = client_tls(CA_FILE, settings.acme_ca_file.as_deref())?;
        let client = http_client(&url, tls).connect_timeout(CONNECT_MAX).timeout(REQUEST_MAX).build();
        let client = client.map_err(|cause| format!("cannot create the client for {directory}: {cause}"))?;
        Ok(Some(Ca { directory, client }))
    }

    /// Creates an account. The operator has agreed to the CA's terms by setting `acme_directory`.
    pub(super) async fn register(&self) -> Result<AcmeAccount, AcmeError> {
        let new = NewAccount { contact: &[], terms_of_service_agreed: true, only_return_existing: false };
        let builder = Account::builder_with_http(Box::new(self.clone()));
        let (account, credentials) = builder.create(&new, self.directory.clone(), None).await?;

        let key = AcmeKey(KeyPair::try_from(credentials.private_key())?.serialize_pem());
        Ok(AcmeAccount { directory: self.directory.clone(), url: account.id().to_owned(), key })
    }

    pub(super) async fn open(&self, account: &AcmeAccount) -> Result<Account, AcmeError> {
        let key = KeyPair::from_pem(&account.key.0)?.serialize_der();
        let builder = Account::builder_with_http(Box::new(self.clone()));
        Ok(builder.from_parts(account.url.clone(), key.into(), self.directory.clone()).await?)
    }

    async fn send(&self, request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse, AcmeError> {
        let (head, body) = request.into_parts();
        let Ok(body) = body.collect().await;
        let url = secure_url(DIRECTORY, &head.uri.to_string()).map_err(AcmeError::Failed)?;
        let unreachable = |error| AcmeError::busy(format!("cannot reach the CA at {}", explain_http(&url, &error, CA_FILE)));

        let request = self.client.request(head.method, url.clone()).headers(head.headers).body(body.to_bytes());
        let response = request.send().await.map_err(unreachable)?;
        let status = response.status();
        let headers = response.headers().clone();
        let Some(body) = read_body(response, RESPONSE_BYTES_MAX).await.map_err(unreachable)? else {
            return Err(AcmeError::Failed(format!("{url} answers with more than {RESPONSE_BYTES_MAX} bytes")));
        };

        // instant-acme drops the `Retry-After` of an error.
        if status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error() {
            let detail = serde_json::from_slice(&body).map(|problem| format!(": {}", describe(&problem))).unwrap_or_default();
            let why = format!("the CA answers with the status {status}{detail}");
            let cause = match status {
                StatusCode::TOO_MANY_REQUESTS => AcmeCause::RateLimited,
                StatusCode::SERVICE_UNAVAILABLE => AcmeCause::Busy,
                _ => AcmeCause::Stuck,
            };
            return Err(AcmeError::Classified { cause, why, retry_after: retry_after(&headers, SystemTime::now()) });
        }

        let mut response = Response::new(Full::new(Bytes::from(body)));
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        Ok(response.into())
    }
}

impl HttpClient for Ca {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, instant_acme::Error>> + Send>> {
        let ca = self.clone();
        Box::pin(async move { ca.send(request).await.map_err(|error| instant_acme::Error::Other(Box::new(error))) })
    }
}

/// How the CA knows a certificate (RFC 9773 §4.1); `None` if that does not name its issuer's key.
pub(super) fn identifier(certificate: &AcmeCertificate) -> Option<CertificateIdentifier<'static>> {
    let leaf = CertificateDer::from_pem_slice(certificate.chain.as_bytes()).ok()?;
    CertificateIdentifier::try_from(&leaf).ok()
}
