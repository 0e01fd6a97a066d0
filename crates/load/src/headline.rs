//! The figures and charts of `docs/reference/performance.md`. Each part is a command line of another benchmark.

mod charts;
mod results;

use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;
use std::time::Instant;

use clap::{Args, Parser as _, ValueEnum};
use serde::{Deserialize, Serialize};

use crate::cluster::Clusters;
use crate::gap::{self, Ending};
use crate::report::Report;
use crate::{Arguments, Result, What};
use results::{Results, Run, Setup};

#[derive(Args)]
pub struct Headline {
    /// The directory for headline.json, kill.svg and cpu.svg
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Keep the large site in this directory, or use the one that is there. Filling it takes 16 GB [default: a temporary one]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Measure only these parts, separated by commas, and keep the saved results of the others [default: all]
    #[arg(long, value_delimiter = ',', value_name = "PARTS")]
    only: Vec<Part>,
    /// Use tiny sizes, to check that all servers run. The figures mean nothing
    #[arg(long, conflicts_with = "dir")]
    smoke: bool,
    /// Measure nothing: print the saved results, and draw their charts
    #[arg(long, conflicts_with_all = ["dir", "only", "smoke"])]
    pub redraw: bool,
}

/// The large site comes last, because the disk stays busy after it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Part {
    Kills,
    Freezes,
    Day,
    Compare,
    Hidden,
    Site,
}

impl Part {
    fn command(self) -> &'static str {
        match self {
            Part::Kills => "load kills --rounds 3",
            Part::Freezes => "load freezes --rounds 3",
            Part::Day => "load day --seconds 20 --rounds 3",
            Part::Compare => "load compare --only idle,lone,small,busy,joins --rates 20 --seconds 2 --rounds 1",
            Part::Hidden => "load hidden --accounts 1000 --at-once 8",
            Part::Site => "load site --accounts 100000 --only restart,kill,kill,kill",
        }
    }

    fn smoke_command(self) -> &'static str {
        match self {
            Part::Kills => "load kills",
            Part::Freezes => "load freezes",
            Part::Day => "load day --people 20 --rate 5 --seconds 5 --warm-up 1",
            Part::Compare => "load compare --only busy --seconds 1",
            Part::Hidden => "load hidden --occupants 30",
            Part::Site => "load site --accounts 60 --only restart,kill",
        }
    }
}

impl Headline {
    /// Saves after each part, and goes on if one fails. `rounds` overrides those of the parts.
    pub async fn measure(&self, clusters: &Clusters, rounds: Option<u16>) -> Result<()> {
        fs::create_dir_all(&self.out).map_err(|error| format!("cannot create {}: {error}", self.out.display()))?;
        let setup = Setup::detect(&clusters.program)?;
        let mut results = if self.only.is_empty() { Results::new(setup) } else { Results::resume(&self.out, setup)? };
        let parts = if self.only.is_empty() { Part::value_variants() } else { &self.only };

        let mut failures = Vec::new();
        for part in parts {
            let command = self.command(*part, rounds);
            let began = Instant::now();
            println!("\n$ {command}");

            match run(self.arguments(*part, &command)?, clusters).await {
                Ok(report) => {
                    results.runs.insert(*part, Run { command, seconds: began.elapsed().as_secs(), report });
                    results.save(&self.out)?;
                }
                Err(error) => {
                    eprintln!("load: {error}");
                    failures.push(format!("`{command}` failed: {error}"));
                }
            }
        }

        self.publish(&results)?;
        if failures.is_empty() { Ok(()) } else { Err(format!("{}; repeat a part with --only", failures.join("; ")).into()) }
    }

    pub fn publish_saved(&self) -> Result<()> {
        self.publish(&Results::read(&self.out)?)
    }

    fn command(&self, part: Part, rounds: Option<u16>) -> String {
        let command = if self.smoke { part.smoke_command() } else { part.command() };
        let Some(rounds) = rounds else { return command.to_owned() };

        let without_rounds = command.split_once(" --rounds").map_or(command, |(before, _)| before);
        format!("{without_rounds} --rounds {rounds}")
    }

    fn arguments(&self, part: Part, command: &str) -> Result<Arguments> {
        let mut words: Vec<OsString> = command.split(' ').map(OsString::from).collect();
        if let (Part::Site, Some(dir)) = (part, &self.dir) {
            words.extend(["--dir".into(), dir.into()]);
        }
        Ok(Arguments::try_parse_from(words)?)
    }

    fn publish(&self, results: &Results) -> Result<()> {
        print!("\n{results}");

        let reports: Vec<&Report> = results.runs.values().map(|run| &run.report).collect();
        for (name, svg) in [("kill.svg", charts::kill(&reports)?), ("cpu.svg", charts::cpu(&reports)?)] {
            let Some(svg) = svg else { continue };
            let path = self.out.join(name);
            fs::write(&path, svg).map_err(|error| format!("cannot write {}: {error}", path.display()))?;
        }
        Ok(())
    }
}

async fn run(arguments: Arguments, clusters: &Clusters) -> Result<Report> {
    let rounds = arguments.rounds.map_or(1, usize::from);
    match arguments.what {
        What::Kills => gap::measure(clusters, Ending::Killed, rounds).await,
        What::Freezes => gap::measure(clusters, Ending::Frozen, rounds).await,
        What::Day(day) => day.measure(clusters, rounds).await,
        What::Compare(compare) => compare.measure(clusters, rounds).await,
        What::Hidden(hidden) => hidden.measure(clusters).await,
        What::Site(site) => site.measure(clusters, rounds).await,
        _ => Err("this benchmark returns no report".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_is_a_valid_command_whose_rounds_can_be_overridden() {
        for smoke in [false, true] {
            let headline = Headline { out: "out".into(), dir: Some("a site".into()), only: Vec::new(), smoke, redraw: false };
            for part in Part::value_variants() {
                let arguments = headline.arguments(*part, &headline.command(*part, Some(7))).unwrap();
                assert_eq!(arguments.rounds, Some(7));
            }
        }
    }
}
