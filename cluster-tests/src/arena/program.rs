//! The program under test: as a node that runs, and as the commands that people have.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use conclave_xmpp::sasl::ITERATIONS_MIN;

/// The password of all accounts.
const PASSWORD: &str = "password";

/// The program, and the variables in the environment of all its nodes.
#[derive(Clone)]
pub(super) struct Program {
    pub path: String,
    pub settings: Vec<(String, String)>,
}

impl Program {
    pub(super) fn has_planted(&self, bug: &str) -> bool {
        self.settings.iter().any(|(name, value)| name == "CONCLAVE_PLANTED" && value == bug)
    }

    /// A command of the program, without the variables of this process's environment that the program would take for settings.
    fn command(&self) -> Command {
        let mut command = Command::new(&self.path);
        let ours = std::env::vars_os().map(|(name, _)| name);
        for name in ours.filter(|name| name.to_string_lossy().starts_with("CONCLAVE_")) {
            command.env_remove(name);
        }
        command
    }

    /// `conclave serve`, which appends its standard error to the file `said`. It ends with this process, even if this process is
    /// killed: its standard input is a pipe from here.
    pub fn serve(&self, settings: &Path, said: &Path) -> Result<Command, String> {
        let said =
            File::options().create(true).append(true).open(said).map_err(|error| format!("{}: {error}", said.display()))?;
        let mut command = self.command();
        command.args(["serve", "--end-with-stdin", "--config"]).arg(settings);
        // Deriving keys is most of the work of a start, and no test is about it.
        command.env("CONCLAVE_PASSWORD_ITERATIONS", ITERATIONS_MIN.to_string());
        command.env("CONCLAVE_LOG", "info");
        // Two shards for each of three nodes. Each further shard has a Raft group, which costs each node time even while nothing
        // happens.
        command.env("CONCLAVE_SHARDS", "6");
        command.envs(self.settings.iter().map(|(name, value)| (name, value)));
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(said);
        Ok(command)
    }

    /// Starts a command that may wait for ever. It writes all that it prints to the file `output`.
    pub fn start(&self, words: &[&str], output: &Path) -> io::Result<Child> {
        let output = File::create(output)?;
        let planted = self.settings.iter().filter(|(name, _)| name == "CONCLAVE_PLANTED").cloned();
        self.command().args(words).envs(planted).stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn()
    }

    /// Runs a command for the node with this directory, and returns its output. The error is the command's complaint.
    pub fn told(&self, dir: &Path, words: &[&str]) -> Result<String, String> {
        let mut command = self.command();
        command.args(words).arg("--dir").arg(dir).env("CONCLAVE_PASSWORD", PASSWORD).stdin(Stdio::null());
        let ended = command.output().map_err(|error| format!("{}: {error}", self.path))?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        if ended.status.success() {
            return Ok(text(&ended.stdout));
        }
        Err(format!("`conclave {}` failed ({}): {}", words.join(" "), ended.status, text(&ended.stderr)))
    }
}
