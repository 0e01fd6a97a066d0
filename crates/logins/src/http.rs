//! Calls to the issuer, and what all HTTP clients share.

use std::collections::BTreeMap;
use std::error::Error;
use std::net::SocketAddr;

use conclave_config::Settings;
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, RequestBuilder, Response, StatusCode, Url};
use rustls::ClientConfig;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::addresses::Failure;
use crate::failover::Failover;
use crate::gate::CALLS_MAX;
use crate::{pinning, setup};

/// The maximum size of a response. A key set with certificate chains has a few dozen KiB.
const BODY_BYTES_MAX: usize = 256 * 1024;

/// The maximum number of addresses to which connections stay open. The addresses of a cloud service keep changing.
const CLIENTS_MAX: usize = 16;

pub(crate) struct Http {
    tls: ClientConfig,
    addresses: Failover<SocketAddr>,
    /// A client for each host and address. A single one would wait for a dead address until the login has timed out.
    clients: Mutex<BTreeMap<(String, SocketAddr), Client>>,
}

impl Http {
    pub fn new(settings: &Settings) -> Result<Http, String> {
        let tls = setup::tls("token_ca_file", settings.token_ca_file.as_deref())?;
        Ok(Http { tls, addresses: Failover::new(), clients: Mutex::default() })
    }

    pub async fn get(&self, url: &Url) -> Result<Value, String> {
        self.json(url, |client| client.get(url.clone())).await
    }

    /// Sends a request to `url`, perhaps several times, and returns the JSON of the response.
    pub async fn json(&self, url: &Url, request: impl Fn(Client) -> RequestBuilder) -> Result<Value, String> {
        let request = &request;
        let attempt = |address| async move {
            let client = self.client(url, address).await?;
            send(url, request(client)).await
        };
        self.addresses.ask_host(url, Instant::now() + CALLS_MAX, attempt).await
    }

    async fn client(&self, url: &Url, address: SocketAddr) -> Result<Client, Failure> {
        let host = url.host_str().unwrap_or_default();
        let key = (host.to_owned(), address);
        let mut clients = self.clients.lock().await;
        if let Some(client) = clients.get(&key) {
            return Ok(client.clone());
        }

        let client = builder(self.tls.clone()).resolve(host, address).connect_timeout(CALLS_MAX).build();
        let client = client.map_err(|cause| Failure::Permanent(format!("cannot create the client for {url}: {cause}")))?;

        if clients.len() >= CLIENTS_MAX {
            clients.clear();
        }
        clients.insert(key, client.clone());
        Ok(client)
    }
}

/// A client that uses no proxy.
pub fn builder(tls: ClientConfig) -> ClientBuilder {
    without_redirects(tls).no_proxy()
}

/// A client that obeys `HTTPS_PROXY` and `NO_PROXY`, unless `url` is on loopback, which a proxy cannot reach.
pub fn builder_for(url: &Url, tls: ClientConfig) -> ClientBuilder {
    if setup::is_loopback(url) { builder(tls) } else { without_redirects(tls) }
}

/// A redirect could take a token to another host or out of TLS.
fn without_redirects(tls: ClientConfig) -> ClientBuilder {
    Client::builder().tls_backend_preconfigured(tls).redirect(Policy::none()).user_agent("conclave")
}

/// Names the URL and the root cause. `ca_key` is the setting with the CAs.
pub fn explain(url: &Url, error: &reqwest::Error, ca_key: &str) -> String {
    let cause = std::iter::successors(Some(error as &dyn Error), |&error| error.source()).last();
    pinning::with_advice(format!("{url}: {}", cause.unwrap_or(error)), ca_key)
}

/// `None` if the body exceeds `bytes_max`.
pub async fn body(mut response: Response, bytes_max: usize) -> reqwest::Result<Option<Vec<u8>>> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > bytes_max {
            return Ok(None);
        }
    }
    Ok(Some(body))
}

pub fn secure_url(key: &str, text: &str) -> Result<Url, String> {
    let url = setup::url(key, text)?;
    let is_secure = url.scheme() == "https" || url.scheme() == "http" && setup::is_loopback(&url);
    if is_secure { Ok(url) } else { Err(format!("`{key}`: {text:?} must use https, because its host is not on loopback")) }
}

async fn send(url: &Url, request: RequestBuilder) -> Result<Value, Failure> {
    let failed = |error: reqwest::Error| Failure::Transient(explain(url, &error, "token_ca_file"));
    let response = request.header("accept", "application/json, */*").send().await.map_err(failed)?;

    let status = response.status();
    if !status.is_success() {
        let cause = format!("{url} answers with the status {status}");
        let is_transient = status.is_server_error() || status == StatusCode::REQUEST_TIMEOUT;
        return Err(if is_transient { Failure::Transient(cause) } else { Failure::Permanent(cause) });
    }

    let Some(body) = body(response, BODY_BYTES_MAX).await.map_err(failed)? else {
        return Err(Failure::Permanent(format!("{url} answers with more than {BODY_BYTES_MAX} bytes")));
    };
    serde_json::from_slice(&body).map_err(|cause| Failure::Permanent(format!("{url} does not answer with JSON: {cause}")))
}
