//! Calls to the issuer.

use std::error::Error;

use conclave_config::Settings;
use reqwest::redirect::Policy;
use reqwest::{Client, RequestBuilder, Url};
use serde_json::Value;

use crate::gate::CALLS_MAX;
use crate::setup;

/// The maximum size of a response. A key set with certificate chains has a few dozen KiB.
const BODY_BYTES_MAX: usize = 256 * 1024;

/// The client follows no redirect, which could take a token to another host or out of TLS.
pub(crate) fn client(settings: &Settings) -> Result<Client, String> {
    let tls = setup::tls("token_ca_file", settings.token_ca_file.as_deref())?;
    let builder = Client::builder().tls_backend_preconfigured(tls).redirect(Policy::none()).no_proxy().timeout(CALLS_MAX);
    builder.user_agent("conclave").build().map_err(|cause| format!("cannot create the client for `token_issuer`: {cause}"))
}

pub(crate) fn secure_url(key: &str, text: &str) -> Result<Url, String> {
    let url = setup::url(key, text)?;
    let is_secure = url.scheme() == "https" || url.scheme() == "http" && setup::is_loopback(&url);
    if is_secure { Ok(url) } else { Err(format!("`{key}`: {text:?} must use https, because its host is not on loopback")) }
}

/// Sends a request to `url`, and returns the JSON of its response.
pub(crate) async fn json(url: &Url, request: RequestBuilder) -> Result<Value, String> {
    let failed = |error: reqwest::Error| {
        let cause = std::iter::successors(Some(&error as &dyn Error), |&error| error.source()).last();
        format!("{url}: {}", cause.unwrap_or(&error))
    };
    let mut response = request.header("accept", "application/json, */*").send().await.map_err(failed)?;
    if !response.status().is_success() {
        return Err(format!("{url} answers with the status {}", response.status()));
    }
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        body.extend_from_slice(&chunk);
        if body.len() > BODY_BYTES_MAX {
            return Err(format!("{url} answers with more than {BODY_BYTES_MAX} bytes"));
        }
    }
    serde_json::from_slice(&body).map_err(|cause| format!("{url} does not answer with JSON: {cause}"))
}
