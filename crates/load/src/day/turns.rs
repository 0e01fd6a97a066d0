//! Servers that run side by side, and play each period of a schedule one after the other.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep_until};

use super::clock::Clock;
use super::counters::Counters;
use super::device::{log_in_all, play_all};
use super::disk_probe::longest_sync_until;
use super::schedule::Schedule;
use super::server::{Candidate, Server};
use super::tally::{Tally, Window};
use crate::Result;
use crate::cluster::QUIET;
use crate::processes::{MachineTicks, Processes, megabytes};

/// What one server did in one round.
pub struct Turn {
    pub cost: Cost,
    pub window: Window,
}

pub struct Cost {
    /// The CPU time of each node, in seconds.
    pub nodes: Vec<f64>,
    /// Of all nodes, at the end of the window.
    pub resident_megabytes: f64,
    /// The highest that any process has had since its start.
    pub peak_megabytes: f64,
    pub counters: Counters,
    pub machine_busy_percent: f64,
    /// Of the benchmark itself, on the same disk.
    pub longest_sync: Duration,
}

impl Cost {
    /// Its CPU time, in seconds.
    pub fn busiest_node(&self) -> f64 {
        self.nodes.iter().copied().fold(0.0, f64::max)
    }
}

struct Site<'a> {
    candidate: &'a Candidate<'a>,
    server: Server,
    tally: Tally,
}

/// Returns the turns of each period. All periods must have the same length.
pub async fn play(candidates: &[Candidate<'_>], schedule: &Schedule) -> Result<Vec<Vec<Turn>>> {
    let mut sites = Vec::new();
    for candidate in candidates {
        sites.push(Site { candidate, server: candidate.start(schedule).await?, tally: Tally::default() });
    }

    let rounds = alternate(&sites, schedule).await;
    sites.into_iter().for_each(|site| site.server.kill());
    rounds
}

async fn alternate(sites: &[Site<'_>], schedule: &Schedule) -> Result<Vec<Vec<Turn>>> {
    let mut devices = Vec::new();
    for site in sites {
        devices.push(site.candidate.name_error(log_in_all(schedule, &site.server, &site.tally).await)?);
    }

    // Without the wait, only the first server would have the checkpoints of the set-up in its turn.
    let start = Instant::now() + if sites.len() > 1 { QUIET } else { Duration::ZERO };
    let turn = schedule.periods[0].length();
    let pause = turn * (sites.len() as u32 - 1);

    let days = sites.iter().zip(&mut devices).zip(0_u32..).map(|((site, devices), position)| async move {
        let clock = Clock { periods: &schedule.periods, start: start + turn * position, pause };
        site.candidate.name_error(tokio::try_join!(play_all(devices, clock), site.measure_windows(clock)))
    });
    let days = try_join_all(days).await?;

    let mut rounds: Vec<Vec<Turn>> = schedule.periods.iter().map(|_| Vec::new()).collect();
    for (site, ((), costs)) in sites.iter().zip(days) {
        for (round, cost) in costs.into_iter().enumerate() {
            rounds[round].push(Turn { cost, window: site.tally.window(round) });
        }
    }
    Ok(rounds)
}

impl Site<'_> {
    async fn measure_windows(&self, clock: Clock<'_>) -> Result<Vec<Cost>> {
        let name = &self.candidate.name;
        if self.candidate.set_up.loses_node {
            sleep_until(clock.instant(clock.periods[0].window_start / 2)).await;
            self.server.kill_last_node()?;
        }

        let mut costs = Vec::new();
        for period in clock.periods {
            sleep_until(clock.instant(period.window_start)).await;
            eprintln!("load: the measured window begins: {name}, pids {}", self.server.processes());

            let cost = self.measure_until(clock.instant(period.start) + period.length()).await?;
            eprintln!("load: {name} took {:.2} s of CPU time", cost.nodes.iter().sum::<f64>());
            costs.push(cost);
        }
        Ok(costs)
    }

    async fn measure_until(&self, end: Instant) -> Result<Cost> {
        let machine = MachineTicks::now()?;
        let seconds = self.server.seconds_by_node()?;

        // The window does not wait for the counters, so that it is equally long for all servers.
        let ((), counters, longest_sync) =
            tokio::join!(self.tally.measure_until(end), self.server.counters(), longest_sync_until(end.into_std()));

        let peaks: Result<Vec<u64>> = self.server.processes().0.into_iter().map(|pid| Processes(vec![pid]).peak()).collect();
        Ok(Cost {
            nodes: self.server.seconds_by_node()?.iter().zip(seconds).map(|(after, before)| after - before).collect(),
            resident_megabytes: megabytes(self.server.processes().resident()?),
            peak_megabytes: megabytes(peaks?.into_iter().max().unwrap_or(0)),
            machine_busy_percent: machine.busy_percent_since()?,
            longest_sync: longest_sync?,
            counters: self.server.counters().await?.since(&counters?),
        })
    }
}
