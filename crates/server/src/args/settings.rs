//! `conclave settings`.

use clap::{Args, Subcommand};

use super::{AsJson, WhichNode};

/// The arguments of `conclave settings`.
#[derive(Args, Debug)]
pub struct ServiceSettings {
    #[command(subcommand)]
    pub command: SettingsCommand,
    #[command(flatten)]
    pub node: WhichNode,
}

/// What can be done with the settings of the service.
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
    },
}
