//! The page behind the link of an invitation or a reset. It is the same for all links: its script reads the token from the fragment.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use conclave_xmpp::element::escape_text;
use hyper::{StatusCode, header};
use sha2::{Digest, Sha256};

use super::Site;
use crate::http::Reply;

const HTML: &str = include_str!("join.html");
const STYLE: &str = include_str!("join.css");
const SCRIPT: &str = include_str!("join.js");

/// The policy allows only the page's own script and styles, and the WebSocket of its origin.
static POLICY: LazyLock<String> = LazyLock::new(|| {
    let [style, script] = [STYLE, SCRIPT].map(|text| BASE64_STANDARD.encode(Sha256::digest(text)));
    format!(
        "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
         frame-ancestors 'none'; style-src 'sha256-{style}'; script-src 'sha256-{script}'"
    )
});

pub(super) fn page(site: &Site) -> Reply {
    let mut domain = String::new();
    escape_text(&mut domain, site.domain);

    // The script comes last, because it contains such braces itself.
    let html = HTML
        .replace("{domain}", &domain)
        .replace("{has_chat}", &site.has_chat.to_string())
        .replace("{style}", STYLE)
        .replace("{script}", SCRIPT);

    Reply::new(StatusCode::OK)
        .with(header::CONTENT_SECURITY_POLICY, POLICY.as_str())
        .with(header::REFERRER_POLICY, "no-referrer")
        .with(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
        .with(header::CACHE_CONTROL, "no-store")
        .with_body("text/html; charset=utf-8", html)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_what_its_policy_allows_and_parses_no_text_as_html() {
        let body = page(&Site { domain: "<b>", has_chat: true, url: None }).body;
        let text = str::from_utf8(&body).unwrap();

        assert!(text.contains(&format!(">{STYLE}</style>")) && text.contains(&format!(">{SCRIPT}</script>")));
        assert!(text.contains("data-has-chat=\"true\""));
        for forbidden in ["<b>", " style=", " src=", "innerHTML", "outerHTML", "insertAdjacentHTML"] {
            assert!(!text.contains(forbidden), "{forbidden}");
        }
    }
}
