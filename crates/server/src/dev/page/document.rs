//! The HTML file and its content security policy.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CONTENT_SECURITY_POLICY, HeaderValue, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS};
use hyper::{Response, StatusCode};
use sha2::{Digest, Sha256};

use crate::http::answer;

const HTML: &str = include_str!("page.html");

/// Allows only the file's own script and styles, and connections to this listener and the nodes. The ports of the nodes are not
/// listed, because with `--port 0` they change at every restart.
static POLICY: LazyLock<HeaderValue> = LazyLock::new(|| {
    let (style, script) = (hash_between("<style>", "</style>"), hash_between("<script type=\"module\">", "</script>"));
    let policy = format!(
        "default-src 'none'; connect-src 'self' ws://127.0.0.1:*; img-src data:; base-uri 'none'; form-action 'none'; \
         frame-ancestors 'none'; style-src 'sha256-{style}'; script-src 'sha256-{script}'"
    );
    HeaderValue::try_from(policy).expect("the policy is ASCII")
});

pub(super) fn response() -> Response<Full<Bytes>> {
    let mut response = answer(StatusCode::OK, "text/html; charset=utf-8", HTML);
    let headers = response.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, POLICY.clone());
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    response
}

fn hash_between(start: &str, end: &str) -> String {
    let (content, _) = HTML.split_once(start).and_then(|(_, rest)| rest.split_once(end)).expect("page.html has this element");
    BASE64_STANDARD.encode(Sha256::digest(content))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_loads_nothing_and_parses_no_text_as_html() {
        assert_eq!((HTML.matches("<style").count(), HTML.matches("<script").count()), (1, 1));
        for forbidden in [" style=", " src=", "url(", "@import", "https://", "innerHTML", "outerHTML", "insertAdjacentHTML"] {
            assert!(!HTML.contains(forbidden), "{forbidden}");
        }
    }
}
