//! `conclave dev` as a child process, on free ports.

use std::fs::File;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitStatus;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::log::KeptLog;
use crate::process::KillOnDrop;
use crate::{Admin, CLUSTER_LIMIT, Program, STEP_LIMIT, await_set_up, net, send_signal, within};

/// A running `conclave dev`. Dropping this kills the process, and its nodes exit with it.
///
/// An `index` counts the entries of `nodes.json` from 0. A `node` is a node's number, from 1.
pub struct Dev {
    // Declared before `dir`, so that the process is killed before its directory is removed.
    process: KillOnDrop,
    _log: KeptLog,
    pub(crate) program: Program,
    pub dir: TempDir,
}

/// A `conclave dev` that has exited.
pub struct EndedDev {
    pub status: ExitStatus,
    /// The process id that its first node had.
    pub node: u32,
    pub dir: TempDir,
}

impl Program {
    /// Starts one node in a new directory, unless `flags` has `--nodes`. Returns when the cluster is balanced.
    pub fn dev(self, flags: &[&str]) -> Dev {
        self.dev_in(tempfile::tempdir().unwrap(), flags, &[])
    }

    /// The same in a directory that may already have a cluster.
    pub fn dev_in(self, dir: TempDir, flags: &[&str], environment: &[(&str, &str)]) -> Dev {
        let dev = self.unbalanced_dev_in(dir, flags, environment);
        if dev.nodes().as_array().unwrap().len() > 1 {
            dev.admin(1).await_balanced();
        }
        dev
    }

    /// Returns as soon as the nodes serve, while homes may still move.
    pub fn unbalanced_dev_in(self, dir: TempDir, flags: &[&str], environment: &[(&str, &str)]) -> Dev {
        let one = if flags.contains(&"--nodes") { &[][..] } else { &["--nodes", "1"] };
        let file = |name: &str| File::create(dir.path().join(name)).unwrap();
        let mut command = self.at(dir.path(), &["dev", "--port", "0"]);
        command.args(one).args(flags).envs(environment.iter().copied()).stdout(file("stdout")).stderr(file("stderr"));

        let log = KeptLog::new(dir.path().join("stderr"));
        let mut dev = Dev { process: KillOnDrop(command.spawn().unwrap()), _log: log, program: self, dir };
        await_set_up(CLUSTER_LIMIT, "nodes.json", || {
            assert!(dev.process.0.try_wait().unwrap().is_none(), "`conclave dev` did not start: {}", dev.said());
            dev.dir.path().join("nodes.json").exists().then_some(())
        });
        dev
    }
}

impl Dev {
    /// The content of `nodes.json`.
    pub fn nodes(&self) -> Value {
        serde_json::from_str(&self.read("nodes.json")).unwrap()
    }

    /// The process id of the first node.
    pub fn node(&self) -> u32 {
        self.process_of(0)
    }

    pub fn process_of(&self, index: usize) -> u32 {
        self.nodes()[index]["pid"].as_u64().unwrap().try_into().unwrap()
    }

    /// The address of a `listener` of `nodes.json`, such as `c2s`.
    pub fn address(&self, index: usize, listener: &str) -> SocketAddr {
        self.nodes()[index][listener].as_str().unwrap().parse().unwrap()
    }

    pub fn node_dir(&self, node: usize) -> PathBuf {
        self.dir.path().join(format!("node{node}"))
    }

    /// Sends a GET request to the HTTP port of a node. Returns the whole response.
    pub fn watched(&self, index: usize, path: &str) -> String {
        net::get(self.address(index, "http"), path, Some(STEP_LIMIT))
    }

    /// The address of the page, as printed.
    pub fn page_url(&self) -> String {
        within(STEP_LIMIT, "the address of the page", || {
            let printed = self.read("stdout");
            printed.split_whitespace().find(|word| word.starts_with("http://") && word.contains("/#")).map(str::to_owned)
        })
    }

    /// Runs a command that must succeed against a node. Returns its output.
    pub fn on(&self, node: usize, words: &[&str]) -> String {
        self.program.run(&self.node_dir(node), words).success()
    }

    pub fn user(&self, words: &[&str]) -> String {
        self.on(1, &[&["user"], words].concat())
    }

    pub fn admin(&self, node: usize) -> Admin {
        self.program.admin(&self.node_dir(node))
    }

    /// The status of the cluster, even if some groups are not served. `None` if the node does not serve.
    pub fn status(&self, node: usize) -> Option<Value> {
        self.admin(node).status().ok()
    }

    /// Everything that `conclave dev` and its nodes have logged so far.
    pub fn said(&self) -> String {
        self.read("stderr")
    }

    /// Sends the signal, and waits for the exit.
    pub fn end(mut self, signal: Signal) -> EndedDev {
        let node = self.node();
        send_signal(self.process.0.id(), signal);
        EndedDev { status: self.await_exit(), node, dir: self.dir }
    }

    /// Waits until the process exits by itself. Returns its status and its log.
    pub fn wait(mut self) -> (ExitStatus, String) {
        (self.await_exit(), self.said())
    }

    /// Stops the nodes in order, without a timeout. Ignores errors, so a `Drop` may call it.
    pub fn terminate(&mut self) {
        let _ = kill_process(Pid::from_child(&self.process.0), Signal::TERM);
        let _ = self.process.0.wait();
    }

    fn await_exit(&mut self) -> ExitStatus {
        within(STEP_LIMIT, "the end of a process", || self.process.0.try_wait().unwrap())
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.dir.path().join(file)).unwrap()
    }
}
