//! Makes a line for each command of the program, and for each of its flags, from their definitions.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Arg, Command, CommandFactory};
use conclave_server::cli::args::ConclaveArgs;

use super::belongings::{GARDEN, SPARE};
use super::site::NODE_MAX;
use crate::traffic::client::SERVER;

/// These cannot change a cluster: they write files for a new one, or run one of their own.
const WITHOUT_CLUSTER: [&str; 5] = ["dev", "demo", "prepare", "setup", "generate"];

/// These start and stop nodes, so each run, a step or a test of its own plays them.
const OF_OTHER_STEPS: [&str; 4] = ["serve", "cluster roll", "drill", "backup salvage"];

/// With these, the operator accepts a loss, an outage or new readers. I38 is about all other commands and flags.
const FORCED: [&str; 9] = [
    "trash erase",
    "--now",
    "--erase-files",
    "--yes",
    "--force",
    "--accept-loss",
    "--accept-clocks",
    "--replace-accounts",
    "--merge",
];

/// The run adds the node's directory by itself.
const OF_EVERY_COMMAND: [&str; 3] = ["--dir", "--config", "--help"];

/// Each flag that takes a number takes this one.
const NUMBER: &str = "1";

/// What a line may name.
pub(super) struct Words {
    /// A directory for files and folders.
    pub scratch: PathBuf,
    /// An address of the run at which nobody listens.
    pub vacant: SocketAddr,
}

pub(super) struct CommandLine {
    /// The command, and the flag that the line is for. It does not depend on the [`Words`].
    pub title: String,
    pub command: String,
    pub arguments: Vec<String>,
    pub takes_dir: bool,
}

/// Fails for a command or a flag of which it cannot make a line that the program parses.
pub(super) fn all(words: &Words) -> Result<Vec<CommandLine>, String> {
    let mut root = ConclaveArgs::command();
    root.build();

    let mut lines = Vec::new();
    for command in root.get_subcommands() {
        add_lines(command, command.get_name(), words, &mut lines)?;
    }
    Ok(lines)
}

/// Puts another number into a word of a line.
pub(super) fn with_number(word: &str, number: &str) -> String {
    match word.strip_suffix(NUMBER) {
        Some(head) if head.is_empty() || head.ends_with('=') => format!("{head}{number}"),
        _ => word.to_owned(),
    }
}

fn add_lines(command: &Command, name: &str, words: &Words, lines: &mut Vec<CommandLine>) -> Result<(), String> {
    if command.get_name() == "help" || [&WITHOUT_CLUSTER[..], &OF_OTHER_STEPS, &FORCED].concat().contains(&name) {
        return Ok(());
    }
    for below in command.get_subcommands() {
        add_lines(below, &format!("{name} {}", below.get_name()), words, lines)?;
    }
    if command.is_subcommand_required_set() {
        return Ok(());
    }

    let is_plain = |flag: &String| !FORCED.contains(&flag.as_str()) && !OF_EVERY_COMMAND.contains(&flag.as_str());
    let flags: Vec<&Arg> = command.get_arguments().filter(|argument| flag_of(argument).as_ref().is_some_and(is_plain)).collect();

    for flag in [None].into_iter().chain(flags.iter().copied().filter(|flag| !flag.is_required_set()).map(Some)) {
        let title = [name.to_owned()].into_iter().chain(flag.and_then(flag_of)).collect::<Vec<_>>().join(" ");
        let arguments = arguments_with(command, name, flag, &flags, words).map_err(|why| format!("`{title}`: {why}"))?;
        let takes_dir = command.get_arguments().any(|argument| argument.get_long() == Some("dir"));

        lines.push(CommandLine { title, command: name.to_owned(), arguments, takes_dir });
    }
    Ok(())
}

/// A flag may need one other flag, or may exclude the optional positional arguments.
fn arguments_with(
    command: &Command,
    name: &str,
    flag: Option<&Arg>,
    flags: &[&Arg],
    words: &Words,
) -> Result<Vec<String>, String> {
    let mut refusal = String::new();
    for other in [None].into_iter().chain(flags.iter().copied().map(Some)) {
        for has_optionals in [true, false] {
            let is_given = |argument: &&Arg| {
                argument.is_required_set()
                    || (argument.is_positional() && has_optionals)
                    || [flag, other].contains(&Some(argument))
            };

            let mut arguments = Vec::new();
            for argument in command.get_arguments().filter(is_given) {
                arguments.extend(words_for(argument, words)?);
            }

            let line = ["conclave"].into_iter().chain(name.split(' ')).chain(arguments.iter().map(String::as_str));
            match ConclaveArgs::command().try_get_matches_from(line) {
                Ok(_) => return Ok(arguments),
                Err(error) if refusal.is_empty() => refusal = error.to_string(),
                Err(_) => {}
            }
        }
    }
    Err(refusal)
}

fn flag_of(argument: &Arg) -> Option<String> {
    argument.get_long().map(|long| format!("--{long}"))
}

fn words_for(argument: &Arg, words: &Words) -> Result<Vec<String>, String> {
    if !argument.get_action().takes_values() {
        return Ok(Vec::from_iter(flag_of(argument)));
    }

    let value = match (argument.get_possible_values().last(), argument.get_value_names()) {
        (Some(choice), _) => choice.get_name().to_owned(),
        (None, Some([kind, ..])) => words.of_kind(kind)?,
        (None, _) => words.of_kind(&argument.get_id().as_str().to_uppercase())?,
    };
    Ok(flag_of(argument).into_iter().chain([value]).collect())
}

impl Words {
    fn of_kind(&self, kind: &str) -> Result<String, String> {
        let path = |name: &str| self.scratch.join(name).to_string_lossy().into_owned();

        Ok(match kind {
            "BYTES" | "COUNT" | "DAYS" | "N" | "NUMBER" | "SECONDS" | "VALUE" => NUMBER.to_owned(),
            "ROOM" | "ROOMS" | "ITEM" => GARDEN.to_owned(),
            "ACCOUNT" | "ACCOUNTS" | "NAME" | "NICK" | "FULL_NAME" | "TEXT" => SPARE.to_owned(),
            "JID" => format!("{SPARE}@{SERVER}"),
            "JID=AFFILIATION" => format!("{SPARE}@{SERVER}=owner"),
            "OPTION=VALUE" => format!("persistentroom={NUMBER}"),
            "AFFILIATION" => "outcast".to_owned(),
            "ROLE" => "visitor".to_owned(),
            "GROUP" => "Gardeners".to_owned(),
            "HEADING" => "login".to_owned(),
            "STATUS" => "employed".to_owned(),
            "KEY" => "files_days".to_owned(),
            "NODE" => NODE_MAX.to_string(),
            "ID" => "7-42-1798761600120".to_owned(),
            "CURSOR" | "INVITATION" | "TOKEN" => "5f1c0a7be2d94e63".to_owned(),
            "FILE" | "LIST" => path("file"),
            "DIR" | "FOLDER" => path("folder"),
            "ADDRESS" | "HOST:PORT" => self.vacant.to_string(),
            "URL" => format!("http://{}/", self.vacant),
            "DOMAIN" => SERVER.to_owned(),
            "TIME" => "1h".to_owned(),
            "JSON" => "{}".to_owned(),
            "FILTER" => "(ou=garden)".to_owned(),
            "LEVEL" => "info".to_owned(),
            "RIGHTS" => "rooms".to_owned(),
            "SOURCE" => "local".to_owned(),
            "KIND" => "text".to_owned(),
            unknown => return Err(format!("give the operator a value of the kind {unknown}")),
        })
    }
}
