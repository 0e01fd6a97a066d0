//! Faults that add nodes to the cluster and remove them. Afterwards the cluster is as large as it was before.

use std::time::Duration;

use conclave_daemon::admin::cluster::{NodeRow, NodeStands};

use super::class::Class;
use super::fault::{BACK_MAX, Fault, MAJORITY, Scene};
use super::victims::{one, other_victims, others, two_talk};
use crate::arena::Arena;
use crate::arena::net::{Way, between};
use crate::arena::passage::Passage;
use crate::arena::wait::within;
use crate::dice::Dice;

/// All replicas are where they should be within this time.
const MOVED_MAX: Duration = Duration::from_secs(90);

pub(super) fn growth(class: Class, number: u32, dice: Dice) -> Box<dyn Fault> {
    Box::new(Growth { class, number, dice, new: 0, serves: false, leaving: 0, cut: Vec::new(), before: 0 })
}

pub(super) fn shrink(dice: Dice) -> Box<dyn Fault> {
    Box::new(Shrink { dice, victim: 0, new: 0, serves: false })
}

struct Growth {
    class: Class,
    number: u32,
    dice: Dice,
    new: u32,
    /// Whether the new node serves. From then on this fault does not hold it any more: another fault may kill it, and starts it
    /// again.
    serves: bool,
    leaving: u32,
    /// The wires that are cut while the new node joins.
    cut: Vec<Way>,
    /// Bytes that these wires had held back before the fault began.
    before: u64,
}

impl Fault for Growth {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        if self.class != Class::GrowWhileCut {
            return Ok("one more node is invited".to_owned());
        }
        two_talk(scene)?;
        let alone = one(scene, &mut self.dice)?;
        self.cut = between(&[alone], &others(scene, &[alone]));
        Ok(format!("one more node is invited while node {alone} is alone"))
    }

    fn node(&self) -> u32 {
        self.new
    }

    fn held(&self) -> Vec<u32> {
        let is_cut = self.class == Class::GrowWhileCut && !self.serves;
        vec![if self.serves { 0 } else { self.new }, self.leaving, if is_cut { MAJORITY } else { 0 }]
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        self.before = self.held_back(scene);
        scene.arena.net().lay(self.number, &self.cut, Passage::held());
        self.new = take_in(scene)?;
        scene.arena.begin(self.new)
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let held_back = self.held_back(scene) - self.before;
        if held_back == 0 && !self.cut.is_empty() {
            return None;
        }
        let serves = |line: &NodeRow| line.node == self.new && line.stands == NodeStands::Serving;
        // A node that is cut off does not know this.
        let known = scene.arena.statuses().iter().any(|status| status.nodes.iter().any(serves));
        known.then(|| format!("node {} serves; {held_back} bytes were held back", self.new))
    }

    fn felt_in_the_end(&mut self, scene: Scene<'_>) -> Option<String> {
        let held_back = self.held_back(scene) - self.before;
        let was_felt = self.serves && (held_back > 0 || self.cut.is_empty());
        was_felt.then(|| format!("node {} served in the end; {held_back} bytes were held back", self.new))
    }

    /// A fault that kills all nodes also kills this one, perhaps several times.
    fn go_on(&mut self, scene: Scene<'_>) -> Result<(), String> {
        if !scene.arena.up().contains(&self.new) {
            let _ = scene.arena.begin(self.new);
        }
        Ok(())
    }

    /// A node can join only if a majority runs. Nodes that other faults start again may be cut off for this long.
    fn felt_max(&self) -> Duration {
        BACK_MAX / 2
    }

    /// Any node may be removed now, except those that other faults hold.
    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (arena, new) = (scene.arena, self.new);
        arena.net().lift(self.number);
        if new == 0 {
            return Err("no new node has joined".to_owned());
        }
        come(scene, new)?;
        if self.class == Class::GrowWhileCut {
            scene.claims.release(&[MAJORITY]);
        }
        self.serves = true;
        self.leaving = within(MOVED_MAX, "a node that may leave", || {
            scene.claims.claim(|claimed| {
                let free = other_victims(scene, claimed);
                let leaving = if free.is_empty() { Err("other faults hold all nodes") } else { Ok(*self.dice.pick(&free)) }?;
                Ok((leaving, vec![leaving]))
            })
        })?;
        go(arena, self.leaving)?;
        arena.await_whole_again(MOVED_MAX)?;
        Ok(format!("node {new} came, and node {} went", self.leaving))
    }
}

impl Growth {
    fn held_back(&self, scene: Scene<'_>) -> u64 {
        self.cut.iter().map(|way| scene.arena.net().flow(*way).counts().held).sum()
    }
}

/// Lets a new node join, and returns its number. The node does not run yet. It is claimed before another fault can choose it.
pub(super) fn take_in(scene: Scene<'_>) -> Result<u32, String> {
    scene.arena.copy_logs()?;
    let invitation = scene.arena.by_any(None, |by| scene.arena.invite(by))?;
    scene.claims.add(invitation.node);
    scene.arena.join(&invitation).map(|()| invitation.node)
}

/// Lets the other nodes remove a node.
pub(super) fn take_out(arena: &Arena, node: u32) -> Result<(), String> {
    arena.copy_logs()?;
    // The cluster may have removed the node although the answer was lost.
    arena.by_any(Some(node), |by| if arena.is_forgotten(node) { arena.strike_off(node) } else { arena.remove(by, node) })
}

/// Starts a new node until it serves, because a fault that kills all nodes may also kill this one, perhaps several times. From
/// then on no fault holds it.
fn come(scene: Scene<'_>, new: u32) -> Result<(), String> {
    within(BACK_MAX, &format!("node {new} serves"), || scene.arena.revive(&[new], BACK_MAX))?;
    scene.claims.release(&[new]);
    Ok(())
}

/// Removes a node, and waits until its process has ended for good.
fn go(arena: &Arena, leaving: u32) -> Result<(), String> {
    take_out(arena, leaving)?;
    within(MOVED_MAX, &format!("node {leaving} is gone"), || arena.see_off(leaving))
}

struct Shrink {
    dice: Dice,
    victim: u32,
    /// The node that takes its place.
    new: u32,
    /// Whether the new node serves. From then on this fault does not hold it any more: another fault may kill it, and starts it
    /// again.
    serves: bool,
}

impl Fault for Shrink {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        self.victim = one(scene, &mut self.dice)?;
        Ok(format!("node {} is taken out", self.victim))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn held(&self) -> Vec<u32> {
        vec![self.victim, if self.serves { 0 } else { self.new }]
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        take_out(scene.arena, self.victim)
    }

    /// A fault that kills all nodes also kills this one, perhaps before it could leave. Then it must start again.
    fn go_on(&mut self, scene: Scene<'_>) -> Result<(), String> {
        let _ = scene.arena.see_off(self.victim);
        Ok(())
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        scene.arena.has_left(self.victim).then(|| format!("node {} is gone", self.victim))
    }

    /// The node may leave late, because its replicas move only when their groups can.
    fn felt_in_the_end(&mut self, scene: Scene<'_>) -> Option<String> {
        self.felt(scene)
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let arena = scene.arena;
        within(MOVED_MAX, &format!("node {} is gone", self.victim), || arena.see_off(self.victim))?;
        self.new = take_in(scene)?;
        come(scene, self.new)?;
        self.serves = true;
        arena.await_whole_again(MOVED_MAX)?;
        Ok(format!("node {} came in place of node {}", self.new, self.victim))
    }
}
