//! The figures of a node's shards, sampled at each scrape.

use std::fmt;
use std::sync::{Arc, Mutex};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;

use crate::locks::Locked;

/// One shard, as this node sees it at one moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ShardFigures {
    /// The number of the shard; `None` for the meta group.
    pub shard: Option<u16>,
    /// The shard's leader as this node knows it; `None` if no leader is known.
    pub leader: Option<u32>,
    /// Whether this node is its home: it leads, and its epoch is committed.
    pub is_home: bool,
    /// The index of the entry with which the home began to serve; `None` if there is no such entry, or no local replica.
    pub epoch: Option<u64>,
    /// The index of the last entry applied here; `None` if there is no such entry, or no local replica.
    pub applied: Option<u64>,
    /// The index of the last entry known here to be committed; `None` if there is no such entry, or no local replica.
    pub committed: Option<u64>,
    /// The number of rooms in the local replica.
    pub rooms: u64,
    /// The number of occupants in those rooms, including detached ones.
    pub occupants: u64,
}

type Ask = Box<dyn Fn() -> Vec<ShardFigures> + Send + Sync>;

/// One metric of every shard: its name after `conclave_shard_`, its help, and its value, if a shard has one.
type Row = (&'static str, &'static str, fn(&ShardFigures) -> Option<u64>);

const ROWS: [Row; 7] = [
    ("leader", "The node that leads the shard; 0 if no leader is known", |shard| Some(shard.leader.unwrap_or(0).into())),
    ("home", "1 if this node is the shard's home, else 0", |shard| Some(shard.is_home.into())),
    ("epoch", "Index of the entry at which the shard's home began to serve", |shard| shard.epoch),
    ("applied_index", "Index of the last entry applied on this node", |shard| shard.applied),
    ("committed_index", "Index of the last entry that this node knows to be committed", |shard| shard.committed),
    ("rooms", "Rooms in this node's replica of the shard", |shard| shard.shard.map(|_| shard.rooms)),
    ("occupants", "Occupants in this node's replica of the shard, including detached ones", |shard| {
        shard.shard.map(|_| shard.occupants)
    }),
];

#[derive(Clone, Default)]
pub(super) struct Shards(Arc<Mutex<Vec<Ask>>>);

impl Shards {
    pub(super) fn ask(&self, ask: Ask) {
        self.0.locked().push(ask);
    }
}

impl Collector for Shards {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let shards: Vec<ShardFigures> = self.0.locked().iter().flat_map(|ask| ask()).collect();
        for (name, help, value) in ROWS {
            let name = format!("shard_{name}");
            let kind = ConstGauge::new(0_i64).metric_type();
            let mut family = encoder.encode_descriptor(&name, &format!("{help}."), None::<&Unit>, kind)?;
            for shard in &shards {
                let Some(value) = value(shard) else { continue };
                // An index of a log stays below 2^63.
                ConstGauge::new(value as i64).encode(family.encode_family(&[("shard", shard.name())])?)?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for Shards {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shards").finish_non_exhaustive()
    }
}

impl ShardFigures {
    fn name(&self) -> String {
        self.shard.map_or_else(|| "meta".to_owned(), |shard| shard.to_string())
    }
}
