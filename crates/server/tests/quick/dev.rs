//! `conclave dev` and `conclave user` as people start them: processes, signals, files.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// The limit for steps that should be quick.
const LIMIT: Duration = Duration::from_secs(40);

/// How long `conclave dev` may take to start. Starting has no promised time, and many of its steps wait for a disk.
const START_LIMIT: Duration = Duration::from_secs(90);

#[test]
fn accounts_are_managed_beside_it_and_it_ends_with_its_node() {
    let dev = Dev::start(&["--user", "romeo:montague"]);
    let node = &dev.nodes()[0];
    for (field, kind) in [
        ("node", "number"),
        ("c2s", "string"),
        ("c2s_tls", "string"),
        ("http", "string"),
        ("websocket", "string"),
        ("peer", "string"),
    ] {
        assert_eq!(kind_of(&node[field]), kind, "{field} in {node}");
    }
    assert!(dev.watched(0, "/readyz").starts_with("HTTP/1.1 200 OK\r\n"));
    assert!(dev.watched(0, "/metrics").contains("\nconclave_sessions 0\n"));
    assert_eq!(dev.user(&["list"]), "admin@localhost\nromeo@localhost\nuser2@localhost\nuser3@localhost\nuser@localhost\n");
    assert_eq!(dev.user(&["add", "juliet"]), "juliet@localhost added\n");
    assert_eq!(dev.user(&["del", "user2"]), "user2@localhost deleted\n");

    let dev = dev.end(Signal::TERM);
    assert!(dev.status.success(), "{:?}", dev.status);
    assert!(is_gone(dev.node));
    assert!(!dev.dir.path().join("nodes.json").exists());
    let refused = conclave(&["user", "list", "--dir"], &dev.dir.path().join("node1"));
    assert!(!refused.status.success());
    assert!(String::from_utf8(refused.stderr).unwrap().contains("no node is running here"));

    // The next start finds the authority and the accounts. It makes again what is missing, such as the deleted account `user2`.
    let authority = std::fs::read(dev.dir.path().join("ca.pem")).unwrap();
    let dev = Dev::start_in(dev.dir, &[]);
    assert_eq!(std::fs::read(dev.dir.path().join("ca.pem")).unwrap(), authority);
    let names = ["admin", "juliet", "romeo", "user2", "user3", "user"].map(|name| format!("{name}@localhost\n"));
    assert_eq!(dev.user(&["list"]), names.concat());
    assert!(dev.end(Signal::INT).status.success());
}

#[test]
fn its_node_does_not_outlive_it() {
    let ended = Dev::start(&[]).end(Signal::KILL);
    assert!(!ended.status.success());
    within(LIMIT, "the end of the node", || is_gone(ended.node).then_some(()));
}

#[test]
fn the_end_of_its_node_is_its_own() {
    let dev = Dev::start(&[]);
    kill_process(pid(dev.node()), Signal::KILL).unwrap();
    let (status, said) = dev.wait();
    assert_eq!(status.code(), Some(1));
    assert!(said.contains("conclave: node 1 was killed (signal: 9 (SIGKILL))"), "{said}");
}

#[test]
fn three_nodes_are_one_cluster_and_one_of_them_may_die() {
    let dev = Dev::start(&["--nodes", "3"]);
    let nodes = dev.nodes();
    assert_eq!(nodes.as_array().unwrap().iter().map(|node| node["node"].as_u64().unwrap()).collect::<Vec<_>>(), [1, 2, 3]);
    for node in 0..3 {
        assert!(dev.watched(node, "/readyz").starts_with("HTTP/1.1 200 OK\r\n"));
    }
    assert_eq!(dev.on(2, &["user", "add", "juliet"]), "juliet@localhost added\n");
    within(LIMIT, "the account on another node", || dev.on(3, &["user", "list"]).contains("juliet@localhost\n").then_some(()));
    // The cluster is still spreading the leaders over the nodes, one after the other.
    let status = within(LIMIT, "health", || dev.status(3).filter(|status| status["health"] == "healthy"));
    assert_eq!(status["groups"].as_array().unwrap().len(), 17, "{status}");
    for group in status["groups"].as_array().unwrap() {
        assert_eq!(group["voters"], serde_json::json!([1, 2, 3]), "{status}");
    }
    // Every node names the same home for a room that does not exist yet.
    let home =
        |node| serde_json::from_str::<Value>(&dev.on(node, &["room", "show", "garden", "--json"])).unwrap()["home"].clone();
    within(LIMIT, "one home for all", || {
        let [one, two, three] = [home(1), home(2), home(3)];
        (one.is_u64() && one == two && two == three).then_some(())
    });

    kill_process(pid(dev.process_of(1)), Signal::KILL).unwrap();
    within(LIMIT, "another word of the dead node", || {
        let status = dev.status(3)?;
        let leaders = status["groups"].as_array().unwrap().iter().map(|group| group["leader"].as_u64());
        (status["health"] == "degraded" && leaders.into_iter().all(|leader| leader.is_some_and(|leader| leader != 2)))
            .then_some(())
    });
    let word = "conclave: node 2 was killed (signal: 9 (SIGKILL)); the others go on\n";
    within(LIMIT, "the word of its end", || dev.said().contains(word).then_some(()));
    let others = [dev.process_of(0), dev.process_of(2)];
    assert!(dev.end(Signal::TERM).status.success());
    assert!(others.into_iter().all(is_gone));
}

#[test]
fn when_all_nodes_have_died_it_ends() {
    let dev = Dev::start(&["--nodes", "2"]);
    let nodes = [dev.process_of(0), dev.process_of(1)];
    nodes.iter().for_each(|node| kill_process(pid(*node), Signal::KILL).unwrap());
    let (status, said) = dev.wait();
    assert_eq!(status.code(), Some(1), "{said}");
}

#[test]
fn two_do_not_share_a_directory() {
    let dev = Dev::start(&[]);
    let second = conclave(&["dev", "--port", "0", "--dir"], dev.dir.path());
    assert!(!second.status.success());
    assert!(String::from_utf8(second.stderr).unwrap().contains("in use by another `conclave dev`"));
    assert_eq!(dev.nodes()[0]["node"], 1);
    assert!(dev.end(Signal::TERM).status.success());
}

/// The program checks all ports before it starts anything, and names all that are taken.
#[test]
fn ports_that_are_taken_are_named_together() {
    // These ports are below those that the system gives out by itself, so the ports after them are free.
    let take = |port: u16| TcpListener::bind(("127.0.0.1", port)).ok();
    let both = |port: u16| Some((port, take(port)?, take(port + 201)?));
    let (port, _first, _other) = (21_000..31_000).step_by(7).find_map(both).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let refused = conclave(&["dev", "--nodes", "2", "--port", &port.to_string(), "--dir"], dir.path());
    let said = String::from_utf8(refused.stderr).unwrap();
    assert!(!refused.status.success());
    for words in [
        format!("\n  127.0.0.1:{port}, node 1 for clients, STARTTLS: Address already in use"),
        format!("\n  127.0.0.1:{}, node 2 for metrics and health: Address already in use", port + 201),
        "or choose others: --port 6222".to_owned(),
    ] {
        assert!(said.contains(&words), "{words}: {said}");
    }
    assert!(!dir.path().join("node1/conclave.toml").exists());
}

#[test]
fn a_newcomer_is_told_where_to_log_in_and_no_more() {
    let dev = Dev::start(&[]);
    let lines = dev.said();
    assert!(!lines.contains("INFO"), "{lines}");
    assert!(dev.end(Signal::TERM).status.success());
    let dev = Dev::start(&["--log", "info"]);
    assert!(dev.said().contains("listening for clients on "), "{}", dev.said());
}

/// A running `conclave dev`. It is killed when this is dropped.
struct Dev {
    process: Option<Child>,
    dir: tempfile::TempDir,
}

/// A `conclave dev` that has ended.
struct Ended {
    status: ExitStatus,
    /// The process id that its first node had.
    node: u32,
    dir: tempfile::TempDir,
}

impl Dev {
    fn start(more: &[&str]) -> Dev {
        Dev::start_in(tempfile::tempdir().unwrap(), more)
    }

    /// Returns when the nodes serve.
    fn start_in(dir: tempfile::TempDir, more: &[&str]) -> Dev {
        let mut command = Command::new(env!("CARGO_BIN_EXE_conclave"));
        let one = if more.contains(&"--nodes") { &[][..] } else { &["--nodes", "1"] };
        command.args(["dev", "--port", "0", "--dir"]).arg(dir.path()).args(one).args(more);
        let said = std::fs::File::create(dir.path().join("stderr")).unwrap();
        let process = command.stdout(Stdio::null()).stderr(said).spawn().unwrap();
        let mut dev = Dev { process: Some(process), dir };
        let nodes = dev.dir.path().join("nodes.json");
        within(START_LIMIT, "nodes.json", || {
            let ended = dev.process.as_mut().and_then(|process| process.try_wait().unwrap());
            assert!(ended.is_none(), "`conclave dev` did not start: {}", dev.said());
            nodes.exists().then_some(())
        });
        dev
    }

    fn nodes(&self) -> Value {
        serde_json::from_slice(&std::fs::read(self.dir.path().join("nodes.json")).unwrap()).unwrap()
    }

    fn node(&self) -> u32 {
        self.process_of(0)
    }

    fn process_of(&self, node: usize) -> u32 {
        self.nodes()[node]["pid"].as_u64().unwrap().try_into().unwrap()
    }

    /// Sends a request to the HTTP port of a node, counted from 0.
    fn watched(&self, node: usize, path: &str) -> String {
        let address = self.nodes()[node]["http"].as_str().unwrap().to_owned();
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
        let mut said = String::new();
        stream.read_to_string(&mut said).unwrap();
        said
    }

    /// Runs a command against a node, counted from 1. Returns its output.
    fn on(&self, node: usize, words: &[&str]) -> String {
        let output = conclave(&[words, &["--dir"]].concat(), &self.dir.path().join(format!("node{node}")));
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// The status of the cluster from a node, even if the command fails because some groups are not served.
    fn status(&self, node: usize) -> Option<Value> {
        let output = conclave(&["cluster", "status", "--json", "--dir"], &self.dir.path().join(format!("node{node}")));
        serde_json::from_slice(&output.stdout).ok()
    }

    /// Everything that `conclave dev` and its nodes have logged so far.
    fn said(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("stderr")).unwrap()
    }

    fn user(&self, words: &[&str]) -> String {
        self.on(1, &[&["user"], words].concat())
    }

    fn end(mut self, signal: Signal) -> Ended {
        let node = self.node();
        let mut process = self.process.take().unwrap();
        kill_process(pid(process.id()), signal).unwrap();
        let status = ended(&mut process);
        Ended { status, node, dir: std::mem::replace(&mut self.dir, tempfile::tempdir().unwrap()) }
    }

    /// Waits until the process ends by itself. Returns its status and its log.
    fn wait(mut self) -> (ExitStatus, String) {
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

/// Runs the program to its end, with a directory as the last argument.
fn conclave(words: &[&str], dir: &Path) -> Output {
    let dir: PathBuf = dir.to_owned();
    let mut command = Command::new(env!("CARGO_BIN_EXE_conclave"));
    command.args(words).arg(dir).env("CONCLAVE_PASSWORD", "secret").stdin(Stdio::null()).output().unwrap()
}

fn ended(process: &mut Child) -> ExitStatus {
    within(LIMIT, "the end of a process", || process.try_wait().unwrap())
}

fn pid(number: u32) -> Pid {
    Pid::from_raw(number.try_into().unwrap()).unwrap()
}

/// Whether a process has ended. That includes a process whose status its parent has not read yet.
fn is_gone(process: u32) -> bool {
    match std::fs::read_to_string(format!("/proc/{process}/stat")) {
        Ok(stat) => stat.rsplit(") ").next().is_some_and(|state| state.starts_with('Z')),
        Err(_) => true,
    }
}

fn within<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(start.elapsed() < limit, "{what} did not come in {limit:?}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn kind_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        _ => "other",
    }
}
