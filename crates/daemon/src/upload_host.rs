//! Warns if the certificate does not cover the host of `files_url`. That is no alarm, because a proxy with a certificate of its own
//! may serve that host.

use std::sync::Arc;

use conclave_config::Settings;
use conclave_node::Node;
use conclave_streams::tls::Tls;
use hyper::Uri;
use tokio::sync::watch;
use tracing::warn;

pub(crate) const SETTING: &str = "files_url";

/// The warning for a node with these settings. `covers` says whether its certificate is valid for a host.
pub fn warning(settings: &Settings, files_url: &str, covers: impl Fn(&str) -> bool) -> Option<String> {
    // The cluster orders a certificate for that host, and reports a failure itself.
    if settings.acme_directory.is_some() {
        return None;
    }

    let is_served_here = !settings.websocket.is_behind_proxy && !settings.websocket.addresses.is_empty();
    let host = https_host(files_url).filter(|host| is_served_here && !covers(host))?;
    Some(format!(
        "the certificate is not valid for {host}, the host of `files_url`, so clients cannot upload or download; get one that \
         covers it, or set `websocket_behind_proxy` if a proxy terminates TLS"
    ))
}

/// The warning for a running node, if the setting were `files_url`.
pub(crate) fn warning_at(node: &Node, files_url: &str) -> Option<String> {
    warning(&node.settings, files_url, node.certificate_covers.as_deref()?)
}

pub(crate) fn present_warning(node: &Node) -> Option<String> {
    let files_url = node.cluster.meta().borrow().service().get(SETTING).cloned()?;
    warning_at(node, &files_url)
}

/// Logs the warning at the start, and whenever a new certificate or a new setting causes it.
pub(crate) async fn follow(node: Arc<Node>, mut tls: watch::Receiver<Tls>) {
    let mut meta = node.cluster.meta();
    let mut logged = None;
    loop {
        let warning = present_warning(&node);
        if let Some(text) = warning.as_ref().filter(|_| warning != logged) {
            warn!(name: "certificate_lacks_upload_host", "{text}");
        }
        logged = warning;

        tokio::select! {
            Ok(()) = meta.changed() => {}
            Ok(()) = tls.changed() => {}
            else => return,
        }
    }
}

pub(crate) fn https_host(url: &str) -> Option<String> {
    let url: Uri = url.parse().ok()?;
    let host = url.host().filter(|_| url.scheme_str() == Some("https"))?;
    // A certificate has an IPv6 address without the brackets.
    Some(host.trim_matches(['[', ']']).to_owned())
}
