//! Volumes that fill up on all nodes at once.

use std::time::{Duration, Instant};

use conclave_node::shards::probes::REPORT_AGE_MAX;
use conclave_node::storage::space::bytes_below;
use conclave_node::telemetry::alarms::Alarm;
use conclave_preload::LimitedVolume;

use super::fault::{BACK_MAX, Fault, Scene};
use super::victims::other_victims;
use crate::arena::wait::within;
use crate::dice::Dice;

const MIB: u64 = 1024 * 1024;

/// Each volume has this size, and so a reserve of about 100 MiB.
const SIZE: u64 = 1024 * MIB;

/// What the other program leaves of a volume. With less than 8 MiB, a node deletes its ballast.
const LEFT: [u64; 4] = [2 * MIB, 4 * MIB, 16 * MIB, 64 * MIB];

/// The free space halves in this time, until only that much is left.
const HALVING: Duration = Duration::from_millis(100);

pub(super) fn fills(dice: Dice) -> Box<dyn Fault> {
    Box::new(Fills { dice, victims: Vec::new(), left: 0, free: SIZE / 2, halved: Instant::now() })
}

struct Fills {
    dice: Dice,
    victims: Vec<u32>,
    left: u64,
    /// What was free after the other program's last write.
    free: u64,
    halved: Instant,
}

impl Fills {
    fn halve(&mut self, scene: Scene<'_>) -> Result<(), String> {
        (self.free, self.halved) = (self.left.max(self.free / 2), Instant::now());
        self.victims.iter().try_for_each(|node| {
            let taken = SIZE.saturating_sub(self.free + bytes_below(&scene.arena.node_dir(*node)));
            scene.arena.set_volume(*node, Some(LimitedVolume { size: SIZE, taken }))
        })
    }
}

/// Whether a node says that its own disk is full.
fn has_alarm(scene: Scene<'_>, node: u32) -> Result<bool, String> {
    let status = scene.arena.status_at(node)?;
    let own = status.nodes.iter().find(|line| line.node == node).and_then(|line| line.figures.as_ref());
    Ok(own.ok_or("it has no figures")?.alarms.contains_key(Alarm::DiskFull.name()))
}

impl Fault for Fills {
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String> {
        (self.victims, self.left) = (other_victims(scene, &[]), *self.dice.pick(&LEFT));
        Ok(format!("the volumes of {:?} fill until {} MiB are left", self.victims, self.left / MIB))
    }

    fn held(&self) -> Vec<u32> {
        self.victims.clone()
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        self.halve(scene)
    }

    fn go_on(&mut self, scene: Scene<'_>) -> Result<(), String> {
        if self.free > self.left && self.halved.elapsed() >= HALVING { self.halve(scene) } else { Ok(()) }
    }

    fn felt(&mut self, scene: Scene<'_>) -> Option<String> {
        let mut nodes = self.victims.iter().filter(|_| self.free == self.left);
        nodes.find(|node| has_alarm(scene, **node) == Ok(true)).map(|node| format!("node {node} has raised its alarm"))
    }

    fn end(&mut self, scene: Scene<'_>) -> Result<String, String> {
        self.victims.iter().try_for_each(|node| scene.arena.set_volume(*node, None))?;
        for node in &self.victims {
            within(BACK_MAX, &format!("the end of the alarm of node {node}"), || match has_alarm(scene, *node)? {
                true => Err("it is still raised".to_owned()),
                false => Ok(()),
            })?;
        }
        // The manual allows a home to refuse data for this long after a peer's alarm. A later refusal fails the run.
        std::thread::sleep(REPORT_AGE_MAX);
        Ok("the volumes are free, and the alarms are cleared".to_owned())
    }
}
