//! The probe of each dependency. The certificate's is part of its renewal.

use std::future::ready;
use std::sync::Arc;

use conclave_node::Node;
use conclave_node::locks::Locked;
use conclave_node::node::directory_rounds;
use conclave_node::telemetry::dependencies::{Dependency, Occasion, watch};
use conclave_streams::peers::Transport;
use tokio::task::spawn_blocking;

use super::{data_directory, relays};
use crate::backend::{Backend, alarms};

/// Returns when the node ends.
pub(super) async fn watch_all(node: Arc<Node>, transport: Arc<Transport>, backend: Option<Backend>) {
    let metrics = || node.metrics.clone();
    let watching = async {
        tokio::join!(
            watch(metrics(), Dependency::DataDirectory, |occasion| probe_data_directory(node.clone(), occasion)),
            watch(metrics(), Dependency::Bucket, |occasion| node.transfers.files.probe_bucket(occasion)),
            watch(metrics(), Dependency::Ldap, |_| node.outside.probe_directory()),
            directory_rounds::watch(&node),
            watch(metrics(), Dependency::Issuer, |_| node.outside.probe_issuer()),
            watch(metrics(), Dependency::Push, |_| ready(node.metrics.push_services.locked().check())),
            watch(metrics(), Dependency::Host, |_| ready(transport.probe_host())),
            watch(metrics(), Dependency::Dns, |occasion| transport.probe_dns(occasion)),
            watch(metrics(), Dependency::Relay, |_| relays::probe_and_report(&node)),
            alarms::watch(&node, backend.as_ref()),
        )
    };
    node.ended.run_until_cancelled(watching).await;
}

/// Only the folder of the uploads needs a trial write. A failed write anywhere else ends the node.
async fn probe_data_directory(node: Arc<Node>, occasion: Occasion) -> Result<(), String> {
    let probe = move || {
        data_directory::check_top(&node.settings.dir)?;
        match occasion {
            Occasion::Routine => Ok(()),
            Occasion::AfterFailure => node.transfers.files.probe_directory(),
        }
    };
    spawn_blocking(probe).await.map_err(|cause| format!("cannot check the data directory: {cause}"))?
}
