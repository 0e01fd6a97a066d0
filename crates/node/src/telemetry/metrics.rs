//! The metrics of a node, for Prometheus.
//!
//! Frequent events are counted in atomics, without a lock. Values that a shard or the log already tracks are sampled at each
//! scrape.

mod format;
mod histogram;
pub(super) mod process;
mod reasons;
mod samples;
#[cfg(test)]
mod tests;

use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{SystemTime, UNIX_EPOCH};

use conclave_accounts::features::push::PushOutcome;
use conclave_raft::LogStats;
use prometheus_client::encoding::{EncodeMetric, MetricEncoder, text};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};
use rustix::fs::{StatVfs, statvfs};

pub use format::Format;
pub use histogram::{Histogram, Totals};
pub use reasons::{QuestionEnd, Reasons, Refused, SessionEnd, TurnedAway};
pub use samples::ShardFigures;

use crate::locks::Locked;
use crate::telemetry::about::CertificateExpiry;
use crate::telemetry::alarms::Alarms;
use crate::telemetry::dependencies::{Dependency, Failures};
use crate::telemetry::push_services::PushServices;
use process::Process;
pub(crate) use process::cpu_time;
use samples::Samples;

pub type Counter = prometheus_client::metrics::counter::Counter<u64, AtomicU64>;

pub type Gauge = prometheus_client::metrics::gauge::Gauge;

/// The metrics of one node, one in each field. The method `registry` gives them their exported names.
#[derive(Debug, Default)]
pub struct Metrics {
    pub sessions: Gauge,
    pub rooms: Gauge,
    pub occupants: Gauge,
    pub frames_sent: Counter,
    pub frames_received: Counter,
    pub frame_bytes_sent: Counter,
    pub frame_bytes_received: Counter,
    pub stanzas_in: Counter,
    pub deliveries: Counter,
    pub commits: Counter,
    pub raft_rounds: Counter,
    pub barriers: Counter,
    pub journal_batches: Counter,
    pub commit_seconds: Histogram,
    pub delivery_seconds: Histogram,
    pub login_failures: Counter,
    pub peer_streams: Gauge,
    pub remote_sessions: Gauge,
    pub remote_gap_notices: Counter,
    pub remote_repairs: Counter,
    pub remote_repairs_incomplete: Counter,
    pub offline_copies: Counter,
    pub offline_copies_dropped: Counter,
    pub remote_ghosts: Counter,
    pub remote_removals: Counter,
    pub messages_dropped: Counter,
    pub reports: Counter,
    pub reports_skipped: Counter,
    pub verdicts_waived: Counter,
    pub unconfirmed_age_seconds: Gauge,
    pub alarms: Alarms,
    pub dependency_failures: Failures,
    pub push_services: Mutex<PushServices>,
    pub refused: Reasons<Refused>,
    pub turned_away: Reasons<TurnedAway>,
    pub sessions_ended: Reasons<SessionEnd>,
    pub backend_questions: Reasons<QuestionEnd>,
    pub backend_seconds: Histogram,
    build: Build,
    started: StartTime,
    samples: Arc<Samples>,
}

impl Metrics {
    pub fn new() -> Metrics {
        Metrics::default()
    }

    /// Adds a function that returns statistics of shards. It is called at each scrape, and must not block.
    pub fn register_shards(&self, sample: Box<dyn Fn() -> Vec<ShardFigures> + Send + Sync>) {
        self.samples.shards.locked().push(sample);
    }

    /// Sets the function that returns the statistics of the Raft log. It is called at each scrape.
    pub fn register_log(&self, sample: Box<dyn Fn() -> LogStats + Send + Sync>) {
        *self.samples.raft_log.locked() = Some(sample);
    }

    pub fn count_refused(&self, by_home: conclave_cluster::home::RefusalCounts) {
        let conclave_cluster::home::RefusalCounts {
            full,
            pace,
            size,
            disk,
            budget,
            unsaved,
            dropped,
            no_verdict,
            waived,
            skipped_reports,
            seats,
        } = by_home;
        self.messages_dropped.inc_by(dropped);
        self.reports_skipped.inc_by(skipped_reports);
        self.verdicts_waived.inc_by(waived);
        self.remote_gap_notices.inc_by(seats.removals);
        self.remote_repairs.inc_by(seats.repairs);
        self.remote_repairs_incomplete.inc_by(seats.incomplete_repairs);
        for (why, number) in [
            (Refused::Full, full),
            (Refused::Pace, pace),
            (Refused::Size, size),
            (Refused::Disk, disk),
            (Refused::Budget, budget),
            (Refused::Unsaved, unsaved),
            (Refused::NoVerdict, no_verdict),
        ] {
            self.refused.count_all(why, number);
        }
    }

    pub fn count_pushes(&self, outcomes: Vec<PushOutcome>) {
        for outcome in outcomes {
            let has_failed = outcome.has_failed;
            self.push_services.locked().note(outcome);
            if has_failed {
                self.dependency_failures.note(Dependency::Push);
            }
        }
    }

    /// Sets the name of the cluster, once the node knows it. Later calls are ignored, because a node never changes its cluster.
    pub fn register_cluster(&self, name: &str) {
        let _ = self.build.0.set(name.to_owned());
    }

    /// Adds gauges for the disk that holds the data directory `dir`. They are sampled at each scrape.
    pub fn register_directory(&self, dir: PathBuf) {
        let disk = |dir: PathBuf, bytes: fn(StatVfs) -> u64| move || statvfs(&dir).ok().map(bytes);
        let free = disk(dir.clone(), |disk| disk.f_bavail.saturating_mul(disk.f_frsize));
        let size = disk(dir, |disk| disk.f_blocks.saturating_mul(disk.f_frsize));
        self.register_bytes("disk_free", "Bytes available to this node on the disk of its data directory", free);
        self.register_bytes("disk_size", "Size of the disk of the data directory", size);
    }

    /// Adds a gauge without a unit. `sample` is called at each scrape, and must not block.
    pub fn register_count(
        &self,
        name: &'static str,
        help: &'static str,
        sample: impl Fn() -> Option<u64> + Send + Sync + 'static,
    ) {
        self.samples.add_gauge(name, help, None, Box::new(sample));
    }

    /// Adds a gauge in bytes. `sample` is called at each scrape, and must not block.
    pub fn register_bytes(
        &self,
        name: &'static str,
        help: &'static str,
        sample: impl Fn() -> Option<u64> + Send + Sync + 'static,
    ) {
        self.samples.add_gauge(name, help, Some(Unit::Bytes), Box::new(sample));
    }

    /// Adds a gauge in seconds. `sample` is called at each scrape, and must not block.
    pub fn register_seconds(
        &self,
        name: &'static str,
        help: &'static str,
        sample: impl Fn() -> Option<u64> + Send + Sync + 'static,
    ) {
        self.samples.add_gauge(name, help, Some(Unit::Seconds), Box::new(sample));
    }

    /// Sets the function that returns the expiry time of the certificate currently served to clients.
    pub fn register_certificate(&self, expiry: impl Fn() -> Option<CertificateExpiry> + Clone + Send + Sync + 'static) {
        let help = "How long before the expiry of the certificate the warnings begin";
        let current = expiry.clone();
        let warn_before = move || Some(current()?.warn_before.as_secs());
        self.register_seconds("certificate_warning", help, warn_before);

        let help = "Expiry time of the certificate served to clients, in seconds since the Unix epoch";
        let end = move || Some(expiry()?.end.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()));
        self.register_seconds("certificate_expiry_timestamp", help, end);
    }

    pub fn text_in(&self, format: Format) -> String {
        format.convert(self.text())
    }

    /// Renders all metrics in the OpenMetrics text format.
    fn text(&self) -> String {
        // The process metrics need a separate registry, because their names lack the prefix `conclave`.
        let mut of_process = Registry::default();
        of_process.register_collector(Box::new(Process));
        let mut text = String::new();
        let encoded = text::encode_registry(&mut text, &self.registry())
            .and_then(|()| text::encode_registry(&mut text, &of_process))
            .and_then(|()| text::encode_eof(&mut text));
        match encoded {
            Ok(()) => text,
            // Writing to a string cannot fail. Should a metric fail to encode, serve an empty document.
            Err(fmt::Error) => "# EOF\n".to_owned(),
        }
    }

    /// Builds the registry that gives each metric its name and help text. Metrics are exported in the order listed here.
    fn registry(&self) -> Registry {
        let mut registry = Registry::with_prefix("conclave");
        registry.register("build", "The version of the program, and the cluster of this node", self.build.clone());
        registry.register("alarm", "1 while an alarm of this node is raised, otherwise 0", self.alarms.clone());
        let help = "Failed requests to, and failed probes of, something that this node depends on";
        registry.register("dependency_failures", help, self.dependency_failures.clone());
        let (started, help) = (ConstGauge::new(self.started.0), "Start time of this node, in seconds since the Unix epoch");
        registry.register_with_unit("node_started_timestamp", help, Unit::Seconds, started);
        for (name, help, gauge) in [
            ("sessions", "Bound sessions connected to this node", &self.sessions),
            ("rooms", "Rooms whose home is this node", &self.rooms),
            ("occupants", "Occupants of the rooms whose home is this node, including detached ones", &self.occupants),
            (
                "gateway_streams",
                "Streams on which this node writes to the host, to components and to other servers",
                &self.peer_streams,
            ),
            ("remote_sessions", "Remote addresses and domains that have a session at this node", &self.remote_sessions),
        ] {
            registry.register(name, help, gauge.clone());
        }

        for (name, help, counter) in [
            ("frames_sent", "Frames sent to other nodes", &self.frames_sent),
            ("frames_received", "Frames received from other nodes", &self.frames_received),
            ("stanzas_in", "Stanzas received from the clients of this node", &self.stanzas_in),
            ("deliveries", "Stanzas queued for the sessions of this node", &self.deliveries),
            ("commits", "Entries that this node proposed and that were committed", &self.commits),
            ("raft_rounds", "Batches of entries that the homes on this node submitted to Raft", &self.raft_rounds),
            ("barriers", "Read barriers that the homes on this node began, to prove that they still lead", &self.barriers),
            ("journal_batches", "Batches of the session journal sent to a standby", &self.journal_batches),
            ("login_failures", "Logins with a wrong password or an unknown account", &self.login_failures),
            (
                "remote_gap_notices",
                "Seats in remote rooms that local sessions lost because of a possible gap (status 333)",
                &self.remote_gap_notices,
            ),
            ("remote_repairs", "Repairs of seats in remote rooms that began after a possible gap", &self.remote_repairs),
            (
                "remote_repairs_incomplete",
                "Repairs after which the user was told that messages may be missing",
                &self.remote_repairs_incomplete,
            ),
            ("offline_copies", "Copies of messages that rooms sent to absent members at other servers", &self.offline_copies),
            (
                "offline_copies_dropped",
                "Copies for absent members that were dropped, because too many waited",
                &self.offline_copies_dropped,
            ),
            ("remote_ghosts", "Remote sessions that ended because their server no longer had them", &self.remote_ghosts),
            ("remote_removals", "Seats that remote occupants lost with their session (status 333)", &self.remote_removals),
            (
                "messages_dropped",
                "Messages of non-contacts that were dropped, because an error would tell who is offline",
                &self.messages_dropped,
            ),
            ("reports", "Valid reports of spam", &self.reports),
            ("reports_skipped", "Reports of spam that were malformed or repeated, or missed a receiver", &self.reports_skipped),
            ("verdicts_waived", "Guarded messages that were allowed because the backend failed", &self.verdicts_waived),
        ] {
            registry.register(name, help, counter.clone());
        }
        for (name, help, counter) in [
            ("frame_sent", "Bytes of the frames sent to other nodes", &self.frame_bytes_sent),
            ("frame_received", "Bytes of the frames received from other nodes", &self.frame_bytes_received),
        ] {
            registry.register_with_unit(name, help, Unit::Bytes, counter.clone());
        }

        for (name, help, histogram) in [
            ("commit", "Latency from proposing an entry to applying it, at the shard's home", &self.commit_seconds),
            (
                "delivery",
                "Latency from an entry's timestamp, by its home's clock, until its stanzas are queued for this node's sessions",
                &self.delivery_seconds,
            ),
        ] {
            registry.register_with_unit(name, help, Unit::Seconds, histogram.clone());
        }

        let help = "Age of the oldest stanza that this node has written to a peer, and that the peer has not confirmed";
        registry.register_with_unit("gateway_unconfirmed_age", help, Unit::Seconds, self.unconfirmed_age_seconds.clone());
        let help = "Valid stanzas refused because of a limit, a full queue or an unavailable home";
        registry.register("refused", help, self.refused.clone());
        let help = "Connections closed before the client logged in";
        registry.register("turned_away", help, self.turned_away.clone());
        registry.register("sessions_ended", "Sessions of this node that ended", self.sessions_ended.clone());

        registry.register(
            "backend_questions",
            "Questions of this node to the backend that ended",
            self.backend_questions.clone(),
        );
        let help = "Latency from asking the backend until its answer or the failure";
        registry.register_with_unit("backend", help, Unit::Seconds, self.backend_seconds.clone());

        registry.register_collector(Box::new(self.samples.clone()));
        registry
    }
}

/// When the metrics were created, in seconds since 1970.
#[derive(Debug)]
struct StartTime(i64);

impl Default for StartTime {
    fn default() -> StartTime {
        StartTime(SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs() as i64))
    }
}

/// The metric `build`. The field is the value of its `cluster` label, which is empty until the node knows its cluster's name.
#[derive(Clone, Default, Debug)]
struct Build(Arc<OnceLock<String>>);

impl EncodeMetric for Build {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let cluster = self.0.get().map_or("", String::as_str);
        encoder.encode_info(&[("version", env!("CARGO_PKG_VERSION")), ("cluster", cluster)])
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Info
    }
}
