//! `conclave dev` as a process, for the tests of that command and of its page.

#![allow(dead_code)] // each test binary uses a part

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// The limit for steps that should be quick.
pub const LIMIT: Duration = Duration::from_secs(40);

/// How long `conclave dev` may take to start. Starting has no promised time, and many of its steps wait for a disk.
const START_LIMIT: Duration = Duration::from_secs(90);

/// A running `conclave dev`. It is killed when this is dropped.
pub struct Dev {
    process: Option<Child>,
    pub dir: tempfile::TempDir,
}

/// A `conclave dev` that has ended.
pub struct Ended {
    pub status: ExitStatus,
    /// The process id that its first node had.
    pub node: u32,
    pub dir: tempfile::TempDir,
}

impl Dev {
    pub fn start(more: &[&str]) -> Dev {
        Dev::start_in(tempfile::tempdir().unwrap(), more)
    }

    /// Returns when the nodes serve.
    pub fn start_in(dir: tempfile::TempDir, more: &[&str]) -> Dev {
        let mut command = Command::new(env!("CARGO_BIN_EXE_conclave"));
        let one = if more.contains(&"--nodes") { &[][..] } else { &["--nodes", "1"] };
        command.args(["dev", "--port", "0", "--dir"]).arg(dir.path()).args(one).args(more);
        let said = std::fs::File::create(dir.path().join("stderr")).unwrap();
        let printed = std::fs::File::create(dir.path().join("stdout")).unwrap();
        let process = command.stdout(printed).stderr(said).spawn().unwrap();
        let mut dev = Dev { process: Some(process), dir };
        let nodes = dev.dir.path().join("nodes.json");
        within(START_LIMIT, "nodes.json", || {
            let ended = dev.process.as_mut().and_then(|process| process.try_wait().unwrap());
            assert!(ended.is_none(), "`conclave dev` did not start: {}", dev.said());
            nodes.exists().then_some(())
        });
        dev
    }

    pub fn nodes(&self) -> Value {
        serde_json::from_slice(&std::fs::read(self.dir.path().join("nodes.json")).unwrap()).unwrap()
    }

    pub fn node(&self) -> u32 {
        self.process_of(0)
    }

    pub fn process_of(&self, node: usize) -> u32 {
        self.nodes()[node]["pid"].as_u64().unwrap().try_into().unwrap()
    }

    /// Sends a request to the HTTP port of a node, counted from 0.
    pub fn watched(&self, node: usize, path: &str) -> String {
        let address = self.nodes()[node]["http"].as_str().unwrap().to_owned();
        request(&address, &format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n"))
    }

    /// The address of the page, as printed.
    pub fn page_url(&self) -> String {
        within(LIMIT, "the address of the page", || {
            let printed = std::fs::read_to_string(self.dir.path().join("stdout")).unwrap();
            printed.split_whitespace().find(|word| word.starts_with("http://") && word.contains("/#")).map(str::to_owned)
        })
    }

    /// Runs a command against a node, counted from 1. Returns its output.
    pub fn on(&self, node: usize, words: &[&str]) -> String {
        let output = conclave(&[words, &["--dir"]].concat(), &self.dir.path().join(format!("node{node}")));
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// The status of the cluster from a node, even if the command fails because some groups are not served.
    pub fn status(&self, node: usize) -> Option<Value> {
        let output = conclave(&["cluster", "status", "--json", "--dir"], &self.dir.path().join(format!("node{node}")));
        serde_json::from_slice(&output.stdout).ok()
    }

    /// Everything that `conclave dev` and its nodes have logged so far.
    pub fn said(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("stderr")).unwrap()
    }

    pub fn user(&self, words: &[&str]) -> String {
        self.on(1, &[&["user"], words].concat())
    }

    pub fn end(mut self, signal: Signal) -> Ended {
        let node = self.node();
        let mut process = self.process.take().unwrap();
        kill_process(pid(process.id()), signal).unwrap();
        let status = ended(&mut process);
        Ended { status, node, dir: std::mem::replace(&mut self.dir, tempfile::tempdir().unwrap()) }
    }

    /// Waits until the process ends by itself. Returns its status and its log.
    pub fn wait(mut self) -> (ExitStatus, String) {
        let mut process = self.process.take().unwrap();
        (ended(&mut process), self.said())
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // The nodes end with it. Errors do not matter here, because the test is over.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Sends a request line with its headers, and returns the whole response.
pub fn request(address: &str, head: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    stream.write_all(format!("{head}\r\n").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// Runs the program to its end, with a directory as the last argument.
pub fn conclave(words: &[&str], dir: &Path) -> Output {
    let dir: PathBuf = dir.to_owned();
    let mut command = Command::new(env!("CARGO_BIN_EXE_conclave"));
    command.args(words).arg(dir).env("CONCLAVE_PASSWORD", "secret").stdin(Stdio::null()).output().unwrap()
}

fn ended(process: &mut Child) -> ExitStatus {
    within(LIMIT, "the end of a process", || process.try_wait().unwrap())
}

pub fn pid(number: u32) -> Pid {
    Pid::from_raw(number.try_into().unwrap()).unwrap()
}

/// Whether a process has ended. That includes a process whose status its parent has not read yet.
pub fn is_gone(process: u32) -> bool {
    match std::fs::read_to_string(format!("/proc/{process}/stat")) {
        Ok(stat) => stat.rsplit(") ").next().is_some_and(|state| state.starts_with('Z')),
        Err(_) => true,
    }
}

pub fn within<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(start.elapsed() < limit, "timed out after {limit:?} waiting for {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}
