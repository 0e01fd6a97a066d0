//! The page behind the link of an invitation or a reset. It is the same for all links: its script reads the token from the fragment.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use conclave_xmpp::element::escape_text;
use sha2::{Digest, Sha256};

use super::{Response, Site, last};

const HTML: &str = include_str!("join.html");
const STYLE: &str = include_str!("join.css");
const SCRIPT: &str = include_str!("join.js");

/// The policy allows only the page's own script and styles, and the WebSocket of its origin.
static FIELDS: LazyLock<String> = LazyLock::new(|| {
    let [style, script] = [STYLE, SCRIPT].map(|text| BASE64_STANDARD.encode(Sha256::digest(text)));
    format!(
        "Content-Security-Policy: default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
         frame-ancestors 'none'; style-src 'sha256-{style}'; script-src 'sha256-{script}'\r\n\
         Referrer-Policy: no-referrer\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\n"
    )
});

pub(super) fn page(site: &Site) -> Response {
    let mut domain = String::new();
    escape_text(&mut domain, site.domain);

    // The script comes last, because it contains such braces itself.
    let html = HTML
        .replace("{domain}", &domain)
        .replace("{has_chat}", &site.has_chat.to_string())
        .replace("{style}", STYLE)
        .replace("{script}", SCRIPT);
    last("200 OK", &FIELDS, "text/html; charset=utf-8", &html)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_what_its_policy_allows_and_parses_no_text_as_html() {
        let text = page(&Site { domain: "<b>", has_chat: true, url: None }).text;

        assert!(text.contains(&format!(">{STYLE}</style>")) && text.contains(&format!(">{SCRIPT}</script>")));
        assert!(text.contains("data-has-chat=\"true\""));
        for forbidden in ["<b>", " style=", " src=", "innerHTML", "outerHTML", "insertAdjacentHTML"] {
            assert!(!text.contains(forbidden), "{forbidden}");
        }
    }
}
