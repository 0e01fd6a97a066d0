//! Each class of faults once, over a small cluster of real processes. The fault begins, has an effect and is taken back, and then
//! the cluster is whole.

mod clients;

use std::time::Duration;

use cluster_tests::arena::faults::{Class, Injector, Planned, Schedule};
use cluster_tests::arena::runner::nodes_for;
use cluster_tests::arena::{Arena, Ground};
use cluster_tests::judge::{FaultLine, FaultStage};
use cluster_tests::{Event, History, Recorder};

use crate::PROGRAM;

/// How long the cluster may take to be whole again, and to end.
const HEALED_MAX: Duration = Duration::from_secs(90);

/// The first fault of each lane begins after this time. Each fault also lasts this much longer than its class needs.
const PAUSE: Duration = Duration::from_millis(500);

/// These classes move all replicas of a node, which takes long. They have a test of their own.
const LONG: [Class; 5] = [Class::OldBackup, Class::Grow, Class::Shrink, Class::GrowWhileCut, Class::DiskRolledBack];

/// `CONCLAVE_FAULTS` narrows the test to the classes that it names, separated by commas. Outages have runs of their own.
#[test]
fn every_class_is_felt_and_taken_back() {
    if let Ok(names) = std::env::var("CONCLAVE_FAULTS") {
        let class = |name: &str| Class::named(name).unwrap_or_else(|| panic!("there is no class {name}"));
        return run(&names.split(',').map(class).collect::<Vec<_>>());
    }

    let is_meant = |class: &Class| class.nodes_min() <= 3 && !class.is_outage() && !LONG.contains(class);
    run(&Class::ALL.into_iter().filter(is_meant).filter(suits_the_versions).collect::<Vec<_>>());
}

#[test]
fn the_classes_that_move_replicas_are_felt_and_taken_back() {
    run(&LONG.into_iter().filter(suits_the_versions).collect::<Vec<_>>());
}

#[test]
fn a_ring_needs_more_nodes_than_three() {
    run(&[Class::Ring]);
}

fn suits_the_versions(class: &Class) -> bool {
    released().is_some() || !class.needs_two_versions()
}

/// The program of a released version. Only with it can nodes change their version.
fn released() -> Option<String> {
    std::env::var("CONCLAVE_OLD").ok()
}

fn run(classes: &[Class]) {
    let ground = match released() {
        Some(released) => Ground::new(&released, nodes_for(classes)).and(PROGRAM),
        None => Ground::new(PROGRAM, nodes_for(classes)),
    };
    let arena = Arena::start(ground.with("CONCLAVE_DETACH_GRACE_MS", "2000")).unwrap();
    let kept = tempfile::tempdir().unwrap();
    let recorder = Recorder::to(&kept.path().join("history.jsonl")).unwrap();
    let clients = clients::Chatters::begin(&arena.doors());
    let rooms = [clients::room()];
    let result = Injector { arena: &arena, recorder: &recorder, rooms: &rooms, spared: &[] }.run(&shortest(classes));
    let healed = arena.heal(HEALED_MAX);
    drop(clients);
    let history = recorder.history();
    println!("{history}");
    assert_eq!(arena.deaths(), Vec::new(), "nodes have exited");
    result.unwrap();
    healed.unwrap();
    for class in classes {
        let stages: Vec<FaultStage> = lines(&history).filter(|line| line.class == class.name()).map(|line| line.stage).collect();
        assert_ne!(stages, [FaultStage::Begun, FaultStage::Ended], "inconclusive: {class} had no effect");
        assert_eq!(stages, [FaultStage::Begun, FaultStage::Felt, FaultStage::Ended], "{class}:\n{history}");
    }
    arena.end(HEALED_MAX).unwrap();
}

/// Each class once, for about as short a time as the class allows. Faults of different lanes overlap, as in every schedule.
fn shortest(classes: &[Class]) -> Schedule {
    let planned = classes.iter().zip(1..).map(|(class, number)| {
        let lasts = *class.lasts().start();
        Planned { number, class: *class, at: PAUSE, lasts: lasts + PAUSE, seed: u64::from(number) }
    });
    Schedule { planned: planned.collect() }
}

fn lines(history: &History) -> impl Iterator<Item = &FaultLine> {
    history.lines.iter().filter_map(|line| match &line.event {
        Event::Fault(fault) => Some(fault),
        _ => None,
    })
}
