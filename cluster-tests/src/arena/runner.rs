//! One run, from its plan to its judgement: a cluster with traffic and faults in phases. One directory keeps all that is needed
//! to judge it.

mod accounts;
mod aged;
mod backend;
pub mod failover;
mod order;
mod outage;
mod phones;
mod programs;
mod regressions;
mod row;
mod samples;
mod soak;
mod stalls;
pub mod upgrade;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::{block_in_place, spawn_blocking};

pub use order::{Order, SAFETY, Series, nodes_for};
pub use programs::Programs;
pub use regressions::{Regression, regressions};
pub use row::{Row, table};
pub use soak::soak;
pub use upgrade::upgrade_and_judge;

use self::accounts::Devices;
use self::aged::Past;
use self::backend::{Backend, BackendSite};
use self::samples::Sampling;
use self::stalls::Stalls;
use crate::arena::faults::{Class, Injector, Schedule};
use crate::arena::{Arena, Ground};
use crate::judge::journal::reader;
use crate::judge::{Act, ActResult, Event, Finding, Judgement, Phase, Run, RunPlan, report, write_lines};
use crate::traffic::recorder::Recorder;
use crate::traffic::{Manner, Profile, Traffic};

/// How long detached occupants keep their seats. It is less than in a cluster that serves people, so that graces end within the
/// run.
const GRACE: Duration = Duration::from_secs(4);

/// The same while nodes are upgraded. People stay away for up to 6 s, and nobody may be seen leaving.
const GRACE_OF_UPGRADES: Duration = Duration::from_secs(12);

/// How many things all clients together ask for in a second.
const RATE: u32 = 60;

/// The same while nodes are upgraded. More than 50 messages a second go through the rooms then, and even short silences show.
const RATE_OF_UPGRADES: u32 = 120;

/// The same for the rooms of the traffic `contacts`. Its devices make most of the load, but I20 needs messages in rooms.
const RATE_BESIDE_CONTACTS: u32 = 25;

/// The same with a backend, whose questions and reads add to the load.
const RATE_BESIDE_BACKEND: u32 = 40;

/// The same for the traffics `phones` and `light`, so that more runs fit side by side.
const RATE_LIGHT: u32 = 4;

/// How many messages a room keeps: all of a run.
const HISTORY_MAX: u32 = 10_000;

/// How many entries each log keeps: all of a run.
const LOG_ENTRIES_KEPT: u32 = 1_000_000;
const KEPT_VARIABLE: &str = "CONCLAVE_LOG_ENTRIES_KEPT";

/// Everybody is in all rooms within this time, even if the machine does other things, too.
const ARRIVED_MAX: Duration = Duration::from_secs(60);

/// The cluster is whole again within this time after the last fault: processes start, replicas catch up, homes move back.
const HEALED_MAX: Duration = Duration::from_secs(90);

/// In a whole cluster, everything that must work has worked within this time.
const PROVED_MAX: Duration = Duration::from_secs(60);

/// The cluster must go on working for at least this time. The last fault may have cut off an occupant that does not come back.
/// The others must be shown within 5 s after the grace that this occupant has gone. The judge counts that time from
/// the first proof that the last home serves, and on a slow machine the proof comes some seconds late.
const PROVING_MIN: Duration = Duration::from_secs(14);

/// No client waits longer than this for an answer.
const QUIET_MAX: Duration = Duration::from_secs(40);

/// A node saves its changes every ten seconds. After this time all replicas have a checkpoint of the same entry.
pub const CHECKPOINTED: Duration = Duration::from_secs(12);

/// Runs an order, judges the run, and prints the judgement. The directory of the run, `dir/seed-N`, gets the report. Returns
/// whether all passed.
pub fn run_and_judge(order: &Order, programs: &Programs, dir: &Path) -> bool {
    println!("{order}");
    let ran = run(order, programs, dir, |_| Ok(())).inspect_err(|error| eprintln!("the run could not take place: {error}"));
    ran.is_ok_and(|dir| judge(&dir).is_some_and(|row| row.passed()))
}

/// Judges the run in a directory, prints the judgement, and writes `verdicts.json` and `report.html`. Returns none if there is no
/// run.
pub fn judge(dir: &Path) -> Option<Row> {
    let (row, judgement) = judged(dir).inspect_err(|error| eprintln!("{error}")).ok()?;
    println!("{judgement}{}", dir.display());
    Some(row)
}

fn judged(dir: &Path) -> Result<(Row, Judgement), String> {
    let run = Run::read(dir).map_err(|error| error.to_string())?;
    let judgement = crate::judge::judge(&run);
    judgement.write(dir).map_err(|error| error.to_string())?;
    let page = dir.join("report.html");
    fs::write(&page, report::page(&run, &judgement)).map_err(|error| format!("{}: {error}", page.display()))?;
    Ok((Row::of(&run.plan, &judgement), judgement))
}

/// Runs an order to its end. The error says why there is nothing to judge. If something goes wrong in the cluster, that is a
/// finding of the run. `look` is called when no node runs any more, and while their directories are still there.
pub(crate) fn run(
    order: &Order,
    programs: &Programs,
    dir: &Path,
    look: impl FnOnce(&Arena) -> Result<(), String>,
) -> Result<PathBuf, String> {
    if let Some(outage) = order.outage().filter(|_| order.faults.len() > 1 || !order.safety.is_zero()) {
        return Err(format!("{outage} is an outage, which comes once and alone: leave out other classes and --seconds"));
    }

    let dir = dir.join(order.name());
    let io = |error: std::io::Error| format!("{}: {error}", dir.display());
    if dir.exists() {
        fs::remove_dir_all(&dir).map_err(io)?;
    }
    fs::create_dir_all(&dir).map_err(io)?;
    let recorder = Recorder::to(&dir.join("history.jsonl")).map_err(io)?;
    let backend = order.backend.then(BackendSite::new).transpose().map_err(io)?;
    let mut arena = Arena::start(ground(order, programs, backend.as_ref(), &dir)?)?;
    let past = order.aged.then(|| Past::create(&mut arena)).transpose()?;
    let arena = Arc::new(arena);
    let plan = serde_json::to_string_pretty(&plan(order, programs)?).map_err(|error| error.to_string())?;
    fs::write(dir.join("plan.json"), plan).map_err(io)?;
    let sampling = {
        let arena = arena.clone();
        Sampling::begin(recorder.start(), move || running(&arena))
    };
    let stalls = Stalls::begin(recorder.clone(), arena.dir()).map_err(io)?;
    let runtime = Runtime::new().map_err(io)?;
    let mut findings = Vec::new();
    let lived = runtime.block_on(live(order, &arena, backend.as_ref(), &recorder, &mut findings));
    findings.extend(lived.err());
    // Some tasks of clients may still wait for something. Nothing comes any more.
    runtime.shutdown_timeout(Duration::from_secs(1));
    stalls.end();
    findings.extend(arena.deaths().iter().map(|death| format!("node {} ended by itself: {}", death.node, death.how)));
    for node in arena.up() {
        // A node that has a bug may end by itself just now.
        arena.kill(node).or_else(|error| if arena.up().contains(&node) { Err(error) } else { Ok(()) })?;
    }
    let written = |error: crate::judge::NoRun| error.to_string();
    write_lines(&dir.join("samples.jsonl"), &sampling.end()).map_err(written)?;
    let logs = past.as_ref().map_or_else(|| reader::read(&arena.node_dirs()), |past| past.read_logs(&arena));
    if let Some(past) = past {
        findings.extend(past.audit(&arena, &recorder.history(), &logs));
    }
    let findings: Vec<Finding> = findings.into_iter().chain(logs.lacking).map(|what| Finding { what }).collect();
    write_lines(&dir.join("journal.jsonl"), &logs.journal).map_err(written)?;
    write_lines(&dir.join("replicas.jsonl"), &logs.replicas).map_err(written)?;
    write_lines(&dir.join("findings.jsonl"), &findings).map_err(written)?;
    look(&arena)?;
    Ok(dir)
}

/// Plays all phases. An error ends the run early.
async fn live(
    order: &Order,
    arena: &Arc<Arena>,
    backend: Option<&BackendSite>,
    recorder: &Recorder,
    findings: &mut Vec<String>,
) -> Result<(), String> {
    let phase = watch::Sender::new(Phase::Setting);
    let enter = |next: Phase| {
        recorder.record("runner", 0, "", Event::Phase { phase: next });
        phase.send_replace(next);
    };
    enter(Phase::Setting);
    let mut backend = Backend::begin(backend, order, arena, recorder, phase.subscribe()).await?;
    let (resumes, kept) = (order.resumes(), Some(HISTORY_MAX as usize));
    let manner =
        Manner { profile: order.traffic, seed: order.seed, rate: rate(order), kept, resumes, has_backend: order.backend };
    let traffic = Traffic::begin(manner, arena.doors(), recorder.clone(), phase.subscribe());
    traffic.arrived(ARRIVED_MAX).await?;
    let mut devices = Devices::begin(order, arena, recorder, phase.subscribe()).await?;
    let has_phones = order.traffic == Profile::Phones;
    let phones = if has_phones { Some(phones::begin(order.seed, arena, recorder, phase.subscribe()).await?) } else { None };
    let pinned = outage::prepare(order, arena, recorder, phase.subscribe()).await?;

    enter(Phase::Safety);
    let (ordered, on, recorded, rooms) = (order.clone(), arena.clone(), recorder.clone(), traffic.rooms());
    let disturbed = spawn_blocking(move || disturb(&ordered, &on, &recorded, &rooms));
    findings.extend(disturbed.await.map_err(|error| error.to_string())?.err());

    enter(Phase::Heal);
    block_in_place(|| arena.heal(HEALED_MAX)).map_err(|why| format!("the cluster did not become whole again: {why}"))?;
    devices.replaced().await?;

    enter(Phase::Liveness);
    let least = tokio::time::sleep(if pinned.is_some() { outage::PROVING_MIN } else { PROVING_MIN });
    findings.extend(traffic.proved(PROVED_MAX).await.err());
    if let Some(phones) = phones {
        findings.extend(phones.finished(phones::FINISHED_MAX).await.err());
    }
    least.await;

    enter(Phase::Looking);
    findings.extend(devices.look(arena).await.err());
    findings.extend(traffic.quiet(QUIET_MAX).await.err());
    findings.extend(traffic.look().await.err());
    let (on, recorded, rooms) = (arena.clone(), recorder.clone(), traffic.rooms());
    let counted = spawn_blocking(move || count(&on, &recorded, &rooms));
    findings.extend(counted.await.map_err(|error| error.to_string())?.err());
    findings.extend(backend.list(traffic.rooms()).await.err());

    enter(Phase::Over);
    findings.extend(traffic.ended(QUIET_MAX).await.err());
    if let Some(pinned) = pinned {
        findings.extend(pinned.ended(QUIET_MAX).await.err());
    }
    tokio::time::sleep(CHECKPOINTED).await;
    backend.end().await
}

/// Does to the cluster what the order says.
fn disturb(order: &Order, arena: &Arena, recorder: &Recorder, rooms: &[String]) -> Result<(), String> {
    if order.upgrades > 0 {
        return upgrade::play(arena, recorder, order.upgrades);
    }
    let schedule = Schedule::of(order.seed, &order.faults, arena.nodes().len(), order.safety)?;
    Injector { arena, recorder, rooms, spared: &[] }.run(&schedule)
}

fn rate(order: &Order) -> u32 {
    match order.traffic {
        _ if order.upgrades > 0 => RATE_OF_UPGRADES,
        Profile::Contacts => RATE_BESIDE_CONTACTS,
        Profile::Phones | Profile::Light => RATE_LIGHT,
        _ if order.backend => RATE_BESIDE_BACKEND,
        _ => RATE,
    }
}

fn grace(order: &Order) -> Duration {
    if order.upgrades > 0 { GRACE_OF_UPGRADES } else { order.outage().map_or(GRACE, outage::grace) }
}

fn ground(order: &Order, programs: &Programs, backend: Option<&BackendSite>, said: &Path) -> Result<Ground, String> {
    let ground = programs
        .ground(order)?
        .said_in(said)
        .with("CONCLAVE_DETACH_GRACE_MS", &grace(order).as_millis().to_string())
        .with("CONCLAVE_HISTORY_MAX", &HISTORY_MAX.to_string())
        // The administrator of the service is one of the talkers, and the judge expects that bans and other bars hold for
        // everybody.
        .with("CONCLAVE_ADMINS_IN_ROOMS", "anyone")
        .with(KEPT_VARIABLE, &LOG_ENTRIES_KEPT.to_string());
    let ground = order.traffic.settings().iter().fold(ground, |ground, (name, value)| ground.with(name, value));
    let ground = if order.traffic == Profile::Phones { ground.with_side_ports() } else { ground };
    let ground = if order.aged { aged::ground(ground) } else { ground };
    let ground = outage::ground(order, ground);
    let ground = if let Some(site) = backend { site.ground(ground) } else { ground };
    Ok(match &order.planted {
        Some(bug) => ground.with("CONCLAVE_PLANTED", bug),
        None => ground,
    })
}

fn plan(order: &Order, programs: &Programs) -> Result<RunPlan, String> {
    let milliseconds = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    Ok(RunPlan {
        seed: order.seed,
        traffic: order.traffic.name().to_owned(),
        faults: order.faults.iter().map(|class: &Class| class.name().to_owned()).collect(),
        promises: order.promises().into_iter().map(str::to_owned).collect(),
        nodes: order.nodes,
        aged_bytes: order.aged.then_some(aged::DISK_BYTES),
        safety_ms: milliseconds(order.safety),
        liveness_ms: milliseconds(PROVED_MAX),
        grace_ms: milliseconds(grace(order)),
        planted: order.planted.clone(),
        program: programs.versions(order)?,
    })
}

fn running(arena: &Arena) -> Vec<samples::SampledNode> {
    let up = arena.up().into_iter();
    up.filter_map(|node| Some((node, arena.pid(node)?.as_raw_nonzero().get(), arena.node_dir(node)))).collect()
}

/// Records how many occupants each room has, as the administrator of each node is told. Nobody does anything meanwhile.
/// Asks every node that runs. The sessions are called `admin#NODE`.
///
/// # Errors
///
/// A sentence that says which node does not answer, or does not reach the home of a room.
fn count(arena: &Arena, recorder: &Recorder, rooms: &[String]) -> Result<(), String> {
    for node in arena.up() {
        for room in rooms {
            let (session, send) = (format!("admin#{node}"), format!("admin{node}-{room}"));
            recorder.record(&session, node, room, Event::Invoke { send: send.clone(), act: Act::Occupants });
            let shown =
                arena.room(node, room).map_err(|error| format!("{room}, asked of node {node}'s administrator: {error}"))?;
            if !shown.home_answered {
                return Err(format!("{room}, asked of node {node}'s administrator: its home does not answer"));
            }
            let (occupants, detached) = shown.exists.map_or((0, 0), |line| (line.occupants, line.detached));
            let [occupants, detached] = [occupants, detached].map(|number| usize::try_from(number).unwrap_or(usize::MAX));
            recorder.record(&session, node, room, Event::Ok { send, answer: ActResult::Count { occupants, detached } });
        }
    }
    Ok(())
}
