//! The program: reads the command line, does what it says, and ends with 0 or 1.
//!
//! It is part of the library, so that the tests of whole clusters can run the same program without building the binary of another
//! package.

mod check;

use std::error::Error;
use std::process::ExitCode;

use clap::Parser;
use conclave_node::logging;
use conclave_node::settings::Settings;
use tokio::runtime::Runtime;

use crate::args::{Arguments, Command, Serve};
use crate::complaint::complain;
use crate::{
    backup_command, cluster_command, demo, dev, disk_command, generate, health_command, room_command, run, session_command,
    settings_command, token_command, upkeep_command, user,
};

/// All of `main`.
pub fn main() -> ExitCode {
    let done = match Arguments::parse().command {
        Command::Serve(serve) => serve_node(&serve),
        Command::Dev { dev, log } => {
            Runtime::new().map_err(Into::into).and_then(|runtime| Ok(runtime.block_on(dev::run(dev, log))?))
        }
        Command::Demo => Runtime::new().map_err(Into::into).and_then(|runtime| Ok(runtime.block_on(demo::run())?)),
        Command::Cluster(asked) => cluster_command::run(&asked, &mut std::io::stdout()).map_err(Into::into),
        Command::Settings(asked) => settings_command::run(&asked, &mut std::io::stdout()).map_err(Into::into),
        Command::Room(asked) => room_command::run(&asked, &mut std::io::stdout()).map_err(Into::into),
        Command::User(asked) => user::run(&asked, &mut std::io::stdout()).map_err(Into::into),
        Command::Session(asked) => session_command::run(&asked, &mut std::io::stdout()).map_err(Into::into),
        Command::Token(asked) => token_command::run(&asked, &mut std::io::stdout()).map_err(Into::into),
        Command::Backup(asked) => backup_command::run(&asked, &mut std::io::stdout()).map_err(Into::into),
        Command::Disk(asked) => disk_command::run(&asked, &mut std::io::stdout()).map_err(Into::into),
        Command::Reload { node } => upkeep_command::reload(&node, &mut std::io::stdout()).map_err(Into::into),
        Command::Log { level, seconds, node } => {
            upkeep_command::log(&level, seconds, &node, &mut std::io::stdout()).map_err(Into::into)
        }
        Command::Health { node } => health_command::run(&node).map_err(Into::into),
        Command::Generate { dir } => generate::run(&dir).map_err(Into::into),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            complain(&error);
            ExitCode::FAILURE
        }
    }
}

fn serve_node(serve: &Serve) -> Result<(), Box<dyn Error>> {
    let settings = Settings::load(serve.config.as_deref(), std::env::vars_os(), &serve.settings)?;
    if serve.check {
        return check::run(&settings, &mut std::io::stdout());
    }
    logging::init(&settings.log, settings.log_format);
    // Without `seeds`, nothing later keeps an empty directory from becoming a new cluster.
    settings.member()?;
    let runtime = Runtime::new()?;
    let served = runtime.block_on(run::serve(settings, serve.end_with_stdin));
    // Tasks that still run have had their time to end.
    runtime.shutdown_background();
    Ok(served?)
}
