//! An operator wipes, replaces and rolls nodes. It takes each step as soon as a command of the program allows it, and looks at
//! nothing else. It works through the replicas of one shard, so a command that agrees too early costs that shard its data.

mod console;

use self::console::{Console, Download};
use super::fault::{BACK_MAX, Fault, MAJORITY, Scene};
use super::members::{take_in, take_out};
use super::victims::shuffled;
use crate::arena::versions::END_MAX;
use crate::dice::Dice;

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Stops a node and gives up its disk. Then removes the node, and adds an empty one.
    Wipe,
    /// Adds a node. Then removes a running one by `remove --wait`.
    Replace,
    /// Restarts all nodes by `roll`.
    Roll,
}

/// No plan has more steps than a shard has replicas.
const PLANS: [&[Step]; 4] = [
    &[Step::Wipe, Step::Wipe, Step::Wipe],
    &[Step::Replace, Step::Wipe, Step::Wipe],
    &[Step::Wipe, Step::Replace, Step::Replace],
    &[Step::Wipe, Step::Roll],
];

pub(super) fn obedient(mut dice: Dice) -> Box<dyn Fault> {
    let plan = *dice.pick(&PLANS);
    let delayed = *dice.pick(&[Download::Archives, Download::Archives, Download::Files]);
    Box::new(Operator { dice, plan, delayed, victims: Vec::new(), held: Vec::new(), done: Vec::new() })
}

struct Operator {
    dice: Dice,
    plan: &'static [Step],
    delayed: Download,
    /// The nodes that had the shard at first.
    victims: Vec<u32>,
    held: Vec<u32>,
    /// The finished steps, for people.
    done: Vec<String>,
}

impl Operator {
    fn wipe(&mut self, scene: Scene<'_>, console: &Console<'_>, victim: u32) -> Result<String, String> {
        let number = victim.to_string();
        // Each of these must be enough by itself.
        let checks: [&[&str]; 3] = [&["wait"], &["can-stop", &number], &["drain", &number, "--when-safe", "--wait"]];
        let check = *self.dice.pick(&checks);
        console.repeat_until_agreed(victim, check)?;

        console.delay(self.delayed)?;
        scene.arena.tell_to_end(victim)?;
        scene.arena.await_end(victim, END_MAX)?;
        take_out(scene.arena, victim)?;

        let new = self.add_node(scene, console)?;
        Ok(format!("wiped node {victim} after `{}`, and added node {new}", check.join(" ")))
    }

    fn replace(&mut self, scene: Scene<'_>, console: &Console<'_>, victim: u32) -> Result<String, String> {
        let new = self.add_node(scene, console)?;
        console.remove(victim)?;
        Ok(format!("added node {new}, and removed node {victim}"))
    }

    fn add_node(&mut self, scene: Scene<'_>, console: &Console<'_>) -> Result<u32, String> {
        let new = take_in(scene)?;
        self.held.push(new);

        console.delay(self.delayed)?;
        scene.arena.restart(new, BACK_MAX)?;
        Ok(new)
    }
}

impl Fault for Operator {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let status = scene.arena.status().ok_or("no node answers")?;
        let shards = shuffled(status.groups, &mut self.dice);
        let (shard, voters) =
            shards.into_iter().find_map(|group| Some((group.shard?, group.voters))).ok_or("the status has no shard")?;

        self.victims = shuffled(voters, &mut self.dice);
        self.held = scene.arena.nodes();
        self.held.push(MAJORITY);
        Ok(format!("{:?} for the nodes {:?} of shard {shard}; {:?} come late", self.plan, self.victims, self.delayed))
    }

    fn held(&self) -> Vec<u32> {
        self.held.clone()
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        let console = Console { arena: scene.arena };
        for (step, victim) in self.plan.iter().zip(self.victims.clone()) {
            let done = match step {
                Step::Wipe => self.wipe(scene, &console, victim)?,
                Step::Replace => self.replace(scene, &console, victim)?,
                Step::Roll => console.roll().map(|()| "rolled all nodes".to_owned())?,
            };
            self.done.push(done);
        }
        Ok(())
    }

    fn felt(&mut self, _scene: Scene<'_>) -> Option<String> {
        Some(self.done.join("; "))
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let console = Console { arena: scene.arena };
        console.end_delay()?;
        console.repeat_until_agreed(0, &["wait"])?;
        Ok(format!("`cluster wait` agrees after {} steps", self.done.len()))
    }
}
