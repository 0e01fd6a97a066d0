//! The work between the nodes of a cluster, from their metrics and from the kernel. It varies far less than CPU time does.

use std::collections::BTreeMap;

use tokio::process::Command;

use crate::Result;
use crate::client::between;
use crate::cluster::MeasuredNode;
use crate::processes::Processes;

/// Each metric with its label in the table.
pub const METRICS: [(&str, &str); 6] = [
    ("conclave_commits_total", "for each message, over all nodes: log entries"),
    ("conclave_raft_rounds_total", "    Raft rounds"),
    ("conclave_barriers_total", "    barriers"),
    ("conclave_journal_batches_total", "    journal batches"),
    ("conclave_frames_sent_total", "    frames"),
    ("conclave_log_syncs_total", "    syncs"),
];

#[derive(Default)]
pub struct Counters {
    /// Sums over the nodes. An older build lacks some metrics.
    metrics: BTreeMap<&'static str, f64>,
    /// The TCP segments with data that each socket between two nodes has sent, by its two addresses.
    packets: BTreeMap<String, f64>,
    /// By the id of each thread.
    wake_ups: BTreeMap<u32, f64>,
}

impl Counters {
    pub async fn read(nodes: &[MeasuredNode]) -> Result<Counters> {
        let mut metrics = BTreeMap::new();
        for node in nodes {
            let page = node.metrics_page().await?;
            for (name, _) in METRICS {
                if let Ok(value) = between(&page, &format!("\n{name} "), "\n") {
                    *metrics.entry(name).or_insert(0.0) += value.parse::<f64>()?;
                }
            }
        }

        let packets = if nodes.len() > 1 { read_packets(nodes).await? } else { BTreeMap::new() };
        let wake_ups = Processes(nodes.iter().map(|node| node.pid.unsigned_abs()).collect()).wake_ups()?;
        Ok(Counters { metrics, packets, wake_ups })
    }

    pub fn since(mut self, earlier: &Counters) -> Counters {
        subtract(&mut self.metrics, &earlier.metrics);
        subtract(&mut self.packets, &earlier.packets);
        subtract(&mut self.wake_ups, &earlier.wake_ups);
        self
    }

    /// NaN if the server does not have the metric.
    pub fn metric(&self, name: &str) -> f64 {
        self.metrics.get(name).copied().unwrap_or(f64::NAN)
    }

    /// NaN if the server has only one node.
    pub fn peer_packets(&self) -> f64 {
        if self.packets.is_empty() { f64::NAN } else { self.packets.values().sum() }
    }

    /// NaN if the server is not Conclave.
    pub fn wake_ups(&self) -> f64 {
        if self.wake_ups.is_empty() { f64::NAN } else { self.wake_ups.values().sum() }
    }
}

fn subtract<K: Ord>(counts: &mut BTreeMap<K, f64>, earlier: &BTreeMap<K, f64>) {
    for (key, count) in counts {
        *count -= earlier.get(key).unwrap_or(&0.0);
    }
}

async fn read_packets(nodes: &[MeasuredNode]) -> Result<BTreeMap<String, f64>> {
    let listeners = nodes.iter().filter_map(|node| node.peer);
    let filters: Vec<String> = listeners.map(|address| format!("src {address} or dst {address}")).collect();
    let output = Command::new("ss").args(["-tinHO", "state", "established", &filters.join(" or ")]).output().await;
    let output = output.map_err(|error| format!("cannot run ss: {error}; install it with `apt-get install iproute2`"))?;
    if !output.status.success() {
        return Err(format!("ss failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }

    let mut packets = BTreeMap::new();
    for socket in String::from_utf8(output.stdout)?.lines() {
        // The lengths of two queues precede the addresses.
        let addresses: Vec<&str> = socket.split_whitespace().skip(2).take(2).collect();
        if let Ok(sent) = between(socket, " data_segs_out:", " ") {
            packets.insert(addresses.join(" "), sent.parse()?);
        }
    }
    Ok(packets)
}
