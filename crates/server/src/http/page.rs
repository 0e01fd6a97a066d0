//! The page for people at `/`. All of it is in one file, and it asks this node for `/status.json` every few seconds.

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CONTENT_SECURITY_POLICY, HeaderValue, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS};
use hyper::{Response, StatusCode};

const PAGE: &str = include_str!("page.html");

/// The page may load nothing but `/status.json`, and a browser runs only the script and the styles with these hashes. Whoever
/// changes the page has to change them, too: a test names the new ones.
const POLICY: &str = "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'; style-src 'sha256-vzrJlGvHNphHOP7CrwSiRckFTRPiaT+y/nDzvsfrdJI='; \
                      script-src 'sha256-M8sJvh/uUWIjhtQQLWC/s9jbymqPFUEBYzeZv3zNEXY='";

pub(super) fn answer() -> Response<Full<Bytes>> {
    let mut page = super::answer(StatusCode::OK, "text/html; charset=utf-8", PAGE);
    for (name, value) in
        [(CONTENT_SECURITY_POLICY, POLICY), (X_CONTENT_TYPE_OPTIONS, "nosniff"), (REFERRER_POLICY, "no-referrer")]
    {
        page.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    page
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, Engine};
    use sha2::{Digest, Sha256};

    use super::*;

    #[test]
    fn a_browser_runs_what_is_in_the_page_and_nothing_else() {
        for (name, policy) in [("style", "style-src"), ("script", "script-src")] {
            let (start, end) = (format!("<{name}>"), format!("</{name}>"));
            assert_eq!(PAGE.matches(&start).count(), 1, "the policy is for one <{name}>");
            let inside = PAGE.split_once(&start).unwrap().1.split_once(&end).unwrap().0;
            let hash = BASE64_STANDARD.encode(Sha256::digest(inside));
            assert!(POLICY.contains(&format!("{policy} 'sha256-{hash}'")), "the policy needs {policy} 'sha256-{hash}'");
        }
        // The policy forbids these, so they would do nothing.
        for refused in [" style=", " onclick=", " src=", "http://", "https://", "innerHTML"] {
            assert!(!PAGE.contains(refused), "{refused}");
        }
    }
}
