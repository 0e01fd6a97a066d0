//! Settings from command-line flags: the key `a_b` has the flag `--a-b`. To give a list, separate its items with commas, or
//! repeat the flag.

use clap::{Arg, ArgAction, ArgMatches, Command};

use super::Settings;
use super::complaint::ValueSource;
use super::key::Key;
use super::parser::Kind;
use super::value::{Given, Value};

/// The settings that were given as flags.
#[derive(Clone, Debug, Default)]
pub struct SettingFlags {
    /// Pairs of a setting's key and its value. The values of a repeated flag are joined with commas.
    flags: Vec<(&'static str, String)>,
}

impl SettingFlags {
    /// Whether a flag sets the setting `name`.
    pub fn has(&self, name: &str) -> bool {
        self.flags.iter().any(|(given, _)| *given == name)
    }

    pub(super) fn read(&self, given: &mut Vec<Given>) {
        for (name, words) in &self.flags {
            if let Some(key) = Key::named(name) {
                let place = ValueSource::Flag(format!("--{}", key.flag()));
                given.push(Given { key, value: Value::Words(words.clone()), place });
            }
        }
    }

    /// The settings as if these flags had been given.
    #[cfg(test)]
    pub(super) fn of(flags: &[(&'static str, &str)]) -> SettingFlags {
        SettingFlags { flags: flags.iter().map(|(name, words)| (*name, (*words).to_owned())).collect() }
    }
}

impl clap::FromArgMatches for SettingFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<SettingFlags, clap::Error> {
        let mut flags = SettingFlags::default();
        flags.update_from_arg_matches(matches)?;
        Ok(flags)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.flags = Key::all()
            .filter_map(|key| {
                let words: Vec<&str> = matches.get_many::<String>(key.name)?.map(String::as_str).collect();
                Some((key.name, words.join(",")))
            })
            .collect();
        Ok(())
    }
}

impl clap::Args for SettingFlags {
    fn augment_args(command: Command) -> Command {
        command.args(Key::all().map(flag))
    }

    fn augment_args_for_update(command: Command) -> Command {
        SettingFlags::augment_args(command)
    }
}

fn flag(key: &'static Key) -> Arg {
    let (name, action) = match key.parser.kind {
        Kind::Text => ("TEXT", ArgAction::Set),
        Kind::List => ("LIST", ArgAction::Append),
        Kind::Path => ("PATH", ArgAction::Set),
        Kind::Number { .. } => ("NUMBER", ArgAction::Set),
        Kind::Switch => ("BOOLEAN", ArgAction::Set),
    };
    let default = || key.show(&Settings::defaults());
    let help = match key.parser.kind {
        Kind::Number { unit } if default().parse::<u64>().is_err() => format!("{} [default: {}; or {unit}]", key.help, default()),
        Kind::Number { unit } => format!("{} [default: {} {unit}]", key.help, default()),
        Kind::Switch => format!("{} [default: {}]", key.help, default()),
        Kind::Text | Kind::List | Kind::Path => key.help.to_owned(),
    };
    let help = if key.is_of_the_service() { help + " [service]" } else { help };
    let heading = if key.table.is_some() { "Limits" } else { "Settings" };
    Arg::new(key.name).long(key.flag()).value_name(name).action(action).help(help).help_heading(heading)
}
