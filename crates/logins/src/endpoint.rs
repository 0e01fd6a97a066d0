//! Calls to one URL, on connections that stay open. The rules for TLS are those of the issuer.
//!
//! Unlike a call to the issuer, a request never runs at two addresses at once, and only a new connection resolves the host.

use std::fmt;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{DATE, HeaderMap, RETRY_AFTER};
use reqwest::{Client, RequestBuilder, Url};

use crate::{http, setup};

/// The maximum number of idle connections. A burst of requests may open more.
const IDLE_CONNECTIONS_MAX: usize = 64;

/// A `key` is the setting or flag that an error names.
pub struct EndpointSettings<'a> {
    pub url_key: &'static str,
    pub url: &'a str,
    pub ca_key: &'static str,
    pub ca_file: Option<&'a Path>,
    /// The name in the server's certificate, if that is not the URL's host.
    pub tls_name: Option<&'a str>,
    /// For a request and its whole response.
    pub timeout: Duration,
    pub body_bytes_max: usize,
}

/// It is displayed as its URL without the query, which may hold a secret.
pub struct Endpoint {
    client: Client,
    url: Url,
    shown: Url,
    ca_key: &'static str,
    timeout: Duration,
    body_bytes_max: usize,
}

pub struct HttpResponse {
    pub status: u16,
    /// `None` if it exceeds `body_bytes_max`.
    pub body: Option<Vec<u8>>,
    /// How long the server asks its client to wait.
    pub retry_after: Option<Duration>,
}

pub struct NoResponse {
    pub cause: String,
    /// Whether the server accepted the connection, and then broke it.
    pub is_cut_off: bool,
}

impl Endpoint {
    /// Checks the settings, and connects nowhere.
    pub fn new(settings: &EndpointSettings) -> Result<Endpoint, String> {
        let &EndpointSettings { ca_key, timeout, body_bytes_max, .. } = settings;
        let mut url = http::secure_url(settings.url_key, settings.url)?;
        let mut shown = url.clone();
        shown.set_query(None);

        // The host's addresses share the timeout for connecting, so a dead one leaves time for the request.
        let builder = http::builder(setup::tls(ca_key, settings.ca_file)?).connect_timeout(timeout / 2);
        let mut builder = builder.pool_max_idle_per_host(IDLE_CONNECTIONS_MAX);
        if let Some(name) = settings.tls_name {
            builder = builder.dns_resolver(Arc::new(FixedHost(url.host_str().unwrap_or_default().to_owned())));
            if url.set_host(Some(name)).is_err() || url.domain().is_none() {
                return Err(format!("{name:?} is not a domain that a certificate could name"));
            }
        }

        let client = builder.build().map_err(|cause| format!("cannot create the client for {shown}: {cause}"))?;
        Ok(Endpoint { client, url, shown, ca_key, timeout, body_bytes_max })
    }

    pub async fn get(&self, query: &[(&str, String)], token: &str) -> Result<HttpResponse, String> {
        let mut url = self.url.clone();
        url.query_pairs_mut().extend_pairs(query);
        self.send(|| self.client.get(url.clone()).bearer_auth(token)).await.map_err(|failure| failure.cause)
    }

    /// The server may get the request twice.
    pub async fn post_json(&self, headers: &[(&str, String)], body: &str) -> Result<HttpResponse, NoResponse> {
        let request = || {
            let request = self.client.post(self.url.clone()).header("content-type", "application/json").body(body.to_owned());
            headers.iter().fold(request, |request, (name, value)| request.header(*name, value.as_str()))
        };
        self.send(request).await
    }

    async fn send(&self, request: impl Fn() -> RequestBuilder) -> Result<HttpResponse, NoResponse> {
        let exchange = async {
            let response = match request().send().await {
                // The server may have closed an idle connection just as the request left.
                Err(error) if !error.is_connect() => request().send().await?,
                response => response?,
            };
            let status = response.status().as_u16();
            let retry_after = retry_after(response.headers(), SystemTime::now());
            http::body(response, self.body_bytes_max).await.map(|body| HttpResponse { status, body, retry_after })
        };

        match tokio::time::timeout(self.timeout, exchange).await {
            Ok(outcome) => outcome.map_err(|error| NoResponse {
                is_cut_off: !error.is_connect(),
                cause: http::explain(&self.shown, &error.without_url(), self.ca_key),
            }),
            Err(_) => Err(NoResponse { cause: format!("{self}: timed out after {:?}", self.timeout), is_cut_off: false }),
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.shown.as_str())
    }
}

/// RFC 9110 §10.2.3: seconds or a date. A date counts from the response's own, because the two clocks may differ.
pub fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    if let Ok(seconds) = headers.get(RETRY_AFTER)?.to_str().ok()?.parse() {
        return Some(Duration::from_secs(seconds));
    }

    let date = |name| httpdate::parse_http_date(headers.get(name)?.to_str().ok()?).ok();
    date(RETRY_AFTER)?.duration_since(date(DATE).unwrap_or(now)).ok()
}

/// Resolves every name to the addresses of one host.
struct FixedHost(String);

impl Resolve for FixedHost {
    fn resolve(&self, _: Name) -> Resolving {
        // The client replaces the port 0 with the URL's.
        let host = format!("{}:0", self.0);
        Box::pin(async move {
            let addresses: Vec<SocketAddr> = tokio::net::lookup_host(host).await?.collect();
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}

#[test]
fn retry_after_has_seconds_or_a_date() {
    let noon = "Thu, 01 Jan 1970 12:00:00 GMT";
    for (value, date, seconds) in [
        ("12", None, Some(12)),
        (noon, None, Some(12 * 3600)),
        (noon, Some("Thu, 01 Jan 1970 11:59:00 GMT"), Some(60)),
        (noon, Some("Thu, 01 Jan 1970 12:01:00 GMT"), None),
        ("-1", None, None),
        ("soon", None, None),
    ] {
        let mut headers = HeaderMap::new();
        headers.insert(RETRY_AFTER, value.parse().unwrap());
        if let Some(date) = date {
            headers.insert(DATE, date.parse().unwrap());
        }
        assert_eq!(retry_after(&headers, SystemTime::UNIX_EPOCH), seconds.map(Duration::from_secs), "{value}");
    }
}
