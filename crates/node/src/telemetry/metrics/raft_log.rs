//! The figures of the Raft log of all groups, sampled at each scrape.

use std::fmt;
use std::sync::{Arc, Mutex};

use conclave_raft::LogStats;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;

use crate::locks::Locked;

type Ask = Box<dyn Fn() -> LogStats + Send + Sync>;

#[derive(Clone, Default)]
pub(super) struct RaftLog(Arc<Mutex<Option<Ask>>>);

impl RaftLog {
    pub(super) fn ask(&self, ask: Ask) {
        *self.0.locked() = Some(ask);
    }
}

impl Collector for RaftLog {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let stats = match self.0.locked().as_ref() {
            Some(ask) => ask(),
            None => return Ok(()),
        };
        for (name, help, unit, value) in [
            ("disk", "Size of all segments of the Raft log", Some(Unit::Bytes), stats.disk_bytes),
            ("segments", "Segment files of the Raft log", None, stats.segments),
            ("memory", "Size of the Raft log entries held in memory", Some(Unit::Bytes), stats.tail_bytes as u64),
            ("queue", "Size of the data queued for the Raft log writer", Some(Unit::Bytes), stats.queue_bytes as u64),
        ] {
            // No disk has 2^63 bytes.
            one(&mut encoder, name, help, unit.as_ref(), &ConstGauge::new(value as i64))?;
        }
        for (name, help, value) in [
            ("syncs", "Batches of the Raft log synced to disk", stats.syncs),
            ("frames", "Frames written to the Raft log", stats.frames),
            ("entries", "Entries written to the Raft log", stats.entries),
        ] {
            one(&mut encoder, name, help, None, &ConstCounter::new(value))?;
        }
        Ok(())
    }
}

impl fmt::Debug for RaftLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftLog").finish_non_exhaustive()
    }
}

fn one(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    unit: Option<&Unit>,
    metric: &impl EncodeMetric,
) -> fmt::Result {
    let name = format!("log_{name}");
    metric.encode(encoder.encode_descriptor(&name, &format!("{help}."), unit, metric.metric_type())?)
}
