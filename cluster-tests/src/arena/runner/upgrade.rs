//! A rolling upgrade while people talk: each node is drained, ended, and started with the other program. Then all nodes go back,
//! and forth again.

mod import;
mod placement;
pub mod scenarios;
mod table;

use std::path::Path;
use std::time::Duration;

use conclave_daemon::admin::cluster::{ClusterStatus, NodeStands};

use self::placement::Placement;
use super::{Order, Programs, run_and_judge};
use crate::arena::Arena;
use crate::arena::faults::Class;
use crate::arena::versions::{told, versions};
use crate::arena::wait::within;
use crate::judge::{Event, FaultLine, FaultStage, Run};
use crate::traffic::Profile;
use crate::traffic::recorder::Recorder;

/// The class under which the history has the steps. The judge of I20 looks at drains.
const CLASS: &str = "drain";

/// A drained node has handed over its shards and its clients within this time.
const DRAINED_MAX: Duration = Duration::from_secs(60);

/// A node serves within this time after its start, and then the cluster is whole within as long again.
const BACK_MAX: Duration = Duration::from_secs(90);

/// People talk for so long in each mixture of versions.
const PAUSE: Duration = Duration::from_secs(1);

/// Upgrades a cluster `rounds` times while people talk, judges the run, and prints a table of the steps. Returns
/// whether all invariants were kept and nobody was seen leaving.
///
/// An upgrade from one program to another also fails on a silence that is too long. A rolling restart of one program does not,
/// because the test suite plays it on machines of any speed.
pub fn upgrade_and_judge(seed: u64, nodes: u32, rounds: u32, programs: &Programs, dir: &Path) -> bool {
    let order = Order { traffic: Profile::Chat, faults: vec![Class::Drain], nodes, upgrades: rounds, ..Order::of(seed) };
    let passed = run_and_judge(&order, programs, dir);
    let Ok(run) = Run::read(&dir.join(order.name())).inspect_err(|error| eprintln!("{error}")) else { return false };
    print!("{}", table::table(&run.history));
    let too_long = table::too_long(&run.history);
    if let Some(complaint) = &too_long {
        println!("{complaint}");
    }
    let is_restart = programs.released.as_ref() == Some(&programs.tested);
    passed && table::seen_leaving(&run.history) == 0 && (is_restart || too_long.is_none())
}

/// Upgrades all nodes once per round. Then raises the feature level, if all nodes support a higher one. No replica
/// of a shard may move.
pub(super) fn play(arena: &Arena, recorder: &Recorder, rounds: u32) -> Result<(), String> {
    let placement = Placement::of(&status(arena)?);
    let mut step = 0;
    for _ in 0..rounds {
        for node in in_turn(&status(arena)?) {
            step += 1;
            let record = |stage: FaultStage, detail: String| {
                let line = FaultLine { fault: step, class: CLASS.to_owned(), stage, detail };
                recorder.record("injector", node, "", Event::Fault(line));
            };
            change(arena, node, record).map_err(|why| format!("step {step}, node {node}: {why}"))?;
            std::thread::sleep(PAUSE);
            placement.check(&status(arena)?).map_err(|why| format!("after step {step}: {why}"))?;
            if step == 1 {
                refuse_early(arena)?;
            }
        }
    }

    raise(arena)?;
    placement.check(&status(arena)?).map_err(|why| format!("after the upgrade: {why}"))
}

/// As `conclave cluster roll` does it: the leader of meta comes last, so meta moves once.
fn in_turn(status: &ClusterStatus) -> Vec<u32> {
    let leader = status.groups.iter().find(|group| group.shard.is_none()).and_then(|group| group.leader);
    let mut nodes: Vec<u32> = status.nodes.iter().map(|line| line.node).collect();
    nodes.sort_by_key(|node| (Some(*node) == leader, *node));
    nodes
}

/// Changes the program of one node, and waits until the cluster is whole again.
fn change(arena: &Arena, node: u32, record: impl Fn(FaultStage, String)) -> Result<(), String> {
    record(FaultStage::Begun, told(&status(arena)?));
    arena.by_any(Some(node), |by| arena.drain_when_safe(by, node, DRAINED_MAX))?;
    let drained = within(DRAINED_MAX, "a drained node", || {
        let status = status(arena)?;
        let is_drained = status.nodes.iter().any(|line| line.node == node && line.stands == NodeStands::Drained);
        let leads = status.groups.iter().any(|group| group.leader == Some(node));
        if is_drained && !leads { Ok(status) } else { Err(told(&status)) }
    })?;
    record(FaultStage::Felt, told(&drained));
    arena.restart_with_other(node)?;
    arena.await_serving(node, BACK_MAX)?;
    arena.await_whole_again(BACK_MAX)?;
    record(FaultStage::Ended, told(&status(arena)?));
    Ok(())
}

pub(super) fn status(arena: &Arena) -> Result<ClusterStatus, String> {
    within(BACK_MAX, "the status of the cluster", || arena.status().ok_or_else(|| "no node answers".to_owned()))
}

/// While nodes of two feature levels run, the level of the cluster cannot be raised.
fn refuse_early(arena: &Arena) -> Result<(), String> {
    let before = status(arena)?;
    let levels = versions(&before).into_iter().map(|(_, level)| level);
    if levels.max() <= Some(before.feature_level) {
        return Ok(());
    }
    match arena.by_any(None, |by| Ok(arena.tell(by, &["cluster", "upgrade"])))? {
        Ok(said) => Err(format!("`cluster upgrade` was not refused while nodes speak an older level: {said}")),
        Err(refusal) => {
            println!("`cluster upgrade` while nodes of two versions run: {refusal}");
            Ok(())
        }
    }
}

/// Raises the feature level, if the nodes speak a higher one. Then the released program must be refused.
fn raise(arena: &Arena) -> Result<(), String> {
    let Some(next) = status(arena)?.next_feature_level() else { return Ok(()) };
    let said = arena.by_any(None, |by| arena.tell(by, &["cluster", "upgrade"]))?;
    println!("`cluster upgrade`: {said}");
    let level = status(arena)?.feature_level;
    if level != next {
        return Err(format!("the feature level is {level}, and should be {next}"));
    }
    refuse_released(arena)
}

fn refuse_released(arena: &Arena) -> Result<(), String> {
    let Some(node) = arena.with_other_program().pop() else { return Err("no node has the new program".to_owned()) };
    arena.tell_to_end(node)?;
    arena.await_end(node, BACK_MAX)?;
    arena.exchange_program(node)?;
    arena.begin_expecting_end(node)?;
    let refused = arena.await_end(node, BACK_MAX);
    println!("the released program after that: {}", arena.last_words(node).lines().last().unwrap_or_default());
    refused.map_err(|why| format!("the released program was not refused: {why}"))?;
    arena.exchange_program(node)?;
    arena.restart(node, BACK_MAX)
}
