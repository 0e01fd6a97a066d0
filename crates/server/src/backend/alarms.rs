//! The alarms `backend_missing` and `backend_failing`.
//!
//! The node sends no probes: a backend could act on a made-up question, and its answer to anything else would prove little.

use std::future::pending;
use std::time::Duration;

use conclave_node::Node;
use conclave_node::locks::Locked;
use conclave_node::shards::home_terms::backend_settings_of;
use conclave_node::telemetry::alarms::Alarm;
use conclave_node::telemetry::dependencies::{self, Dependency};
use tokio::time::Instant;

use super::Backend;

pub(crate) const MISSING: &str = "rooms are guarded, but `backend_url` is not set: this node refuses the guarded requests of \
    the rooms whose home it is. Set `backend_url` and `backend_secret_file`, and restart it";

/// How many questions in a row must fail for the alarm. A restart of the backend may cost one or two.
const FAILURES_MIN: u32 = 3;

/// How long failures count without a further question. It ends the alarm of a node that has become quiet, after the alert is due.
const REMEMBERED_MAX: Duration = Duration::from_secs(300);

#[derive(Default)]
pub(super) struct Failures {
    in_a_row: u32,
    last_cause: String,
    last_time: Option<Instant>,
}

impl Failures {
    pub fn note(&mut self, cause: &str) {
        self.in_a_row = self.in_a_row.saturating_add(1);
        cause.clone_into(&mut self.last_cause);
        self.last_time = Some(Instant::now());
    }

    pub fn note_verdict(&mut self) {
        self.in_a_row = 0;
    }

    fn check(&self) -> Result<(), String> {
        if self.in_a_row >= FAILURES_MIN && self.last_time.is_some_and(|time| time.elapsed() < REMEMBERED_MAX) {
            return Err(format!("the last {} questions to the backend have failed: {}", self.in_a_row, self.last_cause));
        }
        Ok(())
    }
}

/// Keeps both alarms up to date. Never returns.
pub(crate) async fn watch(node: &Node, backend: Option<&Backend>) {
    match backend {
        Some(backend) => dependencies::watch(node.metrics.clone(), Dependency::Backend, |_| probe(backend)).await,
        None => watch_guards(node).await,
    }
}

async fn probe(backend: &Backend) -> Result<(), String> {
    backend.secrets.read().await?;
    backend.failures.locked().check()
}

async fn watch_guards(node: &Node) {
    let mut meta = node.cluster.meta();
    loop {
        let settings = backend_settings_of(meta.borrow_and_update().service());
        let is_needed = !settings.guarded_joins.is_empty() || !settings.guarded_messages.is_empty();
        node.metrics.alarms.set(Alarm::BackendMissing, is_needed.then(|| MISSING.to_owned()));

        if meta.changed().await.is_err() {
            return pending().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn three_failures_in_a_row_raise_the_alarm_until_a_verdict_or_a_long_silence() {
        let mut failures = Failures::default();
        failures.note("a");
        failures.note("b");
        assert_eq!(failures.check(), Ok(()));
        failures.note("c");
        assert!(failures.check().unwrap_err().ends_with(": c"));

        tokio::time::advance(REMEMBERED_MAX).await;
        assert_eq!(failures.check(), Ok(()));

        failures.note("d");
        assert!(failures.check().is_err());
        failures.note_verdict();
        assert_eq!(failures.check(), Ok(()));
    }
}
