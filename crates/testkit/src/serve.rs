//! `conclave serve` for a test. The test takes the part of the service manager.

use std::fs::File;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::Signal;

use crate::process::KillOnDrop;
use crate::wait::{fail_set_up, retry};
use crate::{Admin, CLUSTER_LIMIT, Program, is_gone, poll, send_signal};

/// With these settings, clients on this machine can log in without a certificate.
pub const WITHOUT_TLS: &str = "domain = \"localhost\"\nc2s = [\"127.0.0.1:0\"]\nplain_without_tls = \"loopback\"\n";

const LOG_PAUSE: Duration = Duration::from_millis(10);

/// A running `conclave serve`. Dropping this kills the process.
pub struct Serving {
    process: KillOnDrop,
    program: Program,
    /// The directory with the node's data.
    pub dir: PathBuf,
    has_old_data: bool,
    said: PathBuf,
    manager: UnixDatagram,
}

impl Program {
    /// Returns when the node answers commands.
    pub fn serve(self, dir: &Path, settings: &str) -> Serving {
        self.spawn_serve(dir, settings, &[]).listening()
    }

    /// Returns at once. `settings` is TOML, without the directory of the data, which this function sets.
    pub fn spawn_serve(self, dir: &Path, settings: &str, environment: &[(&str, &str)]) -> Serving {
        self.spawn_serve_with(dir, settings, |command| {
            command.envs(environment.iter().copied());
        })
    }

    /// The same with a command that `prepare` has changed.
    pub fn spawn_serve_with(self, dir: &Path, settings: &str, prepare: impl FnOnce(&mut Command)) -> Serving {
        let (file, notify, said, data) =
            (dir.join("conclave.toml"), dir.join("notify.sock"), dir.join("stderr"), dir.join("data"));
        std::fs::write(&file, format!("dir = {data:?}\n{settings}")).unwrap();
        let _ = std::fs::remove_file(&notify);
        let manager = UnixDatagram::bind(&notify).unwrap();
        manager.set_read_timeout(Some(CLUSTER_LIMIT)).unwrap();

        let has_old_data = data.join("raft").exists();
        let mut command = self.command(&["serve", "--config"]);
        command.arg(file).env("NOTIFY_SOCKET", notify).stdin(Stdio::null()).stderr(File::create(&said).unwrap());
        prepare(&mut command);
        Serving { process: KillOnDrop(command.spawn().unwrap()), program: self, dir: data, has_old_data, said, manager }
    }
}

impl Serving {
    /// Waits until the node answers commands.
    #[track_caller]
    pub fn listening(self) -> Serving {
        self.await_listening();
        self
    }

    #[track_caller]
    pub(crate) fn await_listening(&self) {
        let listening = retry(CLUSTER_LIMIT, LOG_PAUSE, || {
            self.assert_runs();
            self.find_said("listening for clients on ")
        });
        if let Err(why) = listening {
            // A node that hangs on its data has a bug, which a retry would hide.
            assert!(!self.has_old_data, "the node has not recovered after {CLUSTER_LIMIT:?}: {why}");
            fail_set_up(CLUSTER_LIMIT, why);
        }
    }

    /// Keeps a crash from counting as a timeout of the set-up.
    pub(crate) fn assert_runs(&self) {
        assert!(!is_gone(self.process.0.id()), "the node has exited: {}", self.said());
    }

    pub fn admin(&self) -> Admin {
        self.program.admin(&self.dir)
    }

    /// Waits for the next notification to the service manager that contains `word`.
    #[track_caller]
    pub fn await_word(&self, word: &str) -> String {
        let mut told = [0; 4096];
        loop {
            let length = self.manager.recv(&mut told).unwrap_or_else(|error| panic!("no {word}: {error}; {}", self.said()));
            let told = String::from_utf8(told[..length].to_vec()).unwrap();
            if told.contains(word) {
                return told;
            }
        }
    }

    /// The node's log so far.
    pub fn said(&self) -> String {
        std::fs::read_to_string(&self.said).unwrap()
    }

    /// Waits until the log has these words. Returns the rest of their line.
    #[track_caller]
    pub fn await_said(&self, words: &str) -> String {
        poll(CLUSTER_LIMIT, LOG_PAUSE, || self.find_said(words))
    }

    fn find_said(&self, words: &str) -> Result<String, String> {
        let said = self.said();
        let line = said.split_once(words).filter(|(_, rest)| rest.contains('\n')).and_then(|(_, rest)| rest.lines().next());
        line.map(str::to_owned).ok_or_else(|| format!("it does not say \"{words}\", but: {said}"))
    }

    pub fn signal(&self, signal: Signal) {
        send_signal(self.process.0.id(), signal);
    }

    /// Sends the signal, and waits for the exit.
    pub fn end(&mut self, signal: Signal) -> ExitStatus {
        self.signal(signal);
        self.wait()
    }

    /// Waits until the node has ended.
    pub fn wait(&mut self) -> ExitStatus {
        self.process.0.wait().unwrap()
    }
}
