//! Reports the state of the node to the service manager (sd_notify of systemd). Without a manager this does nothing.

use std::time::Duration;

use sd_notify::NotifyState;
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::warn;

use crate::run::health::StartStage;

/// The longest time that a listening node delays its READY notification while it cannot serve yet.
///
/// A script may start nodes one by one, and wait for each READY. Without this limit it would hang, because the first node cannot
/// serve without its peers. A single-node cluster needs less time than this, so there READY means that it serves.
const READY_AFTER: Duration = Duration::from_secs(3);

/// Notifies the service manager that the node has started. If the node does not serve yet, also reports what it is waiting for.
pub async fn follow(mut stage: watch::Receiver<StartStage>) {
    if stage.wait_for(|stage| *stage != StartStage::Opens).await.is_err() {
        return;
    }
    let mut waits = match timeout(READY_AFTER, stage.wait_for(|stage| *stage == StartStage::Serves)).await {
        Ok(Ok(_)) => false,
        // The channel is closed, so the node has failed to start.
        Ok(Err(_)) => return,
        Err(_) => true,
    };
    tell(&[NotifyState::Ready]);
    while waits {
        let now = stage.borrow_and_update().clone();
        match &now {
            StartStage::Waits(why) => tell(&[NotifyState::Status(&format!("waits {why}"))]),
            StartStage::Opens | StartStage::Serves => tell(&[NotifyState::Status("serves")]),
        }
        waits = now != StartStage::Serves && stage.changed().await.is_ok();
    }
}

pub fn stopping() {
    tell(&[NotifyState::Stopping]);
}

fn tell(state: &[NotifyState<'_>]) {
    if let Err(cause) = sd_notify::notify(state) {
        warn!("cannot notify the service manager: {cause}; check NOTIFY_SOCKET");
    }
}
