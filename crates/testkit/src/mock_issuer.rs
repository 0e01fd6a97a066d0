//! An issuer of tokens: keys that sign JWTs, and an HTTP server with fixed responses.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::TcpStream;
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::{KeyPair, PKCS_ED25519, SigningKey};
use serde_json::{Value, json};

pub const DISCOVERY: &str = "/.well-known/openid-configuration";

/// Builds a JWT. `sign` gets the bytes that the signature covers.
pub fn jwt(header: &Value, claims: &Value, sign: impl FnOnce(&[u8]) -> Vec<u8>) -> String {
    let message = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    format!("{message}.{}", URL_SAFE_NO_PAD.encode(sign(message.as_bytes())))
}

pub struct TokenKey {
    id: &'static str,
    pub pair: KeyPair,
}

impl TokenKey {
    pub fn generate(id: &'static str) -> TokenKey {
        TokenKey { id, pair: KeyPair::generate_for(&PKCS_ED25519).unwrap() }
    }

    /// The header also has the key itself, which a verifier must ignore.
    pub fn sign(&self, claims: &Value) -> String {
        jwt(&json!({"alg": "EdDSA", "kid": self.id, "jwk": self.jwk()}), claims, |message| self.pair.sign(message).unwrap())
    }

    pub fn jwk(&self) -> Value {
        json!({"kty": "OKP", "crv": "Ed25519", "kid": self.id, "x": URL_SAFE_NO_PAD.encode(self.pair.public_key_raw())})
    }
}

pub struct MockIssuer {
    pub url: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    responses: BTreeMap<String, String>,
    next_response: Option<&'static str>,
    requests: Vec<String>,
}

impl MockIssuer {
    pub fn start(key: &TokenKey) -> MockIssuer {
        let state = Arc::<Mutex<State>>::default();
        let shared = state.clone();
        let issuer = MockIssuer { url: format!("http://{}", crate::net::serve(move |stream| answer(&stream, &shared))), state };
        issuer.set(DISCOVERY, "200 OK", json!({"issuer": issuer.url, "jwks_uri": format!("{}/keys", issuer.url)}));
        issuer.publish(key);
        issuer
    }

    /// The lines of a settings file for this issuer.
    pub fn settings(&self) -> String {
        format!("token_issuer = '{}'\ntoken_audience = 'chat'\n", self.url)
    }

    /// Claims that pass with these settings until the year 2096.
    pub fn claims(&self, sub: &str) -> Value {
        json!({"iss": self.url, "aud": "chat", "sub": sub, "exp": 4_000_000_000_u64})
    }

    /// Replaces the published key.
    pub fn publish(&self, key: &TokenKey) {
        self.set("/keys", "200 OK", json!({"keys": [{"kty": "of the future"}, key.jwk()]}));
    }

    /// Sets the response for a path. Header lines may follow the status.
    pub fn set(&self, path: &str, status: &str, body: impl std::fmt::Display) {
        let response = format!("HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{body}");
        self.state.lock().unwrap().responses.insert(path.to_owned(), response);
    }

    /// Answers the next request with exactly this text, whatever its path.
    pub fn answer_once(&self, response: &'static str) {
        self.state.lock().unwrap().next_response = Some(response);
    }

    /// The requests so far that contain `text` in their head or body.
    pub fn requests_with(&self, text: &str) -> usize {
        self.state.lock().unwrap().requests.iter().filter(|request| request.contains(text)).count()
    }
}

fn answer(mut stream: &TcpStream, state: &Mutex<State>) -> Option<()> {
    let request = crate::net::read_message(stream)?;
    state.lock().unwrap().requests.push(request.clone());
    if let Some(response) = state.lock().unwrap().next_response.take() {
        return stream.write_all(response.as_bytes()).ok();
    }
    let response = state.lock().unwrap().responses.get(request.split(' ').nth(1)?)?.clone();
    stream.write_all(response.as_bytes()).ok()
}
