//! Outages in which nodes stay dead: one, a zone, a machine, two at once, or one after the other.

use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::{ClusterStatus, RaftGroupRow};

use super::class::Class;
use super::fault::{BACK_MAX, Fault, Scene};
use super::victims::{home, others};
use crate::arena::wait::{LIMIT, within};
use crate::dice::Dice;
use crate::traffic::pinned::LATE_MAX;

/// The number of zones, or of machines.
const DOMAINS: u32 = 3;

/// The delay of a repair and the copies of all shards fit into this time.
const REPAIRED_MAX: Duration = Duration::from_secs(90);

/// The pause between two looks at a repair. A status keeps all nodes busy.
const LOOK: Duration = Duration::from_millis(500);

/// The zone or the machine of a node. Neighbours share one, which is the worst case for a standby that is chosen by number.
pub(in crate::arena) fn failure_domain(node: u32, nodes: u32) -> u32 {
    (node - 1) * DOMAINS / nodes
}

pub(super) fn lasting(class: Class, mut dice: Dice) -> Box<dyn Fault> {
    let is_silent = class == Class::PowerCut || dice.below(2) == 0;
    Box::new(Deaths { class, dice, victims: Vec::new(), is_silent, lost_shards: Vec::new(), foretold: Ok(()) })
}

struct Deaths {
    class: Class,
    dice: Dice,
    victims: Vec<u32>,
    /// Whether the connections of the victims stay open, as after a power loss.
    is_silent: bool,
    /// Placement ignores machines, so the loss of one may stop these shards.
    lost_shards: Vec<u16>,
    /// Whether the status said beforehand what would happen.
    foretold: Result<(), String>,
}

impl Fault for Deaths {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (home, why) = home(scene, &mut self.dice)?;
        let companions = match self.class {
            Class::ZoneLoss | Class::MachineLoss => neighbours(scene, home),
            Class::SecondDeath | Class::TwoDeaths => vec![self.fellow_voter(scene, home)?],
            _ => Vec::new(),
        };

        self.victims = std::iter::once(home).chain(companions).collect();
        let how = if self.is_silent { "in silence" } else { "by kill -9" };
        Ok(format!("{:?} die {how}; {why} is node {home}", self.victims))
    }

    fn node(&self) -> u32 {
        self.victims.first().copied().unwrap_or_default()
    }

    fn held(&self) -> Vec<u32> {
        self.victims.clone()
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        if self.class == Class::SecondDeath {
            self.die_until_repaired(scene)?;
        }
        if self.class == Class::MachineLoss {
            let groups = scene.arena.status_at(self.node())?.groups;
            self.lost_shards = groups.iter().filter(|group| self.takes_majority(group)).filter_map(|group| group.shard).collect();
        }

        self.foretold = await_status(scene, LIMIT, "a status that foretells the outcome", |status| self.is_foretold(status));
        let awake = scene.arena.awake();
        self.victims.iter().filter(|node| awake.contains(node)).try_for_each(|node| self.die(scene, *node))
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let awake = scene.arena.awake();
        self.victims.iter().all(|node| !awake.contains(node)).then(|| format!("{:?} are dead", self.victims))
    }

    fn lost_shards(&self) -> Vec<u16> {
        self.lost_shards.clone()
    }

    fn inspect(&mut self, _scene: Scene<'_>) -> Result<(), String> {
        self.foretold.clone()
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        for node in &self.victims {
            scene.arena.lose_power(*node, Some(self.dice.throw()))?;
        }
        scene.arena.revive(&self.victims, BACK_MAX)?;

        // After a repair, the cluster evens out again. The run must not end in the middle of that.
        let is_even = |status: &ClusterStatus| status.are_replicas_placed() && has_shard(status, self.node());
        await_status(scene, REPAIRED_MAX, "replicas on all nodes", is_even)?;
        Ok(format!("{:?} serve again", self.victims))
    }
}

impl Deaths {
    /// A node that votes in a shard with `node`. Of three voters, the two are a majority.
    fn fellow_voter(&mut self, scene: Scene<'_>, node: u32) -> Result<u32, String> {
        let groups = scene.arena.status_at(node)?.groups;
        let shards = groups.into_iter().filter(|group| group.shard.is_some() && group.voters.contains(&node));
        let fellows: Vec<u32> = shards.flat_map(|group| group.voters).filter(|voter| *voter != node).collect();
        if fellows.is_empty() { Err(format!("node {node} shares no shard")) } else { Ok(*self.dice.pick(&fellows)) }
    }

    /// The kernel closes the connections of a killed process. So a silent victim is frozen, and loses its power only at the end.
    fn die(&self, scene: Scene<'_>, node: u32) -> Result<(), String> {
        if !self.is_silent {
            return scene.arena.kill(node);
        }
        scene.arena.freeze(node)?;
        scene.arena.doors().close(node);
        Ok(())
    }

    /// Lets the first victim die, and waits until it votes in no shard and its clients are back.
    fn die_until_repaired(&self, scene: Scene<'_>) -> Result<(), String> {
        let first = self.node();
        self.die(scene, first)?;
        let since = Instant::now();
        std::thread::sleep(LATE_MAX);

        let is_replaced = |status: &ClusterStatus| !has_shard(status, first);
        let repaired = await_status(scene, REPAIRED_MAX, &format!("the repair of node {first}"), is_replaced);
        scene.record_outage(self.class, self, since);
        repaired
    }

    fn takes_majority(&self, group: &RaftGroupRow) -> bool {
        group.voters.iter().filter(|voter| self.victims.contains(voter)).count() * 2 >= group.voters.len()
    }

    fn is_foretold(&self, status: &ClusterStatus) -> bool {
        match self.class {
            Class::ZoneLoss => status.survives.zone,
            Class::MachineLoss => self.lost_shards.is_empty() || warns_of_machine(status),
            Class::TwoDeaths => status.survives.nodes >= 2,
            _ => status.survives.nodes >= 1,
        }
    }
}

fn has_shard(status: &ClusterStatus, node: u32) -> bool {
    status.groups.iter().any(|group| group.shard.is_some() && group.has(node))
}

fn warns_of_machine(status: &ClusterStatus) -> bool {
    !status.survives.machine && status.warnings.iter().any(|warning| warning.contains("machine"))
}

/// The other nodes in the zone of `node`, or on its machine.
fn neighbours(scene: Scene<'_>, node: u32) -> Vec<u32> {
    let nodes = scene.arena.nodes().len() as u32;
    others(scene, &[node]).into_iter().filter(|other| failure_domain(*other, nodes) == failure_domain(node, nodes)).collect()
}

fn await_status(scene: Scene<'_>, limit: Duration, what: &str, is: impl Fn(&ClusterStatus) -> bool) -> Result<(), String> {
    within(limit, what, || {
        let status = scene.arena.status().ok_or("no node answers")?;
        if is(&status) {
            return Ok(());
        }
        std::thread::sleep(LOOK);
        Err(format!("it survives {:?}; {}", status.survives.summary, status.reasons.join("; ")))
    })
}
