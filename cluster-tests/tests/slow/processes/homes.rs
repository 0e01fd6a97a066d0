//! The home of a scenario's room is killed or frozen right after a step. The scenario still passes, in exact mode.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::ProcessCluster;
use cluster_tests::arena::runner::upgrade::scenarios::given_scenarios;
use cluster_tests::arena::wait::LIMIT;
use cluster_tests::dice::Dice;
use cluster_tests::traffic::client::SERVICE;
use conclave_scansion::{FailureReason, Hook, Options, Script, StepAction, Targets, play};
use conclave_xmpp::Jid;
use tokio::sync::watch;

use super::{spec, three};

/// How long a frozen home sleeps: long enough to be replaced, short enough to wake up while the scenario still runs.
const FROZEN: Duration = Duration::from_secs(3);

/// Sometimes the shard changes its home by itself in the middle of a play. Such a play tests nothing, and is tried again.
const TRIES_MAX: usize = 3;

/// Scenarios of `spec/`, one of each kind, for the short selection. They have several clients, and no step that depends on time.
const OURS: [&str; 15] = [
    "xep-0045/7.2.2-presence-broadcast.scs",
    "xep-0045/7.2.5-password.scs",
    "xep-0045/7.4-message-to-all.scs",
    "xep-0045/7.6-changing-nickname.scs",
    "xep-0045/7.8.2-into-a-members-only-room.scs",
    "xep-0045/7.13-requesting-voice.scs",
    "xep-0045/8.2-kicking-an-occupant.scs",
    "xep-0045/9.1-banning-a-user.scs",
    "xep-0045/10.2-subsequent-configuration.scs",
    "xep-0045/10.9-destroying-a-room.scs",
    "xep-0313/4-reading-the-archive.scs",
    "xep-0317/3-hats.scs",
    "xep-0425/3-moderating-a-message.scs",
    "xep-0463/5-following-the-lists.scs",
    "xep-0486/3.2-picture-of-a-room.scs",
];

/// The seed of the short selection, unless `CONCLAVE_SEED` gives another.
const SEED: u64 = 45;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fault {
    Kill,
    Freeze,
}

/// One play: the script, the step (from 1) after which the home fails, and how it fails.
#[derive(Clone, Debug)]
struct Case {
    script: PathBuf,
    step: usize,
    fault: Fault,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_after_a_step_is_not_noticed() {
    play_all(cases(Fault::Kill, 3)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frozen_after_a_step_is_not_noticed() {
    play_all(cases(Fault::Freeze, 1)).await;
}

async fn play_all(cases: Vec<Case>) {
    let mut failed = Vec::new();
    for case in &cases {
        if let Err(report) = play_case(case).await {
            failed.push(format!("{case:?}: {report}"));
        }
    }
    assert!(failed.is_empty(), "{} of {} failed:\n{}", failed.len(), cases.len(), failed.join("\n"));
}

/// With `CONCLAVE_EVERY_STEP=1`, all steps of the scenarios in `CONCLAVE_SCENARIOS`; with `CONCLAVE_EVERY_STEP=ours`, all of
/// [`OURS`]; otherwise a short selection of both that the seed makes. The variable can also name one file of `spec/`.
fn cases(fault: Fault, handful: usize) -> Vec<Case> {
    let ours: Vec<PathBuf> = OURS.iter().map(|name| spec().join(name)).collect();
    let given = given_scenarios().unwrap();

    let every_step_of = std::env::var_os("CONCLAVE_EVERY_STEP");
    if every_step_of.as_ref().is_some_and(|of| of == "ours") {
        return ours.into_iter().flat_map(|script| every_step(script, fault)).collect();
    }
    if let Some(script) = every_step_of.as_ref().map(|of| spec().join(of)).filter(|script| script.is_file()) {
        return every_step(script, fault);
    }
    if every_step_of.is_some() {
        assert!(!given.is_empty(), "set CONCLAVE_SCENARIOS to a directory of scenarios, or CONCLAVE_EVERY_STEP to `ours`");
        return given.into_iter().flat_map(|script| every_step(script, fault)).collect();
    }

    let scripts = [given, ours].concat();
    let seed = std::env::var("CONCLAVE_SEED").map_or(SEED, |seed| seed.parse().expect("CONCLAVE_SEED is a number"));
    let mut dice = Dice::new(seed ^ fault as u64);
    let case = |_| {
        let script = dice.pick(&scripts).clone();
        Case { step: 1 + dice.below(steps(&script)), script, fault }
    };
    (0..handful).map(case).collect()
}

fn every_step(script: PathBuf, fault: Fault) -> Vec<Case> {
    (1..=steps(&script)).map(|step| Case { script: script.clone(), step, fault }).collect()
}

fn steps(script: &Path) -> usize {
    Script::read(script).unwrap_or_else(|error| panic!("{error}")).steps.len()
}

/// Plays on a new cluster each time, until the home did not move by itself.
async fn play_case(case: &Case) -> Result<(), String> {
    let script = Script::read(&case.script).map_err(|error| error.to_string())?;
    let mut moved = String::new();
    for _ in 0..TRIES_MAX {
        let cluster = tokio::task::spawn_blocking(|| three(&[])).await.expect("a cluster");
        match play_on(Arc::new(cluster), &script, case).await {
            Err(FailureReason::Hook(why)) => moved = why,
            Err(reason) => return Err(reason.to_string()),
            Ok(report) => return report,
        }
    }
    Err(format!("inconclusive, {TRIES_MAX} times: {moved}"))
}

/// `Err` if the hook failed. If the server did something wrong, the inner result has the report.
async fn play_on(cluster: Arc<ProcessCluster>, script: &Script, case: &Case) -> Result<Result<(), String>, FailureReason> {
    let room = room_of(script);
    let home = cluster.home(&room);
    let others = cluster.nodes().into_iter().filter(|node| *node != home);
    let doors: Vec<String> = others.map(|node| cluster.door(node)).collect();
    let (frozen, mut is_frozen) = watch::channel(false);
    let hook = hook(cluster.clone(), room, home, case.fault, frozen);
    let options = Options {
        targets: Targets::parse(&doors.join(",")).unwrap(),
        timeout: LIMIT,
        exact: true,
        extra_dir: Some(spec().join("extra")),
        after_step: Some((case.step, hook)),
        ..Options::default()
    };
    let thaw = async {
        // If the home is killed, or the play ends first, there is nothing to thaw.
        if is_frozen.wait_for(|frozen| *frozen).await.is_ok() {
            tokio::time::sleep(FROZEN).await;
            cluster.thaw(home);
        }
        std::future::pending().await
    };
    let outcome = tokio::select! {
        outcome = play(script, &options) => outcome.unwrap_or_else(|error| panic!("{error}")),
        () = thaw => unreachable!("it never ends"),
    };
    match &outcome.failure {
        None => Ok(Ok(())),
        Some(failure) if matches!(failure.reason, FailureReason::Hook(_)) => Err(FailureReason::Hook(failure.reason.to_string())),
        Some(_) => Ok(Err(format!("{outcome}\nnode {home} was the home; the nodes said:\n{}", cluster.said()))),
    }
}

fn hook(cluster: Arc<ProcessCluster>, room: String, home: u32, fault: Fault, frozen: watch::Sender<bool>) -> Hook {
    Hook::new(&format!("{fault:?} of node {home}"), move || {
        let (cluster, room, frozen) = (cluster.clone(), room.clone(), frozen.clone());
        async move {
            let fallen = tokio::task::spawn_blocking(move || fall(&cluster, &room, home, fault, &frozen));
            fallen.await.map_err(|error| error.to_string())?
        }
    })
}

fn fall(cluster: &ProcessCluster, room: &str, home: u32, fault: Fault, frozen: &watch::Sender<bool>) -> Result<(), String> {
    let now = cluster.home(room);
    if now != home {
        return Err(format!("the home of {room} has moved from node {home} to node {now}"));
    }
    match fault {
        Fault::Kill => cluster.kill(home),
        Fault::Freeze => {
            cluster.freeze(home);
            frozen.send_replace(true);
        }
    }
    Ok(())
}

/// The first room that the script speaks to.
pub fn room_of(script: &Script) -> String {
    let sent = script.steps.iter().filter_map(|step| match &step.act {
        StepAction::Send(stanzas) => Some(stanzas),
        _ => None,
    });
    let addresses = sent.flatten().filter_map(|stanza| Jid::parse(stanza.attribute("to")?).ok());
    let room = addresses.map(|jid| jid.to_bare()).find(|jid| jid.domain() == SERVICE && jid.local().is_some());
    room.unwrap_or_else(|| panic!("{} speaks to no room", script.path.display())).as_str().to_owned()
}
