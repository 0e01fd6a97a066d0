//! Damages copies of items, and notes in the ledger when a fault takes the last one.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;

use conclave_daemon::admin::cluster::ClusterStatus;

use super::Finding;
use super::disks::Location;
use super::ledger::{Duty, ItemId, Kind, MARK};
use super::plan::{Damage, Harm};
use super::site::{Site, voters};
use crate::dice::Dice;

impl Site {
    pub fn damage(&mut self, Damage { shard, copies, harm, seed }: Damage) -> Result<(), Finding> {
        let mut dice = Dice::new(seed.into());
        let status = self.status()?;
        let mut victims = self.sound();
        victims.retain(|node| voters(&status, shard).contains(node));
        while victims.len() > copies.into() {
            victims.remove(dice.below(victims.len()));
        }

        // Old and new messages are in different segments.
        let hits_file = matches!(harm, Harm::FlipFile | Harm::DeleteFile);
        let hits_old = dice.below(2) == 0;
        let candidates = Vec::from_iter(self.ledger.ids(|item| {
            let fits =
                if hits_file { item.is_file() } else { !item.is_file() && matches!(item.kind, Kind::Imported) == hits_old };
            fits && item.shard == shard && item.duty == Duty::Keep
        }));
        if candidates.is_empty() {
            return self.skip("the shard has no such item");
        }

        let stopped = if harm == Harm::TruncateSegment { victims.clone() } else { Vec::new() };
        stopped.iter().try_for_each(|node| self.excuse_if_leaving(*node))?;
        stopped.iter().try_for_each(|node| self.kill(*node))?;

        let mut id = *dice.pick(&candidates);
        let mut harm = harm;
        for node in victims {
            self.damage_copy(&status, node, id, harm)?;
            if matches!(harm, Harm::FlipDifferentMessages | Harm::TruncateSegment) {
                id = *dice.pick(&candidates);
                harm = Harm::FlipDifferentMessages;
            }
        }
        self.start(&stopped)
    }

    fn damage_copy(&mut self, status: &ClusterStatus, node: u32, id: ItemId, harm: Harm) -> Result<(), Finding> {
        let before = self.locate(node, self.ledger.items[&id].shard);
        let Some(location) = before.get(&id) else { return self.skip(&format!("node {node} lacks item {}", id.number)) };
        match spoil(location, harm) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return self.skip("the file has just gone"),
            outcome => outcome.map_err(|error| format!("{}: {error}", location.file.display()))?,
        }
        self.note(&format!("{harm:?}: item {} at {} of {}", id.number, location.offset, location.file.display()));

        let mut hit = BTreeSet::from([id]);
        if harm == Harm::TruncateSegment {
            let later = before.iter().filter(|(_, other)| other.file == location.file && other.offset > location.offset);
            hit.extend(later.map(|(id, _)| *id));
        }
        for id in &hit {
            self.ledger.update(*id, |item| item.is_damaged = true);
        }
        self.excuse_by(status, node, &hit);
        Ok(())
    }

    /// A fault takes these items from a node. The cluster may lose those of which it has no other copy.
    pub fn excuse_last_copies(&mut self, node: u32, items: &BTreeSet<ItemId>) -> Result<(), String> {
        if !items.is_empty() {
            self.excuse_by(&self.status()?, node, items);
        }
        Ok(())
    }

    /// The operator gives up a disk that the cluster cannot read. No command can know of unnoticed damage in the other copies.
    pub fn excuse_unnoticed_damage(&mut self, node: u32) -> Result<(), String> {
        let damaged = self.ledger.ids(|item| item.is_damaged);
        self.excuse_last_copies(node, &(&damaged & &self.stored(node)))
    }

    /// A node that is being removed goes as soon as it is down.
    pub fn excuse_if_leaving(&mut self, node: u32) -> Result<(), String> {
        if self.troubles.leaving.contains(&node) { self.excuse_unnoticed_damage(node) } else { Ok(()) }
    }

    fn excuse_by(&mut self, status: &ClusterStatus, node: u32, items: &BTreeSet<ItemId>) {
        let holders = self.holders();
        let staying = self.staying();

        for id in items {
            let Some(shard) = self.ledger.items.get(id).map(|item| item.shard) else { continue };
            let counts = |holder: &&u32| **holder != node && staying.contains(holder) && voters(status, shard).contains(holder);
            let others = holders.get(id).into_iter().flatten().filter(counts).count();

            // A move may have checked the copies just before the fault, and then drops one of them.
            let is_moving = status
                .groups
                .iter()
                .any(|group| group.shard == Some(shard) && (group.is_moving() || group.voters.len() % 2 == 0));
            if others <= usize::from(is_moving) {
                self.note(&format!("item {} may be lost", id.number));
                self.ledger.update(*id, |item| item.excuse(Duty::MayLose));
            }
        }
    }
}

fn spoil(Location { file, offset }: &Location, harm: Harm) -> io::Result<()> {
    let open = || File::options().write(true).open(file);
    match harm {
        Harm::DeleteFile => fs::remove_file(file),
        Harm::TruncateSegment => open()?.set_len(*offset),
        Harm::FlipSameMessage | Harm::FlipDifferentMessages | Harm::FlipFile => open()?.write_all_at(&[MARK as u8 ^ 2], *offset),
    }
}
