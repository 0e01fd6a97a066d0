//! Certificates from an ACME CA (RFC 8555). Meta has the state and the schedule. Its leader orders, and every node answers the
//! CA's challenges.

mod attempt;
mod ca;
mod challenges;
mod error;
mod leader;
mod record;

use std::net::IpAddr;
use std::sync::Arc;

use conclave_cluster::meta::{AcmeTarget, ServiceSettings};
use conclave_config::Settings;
use conclave_node::{Node, tasks, ticks, vital};
use conclave_streams::tls::{Renewal, Tls};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::admin::operations::certificate::CertificateStatus;
use crate::http::listener;
use crate::run::StartError;
use crate::run::health::Health;
use crate::upload_host::https_host;
use challenges::Challenges;

pub(crate) use ca::Ca;
pub(crate) use record::Record;

/// The certificate with which a node starts, before it has meta; `None` for a node without TLS.
pub(crate) fn initial_certificate(settings: &Settings) -> Result<Option<Renewal>, StartError> {
    let domain = settings.domain.as_str();
    let renewal = match (&settings.certificate, &settings.acme_directory) {
        (Some(files), _) => Renewal::begin(files, domain),
        (None, Some(_)) => {
            // The name differs from every domain, which tells this certificate from the real one.
            let pair = rcgen::generate_simple_self_signed(["self-signed.invalid".to_owned()]);
            let pair = pair.map_err(|cause| StartError::Acme(format!("cannot create a self-signed certificate: {cause}")))?;
            Renewal::provisional(&pair.cert.pem(), &pair.signing_key.serialize_pem(), domain)
        }
        (None, None) => return Ok(None),
    };
    renewal.map(Some).map_err(StartError::Tls)
}

/// Answers challenges, and orders whenever this node leads meta. Both go on while the node is drained.
pub(crate) fn start(node: &Arc<Node>, ca: Ca, listeners: Vec<TcpListener>) {
    let challenges = Arc::new(Challenges::new(node.cluster.clone()));
    for socket in listeners {
        tasks::spawn(listener::serve_public(socket, challenges.clone(), node.ended.clone()));
    }

    let node = node.clone();
    vital::spawn("the ACME client", async move {
        node.ended.run_until_cancelled(leader::follow(&node, &ca)).await;
    });
}

/// Returns when the node has a certificate for clients, or will admit none anyway.
pub(crate) async fn await_certificate(node: &Node, mut tls: watch::Receiver<Tls>, health: &Health) {
    let mut meta = node.cluster.meta();
    while node.settings.certificate.is_none() && !tls.borrow_and_update().is_for(node.settings.domain.as_str()) {
        health.waits(waits_for(node).unwrap_or_else(|| "for its certificate to load".to_owned()));

        tokio::select! {
            Ok(()) = tls.changed() => {}
            Ok(()) = meta.changed() => {}
            () = node.shutdown.cancelled() => return,
            _ = node.cluster.failed() => return,
        }
    }
}

/// Says why the node admits no clients, if it has no certificate files and the cluster has no certificate yet.
pub(crate) fn waits_for(node: &Node) -> Option<String> {
    node.settings.acme_directory.as_ref().filter(|_| node.settings.certificate.is_none())?;
    let status = match CertificateStatus::of(node) {
        Ok(status) if status.expires_at.is_some() => return None,
        Ok(status) => status,
        Err(why) => return Some(format!("for its first certificate; {why}")),
    };

    let failure = status.failure().map(|failure| format!("; {failure}")).unwrap_or_default();
    Some(format!("for its first certificate from {}{failure}", status.directory))
}

/// The CA and the names that the settings call for.
pub(crate) fn target(settings: &Settings, service: &ServiceSettings) -> AcmeTarget {
    let mut hosts = vec![settings.domain.to_string(), settings.service_domain.to_string()];
    if !settings.websocket.is_behind_proxy {
        let urls = ["web_url", "files_url"].into_iter().filter_map(|key| service.get(key));
        hosts.extend(urls.filter_map(|url| https_host(url)).filter(|host| host.parse::<IpAddr>().is_err()));
    }

    // The CA's refusal of an invalid name says more than we could.
    let names = hosts.into_iter().map(|host| idna::domain_to_ascii(host.trim_end_matches('.')).unwrap_or(host));
    AcmeTarget { directory: settings.acme_directory.clone().unwrap_or_default(), names: names.collect() }
}

/// The cluster's time, in seconds since 1970.
pub(crate) fn now() -> u64 {
    ticks::wall_clock().0 / 1000
}
