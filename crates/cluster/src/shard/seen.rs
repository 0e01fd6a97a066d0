//! What clients and administrators see of the rooms and sessions of a shard, without entering a room.

use std::ops::Bound;
use std::sync::Arc;

use conclave_accounts::sessions::BoundSession;
use conclave_muc::{ClockGaps, Room, RoomPage, RoomQuery};
use conclave_xmpp::{BareJid, FullJid, Jid, Nick, Timestamp};

use super::Shard;
use crate::delivery::answer::{BoundAt, FoundRoom, ShardRoomRow};
use crate::delivery::request::{Search, WhichSessions};
use crate::delivery::room_list::WhichRooms;

impl Shard {
    /// Returns one page of the public rooms that match `query`.
    pub fn room_page(&self, query: &RoomQuery) -> RoomPage {
        let mut page = self.directory.page(query);

        // The directory follows the rooms, which do not know their guards.
        let guarded = page.rooms.iter_mut().filter(|room| self.backend_settings().guarded_joins.covers(&room.jid));
        for details in guarded.filter_map(|room| Arc::make_mut(room).details.as_mut()) {
            details.open = false;
        }
        page
    }

    /// One room, or all rooms, as administrators see them at the time `now`. The time matters because a locked room unlocks after
    /// a timeout, and no log entry records that.
    pub fn room_lines_at(&self, one: Option<&BareJid>, now: Timestamp) -> Vec<ShardRoomRow> {
        let line = |room| room_line(room, now.max(self.time));
        match one {
            Some(jid) => self.rooms.get(jid).map(line).into_iter().collect(),
            None => self.rooms.values().map(line).collect(),
        }
    }

    /// Like [`Shard::room_lines_at`] for one page, sorted by JID.
    pub fn room_line_page(&self, which: &WhichRooms, now: Timestamp) -> Vec<ShardRoomRow> {
        let rooms = self.rooms.range::<str, _>((Bound::Excluded(which.after.as_str()), Bound::Unbounded));
        let wanted = rooms.filter(|(_, room)| which.messages_since.is_none_or(|since| room.may_have_messages_since(since)));
        wanted.take(which.max as usize).map(|(_, room)| room_line(room, now.max(self.time))).collect()
    }

    /// The rooms that match `search`, sorted by JID. `now` is the current time.
    pub fn found(&self, search: &Search, now: Timestamp, gaps: &ClockGaps) -> Vec<FoundRoom> {
        let found = |room: &Room| match search {
            Search::Of(account) => {
                let standing = room.account_in_room(account)?;
                let nicks = standing.nicks.iter().map(Nick::to_string).collect();
                let affiliation = standing.affiliation.as_str().to_owned();
                Some(FoundRoom { affiliation, nicks, ..FoundRoom::new(room.jid()) })
            }
            Search::WithJoinRequests => room.has_waiting_requests().then(|| FoundRoom::new(room.jid())),
            Search::IdleFor(days) => {
                Some(FoundRoom { used: Some(room.idle_for(*days, now, gaps)?), ..FoundRoom::new(room.jid()) })
            }
        };
        self.rooms.values().filter_map(found).collect()
    }

    /// One page of the bound sessions that match `which`, ordered by account and resource.
    pub fn bound(&self, which: &WhichSessions) -> Vec<BoundAt> {
        let WhichSessions { of, after, max } = which;
        let order = |jid: &FullJid| (jid.to_bare(), jid.clone());
        let (account, after) = (of.as_ref().map(Jid::to_bare), after.as_ref().map(order));
        let of_account = account.iter().flat_map(|account| self.sessions.of(account));
        let first = which.after.as_ref().map(|jid| jid.to_bare());
        let all = self.sessions.iter_from(first).take_while(|_| of.is_none());
        let is_meant = |bound: &&BoundSession| {
            let jid = &bound.session.jid;
            // An orphaned session is probably gone. But its node may come back, so whoever ends an account's sessions needs it.
            (of.is_some() || !bound.is_orphaned())
                && of.as_ref().is_none_or(|of| of.resource().is_none() || of.as_str() == jid.as_str())
                && after.as_ref().is_none_or(|after| order(jid) > *after)
        };
        of_account.chain(all).filter(is_meant).take(*max as usize).map(BoundAt::from).collect()
    }
}

fn room_line(room: &Room, now: Timestamp) -> ShardRoomRow {
    let line = room.summary(now);
    ShardRoomRow {
        jid: room.jid().to_string(),
        occupants: room.occupant_count() as u64,
        detached: room.detached().count() as u64,
        persistent: line.persistent,
        traits: line.traits,
        title: line.title,
    }
}
