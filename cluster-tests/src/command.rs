//! The programs `chaos`, which runs fault injection tests, and `judge`, which checks their recorded histories.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};

use crate::arena::faults::Class;
use crate::arena::operator::{Operator, Plan};
use crate::arena::runner::upgrade::scenarios::hold_through_upgrade;
use crate::arena::runner::{self, Order, Programs, Row, Series, nodes_for, upgrade_and_judge};
use crate::traffic::Profile;
use crate::{released, simulation};

/// Fewer nodes survive no failure, and more are too many for one machine.
const NODES: RangeInclusive<i64> = 3..=9;

/// Injects node, disk and network faults into a cluster under client traffic, and checks that its invariants hold.
#[derive(Parser, Debug)]
#[command(name = "chaos")]
struct Chaos {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Runs one test with a cluster, clients and faults, and checks the invariants.
    Run(RunArguments),
    /// Runs tests with consecutive seeds for a given time.
    Soak(SoakArguments),
    /// Lets a generated operator run commands and make mistakes under faults, and checks that no data is lost and no room stops.
    Operate(OperateArguments),
    /// Does a rolling upgrade from a released version under client traffic, rolls back, and upgrades again.
    Upgrade(UpgradeArguments),
    /// Builds a released version's program, unless it is built already, and prints its path.
    Build {
        /// The commit of the released version.
        #[arg(default_value = released::NEWEST)]
        commit: String,
    },
    /// Records a released version's logs and data as fixtures for compatibility tests.
    Record {
        /// The commit of the released version.
        #[arg(default_value = released::NEWEST)]
        commit: String,
    },
    /// Runs every simulation trial with consecutive seeds, for a given time or number of seeds.
    Simulate(SimulateArguments),
    /// Lists the traffic profiles and the fault classes.
    List,
}

#[derive(Args, Debug)]
struct Common {
    /// The output directory. Each run gets a subdirectory named after its seed.
    #[arg(long, default_value = "target/chaos")]
    dir: PathBuf,
    /// The program under test. Defaults to the one built with this program.
    #[arg(long)]
    program: Option<PathBuf>,
    /// The program of a released version. If set, runs also upgrade and downgrade nodes.
    #[arg(long, env = "CONCLAVE_OLD")]
    old: Option<PathBuf>,
}

#[derive(Args, Debug)]
struct SeriesArguments {
    /// Begins with archives, files, accounts and purged logs, and checks each replica's disk at the end.
    #[arg(long)]
    aged: bool,
    /// Injects one lasting fault on three, five or six nodes, and demands service while it lasts.
    #[arg(long, conflicts_with = "aged")]
    outage: bool,
    /// Adds a backend that reads the events, guards rooms, and fails.
    #[arg(long, conflicts_with_all = ["aged", "outage"])]
    backend: bool,
}

#[derive(Args, Debug)]
struct RunArguments {
    /// The random seed. It also selects the traffic profile and the faults unless they are given.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The traffic profile; see `chaos list`.
    #[arg(long, value_parser = Profile::parse)]
    traffic: Option<Profile>,
    /// The fault classes, separated by commas; see `chaos list`.
    #[arg(long, value_delimiter = ',', value_parser = class)]
    faults: Vec<Class>,
    /// How long to inject faults, in seconds. The default is 15; in an aged run, each class comes once.
    #[arg(long)]
    seconds: Option<u64>,
    #[command(flatten)]
    series: SeriesArguments,
    /// The number of nodes. By default the seed and the faults select it.
    #[arg(long, value_parser = clap::value_parser!(u32).range(NODES))]
    nodes: Option<u32>,
    /// The name of a bug to plant. Only a debug build of `conclave-under-test` can have one.
    #[arg(long)]
    planted: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args, Debug)]
struct SoakArguments {
    /// How long to run, such as `90s`, `20m` or `2h`. A run in progress is allowed to finish.
    #[arg(long = "for", value_parser = duration)]
    long: Duration,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Stops after this many runs, even if time is left.
    #[arg(long)]
    runs: Option<u64>,
    /// The traffic profile of all runs. By default the seed selects it.
    #[arg(long, value_parser = Profile::parse)]
    traffic: Option<Profile>,
    #[command(flatten)]
    series: SeriesArguments,
    /// The number of parallel runs, each with its own cluster.
    #[arg(long, default_value_t = 1)]
    abreast: usize,
    #[command(flatten)]
    common: Common,
}

#[derive(Args, Debug)]
struct OperateArguments {
    /// The seeds, separated by commas. A seed selects the number of nodes and the steps. Those from 10000 on give typos, and those
    /// from 20000 on follow the fates of marked items.
    #[arg(long, value_delimiter = ',', default_value = "1")]
    seed: Vec<u64>,
    /// Plays this many consecutive seeds from each given one.
    #[arg(long, default_value_t = 1)]
    runs: u64,
    /// The number of parallel runs, each with its own cluster.
    #[arg(long, default_value_t = 1)]
    abreast: usize,
    /// Plays the plan in this file, such as the `plan.json` of an earlier run.
    #[arg(long, conflicts_with_all = ["seed", "runs", "abreast"])]
    plan: Option<PathBuf>,
    /// Replays a failed plan with fewer and fewer steps, and writes the shortest that still fails.
    #[arg(long)]
    shrink: bool,
    /// The name of a bug to plant. Only a debug build of `conclave-under-test` can have one.
    #[arg(long)]
    planted: Option<String>,
    #[command(flatten)]
    common: Common,
}

#[derive(Args, Debug)]
struct UpgradeArguments {
    /// The random seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(NODES))]
    nodes: u32,
    /// How many times all nodes switch versions. After an odd number, all run the program under test.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// The commit of the released version. It is built unless `--old` is given.
    #[arg(long, default_value = released::NEWEST)]
    from: String,
    /// Skips the scenarios, which otherwise run on a mixed-version cluster and on the upgraded one.
    #[arg(long)]
    no_scenarios: bool,
    /// Runs only the scenarios. They judge no pauses, so they can share the machine.
    #[arg(long, conflicts_with = "no_scenarios")]
    only_scenarios: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(Args, Debug)]
struct SimulateArguments {
    /// How long to run, such as `90s`, `20m` or `2h`.
    #[arg(long = "for", value_parser = duration, required_unless_present = "seeds")]
    long: Option<Duration>,
    /// Stops after this many seeds, counted over all trials.
    #[arg(long)]
    seeds: Option<usize>,
    /// Runs only the trials whose names contain this text.
    #[arg(long)]
    trial: Option<String>,
    /// The first seed of each trial.
    #[arg(long, default_value_t = 0)]
    seed: u64,
}

/// The program `chaos`. Fails unless everything that was judged passed.
pub fn chaos() -> ExitCode {
    let all_passed = match Chaos::parse().command {
        Command::Run(arguments) => run(&arguments),
        Command::Soak(SoakArguments { long, seed, runs, traffic, series, abreast, common }) => {
            let seeds = seed..seed.saturating_add(runs.unwrap_or(u64::MAX));
            runner::soak(long, seeds, traffic, series.series(&[]), abreast, &common.programs(), &common.dir)
        }
        Command::Operate(arguments) => said(operate(arguments)),
        Command::Upgrade(arguments) => said(upgrade(&arguments)),
        Command::Build { commit } => said(build(&commit)),
        Command::Record { commit } => said(released::record(&commit).map(|()| true)),
        Command::Simulate(arguments) => said(simulate(&arguments)),
        Command::List => {
            list();
            true
        }
    };
    if all_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run(arguments: &RunArguments) -> bool {
    let chosen = arguments.series.series(&arguments.faults).order(arguments.seed, false);
    let order = Order {
        traffic: arguments.traffic.unwrap_or(chosen.traffic),
        faults: if arguments.faults.is_empty() { chosen.faults.clone() } else { arguments.faults.clone() },
        nodes: arguments.nodes.unwrap_or(nodes_for(&arguments.faults).max(chosen.nodes)),
        safety: arguments.seconds.map_or(chosen.safety, Duration::from_secs),
        planted: arguments.planted.clone(),
        ..chosen
    };
    runner::run_and_judge(&order, &arguments.common.programs(), &arguments.common.dir)
}

/// Prints an error, which fails the program.
pub(crate) fn said(done: Result<bool, String>) -> bool {
    done.unwrap_or_else(|why| {
        eprintln!("{why}");
        false
    })
}

fn operate(arguments: OperateArguments) -> Result<bool, String> {
    let OperateArguments { seed, runs, abreast, plan, shrink, planted, common } = arguments;
    let operator = Operator { programs: common.programs(), planted, dir: common.dir };
    if let Some(path) = plan {
        let name = format!("operator-{}", path.file_stem().unwrap_or_default().display());
        return Ok(operator.play_and_print(&name, &Plan::read(&path)?, shrink).is_ok());
    }

    let seeds: Vec<u64> = seed.into_iter().flat_map(|first| first..first.saturating_add(runs)).collect();
    Ok(operator.search(&seeds, abreast, shrink))
}

fn upgrade(arguments: &UpgradeArguments) -> Result<bool, String> {
    let UpgradeArguments { seed, nodes, rounds, from, no_scenarios, only_scenarios, common } = arguments;
    let mut programs = common.programs();
    if programs.released.is_none() {
        programs.released = Some(released::program(from)?);
    }
    if common.program.is_none() {
        programs.tested = released::build_tested()?;
    }
    let kept = *only_scenarios || upgrade_and_judge(*seed, *nodes, *rounds, &programs, &common.dir);
    let held = *no_scenarios || hold_through_upgrade(&programs, *nodes, &released::source(from)?)?;
    Ok(kept && held)
}

fn build(commit: &str) -> Result<bool, String> {
    println!("{}", released::program(commit)?.display());
    Ok(true)
}

fn simulate(arguments: &SimulateArguments) -> Result<bool, String> {
    let part = arguments.trial.as_deref().unwrap_or_default();
    let trials: Vec<_> = simulation::TRIALS.iter().filter(|trial| trial.name.contains(part)).collect();
    if trials.is_empty() {
        let names: Vec<_> = simulation::TRIALS.iter().map(|trial| trial.name).collect();
        return Err(format!("no trial has \"{part}\" in its name; the trials are: {}", names.join(", ")));
    }

    Ok(simulation::seek(&simulation::Search {
        trials,
        first_seed: arguments.seed,
        seeds_max: arguments.seeds.unwrap_or(usize::MAX),
        time_max: arguments.long.unwrap_or(Duration::MAX),
    }))
}

fn list() {
    println!("traffic:");
    Profile::ALL.iter().for_each(|profile| println!("  {}", profile.name()));
    println!("faults:");
    Class::ALL.iter().for_each(|class| println!("  {}", class.name()));
}

impl SeriesArguments {
    fn series(&self, faults: &[Class]) -> Series {
        if self.aged {
            Series::Aged
        } else if self.backend {
            Series::Backend
        } else if self.outage || faults.iter().any(|class| class.is_outage()) {
            Series::Outages
        } else {
            Series::Ordinary
        }
    }
}

impl Common {
    fn programs(&self) -> Programs {
        Programs { tested: self.program.clone().unwrap_or_else(built_program), released: self.old.clone() }
    }
}

/// The program under test that cargo has built beside this one.
fn built_program() -> PathBuf {
    std::env::current_exe().unwrap_or_default().with_file_name("conclave-under-test")
}

fn class(name: &str) -> Result<Class, String> {
    let names = || Class::ALL.map(Class::name).join(", ");
    Class::named(name).ok_or_else(|| format!("unknown fault class \"{name}\"; valid classes are: {}", names()))
}

/// Checks recorded runs again, and reports any violated invariant.
#[derive(Parser, Debug)]
#[command(name = "judge")]
struct Judge {
    /// The directories of the runs.
    #[arg(required = true)]
    runs: Vec<PathBuf>,
}

/// The program `judge`. After several runs it prints a table of all. Fails unless everything passed.
pub fn judge() -> ExitCode {
    let dirs = Judge::parse().runs;
    let rows: Vec<Row> = dirs.iter().filter_map(|dir| runner::judge(dir)).collect();
    if dirs.len() > 1 {
        println!("\n{}", runner::table(&rows));
    }
    let all_passed = rows.len() == dirs.len() && rows.iter().all(Row::passed);
    if all_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Reads `90s`, `20m` or `2h`.
fn duration(text: &str) -> Result<Duration, String> {
    let seconds = [("s", 1), ("m", 60), ("h", 3600)].into_iter().find_map(|(unit, seconds)| {
        let number: u64 = text.strip_suffix(unit)?.parse().ok()?;
        number.checked_mul(seconds)
    });
    seconds.map(Duration::from_secs).ok_or_else(|| format!("invalid duration \"{text}\"; use a form such as 90s, 20m or 2h"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_well_made() {
        use clap::CommandFactory;
        Chaos::command().debug_assert();
        Judge::command().debug_assert();
    }

    #[test]
    fn durations_have_units() {
        assert_eq!(duration("90s"), Ok(Duration::from_secs(90)));
        assert_eq!(duration("2h"), Ok(Duration::from_secs(7200)));
        for none in ["", "2", "h", "-1s", "2 h"] {
            assert!(duration(none).is_err(), "{none}");
        }
    }
}
