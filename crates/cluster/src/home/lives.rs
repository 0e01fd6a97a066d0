//! Incarnations of edges that have ended, that go on as another one, or that have missed frames for good. Seats in flight count,
//! too.

use std::collections::BTreeSet;

use conclave_muc::Room;
use conclave_xmpp::Attachment;

use super::asking::Asking;
use super::{Home, Output};
use crate::incarnation::Incarnation;
use crate::journal;
use crate::meta::lives::Lives;
use crate::planted::{self, Bug};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

impl Home {
    /// Meta says which incarnations live. The home detaches the sessions of those that have ended.
    pub fn living(&mut self, shard: &Shard, living: Lives, out: &mut Vec<Output>) {
        if self.settings.feature_level >= journal::SINCE_LEVEL {
            // A session that resumes asks all shards that it has ever used, also those where it has no seat.
            living.ended_since(&self.living).for_each(|ended| self.absent.gone(ended.node));
        }
        self.living = living;
        self.end_the_dead(shard, out);
    }

    /// Detaches the sessions of all incarnations that have ended. This does nothing before the home serves, so [`Home::living`]
    /// has to be called again then.
    pub fn end_the_dead(&mut self, shard: &Shard, out: &mut Vec<Output>) {
        if self.epoch.is_none() || planted::is(Bug::GhostSweepOff) {
            return;
        }
        for attachment in self.attachments(shard) {
            let incarnation = Incarnation::of(attachment);
            if self.living.has_ended(incarnation) && self.ending.insert(attachment) {
                self.absent.gone(incarnation.node);
                self.last_heard.insert(attachment, self.acknowledged.get(&incarnation.node).copied());
                self.change_all(shard, ShardChange::Ended(attachment), attachment, out);
            }
        }
        let kept: BTreeSet<u32> = self.living.nodes().chain(self.absent.nodes()).collect();
        self.acknowledged.retain(|node, _| kept.contains(node));
    }

    /// An edge is about to end its streams on purpose. The home detaches its seats before the clients are told. Otherwise a
    /// client that comes back through another node before meta has ended this incarnation would enter the room beside its own
    /// former seat. If sessions still enter through this edge, they are detached when meta ends the incarnation.
    pub(super) fn edge_ends(&mut self, shard: &Shard, asking: Asking<'_>, out: &mut Vec<Output>) {
        let edge = asking.at;
        if self.attachments(shard).contains(&edge) {
            self.change_all(shard, ShardChange::Ended(edge), edge, out);
        }
        self.done(asking, out);
    }

    /// An edge that was taken for dead lives on. Its seats and bound sessions move from the former incarnation to the new one.
    pub fn moved(&mut self, shard: &Shard, from: Incarnation, to: Incarnation, out: &mut Vec<Output>) {
        if self.epoch.is_some() && self.has_any_of(shard, from.attachment()) {
            self.ending.insert(from.attachment());
            let change = ShardChange::Moved { from: from.attachment(), to: to.attachment() };
            self.change_all(shard, change, from.attachment(), out);
        }
    }

    /// An edge has missed frames that no replica has any more. The home removes its occupants, also those of its former
    /// incarnations. While that is in flight, it is not proposed again.
    pub fn lost(&mut self, shard: &Shard, former: impl Iterator<Item = Incarnation>, edge: Incarnation, out: &mut Vec<Output>) {
        if self.epoch.is_none() || !self.losing.insert(edge) {
            return;
        }
        for life in former.map(Incarnation::attachment).filter(|life| self.sits_by(shard, *life)).collect::<Vec<_>>() {
            self.change_all(shard, ShardChange::Lost(life), life, out);
        }
        self.change_all(shard, ShardChange::Lost(edge.attachment()), edge.attachment(), out);
    }

    /// All attachments by way of which a session sits or is bound, or will when everything in flight is committed.
    fn attachments(&self, shard: &Shard) -> BTreeSet<Attachment> {
        let ahead = self.ahead.rooms().flat_map(Room::seats).filter(|(_, seat)| seat.detached.is_none());
        let seated = ahead.map(|(_, seat)| seat.attachment);
        shard.attachments().into_iter().chain(seated).chain(self.ahead.sessions(shard).attachments()).collect()
    }

    fn has_any_of(&self, shard: &Shard, attachment: Attachment) -> bool {
        self.sits_by(shard, attachment) || !self.ahead.sessions(shard).of_attachment(attachment).is_empty()
    }

    fn sits_by(&self, shard: &Shard, attachment: Attachment) -> bool {
        let ahead = || self.ahead.rooms().any(|room| sits_in(room, attachment));
        !shard.rooms_of(attachment).is_empty() || ahead()
    }

    /// The last entry that all nodes have acknowledged, also those that are taken for dead and may live. A node that has not
    /// attended this home yet may lack any frame.
    pub(super) fn acknowledged_by_all(&self) -> u64 {
        // The next process of a node does not speak for the sessions of the last one, which may be resumed from any frame.
        if self.settings.feature_level >= journal::SINCE_LEVEL && self.absent.nodes().next().is_some() {
            return 0;
        }
        let of = |node: u32| self.acknowledged.get(&node).copied().unwrap_or(0);
        self.living.nodes().chain(self.absent.nodes()).map(of).min().unwrap_or(0)
    }
}

pub(super) fn sits_in(room: &Room, attachment: Attachment) -> bool {
    room.seats().any(|(_, seat)| seat.attachment == attachment)
}
