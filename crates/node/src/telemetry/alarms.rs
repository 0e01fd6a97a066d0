//! Alarms: conditions of a node that last until an operator acts. The log, the metrics and `cluster status` show each of them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};

use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use tracing::{info, warn};

use crate::locks::Locked;
use crate::telemetry::dependencies::Dependency;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Alarm {
    /// The free disk space is below the minimum that the node keeps in reserve (`disk_reserve_bytes`).
    DiskFull,
    /// A sync of the log or of an archive does not return.
    DiskStalled,
    /// The state store takes too long for a checkpoint.
    CheckpointSlow,
    /// A replica cannot catch up, because the disk has no room for its snapshot.
    SnapshotRefused,
    /// A part of an archive is missing on this node, and no other node has supplied a copy.
    ArchiveDamaged,
    /// Two replicas have different archived records at one position.
    ArchiveConflict,
    /// The archives take most of `archive_bytes_max`, above which the node evicts messages.
    ArchiveLimitNear,
    /// A repair or another move of replicas cannot go on. Only the leader of meta raises it.
    MovesBlocked,
    /// A command waits until a node can be stopped safely.
    StopWaits,
    /// The cluster's last backup was made at this node, and had no space for the uploaded files.
    BackupIncomplete,
    /// A lowered limit or a jump of a clock will erase more than a day's data.
    ErasurePending,
    /// Something that the node depends on does not work.
    Failing(Dependency),
    /// Rooms are guarded, but this node has no backend to ask.
    BackendMissing,
    /// The settings name a guard that is not in force.
    GuardIgnored,
    /// The gateway cannot keep a shared ban list up to date.
    BanListStale,
    /// The wall clock is far from the cluster's time.
    ClockWrong,
    /// The newest timestamp of a shard is in the future.
    TimeAhead,
    /// No standby mirrors this node's resumable sessions.
    NoStandby,
    /// The round trip to another node is too long.
    PeerSlow,
    /// Another node runs, but probes do not pass between it and this one.
    LinkDown,
    /// A link of this node loses or delays far more probes than the other links of the cluster.
    LinkUnsteady,
    /// Another node came with an old or foreign data directory, and has neither returned with its own nor been removed.
    PeerRefused,
    /// Another node has applied entries that contradict those of this node, and has not been removed.
    TwoHistories,
    /// A seed belongs to another cluster.
    OtherCluster,
    /// Client connections use all the file descriptors that the node allows them.
    OpenFiles,
    /// The node is near the limit of its memory.
    MemoryHigh,
}

const NAMES: [(Alarm, &str); 35] = [
    (Alarm::DiskFull, "disk_full"),
    (Alarm::DiskStalled, "disk_stalled"),
    (Alarm::CheckpointSlow, "checkpoint_slow"),
    (Alarm::SnapshotRefused, "snapshot_refused"),
    (Alarm::ArchiveDamaged, "archive_damaged"),
    (Alarm::ArchiveConflict, "archive_conflict"),
    (Alarm::ArchiveLimitNear, "archive_limit_near"),
    (Alarm::MovesBlocked, "moves_blocked"),
    (Alarm::StopWaits, "stop_waits"),
    (Alarm::BackupIncomplete, "backup_incomplete"),
    (Alarm::ErasurePending, "erasure_pending"),
    (Alarm::Failing(Dependency::DataDirectory), "data_directory_failing"),
    (Alarm::Failing(Dependency::Bucket), "bucket_failing"),
    (Alarm::Failing(Dependency::Ldap), "ldap_failing"),
    (Alarm::Failing(Dependency::Issuer), "issuer_failing"),
    (Alarm::Failing(Dependency::Push), "push_failing"),
    (Alarm::Failing(Dependency::Host), "host_failing"),
    (Alarm::Failing(Dependency::Dns), "dns_failing"),
    (Alarm::Failing(Dependency::Certificate), "certificate_failing"),
    (Alarm::Failing(Dependency::Backend), "backend_failing"),
    (Alarm::Failing(Dependency::Relay), "relay_failing"),
    (Alarm::BackendMissing, "backend_missing"),
    (Alarm::GuardIgnored, "guard_ignored"),
    (Alarm::BanListStale, "ban_list_stale"),
    (Alarm::ClockWrong, "clock_wrong"),
    (Alarm::TimeAhead, "time_ahead"),
    (Alarm::NoStandby, "no_standby"),
    (Alarm::PeerSlow, "peer_slow"),
    (Alarm::LinkDown, "link_down"),
    (Alarm::LinkUnsteady, "link_unsteady"),
    (Alarm::PeerRefused, "peer_refused"),
    (Alarm::TwoHistories, "two_histories"),
    (Alarm::OtherCluster, "other_cluster"),
    (Alarm::OpenFiles, "open_files"),
    (Alarm::MemoryHigh, "memory_high"),
];

impl Alarm {
    /// The alarm's name in metrics, logs and JSON.
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|(alarm, _)| *alarm == self).map_or("", |(_, name)| name)
    }
}

/// The raised alarms of a node. All clones share them.
#[derive(Clone, Default, Debug)]
pub struct Alarms(Arc<Mutex<BTreeMap<Alarm, String>>>);

impl Alarms {
    /// Raises an alarm, or clears it if `text` is `None`. The text says what is wrong and what to do; `cluster status` prefixes
    /// it with "node N: ". Raising an alarm that is already raised logs nothing, so a caller may do so at every check.
    pub fn set(&self, alarm: Alarm, text: Option<String>) {
        let before = match text.clone() {
            Some(text) => self.0.locked().insert(alarm, text),
            None => self.0.locked().remove(&alarm),
        };
        let name = alarm.name();
        match (before, text) {
            (None, Some(text)) => warn!(name: "alarm_raised", alarm = name, "{text}"),
            (Some(_), None) => info!(name: "alarm_cleared", alarm = name, "the alarm `{name}` is cleared"),
            _ => {}
        }
    }

    pub fn is_raised(&self, alarm: Alarm) -> bool {
        self.0.locked().contains_key(&alarm)
    }

    /// The texts of the raised alarms, by name.
    pub fn raised(&self) -> BTreeMap<String, String> {
        self.0.locked().iter().map(|(alarm, text)| (alarm.name().to_owned(), text.clone())).collect()
    }
}

impl EncodeMetric for Alarms {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for (alarm, name) in NAMES {
            ConstGauge::new(i64::from(self.is_raised(alarm))).encode(encoder.encode_family(&[("alarm", name)])?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}
