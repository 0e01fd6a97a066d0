//! What the nodes hold during the churn, minute by minute.

use std::cell::Cell;
use std::time::Duration;

use tokio::time::interval;

use crate::Result;
use crate::cluster::MeasuredCluster;
use crate::figures::Distribution;

/// The table has at most this many rows after the first.
const ROWS: usize = 24;

/// Growth compares the medians of two windows, because memory also rises and falls with each checkpoint. A window is the run's
/// length divided by this.
const WINDOWS: usize = 12;

/// The means over the nodes.
struct Sample {
    anonymous_megabytes: f64,
    state_megabytes: f64,
    open_files: f64,
    threads: f64,
}

impl Sample {
    fn take(cluster: &MeasuredCluster) -> Result<Sample> {
        let processes = cluster.processes();
        let nodes = cluster.nodes.len() as f64;
        Ok(Sample {
            anonymous_megabytes: processes.anonymous_megabytes()? / nodes,
            state_megabytes: cluster.state_bytes()? as f64 / 1e6 / nodes,
            open_files: processes.open_files()? as f64 / nodes,
            threads: processes.threads()? as f64 / nodes,
        })
    }
}

/// Prints the samples as they come, and then the growth in the second half. A cluster that falls behind finishes fewer `visits`.
pub async fn watch(cluster: &MeasuredCluster, minutes: u16, visits: &Cell<usize>) -> Result<()> {
    let minutes = usize::from(minutes);
    println!("The mean of the nodes, pids {}:", cluster.processes());
    println!("  minute    visits  anonymous MB    state MB  open files     threads");

    let mut ticks = interval(Duration::from_secs(60));
    let mut samples = Vec::new();
    for minute in 0..=minutes {
        ticks.tick().await;
        let sample = Sample::take(cluster)?;
        if minute.is_multiple_of(minutes.div_ceil(ROWS)) {
            let Sample { anonymous_megabytes, state_megabytes, open_files, threads } = sample;
            let visits = visits.get();
            println!("{minute:8}{visits:10}{anonymous_megabytes:14.1}{state_megabytes:12.1}{open_files:12.0}{threads:12.0}");
        }
        samples.push(sample);
    }

    print_growth("anonymous memory", &samples, |sample| sample.anonymous_megabytes);
    print_growth("state on disk", &samples, |sample| sample.state_megabytes);
    Ok(())
}

fn print_growth(what: &str, samples: &[Sample], megabytes: fn(&Sample) -> f64) {
    let last = samples.len() - 1;
    let window = last.div_ceil(WINDOWS);
    let [middle, end] = [last / 2, last].map(|end| {
        let values = samples[end + 1 - window..=end].iter().map(megabytes);
        Distribution::new(values, "").median()
    });

    println!("{what} in the second half: from {middle:.1} to {end:.1} MB, {:+.1}%", 100.0 * (end / middle - 1.0));
}
