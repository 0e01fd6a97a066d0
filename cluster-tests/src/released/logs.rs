//! Records the logs of a released version, for `crates/cluster/tests/released_log.rs`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use super::building::{cargo_in, source, succeed, workspace};
use crate::arena::faults::Class;
use crate::arena::runner::upgrade::scenarios::{CONTACTS, play_all, scenarios};
use crate::arena::runner::{Order, Programs, run};
use crate::arena::{Arena, Ground};
use crate::judge::journal::reading::proposals;
use crate::traffic::Profile;

/// Where the test has its logs, and the test itself.
const LOGS: &str = "crates/cluster/tests/released";
const TEST: &str = "crates/cluster/tests/released_log.rs";

/// How long nodes may take to end.
const END_MAX: Duration = Duration::from_secs(30);

/// The log keeps this many entries, so it has all of a recording.
const ALL: &str = "1000000";

/// Homes are killed and frozen for so long. More would only make the file larger.
const TROUBLED: Duration = Duration::from_secs(6);

/// Any seed would do.
const SEED: u64 = 1;

/// Makes the logs of the version of this commit, and lets its own code compute their digests.
pub(super) fn record(commit: &str, program: &Path) -> Result<(), String> {
    let logs = workspace().join(LOGS);
    let write = |name: String, entries: Vec<u8>| {
        let path = logs.join(name).with_extension("entries");
        fs::write(&path, entries).map_err(|error| format!("{}: {error}", path.display()))
    };
    write(commit.to_owned(), of_scenarios(program)?)?;
    write(format!("{commit}-killed"), of_killed_homes(program)?)?;
    digest(commit)
}

/// All shards of a single node on which the scenarios play.
fn of_scenarios(program: &Path) -> Result<Vec<u8>, String> {
    let arena = Arena::start(
        Ground::new(&program.to_string_lossy(), 1).with(CONTACTS.0, CONTACTS.1).with("CONCLAVE_LOG_ENTRIES_KEPT", ALL),
    )?;
    let failed = play_all(&arena, 0, &scenarios()?)?;
    arena.end(END_MAX)?;
    if failed > 0 {
        return Err(format!("{failed} scenarios failed"));
    }
    entries_of(&arena)
}

/// All shards of three nodes with every kind of traffic, while homes are killed and frozen.
fn of_killed_homes(program: &Path) -> Result<Vec<u8>, String> {
    let dir = tempfile::tempdir().map_err(|error| error.to_string())?;
    let faults = vec![Class::KillHome, Class::Freeze];
    let order = Order { traffic: Profile::Mixed, faults, nodes: 3, safety: TROUBLED, is_of_released: true, ..Order::of(SEED) };
    let mut entries = Vec::new();
    run(&order, &Programs::only(program), dir.path(), |arena| {
        entries = entries_of(arena)?;
        Ok(())
    })?;
    Ok(entries)
}

/// The committed entries of all shards. No node may run.
fn entries_of(arena: &Arena) -> Result<Vec<u8>, String> {
    let shards = proposals(&arena.nodes().into_iter().map(|node| (node, arena.node_dir(node))).collect())?;
    Ok(shards.iter().flat_map(|(shard, entries)| encode(*shard, entries)).collect())
}

/// Each entry as its shard, its index, its length and its bytes.
fn encode(shard: u16, entries: &BTreeMap<u64, Vec<u8>>) -> Vec<u8> {
    let number = |number: u64| u32::try_from(number).unwrap_or(u32::MAX).to_be_bytes();
    let entry = |(index, bytes): (&u64, &Vec<u8>)| {
        [&shard.to_be_bytes()[..], &number(*index), &number(bytes.len() as u64), bytes].concat()
    };
    entries.iter().flat_map(entry).collect()
}

/// Plays the present test in the source of the released version, which writes the digests of its own fold.
fn digest(commit: &str) -> Result<(), String> {
    let (source, here) = (source(commit)?, workspace());
    let copy = |from: &Path, to: &Path| {
        fs::copy(from, to).map(drop).map_err(|error| format!("{} to {}: {error}", from.display(), to.display()))
    };
    let names = [commit.to_owned(), format!("{commit}-killed")];
    let file = |root: &Path, name: &str, kind: &str| root.join(LOGS).join(name).with_extension(kind);
    copy(&here.join(TEST), &source.join(TEST))?;
    names.iter().try_for_each(|name| copy(&file(&here, name, "entries"), &file(&source, name, "entries")))?;
    let test = ["test", "--locked", "--package", "conclave-cluster", "--test", "released_log"];
    succeed(cargo_in(&source).args(test).env("UPDATE_EXPECT", "1"))?;
    names.iter().try_for_each(|name| copy(&file(&source, name, "digest"), &file(&here, name, "digest")))
}
