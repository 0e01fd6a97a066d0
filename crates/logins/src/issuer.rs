//! Verifies tokens: by their signature, by introspection (RFC 7662), or by both. No URL or key in a token is used.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use conclave_config::{Settings, read_secret};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Client, Url};
use serde_json::Value;

use crate::claims::{Bearer, Expected};
use crate::discovery::Discovery;
use crate::gate::Gate;
use crate::http::Http;
use crate::keys::{self, Key};
use crate::setup::{LiveFile, required};
use crate::{LoginError, http, kind, signatures};

/// What a client escapes in its id and its secret (RFC 6749 §2.3.1).
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

pub struct Issuer {
    expected: Expected,
    key_files: Vec<LiveFile<Vec<Key>>>,
    /// Present if there are no key files.
    discovery: Option<Arc<Discovery>>,
    introspection: Option<Introspection>,
    introspects_jwts: bool,
    gate: Gate,
}

/// Whether the text has the form of a JWT (RFC 7519 §7.2), valid or not. A password with two dots does not.
pub fn is_jwt(text: &str) -> bool {
    let header = text.split('.').next().and_then(|header| URL_SAFE_NO_PAD.decode(header).ok());
    let header = header.and_then(|header| serde_json::from_slice::<Value>(&header).ok());
    text.split('.').count() == 3 && header.is_some_and(|header| header.get("alg").is_some())
}

impl Issuer {
    pub(crate) fn load(name: &str, settings: &Settings) -> Result<Issuer, String> {
        signatures::install();
        let expected = Expected::new(name, settings)?;
        let public = settings.token_key_file.iter().map(|path| LiveFile::open("token_key_file", path, keys::read_public));
        let shared = settings.token_secret_file.iter().map(|path| LiveFile::open("token_secret_file", path, keys::read_shared));
        let key_files = public.chain(shared).collect::<Result<Vec<_>, _>>()?;
        let discovery = key_files.is_empty().then(|| Discovery::new(name, Http::new(settings)?).map(Arc::new)).transpose()?;
        let introspection =
            settings.token_introspection_url.as_deref().map(|url| Introspection::load(url, settings)).transpose()?;

        let introspects_jwts = settings.token_introspect_jwts;
        if introspects_jwts {
            required(&introspection, "token_introspection_url", "token_introspect_jwts")?;
        }

        let gate = if introspection.is_some() { Gate::new() } else { Gate::for_local_checks() };
        Ok(Issuer { expected, key_files, discovery, introspection, introspects_jwts, gate })
    }

    /// The URL of the issuer's OpenID configuration, if the node uses it.
    pub fn discovery_url(&self) -> Option<&str> {
        self.discovery.as_ref().map(|discovery| discovery.url.as_str())
    }

    /// The subject of this issuer's tokens with the claim `sub`.
    pub fn subject(&self, sub: &str) -> String {
        self.expected.subject(sub)
    }

    /// `now` is in seconds since 1970. A token that is not a JWT goes to the issuer, so it must not be a password.
    pub async fn verify(&self, token: &str, now: u64) -> Result<Bearer, LoginError> {
        let login = async {
            let verdict = match &self.introspection {
                _ if token.is_empty() => Err("the token is empty".to_owned()),
                Some(endpoint) if self.introspects_jwts && is_jwt(token) => {
                    // The signature comes first, so that the issuer never sees a token of another issuer.
                    let signed = self.signed_claims(token).await?;
                    let response = endpoint.ask(token).await.map_err(LoginError::TryLater)?;
                    self.expected.check_both(&signed, &response, now)
                }
                _ if is_jwt(token) => self.expected.check_signed(&self.signed_claims(token).await?, now),
                Some(endpoint) => {
                    self.expected.check_introspected(&endpoint.ask(token).await.map_err(LoginError::TryLater)?, now)
                }
                None => Err("the token is not a JWT, and `token_introspection_url` is not set".to_owned()),
            };
            verdict.map_err(LoginError::Refused)
        };
        self.gate.pass(login).await
    }

    pub(crate) async fn probe(&self) -> Vec<Result<String, String>> {
        let count = match &self.discovery {
            Some(discovery) => discovery.keys().await.map(|keys| keys.len()),
            None => self.keys_in_files().await.map(|keys| keys.len()),
        };
        let mut findings = vec![count.map(|count| format!("usable keys of {}: {count}", self.expected.issuer))];
        if let Some(endpoint) = &self.introspection {
            findings.push(endpoint.ask("probe").await.map(|_| format!("{} accepts `token_client_id`", endpoint.url)));
        }
        findings
    }

    /// Checks that the keys can be had now, whatever is cached, and that the issuer answers introspections.
    pub async fn check(&self) -> Result<(), String> {
        match &self.discovery {
            Some(discovery) => discovery.fetch().await?,
            None => self.keys_in_files().await?,
        };

        if let Some(endpoint) = &self.introspection {
            endpoint.ask("probe").await?;
        }
        Ok(())
    }

    async fn signed_claims(&self, token: &str) -> Result<Value, LoginError> {
        let unsupported = |_| LoginError::refused("the token is unsigned, or its header or algorithm is not supported");
        let header = jsonwebtoken::decode_header(token).map_err(unsupported)?;
        kind::check_header(header.typ.as_deref()).map_err(LoginError::Refused)?;

        let claims = match &self.discovery {
            Some(discovery) => discovery.signed_claims(&header, token).await,
            None => self.keys_in_files().await.map(|keys| keys::signed_claims(&keys, &header, token)),
        };
        let forged = || LoginError::Refused(format!("no key of the issuer verifies the token's {:?} signature", header.alg));
        claims.map_err(LoginError::TryLater)?.ok_or_else(forged)
    }

    async fn keys_in_files(&self) -> Result<Vec<Key>, String> {
        let mut keys = Vec::new();
        for file in &self.key_files {
            keys.extend(file.read().await?);
        }
        Ok(keys)
    }
}

struct Introspection {
    url: Url,
    http: Http,
    id: String,
    secret: LiveFile<String>,
}

impl Introspection {
    fn load(url: &str, settings: &Settings) -> Result<Introspection, String> {
        const KEY: &str = "token_introspection_url";
        const SECRET: &str = "token_client_secret_file";
        Ok(Introspection {
            url: http::secure_url(KEY, url)?,
            id: required(&settings.token_client_id, "token_client_id", KEY)?.clone(),
            secret: LiveFile::open(SECRET, required(&settings.token_client_secret_file, SECRET, KEY)?, read_secret)?,
            http: Http::new(settings)?,
        })
    }

    async fn ask(&self, token: &str) -> Result<Value, String> {
        let secret = self.secret.read().await?;
        let request = |client: Client| {
            let request = client.post(self.url.clone()).form(&[("token", token), ("token_type_hint", "access_token")]);
            request.basic_auth(utf8_percent_encode(&self.id, ESCAPED), Some(utf8_percent_encode(&secret, ESCAPED)))
        };
        let response = self.http.json(&self.url, request).await?;
        if response["active"].is_boolean() { Ok(response) } else { Err(format!("{} answers without `active`", self.url)) }
    }
}
