//! Runs the operator's commands, and keeps the transcript of a run.

use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::site::Site;
use super::{Finding, Violation};
use crate::arena::process::Process;
use crate::arena::program::Program;
use crate::arena::wait::within;

/// The file in the directory of a run that has its steps, its commands and their output.
const TRANSCRIPT: &str = "commands";

/// The operator interrupts a command that has waited this long, and goes on with its plan.
pub(super) const PATIENCE: Duration = Duration::from_secs(12);

/// The limit for commands that should not wait for anything, or that the operator lets finish.
pub(super) const COMMAND_MAX: Duration = Duration::from_secs(90);

/// Delayed downloads go on when a command has waited this long. A new replica needs less time to catch up with the log.
const DOWNLOAD_DELAY: Duration = Duration::from_secs(5);

/// How often the user talks while a command runs.
const TALK_EVERY: Duration = Duration::from_secs(2);

/// How often the run checks whether a command has ended.
const LOOK: Duration = Duration::from_millis(20);

/// The pause between two questions to the cluster. Each costs all nodes some work.
pub(super) const POLL_PAUSE: Duration = Duration::from_millis(400);

pub(super) struct Outcome {
    /// `None` if the operator has interrupted the command.
    pub code: Option<i32>,
    pub output: String,
}

impl Outcome {
    pub fn is_ok(&self) -> bool {
        self.code == Some(0)
    }

    /// Whether the command has refused, and names the flag with which it would go on.
    pub fn asks_for(&self, flag: &str) -> bool {
        self.code == Some(1) && self.output.contains(flag)
    }

    /// The lines of a command that has not succeeded. There is at least one.
    pub fn complaints(self) -> Vec<String> {
        if self.is_ok() { Vec::new() } else { self.output.split('\n').map(str::to_owned).collect() }
    }

    /// For a command that has no reason to fail.
    pub fn demand(self) -> Result<(), Finding> {
        if self.is_ok() { Ok(()) } else { Err(Violation::DeadEnd.found(format!("a command failed: {}", self.output))) }
    }
}

/// As [`within`], with longer pauses.
pub(super) fn poll<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Result<T, String>) -> Result<T, String> {
    within(limit, what, || look().inspect_err(|_| std::thread::sleep(POLL_PAUSE)))
}

impl Site {
    pub fn note(&self, text: &str) {
        let seconds = self.began.elapsed().as_secs_f32();
        let transcript = File::options().create(true).append(true).open(self.dir.join(TRANSCRIPT));
        if let Err(error) = transcript.and_then(|mut file| writeln!(file, "[{seconds:5.1}] {text}")) {
            eprintln!("cannot write the transcript in {}: {error}", self.dir.display());
        }
    }

    pub fn skip(&self, why: &str) -> Result<(), Finding> {
        self.note(&format!("skipped: {why}"));
        Ok(())
    }

    /// Runs a command at some node, for as long as [`PATIENCE`].
    pub fn run(&mut self, command: &str, arguments: &[&str]) -> Result<Outcome, Finding> {
        self.run_for(PATIENCE, command, arguments)
    }

    /// Runs a command at some node. Meanwhile the user talks, and the machines restart when a roll asks for it.
    pub fn run_for(&mut self, limit: Duration, command: &str, arguments: &[&str]) -> Result<Outcome, Finding> {
        let node = self.next_node()?;
        let process = self.start_at(node, command, arguments)?;

        let start = Instant::now();
        let mut talked = start;
        self.finish(process, limit, |site| {
            if start.elapsed() >= DOWNLOAD_DELAY && site.troubles.delayed.is_some() {
                site.delay_downloads(None)?;
            }
            if talked.elapsed() >= TALK_EVERY && !site.setup.has_fates {
                site.chat();
                talked = Instant::now();
            }
            site.restart_for_roll()
        })
    }

    /// Runs a command on the directory of this node, which need not run.
    pub fn run_at(&mut self, node: u32, command: &str, arguments: &[&str]) -> Result<Outcome, Finding> {
        let process = self.start_at(node, command, arguments)?;
        self.finish(process, COMMAND_MAX, |_| Ok(()))
    }

    /// Runs a command of the program under test, and adds no `--dir`.
    pub fn run_without_node(&mut self, command: &str, arguments: &[&str]) -> Result<Outcome, Finding> {
        let program = self.arena.other.as_ref().unwrap_or(&self.arena.program);
        let process = self.start_command(program, command, arguments)?;
        self.finish(process, COMMAND_MAX, |_| Ok(()))
    }

    fn start_at(&self, node: u32, command: &str, arguments: &[&str]) -> Result<Process, String> {
        let program = self.arena.with(node, |life| self.arena.program_of(life).cloned())?;
        let dir = self.arena.node_dir(node);
        self.start_command(&program, command, &[arguments, &["--dir", &dir.to_string_lossy()]].concat())
    }

    fn start_command(&self, program: &Program, command: &str, arguments: &[&str]) -> Result<Process, String> {
        let words: Vec<&str> = command.split(' ').chain(arguments.iter().copied()).collect();
        self.note(&format!("$ conclave {}", words.join(" ")));

        let child = program.start(&words, &self.output_file());
        child.map(Process::new).map_err(|error| format!("{}: {error}", program.path))
    }

    fn output_file(&self) -> PathBuf {
        self.arena.dir().join("output")
    }

    fn finish(
        &mut self,
        mut process: Process,
        limit: Duration,
        mut meanwhile: impl FnMut(&mut Site) -> Result<(), Finding>,
    ) -> Result<Outcome, Finding> {
        let start = Instant::now();
        while process.ended().is_none() && start.elapsed() < limit {
            meanwhile(self)?;
            std::thread::sleep(LOOK);
        }
        let ended = process.ended();
        drop(process);

        let output = fs::read_to_string(self.output_file()).map_err(|error| format!("the output of a command: {error}"))?;
        let output = output.trim().to_owned();
        let ending = ended.map_or("interrupted".to_owned(), |status| status.to_string());
        self.note(&format!("{ending}: {output}"));

        // 2 is the code for a command or an option that an older program lacks.
        if ended.is_some_and(|status| !matches!(status.code(), Some(0..=2))) {
            return Err(Violation::Exit.found(format!("a command crashed ({ending}): {output}")));
        }
        Ok(Outcome { code: ended.and_then(|status| status.code()), output })
    }
}
