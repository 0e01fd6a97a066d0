//! A power loss during `conclave disk --compact` loses nothing. The power goes before each call that syncs, renames or deletes.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use bytes::Bytes;
use conclave_preload::{Disk, Orders};
use conclave_raft::{GroupId, NodeId, OpenError, Pair, Restoring, Stopped, rewrite_state};

use crate::cluster::within;
use crate::damage::copy_tree;

/// Names the directory that the child process rewrites.
const CHILD: &str = "CONCLAVE_TEST_OF_A_REWRITE";

const GROUP: GroupId = GroupId(1);
const INDEX: u64 = 9;
const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn a_power_loss_in_a_rewrite_loses_nothing() {
    if let Some(dir) = std::env::var_os(CHILD) {
        rewrite_state(Path::new(&dir)).expect("the rewrite succeeds");
        return;
    }

    let root = tempfile::tempdir().expect("a temporary directory");
    let mut restoring = Restoring::begin(&root.path().join("data"), "raft").expect("a data directory");
    restoring.put::<OpenError>(GROUP, INDEX, pairs().into_iter().map(Ok)).expect("the state is stored");
    restoring.finish("trial", NodeId(1)).expect("the directory is complete");

    // A rewrite does not use the log, whose preallocated segment would only slow the copies.
    let original = root.path().join("data/raft");
    std::fs::remove_dir_all(original.join("log")).expect("the log is there");

    for call in ["sync", "syncdir", "rename", "unlink"] {
        let mut nth = 1;
        while lose_power_before(&original, call, nth) {
            nth += 1;
        }
        assert!(nth > 1, "the rewrite made no call of {call}");
    }
}

fn pairs() -> Vec<Pair> {
    (0..40_u8).map(|number| (Bytes::from(vec![number]), Bytes::from(vec![number; 5000]))).collect()
}

/// Rewrites a copy of `original`, and checks what survives. Returns false if the rewrite ended before that call.
fn lose_power_before(original: &Path, call: &str, nth: u64) -> bool {
    let root = tempfile::tempdir().expect("a temporary directory");
    let dir = root.path().join("raft");
    copy_tree(original, &dir);

    let disk = Disk::new(&dir, &root.path().join("journal")).expect("a disk");
    rewrite_until(&disk, &dir, &format!("{call}:{nth}:EIO"));
    let hit = disk.hit();
    println!("{call} {nth}: {hit:?}");

    // Every second time, a random part of the unsynced changes survives.
    disk.lose_power(nth.is_multiple_of(2).then_some(nth)).expect("the power goes");

    let stopped = Stopped::open(&dir).expect("the directory opens");
    let (index, stored) = stopped.checkpoint(GROUP).expect("the checkpoint is intact");
    assert_eq!(index, Some(INDEX), "{:?}", stopped.faults());
    assert!(stored == pairs(), "the pairs have changed");
    hit.is_some()
}

/// Kills the process while the call hangs, so that it cannot clean up after the error.
fn rewrite_until(disk: &Disk, dir: &Path, order: &str) {
    let mut command = Command::new(std::env::current_exe().expect("this program"));
    command.args(["--exact", "rewriting::a_power_loss_in_a_rewrite_loses_nothing", "--nocapture"]);
    command.env(CHILD, dir).stdout(Stdio::null());
    let orders = Orders { slow_fail_ms: Some(LIMIT.as_secs() * 1000), ..Orders::fail(order) };
    disk.preload(&mut command, &orders).expect("the disk takes its orders");

    let mut child = command.spawn().expect("this program starts again");
    within(LIMIT, "the call or the end of the rewrite", || {
        let has_ended = child.try_wait().expect("the child's status").is_some();
        (has_ended || disk.hit().is_some()).then_some(())
    });

    child.kill().expect("the child ends");
    let status = child.wait().expect("the child's status");
    assert!(status.success() || disk.hit().is_some(), "{order}: {status}");
}
