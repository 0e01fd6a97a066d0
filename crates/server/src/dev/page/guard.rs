//! Keeps other web sites and other local users from calling the web page's routes. Those routes can kill and start nodes.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use conclave_node::seed;
use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HOST};
use subtle::ConstantTimeEq;

/// The size of the secret in the web page's URL: 144 random bits, or 24 characters of base64.
const SECRET_BYTES: usize = 18;

pub(super) struct Guard {
    port: u16,
    secret: String,
}

impl Guard {
    /// Creates a guard with a new random secret, for the web page that is served on `port`.
    pub(super) fn new(port: u16) -> Guard {
        Guard { port, secret: BASE64_URL_SAFE_NO_PAD.encode(&seed::fresh()[..SECRET_BYTES]) }
    }

    /// The web page's URL. The secret is in the fragment, which a browser never sends in a request line or a `Referer`.
    pub(super) fn url(&self) -> String {
        format!("http://127.0.0.1:{}/#{}", self.port, self.secret)
    }

    /// Whether the `Host` header is acceptable. This check stops DNS rebinding, where another site points its name at 127.0.0.1.
    pub(super) fn accepts_host(&self, headers: &HeaderMap) -> bool {
        let host = headers.get(HOST).and_then(|host| host.to_str().ok()?.rsplit_once(':'));
        host.is_some_and(|(name, port)| {
            (name == "127.0.0.1" || name.eq_ignore_ascii_case("localhost")) && port.parse() == Ok(self.port)
        })
    }

    pub(super) fn accepts_secret(&self, headers: &HeaderMap) -> bool {
        let given = headers.get(AUTHORIZATION).and_then(|value| value.as_bytes().strip_prefix(b"Bearer "));
        given.is_some_and(|given| given.ct_eq(self.secret.as_bytes()).into())
    }
}
