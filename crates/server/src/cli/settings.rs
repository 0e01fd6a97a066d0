//! `conclave settings`: lists and changes the cluster-wide settings.

use std::io::{self, IsTerminal};

use clap::Subcommand;
use conclave_config::MORE_SERVICE_DOMAINS;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::remote_settings::CompareAndSet;
use conclave_daemon::admin::operations::settings::{ListSettings, SetSetting, SettingChanged, SettingRows};
use conclave_daemon::terminal;

use crate::args::{AsJson, NodeArgs};
use crate::cli::{listing, question};
use crate::complaint::complain;

#[derive(Subcommand, Debug)]
pub enum SettingsCommand {
    /// List the settings, as last replicated to this node
    List(AsJson),
    /// Change a setting on all nodes; the new value persists across restarts
    Set {
        /// The name of the setting
        key: String,
        /// The new value. Lists, such as `admins` and `room_defaults`, are separated by spaces; "" clears a list
        #[arg(value_name = "VALUE", required = true, allow_negative_numbers = true)]
        values: Vec<String>,
        /// Exit with 1 unless the setting still has this value, as `settings list` shows it
        #[arg(long, value_name = "VALUE")]
        old: Option<String>,
        /// Erase at once what the new value of a limit hides. By default, that waits in the trash for `undo_hours`
        #[arg(long)]
        now: bool,
    },
}

pub fn run(NodeArgs { command, node }: &NodeArgs<SettingsCommand>) -> Result<String, CliError> {
    Ok(match command {
        SettingsCommand::List(form) => {
            let SettingRows { settings } = obtain(node, &ListSettings {})?;
            if form.json {
                listing::json(&settings)?
            } else {
                let width = settings.iter().map(|line| line.key.len()).max().unwrap_or_default();
                settings.iter().map(|line| terminal::line(format!("{:width$}  {}", line.key, line.value).trim_end())).collect()
            }
        }
        SettingsCommand::Set { key, values, old, now } => {
            let value = values.join(" ");
            if key == MORE_SERVICE_DOMAINS && io::stdin().is_terminal() {
                confirm_lasting(key, &value)?;
            }

            let SettingChanged { from, to, warning } = match old.clone() {
                Some(old) => obtain(node, &CompareAndSet { key: key.clone(), value, old, now: *now })?,
                None => obtain(node, &SetSetting { key: key.clone(), value, now: *now })?,
            };

            if let Some(warning) = warning {
                complain(&format_args!("warning: {}", terminal::escaped(&warning)));
            }
            if from == to {
                format!("`{key}` is {to:?}, as before\n")
            } else {
                format!("`{key}` is {to:?} now; it was {from:?}\n")
            }
        }
    })
}

/// A mistyped domain would stay for ever.
fn confirm_lasting(key: &str, value: &str) -> Result<(), CliError> {
    question::confirm(&format!(
        "No domain can be removed from `{key}` again, and the accounts must then stay at the host. Set {value:?}?"
    ))
}
