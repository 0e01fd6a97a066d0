//! Updates the seats on a node that has stopped, has a new incarnation, or has permanently missed frames. Seats from uncommitted
//! entries are included.

use std::collections::BTreeSet;

use conclave_muc::Room;
use conclave_xmpp::{Attachment, Feature};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::incarnation::Incarnation;
use crate::meta::lives::Lives;
use crate::planted::{self, Bug};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

impl Home {
    /// Stores meta's list of live incarnations, and detaches the sessions of incarnations that have ended.
    pub fn living(&mut self, shard: &Shard, living: Lives, out: &mut Vec<HomeOutput>) {
        if self.settings.has(Feature::SessionMoves) {
            // Make the rings keep frames for each dead node, even one without seats in this shard. Its sessions may resume
            // elsewhere. Each of them then fetches missed stanzas from every shard that it has used.
            living.ended_since(&self.living).for_each(|ended| self.absent.gone(ended.node));
        }
        self.living = living;
        self.end_the_dead(shard, out);
    }

    /// Detaches the sessions of all incarnations that have ended. This does nothing until `Activate` is committed, so call
    /// [`Home::living`] again after that commit.
    pub fn end_the_dead(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>) {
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

    /// Detaches the seats of a stopping node's edge. This must happen before the node disconnects its clients. Otherwise a client
    /// could rejoin through another node while its old seat is attached, and be in the room twice.
    ///
    /// Sessions on that edge may still join rooms after this call. Their seats are detached when meta ends the node's
    /// incarnation.
    pub(super) fn edge_ends(&mut self, shard: &Shard, asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        let (edge, stopping) = (asking.at, Incarnation::of(asking.at));
        self.note_restart(Incarnation { number: stopping.number + 1, ..stopping });
        if self.attachments(shard).contains(&edge) {
            self.change_all(shard, ShardChange::Ended(edge), edge, out);
        }
        self.done(asking, out);
    }

    /// Moves a node's seats and bound sessions to its new incarnation, `to`. This is needed after the node was wrongly declared
    /// dead.
    pub fn moved(&mut self, shard: &Shard, from: Incarnation, to: Incarnation, out: &mut Vec<HomeOutput>) {
        if self.epoch.is_some() && self.has_any_of(shard, from.attachment()) {
            self.ending.insert(from.attachment());
            let change = ShardChange::Moved { from: from.attachment(), to: to.attachment() };
            self.change_all(shard, change, from.attachment(), out);
        }
    }

    /// Removes an edge's occupants from their rooms, after the edge has permanently missed frames. Includes occupants from the
    /// node's earlier incarnations, listed in `former`. Does nothing if the removal is already in flight.
    pub fn lost(
        &mut self,
        shard: &Shard,
        former: impl Iterator<Item = Incarnation>,
        edge: Incarnation,
        out: &mut Vec<HomeOutput>,
    ) {
        if self.epoch.is_none() || !self.losing.insert(edge) {
            return;
        }
        for life in former.map(Incarnation::attachment).filter(|life| self.sits_by(shard, *life)).collect::<Vec<_>>() {
            self.change_all(shard, ShardChange::Lost(life), life, out);
        }
        self.change_all(shard, ShardChange::Lost(edge.attachment()), edge.attachment(), out);
    }

    /// The attachments of all seated or bound sessions, including those that entries in flight add.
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

    /// The highest log index that every node has acknowledged. The rings may drop the frames up to it. Nodes declared dead still
    /// count, because they may be alive. Returns 0 while any node has yet to subscribe to this home.
    pub(super) fn acknowledged_by_all(&self) -> u64 {
        // Keep all frames during a dead node's grace period, because its sessions may need them to resume elsewhere. Do so even
        // if the node has restarted. Its acknowledgements then say nothing about the sessions from before the restart.
        if self.settings.has(Feature::SessionMoves) && self.absent.nodes().next().is_some() {
            return 0;
        }
        let of = |node: u32| self.acknowledged.get(&node).copied().unwrap_or(0);
        self.living.nodes().chain(self.absent.nodes()).map(of).min().unwrap_or(0)
    }
}

pub(super) fn sits_in(room: &Room, attachment: Attachment) -> bool {
    room.seats().any(|(_, seat)| seat.attachment == attachment)
}
