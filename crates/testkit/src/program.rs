//! Runs the commands of `conclave`.

use std::path::Path;
use std::process::{Command, ExitStatus, Output};

/// The path of `conclave`. Cargo gives it only to the tests of the package that builds the program.
#[derive(Clone, Copy)]
pub struct Program(pub &'static str);

impl Program {
    pub fn command(self, words: &[&str]) -> Command {
        let mut command = Command::new(self.0);
        // The audit trail would name the user who runs the tests.
        command.args(words).env_remove("SUDO_USER").env_remove("LOGNAME");
        command
    }

    /// The command `conclave WORDS --dir DIR`.
    pub fn at(self, dir: &Path, words: &[&str]) -> Command {
        let mut command = self.command(words);
        command.arg("--dir").arg(dir);
        command
    }

    /// Runs `conclave WORDS --dir DIR`. A command that needs a password gets `secret`.
    pub fn run(self, dir: &Path, words: &[&str]) -> Finished {
        self.at(dir, words).env("CONCLAVE_PASSWORD", "secret").execute()
    }
}

pub trait Execute {
    /// Runs the command until it exits, and captures its output.
    fn execute(&mut self) -> Finished;
}

impl Execute for Command {
    fn execute(&mut self) -> Finished {
        self.output().unwrap().into()
    }
}

/// A command that has exited. Its output must be UTF-8.
#[derive(Debug)]
pub struct Finished {
    pub status: ExitStatus,
    pub stdout: String,
    pub stderr: String,
}

impl From<Output> for Finished {
    fn from(Output { status, stdout, stderr }: Output) -> Finished {
        Finished { status, stdout: String::from_utf8(stdout).unwrap(), stderr: String::from_utf8(stderr).unwrap() }
    }
}

impl Finished {
    /// Asserts that the command succeeded. Returns its standard output.
    #[track_caller]
    pub fn success(self) -> String {
        assert!(self.status.success(), "{self:?}");
        self.stdout
    }

    /// Asserts that the command failed. Returns its standard error.
    #[track_caller]
    pub fn failure(self) -> String {
        assert!(!self.status.success(), "{self:?}");
        self.stderr
    }

    /// Whether the command succeeded, and its standard output followed by its standard error.
    pub fn outcome(self) -> (bool, String) {
        (self.status.success(), self.stdout + self.stderr.as_str())
    }
}
