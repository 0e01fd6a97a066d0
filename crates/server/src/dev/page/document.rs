//! The HTML of the page that `conclave dev` serves, and the page's content security policy.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use sha2::{Digest, Sha256};

pub(super) const HTML: &str = include_str!("page.html");

/// The content security policy. It allows only the page's own script and styles, and connections to the page's origin and to the
/// local nodes. It allows any port for the nodes, because with `--port 0` their ports change at every restart.
pub(super) static POLICY: LazyLock<String> = LazyLock::new(|| {
    let (style, script) = (hash_between("<style>", "</style>"), hash_between("<script type=\"module\">", "</script>"));
    format!(
        "default-src 'none'; connect-src 'self' ws://127.0.0.1:*; img-src data:; base-uri 'none'; form-action 'none'; \
         frame-ancestors 'none'; style-src 'sha256-{style}'; script-src 'sha256-{script}'"
    )
});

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
