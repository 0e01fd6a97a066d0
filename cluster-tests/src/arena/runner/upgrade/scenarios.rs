//! Scenarios on a cluster of two versions, and on the same cluster after its upgrade.

use std::path::{Path, PathBuf};
use std::time::Duration;

use conclave_scansion::{Options, Targets, files, play_file};
use tokio::runtime::Runtime;

use super::super::Programs;
use super::{change, import, raise};
use crate::arena::versions::told;
use crate::arena::wait::LIMIT;
use crate::arena::{Arena, Ground};

/// The cluster is whole within this time after a change.
const WHOLE_MAX: Duration = Duration::from_secs(90);

/// The setting that the scenarios expect, as `conclave dev` sets it.
pub const CONTACTS: (&str, &str) = ("CONCLAVE_CONTACTS", "admin=xmpp:admin@localhost");

/// Turns uploads on for the scenarios, which only ask for slots.
pub const FILES_URL: (&str, &str) = ("CONCLAVE_FILES_URL", "https://localhost/files");

/// The node that is upgraded first.
const FIRST: u32 = 2;

/// Upgrades a cluster of the released program, whose source is in `source`. After the first node, plays the scenarios that both
/// versions support. After the last, plays all, with those of `CONCLAVE_SCENARIOS`. Prints what failed, and returns whether all
/// passed. Before that, an import must outlast the upgrade of another cluster.
pub fn hold_through_upgrade(programs: &Programs, nodes: u32, source: &Path) -> Result<bool, String> {
    let released = programs.released.as_ref().ok_or("there is no released program")?;
    let of_both = promised_by_both(&source.join("spec"))?;
    let given = given_scenarios()?;
    let ground = || Ground::new(&released.to_string_lossy(), nodes).and(&programs.tested.to_string_lossy());
    import::through_upgrade(Arena::start(ground())?)?;

    let arena = Arena::start(ground().with(CONTACTS.0, CONTACTS.1).with(FILES_URL.0, FILES_URL.1))?;

    change(&arena, FIRST, |_, _| {})?;
    // The upgraded node gets the second client, then the first, then the last or none.
    let mut failed = play_rotations(&arena, "scenarios on two versions", &of_both, 3)?;

    for node in arena.nodes().into_iter().filter(|node| *node != FIRST) {
        change(&arena, node, |_, _| {})?;
    }
    raise(&arena)?;
    arena.await_whole_again(WHOLE_MAX)?;

    failed += play_rotations(&arena, "scenarios after the upgrade", &scenarios()?, 1)?;
    failed += play_rotations(&arena, "CONCLAVE_SCENARIOS after the upgrade", &given, nodes as usize)?;
    Ok(failed == 0 && arena.deaths().is_empty())
}

/// Plays scenarios several times, each time with the clients one node further. Prints a summary, and returns how many failed.
fn play_rotations(arena: &Arena, title: &str, scripts: &[PathBuf], rotations: usize) -> Result<usize, String> {
    let mut failed = 0;
    for rotation in 0..rotations {
        failed += play_all(arena, rotation, scripts)?;
    }

    let versions = arena.status().as_ref().map(told).unwrap_or_default();
    println!("{title} ({versions}): {} played, {failed} failed", rotations * scripts.len());
    Ok(failed)
}

/// The directories in `CONCLAVE_SCENARIOS`. Relative ones begin at the workspace.
pub fn more_scenarios() -> Vec<PathBuf> {
    let Some(directories) = std::env::var_os("CONCLAVE_SCENARIOS") else { return Vec::new() };
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let named = std::env::split_paths(&directories).filter(|directory| !directory.as_os_str().is_empty());
    named.map(|directory| workspace.join(directory)).collect()
}

/// The scenarios in those directories.
pub fn given_scenarios() -> Result<Vec<PathBuf>, String> {
    let mut scripts = Vec::new();
    for directory in more_scenarios() {
        let more = files::scripts(&directory).map_err(|error| format!("{}: {error}", directory.display()))?;
        if more.is_empty() {
            return Err(format!("{} has no scenarios; correct CONCLAVE_SCENARIOS", directory.display()));
        }
        scripts.extend(more);
    }
    Ok(scripts)
}

/// The scenarios that are as they were in the released version. Others show what only one of the two does.
fn promised_by_both(released: &Path) -> Result<Vec<PathBuf>, String> {
    let (present, mut scripts) = (spec(), scenarios()?);
    scripts.retain(|script| {
        let then = script.strip_prefix(&present).ok().and_then(|name| std::fs::read(released.join(name)).ok());
        then.is_some() && then == std::fs::read(script).ok()
    });
    if scripts.is_empty() { Err(format!("{} has no scenario of today", released.display())) } else { Ok(scripts) }
}

pub(crate) fn spec() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../spec")
}

/// All scenarios of the project.
pub(crate) fn scenarios() -> Result<Vec<PathBuf>, String> {
    let spec = spec();
    files::scripts(&spec).map_err(|error| format!("{}: {error}", spec.display()))
}

/// Plays scenarios. The first client is on the node after so many others. Returns how many failed.
pub(crate) fn play_all(arena: &Arena, rotation: usize, scripts: &[PathBuf]) -> Result<usize, String> {
    let doors: Vec<String> = arena.doors().beginning_with(1).into_iter().map(|(_, door)| door).collect();
    let targets = Targets::parse(&doors.join(",")).map_err(|error| error.to_string())?.rotated(rotation);
    let options = Options { targets, timeout: LIMIT, exact: true, extra_dir: Some(spec().join("extra")), ..Options::default() };
    let runtime = Runtime::new().map_err(|error| error.to_string())?;
    let mut failed = 0;
    for script in scripts {
        let outcome = runtime.block_on(play_file(script, &options)).map_err(|error| error.to_string())?;
        if !outcome.passed() {
            println!("{outcome}");
            failed += 1;
        }
    }
    Ok(failed)
}
