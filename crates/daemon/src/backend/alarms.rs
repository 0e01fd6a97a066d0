//! The alarms `backend_missing`, `backend_failing` and `guard_ignored`.
//!
//! Only real questions raise `backend_failing`, because a backend could act on a made-up one. A node that has no further question,
//! as after its homes have moved, ends the alarm by the request that asks nothing.

use std::future::pending;
use std::time::Duration;

use conclave_muc::BackendSettings;
use conclave_node::Node;
use conclave_node::locks::Locked;
use conclave_node::shards::home_settings::backend_settings_of;
use conclave_node::telemetry::alarms::Alarm;
use conclave_node::telemetry::dependencies::{self, Dependency};
use tokio::time::Instant;

use super::Backend;
use crate::admin::operations::settings::BACKEND_MISSING;

/// How many questions in a row must fail for the alarm. A restart of the backend may cost one or two.
const FAILURES_MIN: u32 = 3;

/// How long after the last failure a node waits for a real question, which proves more than a probe.
const QUIET_MIN: Duration = Duration::from_secs(20);

/// How long failures count without a further question. It ends the alarm if the backend refuses probes, after the alert is due.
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

    fn needs_probe(&self) -> bool {
        self.check().is_err() && self.last_time.is_some_and(|time| time.elapsed() >= QUIET_MIN)
    }

    fn check(&self) -> Result<(), String> {
        if self.in_a_row >= FAILURES_MIN && self.last_time.is_some_and(|time| time.elapsed() < REMEMBERED_MAX) {
            return Err(format!("the last {} questions to the backend have failed: {}", self.in_a_row, self.last_cause));
        }
        Ok(())
    }
}

/// Keeps the alarms up to date. Never returns.
pub(crate) async fn watch(node: &Node, backend: Option<&Backend>) {
    let watch_failures = async {
        if let Some(backend) = backend {
            dependencies::watch(node.metrics.clone(), Dependency::Backend, |_| probe(backend)).await;
        }
    };
    tokio::join!(watch_failures, watch_guards(node));
}

async fn probe(backend: &Backend) -> Result<(), String> {
    backend.secrets.read().await?;

    let needs_probe = backend.failures.locked().needs_probe();
    if needs_probe && backend.contact().await.is_ok() {
        backend.failures.locked().note_verdict();
    }

    backend.failures.locked().check()
}

async fn watch_guards(node: &Node) {
    let own = backend_settings_of(&node.settings.of_the_service());
    let mut meta = node.cluster.meta();
    loop {
        let cluster = backend_settings_of(meta.borrow_and_update().service());

        let is_missing = has_guards(&cluster) && node.settings.backend_url.is_none();
        node.metrics.alarms.set(Alarm::BackendMissing, is_missing.then(|| BACKEND_MISSING.to_owned()));
        node.metrics.alarms.set(Alarm::GuardIgnored, ignored_guard(&own, &cluster));

        if meta.changed().await.is_err() {
            return pending().await;
        }
    }
}

fn has_guards(settings: &BackendSettings) -> bool {
    !settings.guarded_joins.is_empty() || !settings.guarded_messages.is_empty()
}

/// Why rooms are open although the settings guard them. Such rooms work, so nothing else would tell the operator.
fn ignored_guard(own: &BackendSettings, cluster: &BackendSettings) -> Option<String> {
    let key = if !cluster.guarded_joins.includes(&own.guarded_joins) {
        "guarded_joins"
    } else if !cluster.guarded_messages.includes(&own.guarded_messages) {
        "guarded_messages"
    } else {
        return None;
    };
    Some(format!(
        "`{key}` in this node's settings names rooms that the cluster does not guard. Use `conclave settings set {key}`, or \
         remove it from the node's settings and restart the node"
    ))
}

#[cfg(test)]
mod tests {
    use conclave_muc::RoomPrefixes;

    use super::*;

    #[test]
    fn a_guard_that_is_not_in_force_raises_the_alarm() {
        let guarding = |text: &str| BackendSettings {
            guarded_messages: RoomPrefixes::from_stored(text.split_whitespace().map(str::to_owned).collect()),
            ..BackendSettings::default()
        };

        for (own, cluster) in [("", ""), ("", "live"), ("live-", "deal live"), ("live", "*")] {
            assert_eq!(ignored_guard(&guarding(own), &guarding(cluster)), None);
        }

        for (own, cluster) in [("live", ""), ("deal live", "live"), ("*", "live")] {
            let alarm = ignored_guard(&guarding(own), &guarding(cluster));
            assert!(alarm.is_some_and(|text| text.contains("settings set guarded_messages")), "{own:?} and {cluster:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn three_failures_in_a_row_raise_the_alarm_until_a_verdict_or_a_long_silence() {
        let mut failures = Failures::default();
        failures.note("a");
        failures.note("b");
        assert_eq!(failures.check(), Ok(()));
        failures.note("c");
        assert!(failures.check().unwrap_err().ends_with(": c"));

        assert!(!failures.needs_probe());
        tokio::time::advance(QUIET_MIN).await;
        assert!(failures.needs_probe());

        tokio::time::advance(REMEMBERED_MAX).await;
        assert_eq!(failures.check(), Ok(()));
        assert!(!failures.needs_probe());

        failures.note("d");
        assert!(failures.check().is_err());
        failures.note_verdict();
        assert_eq!(failures.check(), Ok(()));
    }
}
