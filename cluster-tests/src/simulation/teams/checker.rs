//! Checks I37 after each committed entry, at each report of the shard, and at rest.

use std::collections::BTreeSet;

use conclave_cluster::shard::Shard;
use conclave_cluster::shard::entry::ShardChange;
use conclave_cluster::wire::log;
use conclave_meta::Meta;
use conclave_xmpp::BareJid;

use super::marks::{self, GrantHistory, Mark, ShardContent};
use super::{INTERN, account};
use crate::simulation::World;

#[derive(Default)]
pub struct Checker {
    /// The state after all committed entries.
    shard: Shard,
    content: ShardContent,
    /// The highest revision that the shard has ever had.
    revision: u64,
}

impl Checker {
    pub fn read_log(&mut self, world: &World, history: &GrantHistory) {
        for index in self.shard.applied() + 1..=world.log.last() {
            let Some(Some(bytes)) = world.log.get(index) else {
                self.shard.pass(index);
                continue;
            };

            let entry = log::decode(bytes).unwrap_or_else(|error| panic!("entry {index}: {error}"));
            self.shard.apply(index, &entry);
            self.revision = self.revision.max(self.shard.team_revision());
            self.check_entry(index, &entry.change, history);
        }
    }

    fn check_entry(&mut self, index: u64, change: &ShardChange, history: &GrantHistory) {
        let before = std::mem::replace(&mut self.content, ShardContent::of(&self.shard));

        // This is how a removed member would come back.
        for mark in self.content.marks.difference(&before.marks) {
            let is_granted = history.get(&self.revision).is_some_and(|marks| marks.contains(mark));
            assert!(is_granted, "I37: entry {index} adds {mark:?}, which revision {} does not grant", self.revision);
        }

        let is_of_user =
            matches!(change, ShardChange::Account { origin: Some(_), .. } | ShardChange::Room { origin: Some(_), .. });
        let changed: Vec<&String> = before.own.symmetric_difference(&self.content.own).collect();
        assert!(is_of_user || changed.is_empty(), "I37: no user has asked for entry {index}, which changes {changed:?}");

        self.check_seats(index);
    }

    fn check_seats(&self, index: u64) {
        for (room, state) in marks::suitable_rooms(&self.shard) {
            for (nick, seat) in self.shard.room(&room).expect("the room has a state").seats() {
                let is_listed = state.affiliates.contains_key(&seat.session.jid.to_bare());
                assert!(is_listed, "I37: after entry {index}, {nick} is in {room} without an affiliation");
            }
        }
    }

    /// Nothing may be left that only earlier revisions grant.
    pub fn check_finished(&self, finished: u64, history: &GrantHistory) {
        for mark in &self.content.marks {
            let is_granted = history.range(finished..).any(|(_, marks)| marks.contains(mark));
            assert!(is_granted, "I37: the shard has finished revision {finished}, but still has {mark:?}");
        }
    }

    pub fn check_cleared(&self, deleted: &BareJid) {
        let left = self.content.marks.iter().find(|mark| mark.names(deleted));
        assert_eq!(left, None, "I37: the next account {deleted} would inherit a mark");
    }

    /// This also fails if meta still names a room that was destroyed.
    pub fn check_at_rest(&self, meta: &Meta) {
        let due: BTreeSet<Mark> = marks::granted(meta.teams()).into_iter().filter(|mark| !self.content.overrides(mark)).collect();
        let missing = &due - &self.content.marks;
        let surplus = &self.content.marks - &due;

        assert!(missing.is_empty() && surplus.is_empty(), "I37: at rest, the shard lacks {missing:?}, and has {surplus:?}");
        assert!(!meta.is_being_deleted(&account(INTERN)), "I37: a deletion never ends");
    }
}
