//! Metrics that are sampled at each scrape: standalone gauges, per-shard statistics, and Raft log statistics.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Mutex;

use conclave_raft::LogStats;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;

use crate::locks::Locked;

/// The metrics of one shard, as sampled on this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ShardFigures {
    /// The shard's id; `None` for the meta group.
    pub shard: Option<u16>,
    /// The shard's leader as this node knows it; `None` if no leader is known.
    pub leader: Option<u32>,
    /// Whether this node is the shard's home: it leads, and its `Activate` entry is committed.
    pub is_home: bool,
    /// The shard's epoch; `None` if no home has been activated yet, or if this node has no replica.
    pub epoch: Option<u64>,
    /// The index of the last entry that the local replica applied; `None` if it applied none, or if this node has no replica.
    pub applied: Option<u64>,
    /// The commit index of the local replica; `None` if it knows of no committed entry, or if this node has no replica.
    pub committed: Option<u64>,
    /// The number of rooms in the local replica.
    pub rooms: u64,
    /// The number of occupants in the local replica's rooms, including detached occupants.
    pub occupants: u64,
    /// The number of rooms and files in the local replica's trash.
    pub trashed: u64,
}

type Sampler<T> = Box<dyn Fn() -> T + Send + Sync>;

/// A gauge's help text, its unit, and the function that samples it.
struct SampledGauge(&'static str, Option<Unit>, Sampler<Option<u64>>);

/// A per-shard metric: its name without the prefix `conclave_shard_`, its help text, and its getter. The getter returns `None` if
/// the shard has no value for the metric.
type Row = (&'static str, &'static str, fn(&ShardFigures) -> Option<u64>);

const ROWS: [Row; 8] = [
    ("leader", "The node that leads the shard; 0 if no leader is known", |shard| Some(shard.leader.unwrap_or(0).into())),
    ("home", "1 if this node is the shard's home, else 0", |shard| Some(shard.is_home.into())),
    ("epoch", "Index of the entry at which the shard's home began to serve", |shard| shard.epoch),
    ("applied_index", "Index of the last entry applied on this node", |shard| shard.applied),
    ("committed_index", "Index of the last entry that this node knows to be committed", |shard| shard.committed),
    ("rooms", "Rooms in this node's replica of the shard", |shard| shard.shard.map(|_| shard.rooms)),
    ("occupants", "Occupants in this node's replica of the shard, including detached ones", |shard| {
        shard.shard.map(|_| shard.occupants)
    }),
    ("trashed", "Rooms and files in the trash of this node's replica of the shard", |shard| shard.shard.map(|_| shard.trashed)),
];

#[derive(Default)]
pub(super) struct Samples {
    gauges: Mutex<BTreeMap<&'static str, SampledGauge>>,
    pub shards: Mutex<Vec<Sampler<Vec<ShardFigures>>>>,
    pub raft_log: Mutex<Option<Sampler<LogStats>>>,
}

impl Samples {
    /// Adds a gauge, or replaces the one of the same name.
    pub fn add_gauge(&self, name: &'static str, help: &'static str, unit: Option<Unit>, sample: Sampler<Option<u64>>) {
        self.gauges.locked().insert(name, SampledGauge(help, unit, sample));
    }

    fn encode_shards(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let shards: Vec<ShardFigures> = self.shards.locked().iter().flat_map(|sample| sample()).collect();
        for (name, help, value) in ROWS {
            let name = format!("shard_{name}");
            let mut family = encoder.encode_descriptor(&name, &format!("{help}."), None, MetricType::Gauge)?;
            for shard in &shards {
                let Some(value) = value(shard) else { continue };
                // The cast is safe: the largest values are log indexes, which stay below 2^63.
                ConstGauge::new(value as i64).encode(family.encode_family(&[("shard", shard.name())])?)?;
            }
        }
        Ok(())
    }

    fn encode_raft_log(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let Some(stats) = self.raft_log.locked().as_ref().map(|sample| sample()) else { return Ok(()) };
        let mut encode = |name: &str, help: &str, unit: Option<Unit>, metric: &dyn EncodeMetric| {
            let (name, help) = (format!("log_{name}"), format!("{help}."));
            metric.encode(encoder.encode_descriptor(&name, &help, unit.as_ref(), metric.metric_type())?)
        };
        // The cast is safe: no disk has 2^63 bytes.
        let gauge = |value: u64| ConstGauge::new(value as i64);
        encode("disk", "Size of all segments of the Raft log", Some(Unit::Bytes), &gauge(stats.disk_bytes))?;
        encode("segments", "Segment files of the Raft log", None, &gauge(stats.segments))?;
        encode("memory", "Size of the Raft log entries held in memory", Some(Unit::Bytes), &gauge(stats.tail_bytes as u64))?;
        encode("queue", "Size of the data queued for the Raft log writer", Some(Unit::Bytes), &gauge(stats.queue_bytes as u64))?;
        encode("syncs", "Batches of the Raft log synced to disk", None, &ConstCounter::new(stats.syncs))?;
        encode("frames", "Frames written to the Raft log", None, &ConstCounter::new(stats.frames))?;
        encode("entries", "Entries written to the Raft log", None, &ConstCounter::new(stats.entries))
    }
}

impl Collector for Samples {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for (name, SampledGauge(help, unit, sample)) in self.gauges.locked().iter() {
            let encoder = encoder.encode_descriptor(name, &format!("{help}."), unit.as_ref(), MetricType::Gauge)?;
            if let Some(value) = sample() {
                // The cast is safe: the largest values are disk sizes and timestamps, which stay below 2^63.
                ConstGauge::new(value as i64).encode(encoder)?;
            }
        }
        self.encode_shards(&mut encoder)?;
        self.encode_raft_log(&mut encoder)
    }
}

impl fmt::Debug for Samples {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Samples").finish_non_exhaustive()
    }
}

impl ShardFigures {
    fn name(&self) -> String {
        self.shard.map_or_else(|| "meta".to_owned(), |shard| shard.to_string())
    }
}
