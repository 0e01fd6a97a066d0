//! Applies the entries of the meta log, and publishes the result.

use std::sync::Arc;

use bytes::Bytes;
use conclave_meta::{Meta, StoredMeta, wire as codec};
use conclave_raft::{Applied, Pair, Step};
use tokio::sync::watch;

/// The values that the task publishes. `applied` counts the log entries applied to `meta`. The task updates `meta` first, so
/// `applied` is never ahead of it.
#[derive(Default)]
pub(super) struct Published {
    pub meta: watch::Sender<Arc<Meta>>,
    pub applied: watch::Sender<u64>,
}

/// Runs until the group is stopped. `Err` names the log entry or stored state that this version cannot read. The node must then
/// stop, because its copy of meta would diverge from the others.
pub(super) async fn run(mut steps: Applied, published: Published) -> Result<(), String> {
    let mut apply = Apply { meta: StoredMeta::default(), count: 0 };
    while let Some(step) = steps.next().await {
        apply.take(step).await?;
        // Also apply everything else that Raft has already queued, so that meta is published once for the whole batch.
        while let Some(step) = steps.try_next() {
            apply.take(step).await?;
        }
        apply.publish(&published);
    }
    Ok(())
}

struct Apply {
    meta: StoredMeta,
    count: u64,
}

impl Apply {
    async fn take(&mut self, step: Step) -> Result<(), String> {
        match step {
            Step::State { index, pairs } => {
                let read = crate::vital::compute(move || Meta::read(&pairs).map(StoredMeta::of)).await;
                self.meta = read.map_err(|cause| format!("cannot read the stored state of meta: {cause}"))?;
                self.count = index.map_or(0, |index| index + 1);
            }
            Step::Entry { index, proposal } => {
                if let Some(bytes) = proposal {
                    let changes = codec::decode_entry(&bytes);
                    let changes = changes.map_err(|cause| format!("cannot read entry {index} of the meta log: {cause}"))?;
                    changes.iter().for_each(|change| self.meta.apply(change));
                }
                self.count = index + 1;
            }
            Step::Changes(answer) => {
                answer.give(self.meta.changes().into_iter().map(|(key, value)| (key.into(), value.map(Bytes::from))).collect());
            }
            Step::Freeze(answer) => {
                let meta = self.meta.meta().clone();
                let pair = |(key, value)| -> Pair { (Bytes::from(key), Bytes::from(value)) };
                // The records are encoded lazily, when the receiver iterates over them.
                answer.give(Box::new(std::iter::once_with(move || meta.records()).flatten().map(pair)));
            }
        }
        Ok(())
    }

    fn publish(&self, published: &Published) {
        if *published.applied.borrow() != self.count {
            published.meta.send_replace(Arc::new(self.meta.meta().clone()));
            published.applied.send_replace(self.count);
        }
    }
}
