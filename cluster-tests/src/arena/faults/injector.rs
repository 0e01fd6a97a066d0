//! Plays the faults of a schedule, and records what came of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::class::Lane;
use super::fault::{Claims, Fault, MAJORITY, SESSION, Scene};
use super::schedule::{Planned, Schedule};
use crate::arena::Arena;
use crate::arena::flow::lock;
use crate::arena::wait::within;
use crate::dice::Dice;
use crate::judge::{Event, FaultLine, FaultStage};
use crate::traffic::recorder::Recorder;

/// How often the injector looks whether a fault is felt.
const LOOK: Duration = Duration::from_millis(25);

/// The shortest pause between two faults of a lane, even if the lane is late.
const PAUSE_MIN: Duration = Duration::from_millis(300);

/// If a fault is later than this, and its lane has had its class already, it is left out.
const LATE_MAX: Duration = Duration::from_secs(15);

/// How long a fault may search for nodes that it can hit. All nodes may have been killed just now, or a fault that adds and
/// removes nodes may hold them for minutes.
const CHOSEN_MAX: Duration = Duration::from_secs(300);

#[derive(Clone, Copy)]
pub struct Injector<'a> {
    pub arena: &'a Arena,
    pub recorder: &'a Recorder,
    /// Bare JIDs of the rooms in which something happens. Some faults hit the homes of these rooms.
    pub rooms: &'a [String],
    /// The nodes that faults must spare, with the wires between them. Only some classes [can](super::Class::can_spare).
    pub spared: &'a [u32],
}

impl Injector<'_> {
    /// Runs a schedule to its end, and blocks until the last fault is taken back. The history gets a line when a fault begins,
    /// when it is felt, and when it has ended. The error says which faults did not work, or could not be taken back. The other
    /// faults were tried all the same.
    pub fn run(&self, schedule: &Schedule) -> Result<(), String> {
        let spares = |planned: &&Planned| self.spared.is_empty() || planned.class.can_spare();
        if let Some(planned) = schedule.planned.iter().find(|planned| !spares(planned)) {
            return Err(format!("{} cannot spare any node", planned.class));
        }
        let mut lanes: BTreeMap<Lane, Vec<&Planned>> = BTreeMap::new();
        for planned in &schedule.planned {
            lanes.entry(planned.class.lane()).or_default().push(planned);
        }
        let (start, claims, troubles) = (Instant::now(), Claims::default(), Mutex::new(Vec::new()));
        std::thread::scope(|threads| {
            for lane in lanes.values() {
                threads.spawn(|| self.play_all(lane, start, &claims, &troubles));
            }
        });
        let troubles = std::mem::take(&mut *lock(&troubles));
        if troubles.is_empty() { Ok(()) } else { Err(troubles.join("\n")) }
    }

    /// Plays the faults of a lane one after the other. Some faults last as long as they take, for example those that add and
    /// remove nodes. If a later fault is much too late then, and the lane has had its class already, it is left out.
    fn play_all(&self, lane: &[&Planned], start: Instant, claims: &Claims, troubles: &Mutex<Vec<String>>) {
        let mut played = BTreeSet::new();
        for planned in lane {
            let is_late = start.elapsed() > planned.at + LATE_MAX;
            if played.insert(planned.class) || !is_late {
                std::thread::sleep(planned.at.saturating_sub(start.elapsed()).max(PAUSE_MIN));
                let mut fault = planned.class.fault(planned.number, Dice::new(planned.seed));
                if let Err(trouble) = self.suffer(planned, &mut *fault, claims) {
                    lock(troubles).push(format!("{} (no. {}): {trouble}", planned.class, planned.number));
                }
            }
        }
    }

    /// Plays one fault from its beginning to its end.
    fn suffer(&self, planned: &Planned, fault: &mut dyn Fault, claims: &Claims) -> Result<(), String> {
        let scene = Scene { arena: self.arena, rooms: self.rooms, spared: self.spared, claims, recorder: self.recorder };
        let chosen = within(CHOSEN_MAX, "a node that the fault can hit", || choose(planned, fault, scene));
        self.record(planned, fault, FaultStage::Begun, chosen.as_ref().unwrap_or_else(|error| error));
        chosen?;
        let lasted = fault.begin(scene).and_then(|()| self.last(planned, fault, scene));
        let ended = fault.end(scene);
        if let Some(proof) = if matches!(lasted, Ok(false)) { fault.felt_in_the_end(scene) } else { None } {
            self.record(planned, fault, FaultStage::Felt, &proof);
        }
        // Record this at once: from now on the judge may expect the victims to be well.
        self.record(planned, fault, FaultStage::Ended, ended.as_ref().unwrap_or_else(|error| error));
        if takes_nodes(planned) {
            claims.release(&held(fault));
        }
        lasted.map(drop).and(ended).map(drop)
    }

    /// Lets a fault last for its time. Returns whether it was felt.
    fn last(&self, planned: &Planned, fault: &mut dyn Fault, scene: Scene<'_>) -> Result<bool, String> {
        let (start, mut felt) = (Instant::now(), false);
        loop {
            if let Some(proof) = if felt { None } else { fault.felt(scene) } {
                self.record(planned, fault, FaultStage::Felt, &proof);
                felt = true;
            }
            let elapsed = start.elapsed();
            if elapsed >= planned.lasts + if felt { Duration::ZERO } else { fault.felt_max() } {
                scene.record_outage(planned.class, fault, start);
                return fault.inspect(scene).map(|()| felt);
            }
            std::thread::sleep(LOOK.min(planned.lasts.saturating_sub(elapsed).max(LOOK / 5)));
            fault.go_on(scene)?;
        }
    }

    fn record(&self, planned: &Planned, fault: &dyn Fault, stage: FaultStage, detail: &str) {
        let (number, class) = (planned.number, planned.class.name().to_owned());
        let line = FaultLine { fault: number, class, stage, detail: detail.to_owned() };
        self.recorder.record(SESSION, fault.node(), "", Event::Fault(line));
    }
}

/// A fault of wires may hit any node. A fault that kills nodes, adds them or removes them must spare those that other faults
/// hold.
fn choose(planned: &Planned, fault: &mut dyn Fault, scene: Scene<'_>) -> Result<String, String> {
    if !takes_nodes(planned) {
        return fault.choose(scene);
    }
    scene.claims.claim(|claimed| {
        let spared = [scene.spared, claimed].concat();
        let chosen = fault.choose(Scene { spared: &spared, ..scene })?;
        let held = held(fault);
        if held.is_empty() && planned.class.lane() == Lane::Lives {
            return Err("no node is left".to_owned());
        }
        match held.iter().find(|node| spared.contains(node)) {
            Some(&MAJORITY) => Err("another fault needs the majority that this one would take".to_owned()),
            Some(node) => Err(format!("node {node} must be spared")),
            None => Ok((chosen, held)),
        }
    })
}

fn takes_nodes(planned: &Planned) -> bool {
    matches!(planned.class.lane(), Lane::Lives | Lane::Members)
}

/// The nodes that a fault holds. A fault may name node 0, which stands for none.
fn held(fault: &dyn Fault) -> Vec<u32> {
    fault.held().into_iter().filter(|node| *node != 0).collect()
}
