//! The command line: the arguments of each command, and what it prints.

pub mod announce;
pub mod args;
pub mod audit;
pub mod backup;
pub mod ban;
mod bulk;
pub mod certificate;
pub mod cluster;
pub mod disk;
pub mod drill;
pub mod effect;
mod events;
pub mod file;
pub(crate) mod first_line;
pub mod generate;
pub mod group;
pub mod health;
pub mod import_export;
pub(crate) mod listing;
pub mod prepare;
pub mod program;
mod question;
pub mod reports;
pub mod room;
pub mod session;
pub mod settings;
pub mod setup;
pub mod token;
pub mod trash;
pub mod user;

use std::error::Error;
use std::io::Write;

use conclave_daemon::admin::call::{CliError, obey};
use conclave_daemon::admin::operations::upkeep::Reload;
use tokio::runtime::Runtime;

use crate::dev;
use crate::drill::demo;
use args::Command;
use program::serve_node;

fn run_command(command: Command, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    match command {
        Command::Serve(serve) => serve_node(&serve)?,
        Command::Dev { dev, log } => Runtime::new()?.block_on(dev::run(dev, log))?,
        Command::Demo => Runtime::new()?.block_on(demo::run())?,
        Command::Drill(asked) => drill::run(&asked)?,
        Command::Prepare(asked) => prepare::run(&asked, out)?,
        Command::Setup(asked) => setup::run(&asked, out)?,
        Command::Cluster(asked) => cluster::run(&asked, out)?,
        Command::Settings(asked) => print(&settings::run(&asked)?, out)?,
        Command::Room(asked) => room::run(&asked, out)?,
        Command::User(asked) => user::run(&asked, out)?,
        Command::File(asked) => print(&file::run(&asked)?, out)?,
        Command::Group(asked) => print(&group::run(&asked)?, out)?,
        Command::Session(asked) => print(&session::run(&asked)?, out)?,
        Command::Announce(asked) => print(&announce::run(asked)?, out)?,
        Command::Events(asked) => events::run(&asked, out)?,
        Command::Ban(asked) => print(&ban::run(&asked)?, out)?,
        Command::Trash(asked) => print(&trash::run(&asked)?, out)?,
        Command::Token(asked) => print(&token::run(&asked)?, out)?,
        Command::Reports(asked) => print(&reports::run(&asked)?, out)?,
        Command::Audit(asked) => print(&audit::run(&asked)?, out)?,
        Command::Backup(asked) => backup::run(&asked, out)?,
        Command::Import(asked) => import_export::import::run(&asked, out)?,
        Command::Export(asked) => import_export::export::run(&asked, out)?,
        Command::Disk(asked) => print(&disk::run(&asked)?, out)?,
        Command::Certificate(asked) => certificate::run(&asked, out)?,
        Command::Reload(node) => obey(&node, &Reload {}, out)?,
        Command::Log(asked) => obey(&asked.node, &asked.request, out)?,
        Command::Health(node) => health::run(&node)?,
        Command::Generate { dir } => generate::run(&dir)?,
    }
    Ok(())
}

fn print(text: &str, out: &mut impl Write) -> Result<(), CliError> {
    out.write_all(text.as_bytes()).map_err(CliError::Output)
}
