//! The page of the web chat, and its content security policy.

/// Where browsers reach the service. Each is empty if it is unknown.
pub(crate) struct PublicAddresses<'a> {
    /// The request's header `Host`.
    pub host: &'a str,
    /// A reverse proxy may change `Host`, so the policy names this too.
    pub web_url: &'a str,
    pub files_url: &'a str,
}

pub(super) fn html(domain: &str, rooms_domain: &str, websocket_url: Option<&str>) -> String {
    format!(
        include_str!("page.html"),
        domain = escaped(domain),
        rooms_domain = escaped(rooms_domain),
        websocket_url = escaped(websocket_url.unwrap_or_default()),
    )
}

/// Scripts do not get `'self'`, because uploads may have the same origin. OMEMO needs WebAssembly, and shows decrypted files
/// from blobs, which inherit this policy.
pub(super) fn policy(addresses: &PublicAddresses, websocket_url: Option<&str>) -> String {
    let bases = [addresses.host, addresses.web_url].into_iter().filter(|base| is_source(base));
    let scripts: String = bases.map(|base| format!(" {base}/chat/")).collect();
    let files = origin_source(addresses.files_url);
    let websocket = origin_source(websocket_url.unwrap_or_default());

    format!(
        "default-src 'none'; script-src 'wasm-unsafe-eval'{scripts}; style-src 'self' 'unsafe-inline'; font-src 'self'; \
         img-src 'self' data: blob:{files}; media-src 'self' blob:{files}; connect-src 'self'{files}{websocket}; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    )
}

/// A space and the origin of `url`, or nothing.
fn origin_source(url: &str) -> String {
    let origin = url.split(['/', '?', '#']).take(3).collect::<Vec<_>>().join("/");
    if is_source(&origin) { format!(" {origin}") } else { String::new() }
}

/// Whether the text can stand in a policy, without adding a wildcard, a second source or a directive.
fn is_source(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~%:/".contains(&byte))
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}
