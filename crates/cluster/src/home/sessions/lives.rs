//! Updates the seats on a node that has stopped, has a new incarnation, or has permanently missed frames. Seats from uncommitted
//! entries are included.

use std::collections::BTreeSet;

use conclave_accounts::SessionChange;
use conclave_meta::{Incarnation, Lives};
use conclave_muc::Room;
use conclave_xmpp::{Attachment, BareJid};

use super::Sessions;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::planted::{self, Bug};
use crate::shard::entry::ShardChange;

impl Sessions {
    /// Stores meta's list of live incarnations, and detaches the sessions of incarnations that have ended.
    pub fn living(&mut self, home: &mut HomeContext, living: Lives) {
        // Make the rings keep frames for each dead node, even one without seats in this shard. Its sessions may resume
        // elsewhere. Each of them then fetches missed stanzas from every shard that it has used.
        living.ended_since(&home.shared.living).for_each(|ended| home.shared.absent.gone(ended.node));

        home.shared.living = living;
        self.end_the_dead(home);
    }

    /// Detaches the sessions of all incarnations that have ended. This does nothing until `Activate` is committed, so call
    /// `living` again after that commit.
    fn end_the_dead(&mut self, home: &mut HomeContext) {
        if !home.serves() || planted::is(Bug::GhostSweepOff) {
            return;
        }

        for attachment in attachments(home) {
            let incarnation = Incarnation::of(attachment);
            if home.shared.living.has_ended(incarnation) && self.ending.insert(attachment) {
                home.shared.absent.gone(incarnation.node);
                self.last_heard.insert(attachment, home.shared.acknowledged.get(&incarnation.node).copied());
                change_all(home, ShardChange::Ended(attachment), attachment);
            }
        }

        let kept: BTreeSet<u32> = home.shared.living.nodes().chain(home.shared.absent.nodes()).collect();
        home.shared.acknowledged.retain(|node, _| kept.contains(node));
    }

    /// Detaches the seats of a stopping node's edge. This must happen before the node disconnects its clients. Otherwise private
    /// messages to a client that has rejoined through another node could still go to its old seat.
    ///
    /// Sessions on that edge may still join rooms after this call. Their seats are detached when meta ends the node's
    /// incarnation.
    pub fn edge_ends(&mut self, home: &mut HomeContext, asking: Asking<'_>) {
        let edge = asking.at;
        let stopping = Incarnation::of(asking.at);
        self.note_restart(Incarnation { number: stopping.number + 1, ..stopping });
        if attachments(home).contains(&edge) {
            change_all(home, ShardChange::Ended(edge), edge);
        }
        home.done(asking);
    }

    /// Moves a node's seats and bound sessions to its new incarnation, `to`. This is needed after the node was wrongly declared
    /// dead.
    pub fn moved(&mut self, home: &mut HomeContext, from: Incarnation, to: Incarnation) {
        if home.serves() && has_any_of(home, from.attachment()) {
            self.ending.insert(from.attachment());
            let change = ShardChange::Moved { from: from.attachment(), to: to.attachment() };
            change_all(home, change, from.attachment());
        }
    }

    /// Removes an edge's occupants from their rooms, after the edge has permanently missed frames. Includes occupants from the
    /// node's earlier incarnations, listed in `former`. Does nothing if the removal is already in flight.
    pub fn lost(&mut self, home: &mut HomeContext, former: impl Iterator<Item = Incarnation>, edge: Incarnation) {
        if !home.serves() || !self.losing.insert(edge) {
            return;
        }

        for life in former.map(Incarnation::attachment).filter(|life| sits_by(home, *life)).collect::<Vec<_>>() {
            change_all(home, ShardChange::Lost(life), life);
        }
        change_all(home, ShardChange::Lost(edge.attachment()), edge.attachment());
    }
}

/// The attachments of all seated or bound sessions, including those that entries in flight add.
fn attachments(home: &HomeContext) -> BTreeSet<Attachment> {
    let ahead = home.shared.ahead.rooms().flat_map(Room::seats).filter(|(_, seat)| seat.detached.is_none());
    let seated = ahead.map(|(_, seat)| seat.attachment);
    home.shard.attachments().into_iter().chain(seated).chain(home.speculative_accounts().attachments()).collect()
}

fn has_any_of(home: &HomeContext, attachment: Attachment) -> bool {
    sits_by(home, attachment) || !home.speculative_accounts().of_attachment(attachment).is_empty()
}

fn sits_by(home: &HomeContext, attachment: Attachment) -> bool {
    let ahead = || home.shared.ahead.rooms().any(|room| sits_in(room, attachment));
    !home.shard.rooms_of(attachment).is_empty() || ahead()
}

/// Proposes a change that affects all seats and bound sessions of an attachment.
fn change_all(home: &mut HomeContext, change: ShardChange, attachment: Attachment) {
    home.propose(change.clone(), None);
    let mut rooms: BTreeSet<BareJid> = home.shard.rooms_of(attachment).into_iter().collect();
    rooms.extend(home.shared.ahead.rooms().filter(|room| sits_in(room, attachment)).map(|room| room.jid().clone()));

    for jid in rooms {
        let room = home.speculative_room(&jid);
        for change in change.changes_of(&room) {
            home.shared.ahead.change_room(home.shard, &jid, &change, home.shared.time, home.shared.settings.feature_level);
        }
    }

    match change {
        ShardChange::Ended(attachment) => {
            home.shared.ahead.change_sessions(home.shard, &SessionChange::Ended { attachment });
        }
        ShardChange::Moved { from, to } => {
            for session in home.speculative_accounts().of_attachment(from) {
                home.shared.ahead.change_sessions(home.shard, &SessionChange::Moved { session, attachment: to });
            }
        }
        _ => {}
    }
}

fn sits_in(room: &Room, attachment: Attachment) -> bool {
    room.seats().any(|(_, seat)| seat.attachment == attachment)
}
