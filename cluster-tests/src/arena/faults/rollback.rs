//! A machine is put back to a snapshot, and its service manager restarts the node again and again. The node must stay out.

use std::ops::Range;

use super::fault::{BACK_MAX, Fault, MAJORITY, Scene};
use super::losses::{REFUSED_MAX, REPLACED_MAX};
use super::members::{take_in, take_out};
use super::victims::one;
use crate::arena::Arena;
use crate::dice::Dice;

/// How often the node starts on the old copy. Each start writes to the copy, which so looks newer each time.
const STARTS: Range<u32> = 8..21;

/// The section of the manual that a refused node names.
const ADVICE: &str = "An old disk";

pub(super) fn rolled_back(dice: Dice) -> Box<dyn Fault> {
    Box::new(Rollback { dice, victim: 0, replacement: 0, refusals: 0, has_old_volume: false })
}

struct Rollback {
    dice: Dice,
    victim: u32,
    replacement: u32,
    refusals: u32,
    has_old_volume: bool,
}

impl Rollback {
    fn start_in_vain(&mut self, arena: &Arena) -> Result<(), String> {
        let victim = self.victim;
        let lines_before = arena.said(victim).lines().count();
        arena.begin_expecting_end(victim)?;
        if arena.await_end(victim, REFUSED_MAX).is_err() {
            arena.kill(victim)?;
            return Err(format!("node {victim} runs on an old copy of its disk, after {} refusals", self.refusals));
        }

        if !arena.said(victim).lines().skip(lines_before).any(|line| line.contains(ADVICE)) {
            let last_words = arena.last_words(victim);
            return Err(format!("node {victim} ends on an old copy of its disk, but does not say why: {last_words}"));
        }

        self.refusals += 1;
        Ok(())
    }
}

impl Fault for Rollback {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        self.victim = one(scene, &mut self.dice)?;
        Ok(format!("node {} starts again and again on an old copy of its directory", self.victim))
    }

    fn node(&self) -> u32 {
        self.victim
    }

    fn held(&self) -> Vec<u32> {
        vec![self.victim, self.replacement, MAJORITY]
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        let arena = scene.arena;
        arena.copy_volume(self.victim)?;

        // After a restart, the peers surely know of something that the copy lacks.
        arena.kill(self.victim)?;
        arena.restart(self.victim, BACK_MAX)?;

        arena.kill(self.victim)?;
        arena.swap_volumes(self.victim)?;
        self.has_old_volume = true;

        let starts = STARTS.start + self.dice.below(STARTS.end - STARTS.start);
        (0..starts).try_for_each(|_| self.start_in_vain(arena))
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        Some(format!("node {} was refused {} times: {}", self.victim, self.refusals, scene.arena.last_words(self.victim)))
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        let arena = scene.arena;
        // Even if the node is replaced, the judge may need the logs of the right volume.
        if self.has_old_volume {
            arena.swap_volumes(self.victim)?;
        }

        let outcome = if self.dice.below(2) == 0 {
            arena.revive(&[self.victim], BACK_MAX)?;
            format!("node {} serves on the right volume", self.victim)
        } else {
            take_out(arena, self.victim)?;
            self.replacement = take_in(scene)?;
            arena.restart(self.replacement, BACK_MAX)?;
            format!("node {} came in place of node {}", self.replacement, self.victim)
        };
        arena.await_whole_again(REPLACED_MAX)?;
        Ok(outcome)
    }
}
