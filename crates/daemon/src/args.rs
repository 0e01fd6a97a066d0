//! The arguments that several commands share, or that the layers below `cli` read, and the parsers of their values.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use conclave_config::{DIRECTORY_DEFAULT, SettingFlags, Settings, SettingsError, check_directives, variable_of};

/// The settings file that the package's systemd unit names.
const PACKAGE_SETTINGS: &str = "/etc/conclave/conclave.toml";

/// The arguments of `conclave serve`. `SERVE_HELP` explains the sources of the settings.
#[derive(Args, Debug)]
pub struct Serve {
    /// The settings file, in TOML. Without it, --check reads /etc/conclave/conclave.toml, unless a flag or a variable sets
    /// the domain
    #[arg(long, value_name = "FILE", env = "CONCLAVE_CONFIG")]
    pub config: Option<PathBuf>,
    /// Do not start: print the settings with their sources, and check the certificate, ports, directory and limits. Changes
    /// nothing, and works while the node runs. Exits with 1 if the node would not start
    #[arg(long)]
    pub check: bool,
    #[command(flatten)]
    pub settings: SettingFlags,
    /// Shut down when the other end of the pipe on standard input is closed.
    #[arg(long, hide = true)]
    pub end_with_stdin: bool,
}

impl Serve {
    /// The settings file to read, if any.
    pub fn settings_file(&self) -> Option<&Path> {
        // Every node needs a domain. So a node that runs without a file has it in a flag or a variable.
        let has_domain = self.settings.has("domain") || std::env::var_os(variable_of("domain")).is_some();
        if self.config.is_some() || has_domain || !self.check {
            return self.config.as_deref();
        }

        // If this user may not look into the directory, the attempt to read the file says so.
        let file = Path::new(PACKAGE_SETTINGS);
        file.try_exists().unwrap_or(true).then_some(file)
    }
}

/// The arguments of `conclave dev`.
#[derive(Args, Debug)]
#[group(skip)]
pub struct DevArgs {
    /// The number of nodes, from 1 to 9
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub nodes: u16,
    /// The directory for the data of all nodes; kept across restarts
    #[arg(
        long,
        value_name = "DIR",
        default_value = "conclave-dev",
        default_value_if("behind", "prosody", "conclave-dev-prosody")
    )]
    pub dir: PathBuf,
    /// The client port of the first node, on 127.0.0.1; node N listens on PORT + N - 1. Add 100 for direct TLS, 200 for metrics
    /// and health, 400 for WebSocket, and 502 for the HTTP API if that port is free. With 0, the system chooses all ports
    #[arg(long, value_name = "PORT", default_value_t = 5222, value_parser = clap::value_parser!(u16).range(0..=65_000))]
    pub port: u16,
    /// Create an additional account; can be repeated
    #[arg(long = "user", value_name = "NAME:PASSWORD", value_parser = named_account)]
    pub users: Vec<(String, String)>,
    /// Enable the rate limits, which are off by default. The limit for rooms takes effect only if DIR is new
    #[arg(long)]
    pub limits: bool,
    /// Also start this installed XMPP server, with the nodes as its room service. It has the accounts, and listens on PORT. DIR
    /// is then conclave-dev-SERVER by default
    #[arg(long, value_name = "SERVER")]
    pub behind: Option<DevHost>,
}

/// The servers that `conclave dev` can start as the host of its nodes.
#[derive(clap::ValueEnum, Clone, Copy, Debug)]
pub enum DevHost {
    Prosody,
}

/// A node of this machine.
#[derive(Args, Debug, Default)]
pub struct WhichNode {
    /// The data directory of the node [default: CONCLAVE_DIR, else /var/lib/conclave]
    #[arg(long, value_name = "DIR", global = true, conflicts_with = "config")]
    pub dir: Option<PathBuf>,
    /// The settings file of the node, from which the data directory is read
    #[arg(long, value_name = "FILE", global = true)]
    pub config: Option<PathBuf>,
}

impl WhichNode {
    /// The data directory of the node.
    pub fn directory(&self) -> Result<PathBuf, SettingsError> {
        match (&self.dir, &self.config) {
            (Some(dir), _) => Ok(dir.clone()),
            (None, Some(config)) => {
                let settings = Settings::load(Some(config), std::env::vars_os(), &SettingFlags::default());
                settings.map(|settings| settings.dir)
            }
            (None, None) => Ok(std::env::var_os(variable_of("dir")).unwrap_or_else(|| DIRECTORY_DEFAULT.into()).into()),
        }
    }
}

/// A command with subcommands, and the node that they concern.
#[derive(Args, Debug)]
pub struct NodeArgs<C: Subcommand> {
    #[command(subcommand)]
    pub command: C,
    #[command(flatten)]
    pub node: WhichNode,
}

/// A request, and the node that takes it.
#[derive(Args, Debug)]
pub struct WithNode<T: Args> {
    #[command(flatten)]
    pub request: T,
    #[command(flatten)]
    pub node: WhichNode,
}

#[derive(Args, Clone, Debug)]
pub struct AsJson {
    /// Print the output as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Args, Clone, Debug)]
pub struct ListArgs {
    /// Only the JIDs that begin with this text, ignoring case
    #[arg(long, value_name = "TEXT")]
    pub prefix: Option<String>,
    #[command(flatten)]
    pub form: AsJson,
}

/// A request whose result can be printed as JSON.
#[derive(Args, Clone, Debug)]
pub struct WithJson<T: Args> {
    #[command(flatten)]
    pub request: T,
    #[command(flatten)]
    pub form: AsJson,
}

pub(crate) fn log_directives(text: &str) -> Result<String, String> {
    check_directives(text).map(|()| text.to_owned())
}

fn named_account(text: &str) -> Result<(String, String), String> {
    match text.split_once(':') {
        Some((name, password)) if !name.is_empty() && !password.is_empty() => Ok((name.to_owned(), password.to_owned())),
        _ => Err("expected NAME:PASSWORD".to_owned()),
    }
}

pub(crate) fn within_a_week(text: &str) -> Result<u64, String> {
    time_in_seconds(text)
        .filter(|seconds| (1..=604_800).contains(seconds))
        .ok_or_else(|| "expected a duration of at most a week, such as 90s, 10m or 2h".to_owned())
}

/// Parses a positive duration into seconds. The room enforces the upper limit.
pub(crate) fn positive_seconds(text: &str) -> Result<u32, String> {
    let seconds = time_in_seconds(text).and_then(|seconds| u32::try_from(seconds).ok());
    seconds.filter(|seconds| *seconds > 0).ok_or_else(|| "expected a duration such as 30m, 2h or 7d".to_owned())
}

/// Parses a duration such as `90s`, `10m`, `2h` or `7d`.
fn time_in_seconds(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.len() - text.chars().last().map_or(0, char::len_utf8));
    let unit = match unit {
        "s" => 1,
        "m" => 60,
        "h" => 3600,
        "d" => 86_400,
        _ => return None,
    };
    number.parse::<u64>().ok()?.checked_mul(unit)
}
