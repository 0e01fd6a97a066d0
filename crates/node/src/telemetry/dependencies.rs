//! What a node depends on outside its cluster. Each dependency has a counter of failures and an alarm.
//!
//! A user can make a request fail on purpose, and a quiet node has no requests that could succeed. So a failed request only counts,
//! and brings the next probe forward. The node's own probes raise and clear the alarm.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::alarms::Alarm;
use super::metrics::{Counter, Metrics};

/// The shortest pause between two probes. It bounds the load that a stranger's failed requests put on a dependency.
const PAUSE_MIN: Duration = Duration::from_secs(5);

/// The pause between two probes while nothing fails.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// A failed probe is repeated after this pause, so that one broken connection raises no alarm.
const CONFIRM_AFTER: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Dependency {
    DataDirectory,
    Bucket,
    Ldap,
    Issuer,
    Push,
    Host,
    Dns,
    Certificate,
    Backend,
    Relay,
}

/// The values of the label `dependency`.
const LABELS: [(Dependency, &str); 10] = [
    (Dependency::DataDirectory, "data_directory"),
    (Dependency::Bucket, "bucket"),
    (Dependency::Ldap, "ldap"),
    (Dependency::Issuer, "issuer"),
    (Dependency::Push, "push"),
    (Dependency::Host, "host"),
    (Dependency::Dns, "dns"),
    (Dependency::Certificate, "certificate"),
    (Dependency::Backend, "backend"),
    (Dependency::Relay, "relay"),
];

/// Why a probe runs. A routine probe may leave out costly steps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Occasion {
    Routine,
    AfterFailure,
}

/// The failures of all dependencies. All clones share them.
#[derive(Clone, Default, Debug)]
pub struct Failures(Arc<[FailuresOfOne; LABELS.len()]>);

#[derive(Default, Debug)]
struct FailuresOfOne {
    count: Counter,
    noted: Notify,
}

impl Failures {
    /// Counts a failure, and asks for a probe.
    pub fn note(&self, dependency: Dependency) {
        let failures = self.of(dependency);
        failures.count.inc();
        failures.noted.notify_one();
    }

    fn of(&self, dependency: Dependency) -> &FailuresOfOne {
        &self.0[dependency as usize]
    }
}

impl EncodeMetric for Failures {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for (dependency, label) in LABELS {
            self.of(dependency).count.encode(encoder.encode_family(&[("dependency", label)])?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Counter
    }
}

/// Probes a dependency, and keeps its alarm up to date. The probe's error becomes the alarm's text. Never returns.
pub async fn watch<F>(metrics: Arc<Metrics>, dependency: Dependency, probe: impl Fn(Occasion) -> F)
where
    F: Future<Output = Result<(), String>>,
{
    let alarm = Alarm::Failing(dependency);
    let failures = metrics.dependency_failures.of(dependency);
    let mut occasion = Occasion::Routine;

    loop {
        let mut outcome = probe(occasion).await;
        if outcome.is_err() && !metrics.alarms.is_raised(alarm) {
            sleep(CONFIRM_AFTER).await;
            outcome = probe(Occasion::AfterFailure).await;
        }

        if outcome.is_err() {
            metrics.dependency_failures.note(dependency);
        }
        metrics.alarms.set(alarm, outcome.err());

        sleep(PAUSE_MIN).await;
        occasion = match timeout(PAUSE_MAX - PAUSE_MIN, failures.noted.notified()).await {
            Ok(()) => Occasion::AfterFailure,
            Err(_) => Occasion::Routine,
        };
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    /// Watches a bucket whose probes fail if `fails` accepts their number. Returns the count of probes, too.
    fn watched(fails: fn(u32) -> bool) -> (Arc<Metrics>, Arc<AtomicU32>) {
        let metrics = Arc::new(Metrics::new());
        let probes = Arc::new(AtomicU32::new(0));
        let counted = probes.clone();
        let probe = move |_| ready(if fails(counted.fetch_add(1, Ordering::Relaxed)) { Err("down".to_owned()) } else { Ok(()) });
        tokio::spawn(watch(metrics.clone(), Dependency::Bucket, probe));
        (metrics, probes)
    }

    #[tokio::test(start_paused = true)]
    async fn failed_requests_and_one_failed_probe_raise_no_alarm_and_cause_few_probes() {
        let (metrics, probes) = watched(|number| number == 3);

        for _ in 0..600 {
            metrics.dependency_failures.note(Dependency::Bucket);
            sleep(Duration::from_millis(100)).await;
            assert!(metrics.alarms.raised().is_empty());
        }

        assert_eq!(probes.load(Ordering::Relaxed), 13);
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_without_requests_raises_and_clears_the_alarm() {
        let (metrics, _) = watched(|number| (1..=2).contains(&number));

        sleep(PAUSE_MAX + 2 * CONFIRM_AFTER).await;
        assert_eq!(metrics.alarms.raised()["bucket_failing"], "down");

        sleep(PAUSE_MIN).await;
        assert!(metrics.alarms.raised().is_empty());
    }
}
