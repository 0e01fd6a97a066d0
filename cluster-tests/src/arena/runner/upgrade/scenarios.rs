//! The project's scenarios on a cluster of two versions.

use std::path::{Path, PathBuf};
use std::time::Duration;

use conclave_scansion::{Options, Targets, files, play_file};
use tokio::runtime::Runtime;

use super::super::Programs;
use crate::arena::versions::told;
use crate::arena::wait::LIMIT;
use crate::arena::{Arena, Ground};

/// The cluster is whole within this time after a change.
const WHOLE_MAX: Duration = Duration::from_secs(90);

/// The setting that the scenarios expect, as `conclave dev` sets it.
pub const CONTACTS: (&str, &str) = ("CONCLAVE_CONTACTS", "admin=xmpp:admin@localhost");

/// Turns uploads on for the scenarios, which only ask for slots.
pub const FILES_URL: (&str, &str) = ("CONCLAVE_FILES_URL", "https://localhost/files");

const NODES: u32 = 3;

/// Plays the scenarios that both versions support while one of three nodes has the program under test and the others the released
/// one, once for each way to spread the clients over the nodes. `source` is that of the released version. Prints what failed, and
/// returns whether all passed.
pub fn hold_on_two_versions(programs: &Programs, source: &Path) -> Result<bool, String> {
    let released = programs.released.as_ref().ok_or("there is no released program")?;
    let scripts = promised_by_both(&source.join("spec"))?;
    let ground = Ground::new(&released.to_string_lossy(), NODES).and(&programs.tested.to_string_lossy());
    let arena = Arena::start(ground.with(CONTACTS.0, CONTACTS.1).with(FILES_URL.0, FILES_URL.1))?;
    arena.restart_with_other(2)?;
    arena.await_serving(2, WHOLE_MAX)?;
    arena.await_whole_again(WHOLE_MAX)?;
    let versions = arena.status().as_ref().map(told).unwrap_or_default();
    let (mut played, mut failed) = (0, 0);
    for rotation in 0..NODES as usize {
        played += scripts.len();
        failed += play_all(&arena, rotation, &scripts)?;
    }
    println!("scenarios on two versions ({versions}): {played} played, {failed} failed");
    Ok(failed == 0 && arena.deaths().is_empty())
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

fn spec() -> PathBuf {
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
