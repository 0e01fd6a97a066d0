//! Figures that are sampled at each scrape, such as the free bytes of the disk.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use rustix::fs::{StatVfs, statvfs};

use crate::locks::Locked;

type Ask = Box<dyn Fn() -> Option<u64> + Send + Sync>;

/// A gauge's help text, its unit, and the function that samples it.
struct Figure(&'static str, Option<Unit>, Ask);

#[derive(Clone, Default)]
pub(super) struct Asked(Arc<Mutex<BTreeMap<&'static str, Figure>>>);

impl Asked {
    /// Adds a figure, or replaces the one of the same name.
    pub(super) fn ask(&self, name: &'static str, help: &'static str, unit: Option<Unit>, ask: Ask) {
        self.0.locked().insert(name, Figure(help, unit, ask));
    }

    /// Adds gauges for the size and the free space of the disk that holds `dir`.
    pub(super) fn ask_disk(&self, dir: PathBuf) {
        let disk = |dir: PathBuf, bytes: fn(StatVfs) -> u64| Box::new(move || statvfs(&dir).ok().map(bytes));
        let free = disk(dir.clone(), |disk| disk.f_bavail.saturating_mul(disk.f_frsize));
        let size = disk(dir, |disk| disk.f_blocks.saturating_mul(disk.f_frsize));
        self.ask("disk_free", "Bytes available to this node on the disk of its data directory", Some(Unit::Bytes), free);
        self.ask("disk_size", "Size of the disk of the data directory", Some(Unit::Bytes), size);
    }
}

impl Collector for Asked {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for (name, Figure(help, unit, ask)) in self.0.locked().iter() {
            let kind = ConstGauge::new(0_i64).metric_type();
            let encoder = encoder.encode_descriptor(name, &format!("{help}."), unit.as_ref(), kind)?;
            if let Some(value) = ask() {
                // Neither a disk's size nor a timestamp reaches 2^63.
                ConstGauge::new(value as i64).encode(encoder)?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for Asked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Asked").finish_non_exhaustive()
    }
}
