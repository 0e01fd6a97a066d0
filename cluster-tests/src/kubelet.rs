//! The player. It applies the manifests of `deploy/kubernetes` on one machine and without Kubernetes, and plays what happens to
//! clusters there: updates, lost machines, lost volumes, new secrets.
//!
//! It does what the kubelet and the controller of a StatefulSet do, by the numbers in the manifests. Each pod is a process in
//! namespaces of its own, with a new address at each start. All pods are in one outer namespace, whose network has no
//! way out.
//!
//! What it changes: the domain is `localhost`, which the clients of the tests use, and some settings make the nodes lighter
//! (`stage.rs`). What it does not do: schedule, evict, probe by anything but HTTP, and limit memory or processor time.

mod account;
mod container;
mod controller;
mod diary;
mod life;
mod manifests;
mod names;
mod namespace;
mod network;
mod objects;
mod plays;
mod pod;
mod probes;
mod secrets;
mod service;
mod site;
mod stage;
mod talk;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;

use plays::{PLAYS, Play, PlayResult};
use site::SiteOptions;

/// The name under which pods call the program. The player is the program, too, so it never plays an old build.
const PROGRAM: &str = "conclave";

/// Simulates Kubernetes operations and failures on a local cluster, without Kubernetes. Needs util-linux and iproute2.
#[derive(Parser, Debug)]
#[command(name = "play")]
struct Arguments {
    /// The plays (test scenarios) to run [default: all]
    plays: Vec<String>,
    /// Lists the plays
    #[arg(long)]
    list: bool,
    /// An image's root file system as a directory, or another program [default: the program built with this one]
    #[arg(long, value_name = "PATH")]
    image: Option<PathBuf>,
    /// A directory with a kustomization.yaml, or a file that `kubectl kustomize` has rendered
    #[arg(long, value_name = "PATH", default_value_os_t = manifests_default())]
    manifests: PathBuf,
    /// The output directory for logs, volumes and client histories, with a subdirectory for each play
    #[arg(long, value_name = "DIR", default_value = "target/play")]
    dir: PathBuf,
    /// How many seconds DNS keeps returning stale addresses; the default is that of kubeadm's CoreDNS
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    names_lag: u64,
    #[arg(long, hide = true)]
    outside: Option<String>,
}

fn manifests_default() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/kubernetes")
}

/// The program `play`. Fails unless every play went well.
pub fn main() -> ExitCode {
    let called = std::env::args_os().next().map(PathBuf::from);
    if called.is_some_and(|called| called.file_name().is_some_and(|name| name == PROGRAM)) {
        return conclave_server::cli::program::main();
    }
    let arguments = Arguments::parse();
    if arguments.list {
        PLAYS.iter().for_each(|play| println!("{:<18} {}", play.name, play.about));
        return ExitCode::SUCCESS;
    }
    let played = chosen(&arguments.plays).and_then(|plays| match &arguments.outside {
        Some(outside) => play_all(&plays, outside, &arguments),
        None => Err(namespace::enter()),
    });
    if crate::command::said(played) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn chosen(names: &[String]) -> Result<Vec<&'static Play>, String> {
    if names.is_empty() {
        return Ok(PLAYS.iter().collect());
    }
    let find =
        |name: &String| PLAYS.iter().find(|play| play.name == name).ok_or_else(|| format!("unknown play {name}; see --list"));
    names.iter().map(find).collect()
}

fn play_all(plays: &[&'static Play], outside: &str, arguments: &Arguments) -> Result<bool, String> {
    namespace::build(outside)?;
    let image = arguments.image.clone().map_or_else(std::env::current_exe, Ok).map_err(|error| error.to_string())?;
    let manifests = arguments.manifests.clone();
    let options = SiteOptions { image, manifests, names_lag: Duration::from_secs(arguments.names_lag) };
    let dir = std::path::absolute(&arguments.dir).map_err(|error| error.to_string())?;
    let mut rows = Vec::new();
    for play in plays {
        println!("{}: {}", play.name, play.about);
        rows.push(plays::run(play, &dir.join(play.name), options.clone())?);
    }
    println!("\n{}", plays::table(&rows));
    Ok(rows.iter().all(PlayResult::is_good))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_well_made() {
        use clap::CommandFactory;
        Arguments::command().debug_assert();
    }
}
