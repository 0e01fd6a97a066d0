//! Operations on one node: its status, its certificate and its log level.

use std::time::Duration;

use clap::Args;
use conclave_config::{Addresses, Settings};
use conclave_node::tasks;
use conclave_node::telemetry::logging;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::info;

use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Obeyed, Operation, Query};
use crate::args::{log_directives, within_a_week};

/// The timeout for reloading the certificate, in case the disk hangs.
const LOOK_MAX: Duration = Duration::from_secs(10);

/// The status of a running node.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct NodeStatus {
    pub pid: u32,
    /// The domain of the accounts.
    pub domain: String,
    /// The domain of the rooms.
    pub service_domain: String,
    /// Where the node listens.
    pub addresses: Addresses,
}

#[derive(Serialize, Deserialize)]
pub struct GetStatus {}

impl Query for GetStatus {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<NodeStatus> {
        let node = context.node();
        Ok(NodeStatus {
            pid: std::process::id(),
            domain: node.settings.domain.to_string(),
            service_domain: node.settings.service_domain.to_string(),
            addresses: node.addresses.clone(),
        })
    }
}

/// Reloads the TLS certificate that the node shows to clients.
#[derive(Serialize, Deserialize)]
pub struct Reload {}

impl Operation for Reload {
    fn audit(&self) -> Audit {
        // It changes only the running process.
        Audit::Never
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        let Some(look_again) = &context.node().look_again else {
            return Err(AdminError::unavailable("this node has no certificate; set `certificate` and `key`, then restart it"));
        };
        let (answer, outcome) = oneshot::channel();
        let looked = async {
            look_again.send(answer).await.ok()?;
            outcome.await.ok()
        };
        match timeout(LOOK_MAX, looked).await {
            Ok(Some(reloaded)) => reloaded.map(|text| Obeyed { text }).map_err(AdminError::unavailable),
            Ok(None) => Err(AdminError::unavailable("this node is starting or shutting down; retry")),
            Err(_) => {
                Err(AdminError::unavailable(format!("timed out after {} s reading the certificate files", LOOK_MAX.as_secs())))
            }
        }
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[group(skip)]
pub struct SetLogLevel {
    /// off, error, warn, info, debug or trace, or a comma-separated list of levels by target, as in the setting `log`.
    /// Libraries log at debug and trace only if they are named, as in debug,h2=debug
    #[arg(value_name = "LEVEL", value_parser = log_directives)]
    pub level: String,
    /// Reset to the configured level after this duration, such as 90s, 10m or 2h
    #[arg(long = "for", value_name = "TIME", value_parser = within_a_week)]
    pub seconds: Option<u64>,
}

impl Operation for SetLogLevel {
    fn audit(&self) -> Audit {
        // It changes only the running process.
        Audit::Never
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        self.apply(&context.node().settings, &context.node().ended)
    }
}

impl SetLogLevel {
    /// Also works in a node that still waits for its cluster.
    pub(crate) fn apply(self, settings: &Settings, ended: &CancellationToken) -> AdminResult<Obeyed> {
        let SetLogLevel { level, seconds } = self;
        let change = logging::change(&level).map_err(AdminError::invalid)?;
        let usual = settings.log.clone();
        let text = match seconds {
            Some(seconds) => {
                let (ended, settled) = (ended.clone(), usual.clone());
                tasks::spawn(ended.run_until_cancelled_owned(async move {
                    sleep(Duration::from_secs(seconds)).await;
                    if logging::change_back(change, &settled) {
                        info!(name: "log_changed", "log level reset to {settled}, as configured");
                    }
                }));
                format!("log level set to {level}; it resets to {usual} in {}", words(seconds))
            }
            None => format!("log level set to {level}; it resets to {usual} at the next restart"),
        };
        info!(name: "log_changed", "{text}");
        Ok(Obeyed { text })
    }
}

/// Formats a duration in hours, minutes or seconds. Uses the largest unit that gives a whole number.
fn words(seconds: u64) -> String {
    match seconds {
        seconds if seconds % 3600 == 0 => format!("{} h", seconds / 3600),
        seconds if seconds % 60 == 0 => format!("{} min", seconds / 60),
        seconds => format!("{seconds} s"),
    }
}
