//! The public rooms of one shard. They are kept sorted in every order that clients can request, so that serving a page does not
//! scan all rooms.

use std::sync::Arc;

use conclave_xmpp::BareJid;

use crate::listing::{HiddenRooms, Listing, RoomOrder, RoomPage, RoomQuery};

/// The public rooms of one shard.
#[derive(Debug, Default)]
pub struct Directory {
    /// The rooms in two sort orders. They are sorted vectors because a reply must state the position of its page in the whole
    /// list.
    by_address: Vec<Arc<Listing>>,
    by_occupants: Vec<Arc<Listing>>,
}

impl Directory {
    /// Builds a directory that lists `rooms`.
    pub fn of(rooms: impl Iterator<Item = Listing>) -> Directory {
        let rooms: Vec<Arc<Listing>> = rooms.map(Arc::new).collect();
        let sorted = |order: RoomOrder| {
            let mut list = rooms.clone();
            list.sort_by(|one, other| order.compare(one, other));
            list
        };
        Directory { by_address: sorted(RoomOrder::Address), by_occupants: sorted(RoomOrder::Occupants) }
    }

    /// Updates a room's listing. `None` removes the room from the directory.
    pub fn note(&mut self, room: &BareJid, listing: Option<Listing>) {
        let found = self.by_address.binary_search_by(|listed| listed.jid.as_str().cmp(room.as_str()));
        let before = found.ok().map(|at| self.by_address[at].clone());
        if before.as_deref() == listing.as_ref() {
            return;
        }
        let after = listing.map(Arc::new);
        for (order, list) in [(RoomOrder::Address, &mut self.by_address), (RoomOrder::Occupants, &mut self.by_occupants)] {
            let place = |list: &[Arc<Listing>], room: &Listing| list.partition_point(|other| order.compare(other, room).is_lt());
            if let Some(before) = &before {
                list.remove(place(list, before));
            }
            if let Some(after) = &after {
                list.insert(place(list, after), after.clone());
            }
        }
    }

    /// The page of rooms that `query` asks for. A keyword search scans all rooms, as does a query of a stranger or for one of
    /// several domains.
    pub fn page(&self, query: &RoomQuery) -> RoomPage {
        let all = match query.order {
            RoomOrder::Address => &self.by_address,
            RoomOrder::Occupants => &self.by_occupants,
        };
        if query.words.is_empty() && query.hidden == HiddenRooms::None && query.domain.is_none() {
            return query.cut(all);
        }
        query.cut(&all.iter().filter(|room| query.finds(room)).cloned().collect::<Vec<_>>())
    }
}
