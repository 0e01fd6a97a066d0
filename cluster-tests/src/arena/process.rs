//! One life of a node: its process, and what the run has done to it.

use std::process::{Child, ExitStatus};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::wait::within;

/// The exit code of a node that says why it cannot go on, for example because it was removed.
const FAILED: i32 = 1;

/// The exit code of a node whose disk failed: `EX_IOERR` of sysexits.h.
const DISK_FAILED: i32 = 74;

/// How long a signal may take to work. The system obeys SIGKILL and SIGSTOP at once, but every thread of the process must get its
/// turn on a busy machine.
const OBEYED_MAX: Duration = Duration::from_secs(30);

/// A process that ends with this one: its standard input is a pipe from here, and it ends when the pipe is closed.
pub(super) struct Process {
    child: Child,
    pub frozen: bool,
    /// Whether the process may end by itself: it was told to end, or its disk fails.
    pub may_end: bool,
    killed: bool,
    ended: Option<ExitStatus>,
}

impl Process {
    pub fn new(child: Child) -> Process {
        Process { child, frozen: false, may_end: false, killed: false, ended: None }
    }

    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// How the process ended, if it has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        // `wait` would close the standard input of the process, and so end it.
        if self.ended.is_none() {
            self.ended = self.child.try_wait().ok().flatten();
        }
        self.ended
    }

    /// Whether the run caused this end. Even a process that may end by itself must not crash.
    pub fn is_expected(&self, how: ExitStatus) -> bool {
        let by_itself = matches!(how.code(), Some(0 | FAILED | DISK_FAILED));
        self.killed || (self.may_end && by_itself)
    }

    /// Sends a signal, if the process lives.
    pub fn signal(&mut self, signal: Signal) -> Result<(), String> {
        if self.ended().is_some() {
            return Err(format!("process {} has ended", self.child.id()));
        }
        kill_process(self.pid(), signal).map_err(|error| format!("process {}: {error}", self.child.id()))
    }

    /// Sends SIGKILL, and waits for the end.
    pub fn kill(&mut self) -> Result<(), String> {
        self.killed = true;
        self.signal(Signal::KILL)?;
        within(OBEYED_MAX, "the end of a killed process", || self.ended().map(drop).ok_or_else(|| "it still lives".to_owned()))
    }

    /// Sends SIGSTOP, and waits until the process does nothing any more. One thread of the process takes the signal, and the
    /// other threads go on until that thread has had its turn.
    pub fn freeze(&mut self) -> Result<(), String> {
        self.signal(Signal::STOP)?;
        self.frozen = true;
        within(OBEYED_MAX, "a process that stands still after SIGSTOP", || match self.ended() {
            Some(how) => Ok(Err(format!("the process has ended: {how}"))),
            None if self.stands_still() => Ok(Ok(())),
            None => Err("it still runs".to_owned()),
        })?
    }

    /// Sends SIGCONT.
    pub fn thaw(&mut self) -> Result<(), String> {
        self.signal(Signal::CONT)?;
        self.frozen = false;
        Ok(())
    }

    /// Whether all threads are stopped.
    pub fn stands_still(&self) -> bool {
        let Ok(threads) = std::fs::read_dir(format!("/proc/{}/task", self.child.id())) else { return false };
        // The state comes after the name, which is in brackets.
        let is_stopped = |stat: String| stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'));
        threads.flatten().all(|thread| std::fs::read_to_string(thread.path().join("stat")).is_ok_and(is_stopped))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if self.ended().is_none() {
            // A frozen process ends only by SIGKILL.
            let _ = (self.child.kill(), self.child.wait());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    /// Whether the end of a process that runs this script is expected.
    fn is_expected(may_end: bool, script: &str) -> bool {
        let child = Command::new("sh").args(["-c", script]).stdin(Stdio::piped()).spawn().unwrap();
        let mut process = Process::new(child);
        process.may_end = may_end;
        let how = within(OBEYED_MAX, script, || process.ended().ok_or_else(|| "it does not end".to_owned()));
        process.is_expected(how.unwrap())
    }

    #[test]
    fn a_process_that_may_end_may_not_crash() {
        assert!(is_expected(true, "exit 0"));
        assert!(is_expected(true, "exit 74"));
        assert!(!is_expected(true, "exit 101"));
        assert!(!is_expected(true, "kill -ABRT $$"));
        assert!(!is_expected(false, "exit 0"));
    }
}
