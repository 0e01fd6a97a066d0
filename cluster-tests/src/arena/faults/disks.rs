//! Faults of disks: they are full, fail, are slow, or forget what was not synced.

use std::time::{Duration, Instant};

use super::class::Class;
use super::fault::{BACK_MAX, Fault, Scene};
use super::victims::{home, home_or_any, other_victims, shuffled};
use crate::dice::Dice;

/// A node that must not go on ends within this time.
const END_MAX: Duration = Duration::from_secs(20);

/// A node that has not ended on a full disk after this time goes on.
const REFUSES_MAX: Duration = Duration::from_secs(4);

/// The calls that can fail when a node starts.
const READS: [&str; 3] = ["read@/raft/:1:EIO", "read@/raft/log/:1:EIO", "read@/raft/state:1:EIO"];

/// On a full disk, a write may succeed for a while where the file has room already. After this time such writes fail as well, as
/// on disks that never write in place.
const FULL_AFTER: Duration = Duration::from_secs(2);

/// How much longer each sync takes, in milliseconds.
const SLOW_MS: [u64; 5] = [100, 200, 500, 1000, 2000];

pub(super) fn failing(class: Class, dice: Dice) -> Box<dyn Fault> {
    Box::new(Failing { class, dice, victim: 0, before: 0, begun: Instant::now(), escalated: false, which: 0 })
}

pub(super) fn slow(dice: Dice) -> Box<dyn Fault> {
    Box::new(Slow { dice, victim: 0, ms: 0, before: 0 })
}

pub(super) fn power_loss(class: Class, dice: Dice) -> Box<dyn Fault> {
    Box::new(PowerLoss { class, dice, victims: Vec::new(), lost: String::new() })
}

/// Calls of a node fail: writes because the disk is full, syncs, or the reads of a start.
struct Failing {
    class: Class,
    dice: Dice,
    victim: u32,
    /// Calls that had failed before the fault began.
    before: u64,
    begun: Instant,
    /// Whether a full disk also refuses writes where the file has room already.
    escalated: bool,
    /// The index in [`READS`] of the call that fails.
    which: usize,
}

impl Failing {
    fn order(&self) -> &'static str {
        match self.class {
            Class::FsyncFailure => "sync:1:EIO",
            Class::ReadError => READS[self.which],
            _ if self.escalated => "write:1:ENOSPC",
            _ => "space:1:ENOSPC",
        }
    }
}

impl Fault for Failing {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (victim, where_home) = home_or_any(scene, &mut self.dice)?;
        self.victim = victim;
        (self.escalated, self.which) = (self.dice.below(3) == 0, self.dice.below(READS.len()));
        Ok(format!("{} at node {}; {where_home}", self.order(), self.victim))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        (self.before, self.begun) = (scene.arena.suffered(self.victim)?.failed, Instant::now());
        if self.class == Class::ReadError {
            scene.arena.kill(self.victim)?;
            scene.arena.fail_calls(self.victim, Some(self.order()))?;
            return scene.arena.begin_expecting_end(self.victim);
        }
        scene.arena.expect_end(self.victim)?;
        scene.arena.fail_calls(self.victim, Some(self.order()))
    }

    fn go_on(&mut self, scene: Scene<'_>) -> Result<(), String> {
        if self.class == Class::DiskFull && !self.escalated && self.begun.elapsed() > FULL_AFTER {
            self.escalated = true;
            return scene.arena.fail_calls(self.victim, Some(self.order()));
        }
        Ok(())
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let suffered = scene.arena.suffered(self.victim).ok()?;
        (suffered.failed > self.before).then(|| format!("failed: {}", suffered.hit.unwrap_or_default()))
    }

    /// A node may go on with a full disk, and refuse requests. After the other failures it must end, because it cannot know what
    /// is on its disk. After a failed sync, what was not synced is lost.
    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (arena, victim) = (scene.arena, self.victim);
        let met = arena.suffered(victim)?.failed > self.before;
        let must_end = met && self.class != Class::DiskFull;
        // Wait while the disk is still full: only then a node shows whether it goes on and refuses requests.
        let ended = if met { arena.await_end(victim, if must_end { END_MAX } else { REFUSES_MAX }) } else { Ok(()) };
        arena.fail_calls(victim, None)?;
        match ended {
            Err(error) if must_end => return Err(format!("node {victim} goes on after {}: {error}", self.order())),
            _ if arena.up().contains(&victim) => {
                arena.expect_life(victim)?;
                arena.await_serving(victim, BACK_MAX)?;
                return Ok(format!("node {victim} went on"));
            }
            _ => {}
        }
        let code = arena.exit_code(victim);
        if self.class == Class::FsyncFailure {
            arena.lose_power(victim, Some(self.dice.below(usize::MAX) as u64))?;
        }
        arena.revive(&[victim], BACK_MAX)?;
        Ok(format!("node {victim} had ended with {code:?}, and serves again"))
    }
}

struct Slow {
    dice: Dice,
    victim: u32,
    ms: u64,
    /// Syncs that had been slow before the fault began.
    before: u64,
}

impl Fault for Slow {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (victim, where_home) = home_or_any(scene, &mut self.dice)?;
        self.victim = victim;
        self.ms = *self.dice.pick(&SLOW_MS);
        Ok(format!("each sync of node {} takes {} ms more; {where_home}", self.victim, self.ms))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        self.before = scene.arena.suffered(self.victim)?.slowed;
        scene.arena.slow_syncs(self.victim, self.ms)
    }

    /// The node may have left the cluster before any sync was slow. Then the fault chooses another node.
    fn go_on(&mut self, scene: Scene<'_>) -> Result<(), String> {
        if self.slowed(scene) == Some(0) && !scene.arena.nodes().contains(&self.victim) {
            return self.choose(scene).map_or(Ok(()), |_| self.begin(scene));
        }
        Ok(())
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let slowed = self.slowed(scene)?;
        (slowed > 0).then(|| format!("{slowed} syncs were slow"))
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.slow_syncs(self.victim, 0)?;
        Ok(format!("{} syncs were slow", scene.arena.suffered(self.victim)?.slowed - self.before))
    }
}

impl Slow {
    fn slowed(&self, scene: Scene<'_>) -> Option<u64> {
        Some(scene.arena.suffered(self.victim).ok()?.slowed - self.before)
    }
}

struct PowerLoss {
    class: Class,
    dice: Dice,
    victims: Vec<u32>,
    lost: String,
}

impl Fault for PowerLoss {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let (home, why) = home(scene, &mut self.dice)?;
        let all = shuffled(other_victims(scene, &[]), &mut self.dice);
        self.victims = match all.first() {
            None => return Err("no node is left".to_owned()),
            Some(_) if self.class == Class::PowerLossAll => all,
            Some(any) => vec![*self.dice.pick(&[home, *any])],
        };
        Ok(format!("the power of {:?} goes; {why} is node {home}", self.victims))
    }

    fn node(&self) -> u32 {
        if self.class == Class::PowerLossAll { 0 } else { self.victims.first().copied().unwrap_or_default() }
    }

    fn held(&self) -> Vec<u32> {
        self.victims.clone()
    }

    /// Kills all victims first, because the power of all fails at the same time.
    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        let up = scene.arena.up();
        // If the power of all nodes fails, it also fails for nodes that are joining or leaving. The faults that hold these nodes
        // start them again.
        let others = up.iter().copied().filter(|node| self.class == Class::PowerLossAll && !self.victims.contains(node));
        let others: Vec<u32> = others.collect();
        self.victims.iter().filter(|node| up.contains(node)).try_for_each(|node| scene.arena.kill(*node))?;
        for node in self.victims.iter().chain(&others) {
            // About half of the nodes lose everything that was not synced. The others keep some of it.
            let whim = (self.dice.below(2) == 0).then(|| self.dice.below(usize::MAX) as u64);
            let lost = scene.arena.lose_power(*node, whim)?;
            self.lost += &format!("; node {node} lost {} writes and {} names", lost.changes, lost.names);
        }
        Ok(())
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let up = scene.arena.up();
        let gone = self.victims.iter().all(|node| !up.contains(node));
        gone.then(|| format!("{:?} are gone{}", self.victims, self.lost))
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        scene.arena.revive(&self.victims, BACK_MAX).map(|()| format!("{:?} serve again", self.victims))
    }
}
