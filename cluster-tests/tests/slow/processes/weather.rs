//! Scenarios play to their end while faults come and go. The faults hit only nodes that none of the clients is connected to. The
//! clients may notice a pause, and nothing else: they are told the same things in the same order.
//!
//! `CONCLAVE_SEEDS=100` plays 100 seeds, beginning with `CONCLAVE_SEED`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cluster_tests::Recorder;
use cluster_tests::arena::faults::{Class, Injector, Schedule};
use cluster_tests::arena::runner::failover::room_of;
use cluster_tests::arena::wait::LIMIT;
use cluster_tests::arena::{Arena, Ground};
use cluster_tests::dice::Dice;
use cluster_tests::judge::{Event, FaultStage};
use conclave_scansion::{Options, Script, Targets, play};

use super::{PROGRAM, more_scenarios, number, spec};

/// The clients are on two of these nodes. The faults hit the third, and the nodes that take its place.
const NODES: u32 = 3;

/// How many seeds are played, and the first of them, unless the environment gives others.
const SEEDS: u64 = 1;
const SEED: u64 = 45;

/// How many classes of faults each seed has. As many seeds in a row as there are classes have each class at least once.
const CLASSES: usize = 3;

/// Faults begin within this time, unless earlier ones of their lane take longer. The scenarios are played again and again until
/// the last fault is over.
const LASTS: Duration = Duration::from_secs(3);

/// If the home and a client's node do not hear each other for 5 s, the client's request is refused. So connections between nodes
/// are broken for less than that.
const WIRES_BROKEN_MAX: Duration = Duration::from_millis(2500);

/// How long a node may take to start, and the cluster to be whole.
const BACK_MAX: Duration = Duration::from_secs(60);

/// Played unless `CONCLAVE_SCENARIOS` gives others.
const OURS: [&str; 4] =
    ["7.4-message-to-all.scs", "7.6-changing-nickname.scs", "9.1-banning-a-user.scs", "10.2-subsequent-configuration.scs"];

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn does_not_keep_a_scenario_from_its_end() {
    let scripts: Vec<Script> = scripts().iter().map(|path| Script::read(path).unwrap()).collect();
    let said = Path::new(env!("CARGO_TARGET_TMPDIR")).join("weather");
    std::fs::create_dir_all(&said).unwrap();
    let ground = Ground::new(PROGRAM, NODES).said_in(&said);
    let arena = tokio::task::spawn_blocking(|| Arena::start(ground)).await.unwrap().unwrap();
    let weather = Weather { arena: Arc::new(arena), scripts, said: said.clone() };
    let first = number("CONCLAVE_SEED").unwrap_or(SEED);
    let seeds = number("CONCLAVE_SEEDS").unwrap_or(SEEDS);
    let mut failed = Vec::new();
    for seed in first..first + seeds {
        if let Err(why) = weather.play(seed).await {
            failed.push(format!("CONCLAVE_SEED={seed} CONCLAVE_SEEDS=1: {why}"));
        }
        let healing = weather.arena.clone();
        let healed = tokio::task::spawn_blocking(move || healing.heal(BACK_MAX)).await.unwrap();
        let deaths = weather.arena.deaths();
        if healed.is_err() || !deaths.is_empty() {
            failed.push(format!("after seed {seed}: {healed:?}; nodes that ended by themselves: {deaths:?}"));
            break;
        }
    }
    let failures = failed.join("\n");
    assert!(failed.is_empty(), "{} of {seeds} failed; the nodes' words are in {}:\n{failures}", failed.len(), said.display());
}

/// The scenarios of `CONCLAVE_SCENARIOS`, or else some of the project's own.
fn scripts() -> Vec<PathBuf> {
    let more = more_scenarios().into_iter().flat_map(|directory| conclave_scansion::files::scripts(&directory).unwrap());
    let more: Vec<PathBuf> = more.collect();
    if more.is_empty() { OURS.iter().map(|name| spec().join("xep-0045").join(name)).collect() } else { more }
}

/// A cluster, and the scenarios that are played in it.
struct Weather {
    arena: Arc<Arena>,
    scripts: Vec<Script>,
    said: PathBuf,
}

impl Weather {
    /// Plays all scripts once, and then goes on until the last fault is over. Each fault must have had an effect.
    async fn play(&self, seed: u64) -> Result<(), String> {
        let mut dice = Dice::new(seed);
        let (victim, spared) = self.victim(&mut dice);
        let classes = classes(seed, &mut dice);
        let schedule = Schedule::of(seed, &classes, NODES as usize, LASTS)?.with_wires_broken_at_most(WIRES_BROKEN_MAX);
        let doors: Vec<String> = spared.iter().filter_map(|node| self.arena.doors().of(*node)).collect();
        assert_eq!(doors.len(), spared.len(), "a node without a door");
        let targets = Targets::parse(&doors.join(",")).unwrap().rotated(dice.below(doors.len()));
        let options =
            Options { targets, timeout: LIMIT, exact: true, extra_dir: Some(spec().join("extra")), ..Options::default() };
        let recorder = Recorder::to(&self.said.join("history.jsonl")).map_err(|error| error.to_string())?;
        let (arena, recorded) = (self.arena.clone(), recorder.clone());
        let rooms: Vec<String> = self.scripts.iter().map(|script| room_of(script).unwrap()).collect();
        let lives: Vec<_> = spared.iter().map(|node| (*node, self.arena.pid(*node))).collect();
        let injected = tokio::task::spawn_blocking(move || {
            Injector { arena: &arena, recorder: &recorded, rooms: &rooms, spared: &spared }.run(&schedule)
        });

        let mut played = Ok(());
        for round in 0.. {
            if round >= self.scripts.len() && injected.is_finished() {
                break;
            }
            played = match play(&self.scripts[round % self.scripts.len()], &options).await {
                Ok(outcome) if outcome.passed() => continue,
                Ok(outcome) => Err(format!("noticed at {}\n{outcome}", clock())),
                Err(error) => Err(error.to_string()),
            };
            break;
        }
        let injected = injected.await.map_err(|error| error.to_string())?;
        let faults = Faults::of(&recorder);
        let felt = faults.all_felt();
        let hit = lives.iter().find(|(node, pid)| self.arena.pid(*node) != *pid);
        let alone =
            hit.map_or(Ok(()), |(node, _)| Err(format!("node {node} should not suffer, but has another process or none")));
        played.and(injected).and(felt).and(alone).map_err(|why| format!("node {victim} suffers: {:#?}; {why}", faults.lines))
    }

    /// The node that the faults hit, which is mostly the home of a scenario's room, and the nodes that the clients are on.
    fn victim(&self, dice: &mut Dice) -> (u32, Vec<u32>) {
        let nodes = self.arena.nodes();
        let home = self.arena.home(&room_of(dice.pick(&self.scripts)).unwrap());
        let any = *dice.pick(&nodes);
        let victim = home.filter(|_| dice.below(4) > 0).unwrap_or(any);
        (victim, nodes.into_iter().filter(|node| *node != victim).collect())
    }
}

fn classes(seed: u64, dice: &mut Dice) -> Vec<Class> {
    let all: Vec<Class> = Class::ALL.into_iter().filter(|class| class.can_spare() && !class.needs_two_versions()).collect();
    let turn = usize::try_from(seed % all.len() as u64).unwrap_or_default();
    let mut classes = vec![all[turn]];
    while classes.len() < CLASSES {
        let more = *dice.pick(&all);
        if !classes.contains(&more) && !are_two_cuts(&classes, more) {
            classes.push(more);
        }
    }
    classes
}

/// `GrowWhileCut` keeps its cut until it has had an effect. With another cut at the same time, rooms could be without a majority
/// for longer than a request waits.
fn are_two_cuts(classes: &[Class], more: Class) -> bool {
    let lasting = more == Class::GrowWhileCut || classes.contains(&Class::GrowWhileCut);
    lasting && more.breaks_wires() && classes.iter().any(|class| class.breaks_wires())
}

/// The lines that the injector has recorded.
struct Faults {
    lines: Vec<String>,
    begun: BTreeSet<u32>,
    felt: BTreeSet<u32>,
}

impl Faults {
    fn of(recorder: &Recorder) -> Faults {
        let mut faults = Faults { lines: Vec::new(), begun: BTreeSet::new(), felt: BTreeSet::new() };
        for line in recorder.history().lines {
            let Event::Fault(fault) = line.event else { continue };
            let at = Duration::from_micros(line.at);
            faults.lines.push(format!("{at:.3?} {} (no. {}) {:?}: {}", fault.class, fault.fault, fault.stage, fault.detail));
            match fault.stage {
                FaultStage::Begun => drop(faults.begun.insert(fault.fault)),
                FaultStage::Felt => drop(faults.felt.insert(fault.fault)),
                FaultStage::Ended => {}
            }
        }
        faults
    }

    fn all_felt(&self) -> Result<(), String> {
        let unfelt: Vec<_> = self.begun.difference(&self.felt).collect();
        if unfelt.is_empty() && !self.begun.is_empty() { Ok(()) } else { Err(format!("faults that were never felt: {unfelt:?}")) }
    }
}

/// Seconds within the minute, as in the logs of the nodes.
fn clock() -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("{:02}.{:03}", now.as_secs() % 60, now.subsec_millis())
}
