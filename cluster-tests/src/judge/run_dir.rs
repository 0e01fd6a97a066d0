//! The directory of a run: all that is needed to judge it, now or years later.

use std::fs;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::judge::{FinalReplica, History, LoggedEntry};

/// The plan of a run.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct RunPlan {
    /// All random choices of the run come from this seed.
    pub seed: u64,
    /// The name of the traffic profile, which says what the clients do.
    pub traffic: String,
    /// The classes of faults that the run is to have.
    pub faults: Vec<String>,
    /// The numbers of the invariants that the run aims at, such as `I1`. The run is inconclusive if one of them was not tested.
    pub promises: Vec<String>,
    /// How many nodes there are at the beginning.
    pub nodes: u32,
    /// If the cluster is aged: the most disk space that its old data takes at a node. The journal then begins after that data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aged_bytes: Option<u64>,
    /// How long faults come and go, in milliseconds.
    pub safety_ms: u64,
    /// After the faults everything must work again within this time, in milliseconds.
    pub liveness_ms: u64,
    /// How long a room keeps the seats of detached occupants, in milliseconds.
    pub grace_ms: u64,
    /// The name of the bug that is planted on purpose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planted: Option<String>,
    /// The version that the program under test prints.
    pub program: String,
}

/// The resources that the process of a node uses at one moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Sample {
    /// Microseconds since the run began.
    pub at: u64,
    pub node: u32,
    /// Resident memory.
    pub rss_bytes: u64,
    /// The size of all files in the node's directory.
    pub disk_bytes: u64,
    /// Open files and sockets.
    pub files: u64,
}

/// Something that is wrong apart from the invariants: a process ended by itself, the cluster did not become whole again, or
/// something did not work when the cluster was whole.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Finding {
    /// A sentence.
    pub what: String,
}

/// A run as it is read from its directory.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Run {
    /// `plan.json`.
    pub plan: RunPlan,
    /// `history.jsonl`: what clients did and saw, and the faults.
    pub history: History,
    /// `journal.jsonl`: the committed entries of all shards, by shard and index, put together from all replicas.
    pub journal: Vec<LoggedEntry>,
    /// `replicas.jsonl`: the state in which every replica ended.
    pub replicas: Vec<FinalReplica>,
    /// `samples.jsonl`: what the processes of the nodes used, every second.
    pub samples: Vec<Sample>,
    /// `findings.jsonl`: what the runner itself found wrong.
    pub findings: Vec<Finding>,
}

/// A file in the directory of a run that cannot be read or written.
#[derive(Debug, thiserror::Error)]
#[error("{}: {why}", .path.display())]
pub struct NoRun {
    pub path: PathBuf,
    pub why: String,
}

impl Run {
    /// Reads a directory. A run that broke off before its end has no journal and no replicas.
    pub fn read(dir: &Path) -> Result<Run, NoRun> {
        let plan = dir.join("plan.json");
        let plan = serde_json::from_str(&text(&plan)?).map_err(|error| no_run(&plan, &error))?;
        let history = dir.join("history.jsonl");
        let history = History::parse(&text(&history)?).map_err(|error| no_run(&history, &error))?;
        let (journal, replicas) = (lines(&dir.join("journal.jsonl"))?, lines(&dir.join("replicas.jsonl"))?);
        let (samples, findings) = (lines(&dir.join("samples.jsonl"))?, lines(&dir.join("findings.jsonl"))?);
        Ok(Run { plan, history, journal, replicas, samples, findings })
    }
}

/// Writes each item as a line of JSON.
pub fn write_lines<T: Serialize>(path: &Path, items: &[T]) -> Result<(), NoRun> {
    let mut text = String::new();
    for item in items {
        text += &serde_json::to_string(item).map_err(|error| no_run(path, &error))?;
        text.push('\n');
    }
    fs::write(path, text).map_err(|error| no_run(path, &error))
}

fn lines<T: DeserializeOwned>(path: &Path) -> Result<Vec<T>, NoRun> {
    if !path.exists() {
        return Ok(Vec::new());
    }
    let line =
        |(number, line)| serde_json::from_str(line).map_err(|error| no_run(path, &format!("line {}: {error}", number + 1)));
    text(path)?.lines().enumerate().map(line).collect()
}

fn text(path: &Path) -> Result<String, NoRun> {
    fs::read_to_string(path).map_err(|error| no_run(path, &error))
}

fn no_run(path: &Path, why: &dyn std::fmt::Display) -> NoRun {
    NoRun { path: path.to_owned(), why: why.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::Deed;

    #[test]
    fn a_run_is_read_as_it_was_written() {
        let dir = tempfile::tempdir().expect("a directory");
        let plan = r#"{"seed":7,"traffic":"chat","faults":["kill"],"promises":[],"nodes":3,"safety_ms":1,"liveness_ms":2,"grace_ms":3,"program":"conclave 0.1.0"}"#;
        fs::write(dir.path().join("plan.json"), plan).expect("a plan");
        fs::write(dir.path().join("history.jsonl"), crate::judge::sketch::history("A joined\nA invoke s1").to_string())
            .expect("lines");
        let entry = LoggedEntry {
            shard: 3,
            index: 9,
            epoch: 2,
            void: false,
            time: 5,
            room: Some("r@s".to_owned()),
            by: None,
            origin: Some((4, 1)),
            left: vec![("r@s".to_owned(), "a@b/c".to_owned())],
            via: Some((2, 1)),
            deed: Deed::Leave { jid: "a@b/c".to_owned(), expired: true, since: Some(7) },
        };
        write_lines(&dir.path().join("journal.jsonl"), std::slice::from_ref(&entry)).expect("written");
        let run = Run::read(dir.path()).expect("a run");
        assert_eq!((run.plan.seed, run.plan.planted), (7, None));
        assert_eq!((run.replicas.len(), run.samples.len()), (0, 0));
        assert_eq!((run.history.lines.len(), run.journal), (2, vec![entry]));
    }

    #[test]
    fn what_is_no_line_is_named() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("replicas.jsonl");
        fs::write(&path, "{}\n").expect("a line");
        let why = lines::<FinalReplica>(&path).expect_err("it is empty").to_string();
        assert!(why.starts_with(&format!("{}: line 1: missing field", path.display())), "{why}");
    }
}
