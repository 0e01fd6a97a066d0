//! Takes this node's rows of the audit trail to meta. They go in batches, because meta decides one request at a time.

mod queue;
mod text;

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{Actor, ActorKind, AuditOutcome, AuditRow, MetaRequest};
use conclave_xmpp::Feature;
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

pub(super) use queue::AuditQueue;
pub use text::AuditText;

use super::{ASK_MAX, Cluster, Inner, requests};
use crate::telemetry::logging::escaped;
use crate::{seed, ticks};

/// The pause after a batch, so that a script costs meta one entry in this time.
const BATCH_PAUSE: Duration = Duration::from_secs(1);

/// How long a request waits for the queued rows. This outlasts a failover, yet lets an admin act while meta has no majority.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// How long a stopping node waits for them. Its peers may be stopping too.
const STOP_WAIT_MAX: Duration = Duration::from_millis(500);

/// An action whose outcome has yet to be recorded.
#[must_use]
pub struct AuditedAction<'a> {
    inner: &'a Inner,
    row: AuditRow,
}

impl AuditedAction<'_> {
    /// Counts a command's row against the limit of batches.
    pub fn in_batch(mut self) -> Self {
        if self.row.kind == ActorKind::Command && self.inner.meta().has(Feature::Effects) {
            self.row.kind = ActorKind::Batch;
        }
        self
    }

    /// Replaces the row's texts by what is known after the action.
    pub fn described_as(mut self, text: AuditText<'_>) -> Self {
        self.row.action = escaped(&text.action());
        self.row.arguments = escaped(text.arguments);
        self.row = self.row.truncated();
        self
    }

    /// An action that has changed nothing leaves no row. Only an admin's is stored by then.
    pub fn finish(self, mut outcome: AuditOutcome) {
        let is_unchanged = outcome == AuditOutcome::Unchanged;
        if is_unchanged && self.row.kind != ActorKind::Admin {
            return;
        }

        if is_unchanged && !self.inner.meta().has(Feature::Effects) {
            outcome = AuditOutcome::Done { link: None };
        }
        self.inner.audit_queue.send_modify(|queue| queue.finish(AuditRow { outcome, ..self.row }));
    }
}

impl Cluster {
    /// Call this before an action. It stores an admin's row first, so that no crash hides the action.
    pub async fn audit(&self, actor: &Actor, text: AuditText<'_>) -> AuditedAction<'_> {
        let action = self.audit_afterwards(actor, text);
        if action.row.kind == ActorKind::Admin {
            self.0.audit_queue.send_modify(|queue| queue.begin(action.row.clone()));
            self.flush_audit_rows().await;
        }
        action
    }

    /// Like `audit`, for an action that has ended. It does not wait for meta.
    pub fn audit_afterwards(&self, actor: &Actor, text: AuditText<'_>) -> AuditedAction<'_> {
        let row = new_row(self.0.node, actor.into(), actor.to_string(), "", "");
        AuditedAction { inner: &self.0, row }.described_as(text)
    }

    /// Waits briefly until this node's replica has the rows that are queued here. After a timeout they stay queued.
    pub async fn flush_audit_rows(&self) {
        _ = timeout(WAIT_MAX, flush(&self.0)).await;
    }
}

pub(super) async fn flush_before_stop(inner: &Inner) {
    if timeout(STOP_WAIT_MAX, flush(inner)).await.is_err() {
        let rows = inner.audit_queue.borrow().unstored();
        warn!(name: "audit_rows_dropped", rows, "this node stops before meta has confirmed its last rows of the audit trail");
    }
}

async fn flush(inner: &Inner) {
    let mut position = 0;
    inner.audit_queue.send_modify(|queue| position = queue.request_flush());
    _ = inner.audit_queue.subscribe().wait_for(|queue| queue.has_stored(position)).await;
}

pub(super) async fn send_batches(inner: Arc<Inner>) {
    let mut changes = inner.audit_queue.subscribe();
    while changes.wait_for(|queue| queue.unstored() > 0).await.is_ok() {
        let batch = inner.audit_queue.borrow().next_batch();
        let count = batch.len();

        match requests::ask(&inner, &MetaRequest::AddAuditRows(batch), ASK_MAX).await {
            Ok(_) => {
                inner.audit_queue.send_modify(|queue| queue.confirm(count, |kind, rows| report_drops(inner.node, kind, rows)));
                _ = timeout(BATCH_PAUSE, changes.wait_for(AuditQueue::is_urgent)).await;
            }
            Err(error) => {
                debug!("cannot store {count} rows of the audit trail: {error}; will retry");
                sleep(BATCH_PAUSE).await;
            }
        }
    }
}

fn report_drops(node: u32, kind: ActorKind, rows: u64) -> AuditRow {
    warn!(name: "audit_rows_dropped", rows, "the audit trail lacks rows of this node, because its queue was full");

    let row = new_row(node, kind, format!("node {node}"), "drop_audit_rows", &format!("rows={rows}"));
    AuditRow { outcome: AuditOutcome::Done { link: None }, ..row }
}

fn new_row(node: u32, kind: ActorKind, actor: String, action: &str, arguments: &str) -> AuditRow {
    let random = seed::fresh();
    let row = AuditRow {
        nonce: u64::from_be_bytes(std::array::from_fn(|index| random[index])),
        time: ticks::wall_clock(),
        node,
        kind,
        actor,
        action: escaped(action),
        arguments: escaped(arguments),
        outcome: AuditOutcome::Unknown,
    };
    row.truncated()
}
