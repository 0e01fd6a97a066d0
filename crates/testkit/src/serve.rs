//! `conclave serve` for a test. The test takes the part of the service manager.

#![allow(dead_code, missing_docs, clippy::unwrap_used)]

use std::fs::File;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use conclave_server::admin::client::Client as Admin;
use conclave_server::admin::{Answer, Ask, Status};
use rustix::process::{Pid, Signal, kill_process};

/// How long a node may take to start. Starting has no promised time, and many of its steps wait for a disk.
const START_LIMIT: Duration = Duration::from_secs(90);

/// With these settings, clients on this machine can log in without a certificate.
pub const WITHOUT_TLS: &str = "domain = \"localhost\"\nc2s = [\"127.0.0.1:0\"]\nplain_without_tls = \"loopback\"\n";

/// The process. It is killed when this is dropped.
pub struct Serving {
    process: Child,
    /// The directory with the node's data.
    pub dir: PathBuf,
    said: PathBuf,
    manager: UnixDatagram,
}

impl Serving {
    /// Returns when the node answers commands.
    pub fn start(dir: &Path, settings: &str) -> Serving {
        let node = Serving::spawn(dir, settings, &[]);
        node.await_said("listening for clients on ");
        node
    }

    /// Returns at once. `settings` is TOML, without the directory of the data, which this function sets.
    pub fn spawn(dir: &Path, settings: &str, environment: &[(&str, &str)]) -> Serving {
        let (file, notify, said, data) =
            (dir.join("conclave.toml"), dir.join("notify.sock"), dir.join("stderr"), dir.join("data"));
        std::fs::write(&file, format!("dir = {data:?}\n{settings}")).unwrap();
        let _ = std::fs::remove_file(&notify);
        let manager = UnixDatagram::bind(&notify).unwrap();
        manager.set_read_timeout(Some(START_LIMIT)).unwrap();
        let process = Command::new(env!("CARGO_BIN_EXE_conclave"))
            .args(["serve", "--config"])
            .arg(file)
            .env("NOTIFY_SOCKET", notify)
            .envs(environment.iter().copied())
            .stdin(Stdio::null())
            .stderr(File::create(&said).unwrap())
            .spawn()
            .unwrap();
        Serving { process, dir: data, said, manager }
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
        let start = Instant::now();
        loop {
            let said = self.said();
            if let Some((_, rest)) = said.split_once(words).filter(|(_, rest)| rest.contains('\n')) {
                return rest.lines().next().unwrap_or_default().to_owned();
            }
            assert!(start.elapsed() < START_LIMIT, "it does not say \"{words}\", but: {said}");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    pub fn status(&self) -> Status {
        match Admin::connect(&self.dir).unwrap().ask(&Ask::Status).unwrap() {
            Answer::Status(status) => status,
            other => panic!("{other:?}"),
        }
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    /// Waits until the node has ended.
    pub fn wait(&mut self) -> ExitStatus {
        self.process.wait().unwrap()
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        // The node may have ended already. Then there is nothing to kill.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
