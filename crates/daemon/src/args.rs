//! The arguments that a node reads itself, or that lead a command to it, and the parsers of values in admin requests.

use std::path::{Path, PathBuf};

use clap::Args;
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

pub fn log_directives(text: &str) -> Result<String, String> {
    check_directives(text).map(|()| text.to_owned())
}

pub(crate) fn within_a_week(text: &str) -> Result<u64, String> {
    time_in_seconds(text)
        .filter(|seconds| (1..=604_800).contains(seconds))
        .ok_or_else(|| "expected a duration of at most a week, such as 90s, 10m or 2h".to_owned())
}

/// Parses a positive duration into seconds. The room enforces the upper limit.
pub fn positive_seconds(text: &str) -> Result<u32, String> {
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
