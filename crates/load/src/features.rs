//! The CPU time of single requests and commands, on a small and a large site. It shows which of them grow with the site.

mod cases;
mod site;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use tokio::time::{Instant, sleep};

use self::cases::Case;
use self::site::FilledSite;
use crate::Result;
use crate::cluster::{Clusters, QUIET};
use crate::columns::{Column, print_heading, tell};
use crate::processes::children_seconds;

/// A round repeats a case for this long, because `/proc` counts CPU time in ticks of 10 ms.
const ROUND_MIN: Duration = Duration::from_secs(1);

#[derive(Args)]
pub struct Features {
    /// The number of accounts and of rooms of each site, separated by commas. Archives and lists grow with it
    #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "100,10000", value_parser = clap::value_parser!(u32).range(100..))]
    sizes: Vec<u32>,
    /// Only these cases, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "CASES")]
    only: Vec<Case>,
    /// Also measure this program, built with the same profile. A case that fails there gets no figure
    #[arg(long, value_name = "PROGRAM")]
    against: Option<PathBuf>,
}

impl Features {
    pub async fn measure(&self, clusters: &Clusters, rounds: usize) -> Result<()> {
        let others = clusters.of_other(self.against.clone())?;
        for size in &self.sizes {
            self.measure_size(clusters, others.as_ref(), *size as usize, rounds).await?;
        }
        Ok(())
    }

    async fn measure_size(&self, clusters: &Clusters, others: Option<&Clusters>, size: usize, rounds: usize) -> Result<()> {
        let own = FilledSite::start(clusters, size).await?;
        let mut columns = vec![Column::Conclave];
        let mut other = None;
        if let Some(others) = others {
            other = Some(FilledSite::start(others, size).await?);
            columns.push(Column::Other);
        }
        sleep(QUIET).await;

        println!("{size} accounts and rooms; milliseconds of CPU time for one call");
        print_heading(&columns);
        for case in if self.only.is_empty() { Case::value_variants() } else { &self.only } {
            let mut figures = Vec::new();
            for _ in 0..rounds {
                let mut round = vec![cost(&own, *case).await.map_err(|error| format!("{case}: {error}"))?];
                if let Some(other) = &other {
                    round.push(cost_if_supported(other, *case).await);
                }
                figures.push(round);
            }
            tell(&columns, &case.to_string(), &figures);
        }
        Ok(())
    }
}

/// The CPU time of the node and of the commands for one call, in milliseconds.
async fn cost(site: &FilledSite, case: Case) -> Result<f64> {
    case.prepare(site).await?;
    let mut client = site.log_in(case.account()).await?;
    let scratch = tempfile::tempdir()?;
    let spent = || Result::Ok(site.cluster.processes().seconds()? + children_seconds()?);

    let before = spent()?;
    let began = Instant::now();
    let mut calls = 0_u32;
    while began.elapsed() < ROUND_MIN && calls < case.calls_max() {
        case.call(site, &mut client, &scratch.path().join(calls.to_string())).await?;
        calls += 1;
    }
    let seconds = spent()? - before;

    client.close().await?;
    Ok(seconds * 1e3 / f64::from(calls))
}

/// NaN if the call fails, as it does at an older program that lacks the feature.
async fn cost_if_supported(site: &FilledSite, case: Case) -> f64 {
    cost(site, case).await.unwrap_or_else(|error| {
        eprintln!("load: {case} fails with the other program: {:.200}", error.to_string());
        f64::NAN
    })
}
