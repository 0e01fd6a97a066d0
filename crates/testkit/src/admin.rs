//! Commands at one node, and waits for the status that it reports.

use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::loopback::own_address;
use crate::wait::{fail_set_up, retry};
use crate::{CLUSTER_LIMIT, Execute, Finished, Program, STEP_LIMIT, poll};

/// A node asks all others for each status.
const STATUS_PAUSE: Duration = Duration::from_millis(100);

/// An operator at the data directory of a node, which need not run.
pub struct Admin {
    program: Program,
    dir: PathBuf,
}

impl Program {
    pub fn admin(self, dir: &Path) -> Admin {
        Admin { program: self, dir: dir.to_owned() }
    }
}

impl Admin {
    /// The command with these words after `conclave`. A new account gets the password `password`.
    pub fn command(&self, words: &str) -> Command {
        let mut command = self.program.at(&self.dir, &Vec::from_iter(words.split(' ')));
        command.env("CONCLAVE_PASSWORD", "password");
        command
    }

    pub fn run(&self, words: &str) -> Finished {
        self.command(words).execute()
    }

    /// Asserts that a command succeeds and prints `part`. Returns all that it printed.
    #[track_caller]
    pub fn succeeds(&self, words: &str, part: &str) -> String {
        self.assert_outcome(words, true, part)
    }

    /// Asserts that a command fails and prints `part`. Returns all that it printed.
    #[track_caller]
    pub fn fails(&self, words: &str, part: &str) -> String {
        self.assert_outcome(words, false, part)
    }

    /// Prepares `dir` as the data directory of a new node of this cluster.
    pub fn invite(&self, dir: &Path) {
        let invitation = self.run(&format!("cluster invite {}", own_address())).success();
        let token = invitation.split_whitespace().max_by_key(|word| word.len()).unwrap();
        self.program.run(dir, &["cluster", "join", token]).success();
    }

    /// The JSON of `cluster status`, or why the node has none. Asks the admin socket, which is far cheaper than a process.
    pub fn status(&self) -> Result<Value, String> {
        let response = self.request_status().map_err(|error| format!("no response at {}: {error}", self.dir.display()))?;
        if response["answer"] == "cluster" { Ok(response) } else { Err(response.to_string()) }
    }

    /// Waits for a status that the test expects. `S` is the server's `ClusterStatus`, or a JSON value.
    #[track_caller]
    pub fn await_status<S: DeserializeOwned>(&self, what: &str, is_expected: impl Fn(&S) -> bool) -> S {
        poll(CLUSTER_LIMIT, STATUS_PAUSE, || {
            let json = self.status().map_err(|why| format!("waiting for {what}: {why}"))?;
            let status = S::deserialize(&json).unwrap();
            if is_expected(&status) { Ok(status) } else { Err(format!("waiting for {what}; the last status:\n{json}")) }
        })
    }

    /// Waits until the JSON of the status contains `part`.
    #[track_caller]
    pub fn await_status_with(&self, part: &str) {
        self.await_status(part, |status: &Value| status.to_string().contains(part));
    }

    /// Precondition: the cluster has no fault, no replica has to move, and each home is on its preferred node.
    #[track_caller]
    pub fn await_balanced(&self) {
        let began = Instant::now();
        let (is_balanced, said) = self.run(&format!("cluster wait --balanced --timeout {}", CLUSTER_LIMIT.as_secs())).outcome();
        if !is_balanced {
            assert!(began.elapsed() >= CLUSTER_LIMIT, "the cluster cannot become balanced: {said}");
            self.fail_precondition(&format!("a balanced cluster\n{said}"));
        }
    }

    /// Precondition: this node has a whole replica of every group, and every group has a leader.
    #[track_caller]
    pub fn await_replicas(&self) {
        let has_replicas = |status: &Value| {
            let has =
                |group: &Value| items(&group["voters"]).chain(items(&group["learners"])).any(|node| *node == status["told_by"]);
            items(&status["groups"]).all(has) && self.run("cluster wait --timeout 0").status.success()
        };
        if retry(CLUSTER_LIMIT, STATUS_PAUSE, || self.status().ok().filter(has_replicas).ok_or(())).is_err() {
            self.fail_precondition("a replica of every group");
        }
    }

    /// A node that is gone may have crashed, so that is no timeout of the set-up.
    #[track_caller]
    fn fail_precondition(&self, what: &str) -> ! {
        let status = self.status();
        let all_run = status.as_ref().is_ok_and(|status| items(&status["nodes"]).all(|node| node["stands"] != "down"));
        let why = format!("waiting for {what}\nthe last status: {}", status.unwrap_or_else(Value::from));

        assert!(all_run, "a node is down, while {why}");
        fail_set_up(CLUSTER_LIMIT, why)
    }

    #[track_caller]
    fn assert_outcome(&self, words: &str, must_succeed: bool, part: &str) -> String {
        let (has_succeeded, said) = self.run(words).outcome();
        assert!(has_succeeded == must_succeed && said.contains(part), "{words}: success is {has_succeeded}: {said}");
        said
    }

    fn request_status(&self) -> io::Result<Value> {
        let mut stream = UnixStream::connect(self.dir.join("admin.sock"))?;
        stream.set_read_timeout(Some(STEP_LIMIT))?;
        stream.write_all(b"{\"ask\":\"cluster_status\"}\n")?;

        let mut line = String::new();
        BufReader::new(stream).read_line(&mut line)?;
        Ok(serde_json::from_str(&line)?)
    }
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().unwrap().iter()
}
