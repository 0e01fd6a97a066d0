//! Faults of processes: they are killed, frozen, or told to end, and come back.

use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::{ClusterStatus, NodeRow, NodeStands};

use super::class::Class;
use super::fault::{BACK_MAX, Fault, Scene};
use super::victims::{home, home_or_any, one, other_victims, shuffled};
use crate::arena::versions::END_MAX;
use crate::dice::Dice;

/// The fault is felt after this many deaths.
const LOOPS_MIN: usize = 3;

/// The time between two deaths, in milliseconds. The node dies before it has read its log, or while it serves already.
const LOOP_MS: [u64; 4] = [30, 150, 600, 1500];

pub(super) fn kill(class: Class, dice: Dice) -> Box<dyn Fault> {
    Box::new(Kill { class, dice, victims: Vec::new() })
}

pub(super) fn freeze(class: Class, dice: Dice) -> Box<dyn Fault> {
    Box::new(Freeze { class, dice, victim: 0 })
}

pub(super) fn restart_loop(dice: Dice) -> Box<dyn Fault> {
    Box::new(RestartLoop { dice, victim: 0, deaths: 0, next: Instant::now() })
}

pub(super) fn sigterm(dice: Dice) -> Box<dyn Fault> {
    Box::new(Sigterm { dice, victim: 0 })
}

pub(super) fn drain(dice: Dice) -> Box<dyn Fault> {
    Box::new(Drain { dice, victim: 0 })
}

struct Kill {
    class: Class,
    dice: Dice,
    victims: Vec<u32>,
}

impl Fault for Kill {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (home, why) = home(scene, &mut self.dice)?;
        let rest = shuffled(other_victims(scene, &[home]), &mut self.dice);
        let all = std::iter::once(home).chain(rest.iter().copied());
        self.victims = match self.class {
            Class::KillFollower => rest.into_iter().take(1).collect(),
            Class::KillTwo if rest.is_empty() => return Err("there is no second node to kill".to_owned()),
            Class::KillTwo => all.take(2).collect(),
            Class::KillAll => all.collect(),
            _ => vec![home],
        };
        Ok(format!("kill -9 of {:?}; {why} is node {home}", self.victims))
    }

    fn node(&self) -> u32 {
        self.victims.first().copied().unwrap_or_default()
    }

    fn held(&self) -> Vec<u32> {
        self.victims.clone()
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        self.victims.iter().try_for_each(|node| scene.arena.kill(*node))?;
        if self.class == Class::KillAll {
            // Kill nodes that are joining or leaving as well: the faults that hold them start them again. Such a node may not run
            // yet, or may have ended.
            let others = scene.arena.up().into_iter().filter(|node| !self.victims.contains(node));
            others.for_each(|node| drop(scene.arena.kill(node)));
        }
        Ok(())
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        gone(scene, &self.victims)
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.revive(&self.victims, BACK_MAX).map(|()| format!("{:?} serve again", self.victims))
    }
}

/// Says so if none of these nodes has a process.
fn gone(scene: Scene<'_>, victims: &[u32]) -> Option<String> {
    let up = scene.arena.up();
    victims.iter().all(|node| !up.contains(node)).then(|| format!("the processes of {victims:?} are gone"))
}

struct Freeze {
    class: Class,
    dice: Dice,
    victim: u32,
}

impl Fault for Freeze {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (home, why) = home(scene, &mut self.dice)?;
        let any = one(scene, &mut self.dice)?;
        self.victim = if self.dice.below(3) > 0 || self.class == Class::FrozenHome { home } else { any };
        Ok(format!("SIGSTOP to node {}; {why} is node {home}", self.victim))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        scene.arena.freeze(self.victim)
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        scene.arena.stands_still(self.victim).then(|| format!("all threads of node {} are stopped", self.victim))
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.thaw(self.victim).map(|()| format!("SIGCONT to node {}", self.victim))
    }
}

struct RestartLoop {
    dice: Dice,
    victim: u32,
    deaths: usize,
    next: Instant,
}

impl Fault for RestartLoop {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        self.victim = one(scene, &mut self.dice)?;
        Ok(format!("node {} is killed and started again and again", self.victim))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        scene.arena.kill(self.victim)?;
        scene.arena.begin(self.victim)?;
        self.deaths += 1;
        self.next = Instant::now() + Duration::from_millis(*self.dice.pick(&LOOP_MS));
        Ok(())
    }

    fn go_on(&mut self, scene: Scene<'_>) -> Result<(), String> {
        if Instant::now() < self.next { Ok(()) } else { self.begin(scene) }
    }

    fn felt(&mut self, _scene: Scene<'_>) -> Option<String> {
        (self.deaths >= LOOPS_MIN).then(|| format!("node {} died {} times", self.victim, self.deaths))
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.revive(&[self.victim], BACK_MAX)?;
        Ok(format!("node {} serves after {} deaths", self.victim, self.deaths))
    }
}

struct Sigterm {
    dice: Dice,
    victim: u32,
}

impl Fault for Sigterm {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (victim, where_home) = home_or_any(scene, &mut self.dice)?;
        self.victim = victim;
        Ok(format!("SIGTERM to node {}; {where_home}", self.victim))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        scene.arena.tell_to_end(self.victim)
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        gone(scene, &[self.victim])
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.await_end(self.victim, END_MAX)?;
        scene.arena.revive(&[self.victim], BACK_MAX)?;
        Ok(format!("node {} serves again", self.victim))
    }
}

struct Drain {
    dice: Dice,
    victim: u32,
}

impl Fault for Drain {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (victim, where_home) = home_or_any(scene, &mut self.dice)?;
        self.victim = victim;
        Ok(format!("node {} is drained; {where_home}", self.victim))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        scene.arena.by_any(Some(self.victim), |by| scene.arena.drain(by, self.victim))
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let drains =
            |line: &NodeRow| line.node == self.victim && matches!(line.stands, NodeStands::Draining | NodeStands::Drained);
        // A node that is cut off does not know this.
        let told = |status: &ClusterStatus| {
            status.nodes.iter().any(drains) && status.groups.iter().all(|group| group.leader != Some(self.victim))
        };
        scene.arena.statuses().iter().any(told).then(|| format!("node {} leads nothing any more", self.victim))
    }

    /// The node stays drained for as long as its process lives.
    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        if scene.arena.up().contains(&self.victim) {
            scene.arena.tell_to_end(self.victim)?;
        }
        scene.arena.await_end(self.victim, END_MAX)?;
        scene.arena.revive(&[self.victim], BACK_MAX)?;
        Ok(format!("node {} was started again and serves", self.victim))
    }
}
