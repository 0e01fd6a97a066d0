//! Admin requests to one node: change its log level, and reload its certificate.

use std::time::Duration;

use conclave_node::settings::Settings;
use conclave_node::{Node, logging};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::info;

use super::listener::unavailable;
use super::{Answer, Ask, Reason};

/// The timeout for reloading the certificate. A hung disk blocks the node's other work, too.
const LOOK_MAX: Duration = Duration::from_secs(10);

pub(super) async fn answer(ask: Ask, node: &Node) -> Answer {
    match ask {
        Ask::Reload => reload(node).await,
        Ask::Log { level, seconds } => log(level, seconds, &node.settings, &node.ended),
        _ => unavailable("not a log or reload request".to_owned()),
    }
}

async fn reload(node: &Node) -> Answer {
    let Some(look_again) = &node.look_again else {
        return unavailable("this node has no certificate; set `certificate` and `key`, then restart it".to_owned());
    };
    let (answer, outcome) = oneshot::channel();
    let looked = async {
        look_again.send(answer).await.ok()?;
        outcome.await.ok()
    };
    match timeout(LOOK_MAX, looked).await {
        Ok(Some(Ok(text))) => Answer::Obeyed { text },
        Ok(Some(Err(text))) => unavailable(text),
        Ok(None) => unavailable("this node is starting or shutting down; retry".to_owned()),
        Err(_) => unavailable(format!("timed out after {} s reading the certificate files", LOOK_MAX.as_secs())),
    }
}

pub(super) fn log(level: String, seconds: Option<u64>, settings: &Settings, ended: &CancellationToken) -> Answer {
    let change = match logging::change(&level) {
        Ok(change) => change,
        Err(text) => return Answer::Refused { reason: Reason::Invalid, text },
    };
    let usual = settings.log.clone();
    let text = match seconds {
        Some(seconds) => {
            let (ended, settled) = (ended.clone(), usual.clone());
            tokio::spawn(ended.run_until_cancelled_owned(async move {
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
    Answer::Obeyed { text }
}

/// A duration in the largest unit that divides it.
fn words(seconds: u64) -> String {
    match seconds {
        seconds if seconds % 3600 == 0 => format!("{} h", seconds / 3600),
        seconds if seconds % 60 == 0 => format!("{} min", seconds / 60),
        seconds => format!("{seconds} s"),
    }
}
