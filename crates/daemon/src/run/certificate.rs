//! How a starting node gets its certificate for clients: from files, or by ACME.

use std::sync::Arc;

use conclave_config::Settings;
use conclave_node::{Node, tasks, vital};
use conclave_streams::tls::{Renewal, Tls};
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::StartError;
use super::health::Health;
use crate::acme::{Ca, leader};
use crate::admin::operations::certificate::waits_for;
use crate::http::challenges::ChallengeRoutes;
use crate::http::listener;

/// The certificate with which a node starts, before it has meta; `None` for a node without TLS.
pub fn initial(settings: &Settings) -> Result<Option<Renewal>, StartError> {
    let domain = settings.domain.as_str();
    let renewal = match (&settings.certificate, &settings.acme_directory) {
        (Some(files), _) => Renewal::begin(files, domain),
        (None, Some(_)) => {
            // The name differs from every domain, which tells this certificate from the real one.
            let pair = rcgen::generate_simple_self_signed(["self-signed.invalid".to_owned()]);
            let pair = pair.map_err(|cause| StartError::Setting(format!("cannot create a self-signed certificate: {cause}")))?;
            Renewal::provisional(&pair.cert.pem(), &pair.signing_key.serialize_pem(), domain)
        }
        (None, None) => return Ok(None),
    };
    renewal.map(Some).map_err(StartError::Tls)
}

/// Answers challenges, and orders whenever this node leads meta. Both go on while the node is drained.
pub(super) fn start_acme(node: &Arc<Node>, ca: Ca, listeners: Vec<TcpListener>) {
    let challenges = Arc::new(ChallengeRoutes::new(node.cluster.clone()));
    for socket in listeners {
        tasks::spawn(listener::serve_public(socket, challenges.clone(), node.ended.clone()));
    }

    let node = node.clone();
    vital::spawn("the ACME client", async move {
        node.ended.run_until_cancelled(leader::follow(&node, &ca)).await;
    });
}

/// Returns when the node has a certificate for clients, or will admit none anyway.
pub(super) async fn await_first(node: &Node, mut tls: watch::Receiver<Tls>, health: &Health) {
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
