//! The status page at `/`. It is a single HTML file that polls this node's `/status.json` every few seconds.

pub(super) const PAGE: &str = include_str!("page.html");

/// The content security policy: the page may load only `/status.json`, and run only the script and styles with these hashes.
/// After a change to the page, a test prints the new hashes.
pub(super) const POLICY: &str = "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; \
                      frame-ancestors 'none'; style-src 'sha256-vzrJlGvHNphHOP7CrwSiRckFTRPiaT+y/nDzvsfrdJI='; \
                      script-src 'sha256-BzA8f6gSwLwNJSC8Z/g/AM3XDBechI1I5NbanxLeR4I='";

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
