//! Tells the service manager the state of the node (sd_notify of systemd). Without a manager this does nothing.

use std::time::Duration;

use sd_notify::NotifyState;
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::warn;

use crate::health::Stage;

/// After this time a node that listens counts as started, even if it does not serve yet. A node alone serves sooner, so that the
/// next command of a script can ask it for something. A node that waits for others must not block the script that is about to
/// start them.
const READY_AFTER: Duration = Duration::from_secs(3);

/// Tells the manager that the node has started, and what it waits for if it does not serve yet.
pub async fn follow(mut stage: watch::Receiver<Stage>) {
    if stage.wait_for(|stage| *stage != Stage::Opens).await.is_err() {
        return;
    }
    let mut waits = match timeout(READY_AFTER, stage.wait_for(|stage| *stage == Stage::Serves)).await {
        Ok(Ok(_)) => false,
        // The start has failed.
        Ok(Err(_)) => return,
        Err(_) => true,
    };
    tell(&[NotifyState::Ready]);
    while waits {
        let now = stage.borrow_and_update().clone();
        match &now {
            Stage::Waits(why) => tell(&[NotifyState::Status(&format!("waits {why}"))]),
            Stage::Opens | Stage::Serves => tell(&[NotifyState::Status("serves")]),
        }
        waits = now != Stage::Serves && stage.changed().await.is_ok();
    }
}

/// Tells the manager that the node is stopping.
pub fn stopping() {
    tell(&[NotifyState::Stopping]);
}

fn tell(state: &[NotifyState<'_>]) {
    if let Err(cause) = sd_notify::notify(state) {
        warn!("cannot notify the service manager: {cause}; check NOTIFY_SOCKET");
    }
}
