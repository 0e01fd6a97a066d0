//! The program: parses the command line, runs the command, and exits with 0 or 1.
//!
//! This code is in the library, so that the cluster tests in another package can run it without building this package's binary.

mod check;

use std::error::Error;
use std::process::ExitCode;

use clap::Parser;
use conclave_config::Settings;
use conclave_daemon::args::Serve;
use conclave_daemon::run;
use conclave_node::telemetry::logging;
use tokio::runtime::Runtime;

use super::run_command;
use crate::cli::args::ConclaveArgs;
use crate::complaint::complain;

pub fn main() -> ExitCode {
    match run_command(ConclaveArgs::parse().command, &mut std::io::stdout()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            complain(&error);
            ExitCode::FAILURE
        }
    }
}

pub(super) fn serve_node(serve: &Serve) -> Result<(), Box<dyn Error>> {
    run::huge_pages::defer();
    let settings = Settings::load(serve.settings_file(), std::env::vars_os(), &serve.settings)?;
    if serve.check {
        return check::run(&settings, &mut std::io::stdout());
    }
    logging::init(&settings.log, settings.log_format);
    run::data_directory::check(&settings.dir)?;
    let dir = settings.dir.clone();
    conclave_raft::fatal::diagnose_refusals(move || run::data_directory::check(&dir).err());
    // Fail if the data directory is empty and the settings forbid creating a new node. If `seeds` is not set, no later step of
    // the startup checks this.
    if conclave_node::membership::member(&settings)?.is_none() {
        run::mounts::check(&settings.dir)?;
    }

    run::memory::configure();
    let runtime = Runtime::new()?;
    let served = runtime.block_on(run::serve(settings, serve.end_with_stdin));
    // Do not wait for the remaining tasks: the graceful shutdown is over.
    runtime.shutdown_background();
    Ok(served?)
}

/// Runs `conclave COMMAND WORDS`, and returns the output, followed by any error. `DIR` is a placeholder for the path `dir`, both
/// in `words` and in the result.
#[cfg(test)]
pub(super) fn typed(command: &str, words: &str, dir: &std::path::Path) -> String {
    let (dir, mut out) = (dir.to_str().unwrap(), Vec::new());
    let line = format!("conclave {command} {words}").replace("DIR", dir);
    let done = run_command(ConclaveArgs::try_parse_from(line.split(' ')).unwrap().command, &mut out);
    let error = done.err().map_or_else(String::new, |error| format!("not done: {error}\n"));
    (String::from_utf8(out).unwrap() + &error).replace(dir, "DIR")
}
