//! A node changes its program: it ends, and comes back with another version, as in an upgrade or on the way back from one.

use conclave_daemon::admin::cluster::NodeStands;

use super::fault::{BACK_MAX, Fault, Scene};
use super::victims::other_victims;
use crate::arena::versions::{told, versions};
use crate::dice::Dice;

pub(super) fn other_version(dice: Dice) -> Box<dyn Fault> {
    Box::new(OtherVersion { dice, victim: 0, lives_before: 0 })
}

/// The node keeps its new program when the fault is over, so later faults meet nodes of two versions.
struct OtherVersion {
    dice: Dice,
    victim: u32,
    /// The incarnation of the victim before the fault.
    lives_before: u32,
}

impl Fault for OtherVersion {
    /// Chooses a node after whose change the cluster still has both programs.
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (members, changed) = (scene.arena.nodes(), scene.arena.with_other_program());
        let stays_mixed = |node: &u32| match changed.contains(node) {
            true => changed.len() > 1,
            false => changed.len() + 1 < members.len(),
        };
        let awake = scene.arena.awake();
        let may_change: Vec<u32> =
            other_victims(scene, &[]).into_iter().filter(|node| awake.contains(node) && stays_mixed(node)).collect();
        if may_change.is_empty() {
            return Err("no node is left that can change its program".to_owned());
        }
        self.victim = *self.dice.pick(&may_change);
        let to = if changed.contains(&self.victim) { "the program that founded the cluster" } else { "the other program" };
        Ok(format!("node {} ends, and comes back with {to}", self.victim))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        let lines = scene.arena.status().map(|status| status.nodes).unwrap_or_default();
        self.lives_before = lines.iter().find(|line| line.node == self.victim).map_or(0, |line| line.incarnation);
        scene.arena.restart_with_other(self.victim)
    }

    /// The new life of the node serves, and the cluster names two versions.
    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let statuses = scene.arena.statuses();
        let mixed = statuses.iter().find(|status| {
            let is_back = status.nodes.iter().any(|line| {
                line.node == self.victim && line.stands == NodeStands::Serving && line.incarnation > self.lives_before
            });
            is_back && versions(status).len() > 1
        });
        mixed.map(told)
    }

    /// A node that starts while wires are cut may serve only after the fault's time.
    fn felt_in_the_end(&mut self, scene: Scene<'_>) -> Option<String> {
        self.felt(scene)
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.revive(&[self.victim], BACK_MAX)?;
        Ok(format!("node {} serves with its new program", self.victim))
    }
}
