//! Every scenario of `spec/`, and of the directories in `CONCLAVE_SCENARIOS`, against the real program.

use std::path::{Path, PathBuf};

use conclave_scansion::{Options, Targets, files, play_file};
use futures_util::future::join_all;

use crate::common::{DevServer, LIMIT};

fn spec() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../spec").canonicalize().expect("spec/ is part of the project")
}

/// The scenarios play with the default number of shards.
fn start() -> DevServer {
    DevServer::start_with(&[("CONCLAVE_SHARDS", "16")])
}

fn options(server: &DevServer, exact: bool) -> Options {
    let targets = Targets::parse(&server.c2s.to_string()).unwrap();
    Options { targets, exact, timeout: LIMIT, extra_dir: Some(spec().join("extra")), ..Options::default() }
}

/// Plays all scripts one after the other, and reports every one that fails.
async fn play(scripts: &[PathBuf], options: &Options) {
    let mut failed = Vec::new();
    for script in scripts {
        let outcome = play_file(script, options).await.unwrap_or_else(|error| panic!("{error}"));
        if !outcome.passed() {
            failed.push(outcome.to_string());
        }
    }
    assert!(failed.is_empty(), "{} of {} failed:\n{}", failed.len(), scripts.len(), failed.join("\n"));
}

/// Servers that share the scripts of `spec/`. One alone would still be playing long after all other tests have ended.
const SERVERS: usize = 4;

#[tokio::test]
async fn the_specification_holds_exactly() {
    let scripts = files::scripts(&spec()).unwrap();
    assert!(scripts.len() > 100, "only {} scripts were found", scripts.len());

    let servers = [(); SERVERS].map(|()| start());
    let options = servers.each_ref().map(|server| options(server, true));
    let shares = scripts.chunks(scripts.len().div_ceil(SERVERS));
    join_all(shares.zip(&options).map(|(share, options)| play(share, options))).await;
}

/// Plays three times in a row without a restart, because anything that a play leaves behind could make the next one fail. Then
/// plays in exact mode: the `.extra` files in `spec/extra` or beside the script list the stanzas that the script does not
/// mention. The scripts are those of `spec/xep-0425` and of the directories in `CONCLAVE_SCENARIOS`.
#[tokio::test]
async fn scenarios_hold_three_times_in_a_row() {
    let more = std::env::var_os("CONCLAVE_SCENARIOS").unwrap_or_default();
    let more = std::env::split_paths(&more).filter(|directory| !directory.as_os_str().is_empty());
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let server = start();
    for directory in more.chain(["spec/xep-0425".into()]) {
        let directory = workspace.join(directory);
        let scripts = files::scripts(&directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
        assert!(!scripts.is_empty(), "{} has no scenarios", directory.display());
        for _ in 0..3 {
            play(&scripts, &options(&server, false)).await;
        }
        play(&scripts, &options(&server, true)).await;
    }
}
