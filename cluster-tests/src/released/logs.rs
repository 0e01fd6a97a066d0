//! Records the logs of a released version, for `crates/cluster/tests/quick/released_log/`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use conclave_testkit::fixtures::{files_in, pack};
use conclave_testkit::mock_backend::{MockBackend, SECRET};
use tokio::runtime::Runtime;

use super::build::{cargo_in, source, succeed, workspace};
use super::{applications, erasures, imports, keeping, moderation, names, teams, undoing};
use crate::arena::faults::Class;
use crate::arena::runner::upgrade::scenarios::{CONTACTS, FILES_URL, play_all, scenarios};
use crate::arena::runner::{Order, Programs, run};
use crate::arena::{Arena, Ground};
use crate::judge::journal::reader::proposals;
use crate::traffic::Profile;
use crate::traffic::client::{ClusterClient, SERVICE, is_subject};

/// Where the test has its archives.
const ARCHIVES: &str = "crates/cluster/tests/released";

/// A program for the source of the release. It writes the release's feature level and its digests into the directory that it is
/// given.
const DIGEST_PROGRAM: &str = concat!(
    include_str!("../../../crates/cluster/tests/quick/released_log/digest.rs"),
    r#"
fn main() -> std::io::Result<()> {
    std::env::set_current_dir(std::env::args_os().nth(1).unwrap_or_default())?;
    for log in ["scenarios", "killed", "phones", "imports"] {
        std::fs::write(format!("{log}.digest"), digest(&std::fs::read(format!("{log}.entries"))?))?;
    }
    std::fs::write("level", conclave_meta::FEATURE_LEVEL.to_string())
}
"#
);

/// How long nodes may take to end.
const END_MAX: Duration = Duration::from_secs(30);

/// The log keeps this many entries, so it has all of a recording.
const ALL: &str = "1000000";

/// Homes are killed and frozen for so long. More would only make the file larger.
const TROUBLED: Duration = Duration::from_secs(6);

/// Any seed would do.
const SEED: u64 = 1;

/// Packs the logs of the version of this commit, the digests that its own code computes of them, and its `proto/` files.
pub(super) fn record(commit: &str, program: &Path) -> Result<(), String> {
    let (source, dir) = (source(commit)?, tempfile::tempdir().map_err(|error| error.to_string())?);
    write(&dir.path().join("scenarios.entries"), &of_scenarios(program)?)?;
    write(&dir.path().join("killed.entries"), &of_killed_homes(program, Profile::Mixed)?)?;
    write(&dir.path().join("phones.entries"), &of_killed_homes(program, Profile::Phones)?)?;
    write(&dir.path().join("imports.entries"), &of_imports(program)?)?;
    write(&source.join("crates/cluster/src/bin/digest.rs"), DIGEST_PROGRAM.as_bytes())?;
    succeed(cargo_in(&source).args(["run", "--locked", "--package", "conclave-cluster", "--bin", "digest"]).arg(dir.path()))?;
    for proto in files_in(&source.join("proto")) {
        let bytes = fs::read(&proto).map_err(|error| format!("{}: {error}", proto.display()))?;
        write(&dir.path().join("proto").join(proto.file_name().unwrap_or_default()), &bytes)?;
    }
    pack(dir.path(), &workspace().join(ARCHIVES), commit).map_err(|error| error.to_string())
}

/// All shards of a single node on which the scenarios play.
fn of_scenarios(program: &Path) -> Result<Vec<u8>, String> {
    let arena = Arena::start(
        Ground::new(&program.to_string_lossy(), 1)
            .with(CONTACTS.0, CONTACTS.1)
            .with(FILES_URL.0, FILES_URL.1)
            .with("CONCLAVE_LOG_ENTRIES_KEPT", ALL),
    )?;
    let failed = play_all(&arena, 0, &scenarios()?)?;
    arena.end(END_MAX)?;
    if failed > 0 {
        return Err(format!("{failed} scenarios failed"));
    }
    entries_of(&arena)
}

/// All shards of a single node that imports a room and an account, takes posts, gets a group, purges spam, and uses the trash.
/// A live message ends the import.
fn of_imports(program: &Path) -> Result<Vec<u8>, String> {
    let ground = Ground::new(&program.to_string_lossy(), 1).with("CONCLAVE_ARCHIVE_DAYS", "0");
    let ground = ground.with_side_ports().with(FILES_URL.0, FILES_URL.1);

    let backend = MockBackend::start();
    let secret = tempfile::NamedTempFile::new().map_err(|error| error.to_string())?;
    write(secret.path(), SECRET.as_bytes())?;
    let ground = ground.with("CONCLAVE_BACKEND_URL", &backend.url);
    let ground = ground.with("CONCLAVE_BACKEND_SECRET_FILE", &secret.path().to_string_lossy());

    let arena = Arena::start(ground.with("CONCLAVE_LOG_ENTRIES_KEPT", ALL))?;
    erasures::furnish(program, &arena.node_dir(1))?;

    for words in imports::COMMANDS.into_iter().chain(applications::COMMANDS).chain(teams::COMMANDS).chain(names::COMMANDS) {
        arena.tell(1, words)?;
    }
    teams::await_shards(program, &arena.node_dir(1))?;

    let door = arena.doors().of(1).ok_or("the node has no address")?;
    moderation::furnish(program, &arena.node_dir(1), &door)?;
    undoing::furnish(program, &arena.node_dir(1), &door)?;

    let ports = arena.doors().side_ports().pop().ok_or("the node has no port for files")?;
    keeping::furnish(program, &arena.node_dir(1), &door, ports.web)?;

    Runtime::new().map_err(|error| error.to_string())?.block_on(async {
        let (mut visitor, room) = (ClusterClient::must_open(&door, "user", "desk").await, imports::ROOM);
        visitor.enter(room, "Ada").await;
        visitor.send(&format!("<message type='groupchat' to='{room}@{SERVICE}' id='live'><body>A lamp</body></message>")).await;
        visitor.hear("live").await;
        visitor.close().await;

        let mut spectator = ClusterClient::must_open(&door, "editor", "desk").await;
        spectator.ask_to_enter("stage", "Ann", "").await;
        backend.receive().answer(200, r#"{"allow": true, "role": "visitor"}"#);
        spectator.until("the subject", is_subject).await;
        spectator.close().await;
    });
    arena.end(END_MAX)?;
    entries_of(&arena)
}

/// All shards of three nodes with this traffic, while homes are killed and frozen.
fn of_killed_homes(program: &Path, traffic: Profile) -> Result<Vec<u8>, String> {
    let dir = tempfile::tempdir().map_err(|error| error.to_string())?;
    let faults = vec![Class::KillHome, Class::Freeze];
    let order = Order { traffic, faults, nodes: 3, backend: traffic == Profile::Mixed, safety: TROUBLED, ..Order::of(SEED) };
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

fn write(path: &Path, bytes: &[u8]) -> Result<(), String> {
    let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(path, bytes));
    written.map_err(|error| format!("{}: {error}", path.display()))
}
