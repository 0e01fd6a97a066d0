//! Runs the operator's `conclave cluster` commands.
//!
//! A site's data takes hours to copy, and that of a run only a moment. So the disks refuse the downloads of new replicas until a
//! command has kept the operator waiting. A command that does not wait for the downloads always overtakes them.

use std::fs;
use std::time::{Duration, Instant};

use crate::arena::Arena;
use crate::arena::faults::fault::BACK_MAX;
use crate::arena::versions::END_MAX;

/// Downloads go on when a command has waited this long. A new replica needs less time to catch up with the log.
const DELAY: Duration = Duration::from_secs(5);

/// A command that has not agreed by now counts as waiting for ever. A roll of seven nodes takes longest.
const AGREED_MAX: Duration = Duration::from_secs(180);

/// The pause before the operator repeats a command that has refused.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// What a new replica fetches after its snapshot.
#[derive(Clone, Copy, Debug)]
pub(super) enum Download {
    Archives,
    /// Uploads fail meanwhile, too.
    Files,
}

pub(super) struct Console<'a> {
    pub arena: &'a Arena,
}

impl Console<'_> {
    /// Delays downloads at all nodes, because any of them can get a new replica.
    pub fn delay(&self, download: Download) -> Result<(), String> {
        self.fail_calls(Some(match download {
            Download::Archives => "create@.fetched:1:EIO",
            Download::Files => "create@/drafts/:1:EIO",
        }))
    }

    pub fn end_delay(&self) -> Result<(), String> {
        self.fail_calls(None)
    }

    fn fail_calls(&self, order: Option<&str>) -> Result<(), String> {
        self.arena.nodes().into_iter().try_for_each(|node| self.arena.fail_calls(node, order))
    }

    /// Repeats a command at another node than `victim` until it exits with 0.
    pub fn repeat_until_agreed(&self, victim: u32, words: &[&str]) -> Result<(), String> {
        let since = Instant::now();
        loop {
            match self.run(victim, words, since, || Ok(())) {
                Err(_) if self.may_wait(since) => std::thread::sleep(RETRY_AFTER),
                outcome => return outcome,
            }
        }
    }

    /// A node that has ended by itself fails the run, and keeps every command waiting.
    fn may_wait(&self, since: Instant) -> bool {
        since.elapsed() < AGREED_MAX && self.arena.deaths().is_empty()
    }

    /// Removes a running node, and turns its machine off as soon as the command returns.
    pub fn remove(&self, victim: u32) -> Result<(), String> {
        self.arena.copy_logs()?;
        self.arena.strike_off(victim)?;
        self.repeat_until_agreed(victim, &["remove", &victim.to_string(), "--wait"])?;

        // This fails if the node has exited already.
        let _ = self.arena.kill(victim);
        self.arena.await_end(victim, END_MAX)
    }

    /// The nodes are children of this process, so the roll's shell command asks for each restart by a file.
    pub fn roll(&self) -> Result<(), String> {
        let arena = self.arena;
        let request = arena.dir().join("restart");
        let restart_requested = || {
            for node in arena.nodes() {
                if fs::remove_file(request.with_extension(node.to_string())).is_ok() {
                    arena.tell_to_end(node)?;
                    arena.await_end(node, END_MAX)?;
                    arena.restart(node, BACK_MAX)?;
                }
            }
            Ok(())
        };

        let command = format!("touch '{}.{{node}}'", request.display());
        self.run(0, &["roll", "--run", &command], Instant::now(), restart_requested)
    }

    /// Runs a command once, at another node than `victim`. `since` is when the operator began to wait.
    fn run(&self, victim: u32, words: &[&str], since: Instant, meanwhile: impl Fn() -> Result<(), String>) -> Result<(), String> {
        let node = self.arena.nodes().into_iter().find(|node| *node != victim).ok_or("no other node is left")?;
        let words = [&["cluster"], words].concat();
        let mut command = self.arena.start_command(node, &words)?;

        let mut is_delayed = true;
        let status = loop {
            if is_delayed && since.elapsed() >= DELAY {
                self.end_delay()?;
                is_delayed = false;
            }
            meanwhile()?;

            match command.ended() {
                Some(status) if status.success() => return Ok(()),
                Some(status) => break status.to_string(),
                None if !self.may_wait(since) => break "it still waits".to_owned(),
                None => std::thread::sleep(RETRY_AFTER / 10),
            }
        };
        Err(format!("`conclave {}` at node {node} ({status}): {}", words.join(" "), self.arena.last_command_output()))
    }
}
