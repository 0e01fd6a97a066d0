//! Carries batches of envelopes, and requests for pushes, from the homes on this node to the homes of their receivers.

use std::sync::{Arc, Weak};
use std::time::Duration;

use conclave_accounts::remote;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::pairs::UnconfirmedAmong;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::home::JobResult;
use futures_util::future::join_all;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::edge::hub::Hub;
use crate::shards::shard_task::{Dispatch, Replicas};
use crate::tasks;

/// How long a backup waits for the outboxes. It allows for several failovers.
const FLUSH_MAX: Duration = Duration::from_secs(30);
const FLUSH_POLL: Duration = Duration::from_millis(50);

pub async fn carry(hub: Weak<Hub>, replicas: Arc<Replicas>, mut batches: mpsc::UnboundedReceiver<Dispatch>) {
    while let Some(Dispatch { from, to, batch }) = batches.recv().await {
        let Some(hub) = hub.upgrade() else { return };
        if matches!(*batch, RequestKind::Push(_)) {
            drop(hub.ask_own(to, *batch));
            continue;
        }
        let shard = if to == remote::LANE { hub.shard_of(&hub.service_domain) } else { to };
        let (answer, replicas) = (hub.ask_own(shard, *batch), replicas.clone());
        tasks::spawn(async move {
            let heard = if let Ok(Some(HomeReply::Heard(number))) = answer.await { Some(number) } else { None };
            replicas.job_finished(from, JobResult::Envelopes { to, heard });
        });
    }
}

/// Waits until the receivers have logged all envelopes that exist now. A backup copies one shard after the other. Without this
/// wait, it could copy the receiver before an envelope arrives, and the sender after it has dropped that envelope.
pub async fn flush(hub: &Hub) -> Result<(), String> {
    let flushes = hub
        .shards()
        .map(|shard| async move { timeout(FLUSH_MAX, flush_shard(hub, shard)).await.is_ok_and(|is_flushed| is_flushed) });
    match join_all(flushes).await.iter().position(|is_flushed| !is_flushed) {
        None => Ok(()),
        Some(shard) => Err(format!(
            "shard {shard} has no leader, or cannot deliver its direct messages. Start the missing nodes and retry; if a majority is \
             permanently lost, use `conclave backup salvage`"
        )),
    }
}

async fn flush_shard(hub: &Hub, shard: u16) -> bool {
    let mut awaited = Vec::new();
    while let Some(unconfirmed) = hub.ask_home(shard, UnconfirmedAmong(awaited)).await {
        if unconfirmed.is_empty() {
            return true;
        }
        awaited = unconfirmed;
        sleep(FLUSH_POLL).await;
    }
    false
}
