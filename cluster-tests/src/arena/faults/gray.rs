//! Outages in which a home runs on, but has bad links, a hung disk, or too little processor time.

use std::thread::sleep;
use std::time::{Duration, Instant};

use super::class::Class;
use super::fault::{Fault, Scene};
use super::victims::{home, others};
use super::wires::counts;
use crate::arena::flow::Counts;
use crate::arena::net::{Way, between};
use crate::arena::passage::Passage;
use crate::arena::wait::within;
use crate::dice::Dice;

const LOSS_PERCENT: u32 = 20;

/// Flapping links are down for longer than an election takes, and up for long enough to get homes back.
const FLAP_DOWN: Duration = Duration::from_secs(2);
const FLAP_UP: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(5)];

/// A starved node alternates between running and being suspended. Each suspension is shorter than a lease.
const STARVED_RUNS: Duration = Duration::from_millis(50);
const STARVED_STANDS: Duration = Duration::from_millis(450);

/// The status is due when the inspection begins. This allows for a second try, because a node waits 2 s for a silent peer.
const INSPECTED_MAX: Duration = Duration::from_secs(5);

pub(super) fn links(class: Class, number: u32, dice: Dice) -> Box<dyn Fault> {
    Box::new(BadLinks { class, number, dice, victim: 0, peers: Vec::new(), before: Counts::default() })
}

pub(super) fn hung_disk(dice: Dice) -> Box<dyn Fault> {
    Box::new(HungDisk { dice, victim: 0, before: 0 })
}

pub(super) fn starved(dice: Dice) -> Box<dyn Fault> {
    Box::new(Starved { dice, victim: 0, frozen_at: Instant::now() })
}

struct BadLinks {
    class: Class,
    number: u32,
    dice: Dice,
    victim: u32,
    /// The nodes at the other ends of the links.
    peers: Vec<u32>,
    before: Counts,
}

impl BadLinks {
    fn ways(&self) -> Vec<Way> {
        between(&[self.victim], &self.peers)
    }
}

impl Fault for BadLinks {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (victim, why) = home(scene, &mut self.dice)?;
        let rest = others(scene, &[victim]);

        self.victim = victim;
        self.peers = if self.class == Class::CutLink { vec![*self.dice.pick(&rest)] } else { rest };
        Ok(format!("between {:?} and node {victim}, {why}", self.peers))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        self.before = counts(scene, &self.ways());
        let passage = if self.class == Class::PacketLoss { Passage::lossy(LOSS_PERCENT) } else { Passage::held() };
        scene.arena.net().lay(self.number, &self.ways(), passage);
        Ok(())
    }

    fn go_on(&mut self, scene: Scene<'_>) -> Result<(), String> {
        if self.class == Class::FlappingNode {
            sleep(FLAP_DOWN);
            scene.arena.net().lift(self.number);
            sleep(*self.dice.pick(&FLAP_UP));
            scene.arena.net().lay(self.number, &self.ways(), Passage::held());
        }
        Ok(())
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let Counts { held, delayed, .. } = counts(scene, &self.ways()).since(self.before);
        (held + delayed > 0).then(|| format!("{held} bytes were held back, and {delayed} took a lossy link"))
    }

    fn inspect(&mut self, scene: Scene<'_>) -> Result<(), String> {
        if self.class != Class::CutLink {
            return Ok(());
        }

        let ends = [self.victim, self.peers[0]];
        let third = others(scene, &ends)[0];
        let names_link = |reason: &String| reason.contains("link") && ends.iter().all(|end| has_number(reason, *end));
        within(INSPECTED_MAX, &format!("a status that names the link of {ends:?}"), || {
            let reasons = scene.arena.status_at(third)?.reasons;
            if reasons.iter().any(names_link) { Ok(()) } else { Err(format!("node {third} says {reasons:?}")) }
        })
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.net().lift(self.number);
        Ok("the links are whole".to_owned())
    }
}

fn has_number(text: &str, number: u32) -> bool {
    text.split(|letter: char| !letter.is_ascii_digit()).any(|word| word.parse() == Ok(number))
}

struct HungDisk {
    dice: Dice,
    victim: u32,
    /// Syncs that had been slow before the fault began.
    before: u64,
}

impl Fault for HungDisk {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (victim, why) = home(scene, &mut self.dice)?;
        self.victim = victim;
        Ok(format!("the syncs of node {victim} hang; it is {why}"))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        self.before = scene.arena.suffered(self.victim)?.slowed;
        scene.arena.slow_syncs(self.victim, u64::MAX)
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        (scene.arena.suffered(self.victim).ok()?.slowed > self.before).then(|| "a sync hangs".to_owned())
    }

    /// The node must lead nothing. It may stop, and a node that shares a shard with it may not.
    fn inspect(&mut self, scene: Scene<'_>) -> Result<(), String> {
        let victim = self.victim;
        let sound = others(scene, &[victim])[0];
        let status = within(INSPECTED_MAX, "the status", || scene.arena.status_at(sound))?;
        if status.groups.iter().any(|group| group.leader == Some(victim)) {
            return Err(format!("node {victim} still leads a group"));
        }

        let shared = status.groups.iter().filter(|group| group.shard.is_some() && group.voters.contains(&victim));
        let needed = shared.flat_map(|group| &group.voters).find(|node| **node != victim).ok_or("the node shares no shard")?;
        let can_stop = |node: u32| scene.arena.tell(sound, &["cluster", "can-stop", &node.to_string()]);
        match can_stop(*needed) {
            Err(refusal) if refusal.contains("disk") => {
                within(INSPECTED_MAX, "leave to stop the node", || can_stop(victim)).map(drop)
            }
            other => Err(format!("`can-stop {needed}` overlooks that the disk of node {victim} hangs: {other:?}")),
        }
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.slow_syncs(self.victim, 0).map(|()| "the syncs return".to_owned())
    }
}

struct Starved {
    dice: Dice,
    victim: u32,
    frozen_at: Instant,
}

impl Fault for Starved {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (victim, why) = home(scene, &mut self.dice)?;
        self.victim = victim;
        Ok(format!("node {victim} runs for {STARVED_RUNS:?} at a time; it is {why}"))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        self.frozen_at = Instant::now();
        scene.arena.freeze(self.victim)
    }

    fn go_on(&mut self, scene: Scene<'_>) -> Result<(), String> {
        sleep(STARVED_STANDS.saturating_sub(self.frozen_at.elapsed()));
        scene.arena.thaw(self.victim)?;
        sleep(STARVED_RUNS);
        self.begin(scene)
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        scene.arena.stands_still(self.victim).then(|| format!("node {} stands still", self.victim))
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.thaw(self.victim).map(|()| format!("node {} runs all the time", self.victim))
    }
}
