//! The metrics of a node, for Prometheus.
//!
//! Frequent events are counted in atomics, without a lock. Values that a shard or the log already tracks are sampled at each
//! scrape.

mod format;
mod histogram;
mod process;
mod raft_log;
mod reasons;
mod sampled_gauges;
mod samples;
#[cfg(test)]
mod tests;

use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::{SystemTime, UNIX_EPOCH};

use conclave_raft::LogStats;
use prometheus_client::encoding::{EncodeMetric, MetricEncoder, text};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};

pub use format::Format;
pub use histogram::Histogram;
pub use reasons::{Reasons, Refused, SessionEnd, TurnedAway};
pub use samples::ShardFigures;

use crate::telemetry::alarms::Alarms;
use process::Process;
use raft_log::RaftLog;
use sampled_gauges::Asked;
use samples::Shards;

pub type Counter = prometheus_client::metrics::counter::Counter<u64, AtomicU64>;

pub type Gauge = prometheus_client::metrics::gauge::Gauge;

/// The metrics of one node. Each field is one metric; the functions `register_*` name them.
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
    pub commit_seconds: Histogram,
    pub delivery_seconds: Histogram,
    pub login_failures: Counter,
    pub alarms: Alarms,
    pub refused: Reasons<Refused>,
    pub turned_away: Reasons<TurnedAway>,
    pub sessions_ended: Reasons<SessionEnd>,
    registry: Registry,
    /// The metrics of the process, whose names do not begin with `conclave`.
    of_process: Registry,
    build: Build,
    asked: Asked,
    shards: Shards,
    raft_log: RaftLog,
}

impl Metrics {
    pub fn new() -> Metrics {
        let mut metrics = Metrics {
            sessions: Gauge::default(),
            rooms: Gauge::default(),
            occupants: Gauge::default(),
            frames_sent: Counter::default(),
            frames_received: Counter::default(),
            frame_bytes_sent: Counter::default(),
            frame_bytes_received: Counter::default(),
            stanzas_in: Counter::default(),
            deliveries: Counter::default(),
            commits: Counter::default(),
            commit_seconds: Histogram::default(),
            delivery_seconds: Histogram::default(),
            login_failures: Counter::default(),
            alarms: Alarms::default(),
            refused: Reasons::default(),
            turned_away: Reasons::default(),
            sessions_ended: Reasons::default(),
            registry: Registry::with_prefix("conclave"),
            of_process: Registry::default(),
            build: Build::default(),
            asked: Asked::default(),
            shards: Shards::default(),
            raft_log: RaftLog::default(),
        };
        metrics.register_gauges();
        metrics.register_counters();
        metrics.register_histograms();
        metrics.register_reasons();
        metrics.registry.register_collector(Box::new(metrics.asked.clone()));
        metrics.of_process.register_collector(Box::new(Process));
        metrics.registry.register_collector(Box::new(metrics.shards.clone()));
        metrics.registry.register_collector(Box::new(metrics.raft_log.clone()));
        metrics
    }

    /// Adds a function that gives the figures of shards. It is called at each scrape, and must not block.
    pub fn register_shards(&self, ask: Box<dyn Fn() -> Vec<ShardFigures> + Send + Sync>) {
        self.shards.ask(ask);
    }

    /// Sets the function that gives the figures of the Raft log. It is called at each scrape.
    pub fn register_log(&self, ask: Box<dyn Fn() -> LogStats + Send + Sync>) {
        self.raft_log.ask(ask);
    }

    pub fn count_refused(&self, by_home: conclave_cluster::home::RefusalCounts) {
        let conclave_cluster::home::RefusalCounts { full, pace, size, disk } = by_home;
        for (why, number) in [(Refused::Full, full), (Refused::Pace, pace), (Refused::Size, size), (Refused::Disk, disk)] {
            self.refused.count_all(why, number);
        }
    }

    /// Sets the name of the cluster, once the node knows it. Later calls are ignored, because a node never changes its cluster.
    pub fn register_cluster(&self, name: &str) {
        let _ = self.build.0.set(name.to_owned());
    }

    /// Sets the data directory, whose disk is measured at each scrape.
    pub fn register_directory(&self, dir: PathBuf) {
        self.asked.ask_disk(dir);
    }

    /// Adds a gauge in bytes. `ask` is called at each scrape, and must not block.
    pub fn register_bytes(&self, name: &'static str, help: &'static str, ask: impl Fn() -> Option<u64> + Send + Sync + 'static) {
        self.asked.ask(name, help, Some(Unit::Bytes), Box::new(ask));
    }

    /// Sets the function that returns the expiry time of the certificate currently served to clients.
    pub fn register_certificate(&self, end: impl Fn() -> Option<SystemTime> + Send + Sync + 'static) {
        let help = "Expiry time of the certificate served to clients, in seconds since the Unix epoch";
        let end = move || Some(end()?.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()));
        self.asked.ask("certificate_expiry_timestamp", help, Some(Unit::Seconds), Box::new(end));
    }

    /// Sets the function that gives the time of the last backup, in seconds since 1970.
    pub fn register_backup(&self, last: impl Fn() -> Option<u64> + Send + Sync + 'static) {
        let help = "Time of the cluster's last backup, in seconds since the Unix epoch";
        self.asked.ask("backup_timestamp", help, Some(Unit::Seconds), Box::new(last));
    }

    /// Sets the functions that return the cluster's feature level, and the highest level that all its nodes support.
    pub fn register_feature_levels(
        &self,
        is: impl Fn() -> Option<u64> + Send + Sync + 'static,
        possible: impl Fn() -> Option<u64> + Send + Sync + 'static,
    ) {
        self.asked.ask("feature_level", "The feature level of the cluster", None, Box::new(is));
        let help = "The feature level to which `conclave cluster upgrade` would raise the cluster";
        self.asked.ask("feature_level_possible", help, None, Box::new(possible));
    }

    pub fn text_in(&self, format: Format) -> String {
        match format {
            Format::OpenMetrics => self.text(),
            Format::Prometheus => format::prometheus(&self.text()),
        }
    }

    /// All metrics, in OpenMetrics.
    fn text(&self) -> String {
        let mut text = String::new();
        let encoded = text::encode_registry(&mut text, &self.registry)
            .and_then(|()| text::encode_registry(&mut text, &self.of_process))
            .and_then(|()| text::encode_eof(&mut text));
        match encoded {
            Ok(()) => text,
            // Writing to a string cannot fail. Should a metric fail to encode, serve an empty document.
            Err(fmt::Error) => "# EOF\n".to_owned(),
        }
    }

    fn register_gauges(&mut self) {
        self.registry.register("build", "The version of the program, and the cluster of this node", self.build.clone());
        self.registry.register("alarm", "1 while an alarm of this node is raised, otherwise 0", self.alarms.clone());
        let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
        let (started, help) = (ConstGauge::new(now as i64), "Start time of this node, in seconds since the Unix epoch");
        self.registry.register_with_unit("node_started_timestamp", help, Unit::Seconds, started);
        for (name, help, gauge) in [
            ("sessions", "Bound sessions connected to this node", &self.sessions),
            ("rooms", "Rooms whose home is this node", &self.rooms),
            ("occupants", "Occupants of the rooms whose home is this node, including detached ones", &self.occupants),
        ] {
            self.registry.register(name, help, gauge.clone());
        }
    }

    fn register_counters(&mut self) {
        for (name, help, counter) in [
            ("frames_sent", "Frames sent to other nodes", &self.frames_sent),
            ("frames_received", "Frames received from other nodes", &self.frames_received),
            ("stanzas_in", "Stanzas received from the clients of this node", &self.stanzas_in),
            ("deliveries", "Stanzas queued for the sessions of this node", &self.deliveries),
            ("commits", "Entries that this node proposed and that were committed", &self.commits),
            ("login_failures", "Logins with a wrong password or an unknown account", &self.login_failures),
        ] {
            self.registry.register(name, help, counter.clone());
        }
        for (name, help, counter) in [
            ("frame_sent", "Bytes of the frames sent to other nodes", &self.frame_bytes_sent),
            ("frame_received", "Bytes of the frames received from other nodes", &self.frame_bytes_received),
        ] {
            self.registry.register_with_unit(name, help, Unit::Bytes, counter.clone());
        }
    }

    fn register_reasons(&mut self) {
        let Metrics { refused, turned_away, sessions_ended, registry, .. } = self;
        let help = "Valid stanzas refused because of a limit, a full queue or an unavailable home";
        registry.register("refused", help, refused.clone());
        let help = "Connections closed before the client logged in";
        registry.register("turned_away", help, turned_away.clone());
        registry.register("sessions_ended", "Sessions of this node that ended", sessions_ended.clone());
    }

    fn register_histograms(&mut self) {
        for (name, help, histogram) in [
            ("commit", "Latency from proposing an entry to applying it, at the shard's home", &self.commit_seconds),
            (
                "delivery",
                "Latency from an entry's timestamp, by its home's clock, until its stanzas are queued for this node's sessions",
                &self.delivery_seconds,
            ),
        ] {
            self.registry.register_with_unit(name, help, Unit::Seconds, histogram.clone());
        }
    }
}

impl Default for Metrics {
    fn default() -> Metrics {
        Metrics::new()
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

/// The labels of the metric `build`. The cluster's name is empty until the node knows its cluster.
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
