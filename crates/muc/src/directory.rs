//! The public rooms of one shard in each order in which clients list them, so that a page reads only the rooms on it.

use conclave_xmpp::BareJid;

use crate::listing::{Listing, RoomOrder, RoomPage, RoomQuery};

/// The public rooms of one shard.
#[derive(Debug, Default)]
pub struct Directory {
    /// Sorted by [`RoomOrder::key`]. In vectors, because a page says how many rooms come before it.
    by_address: Vec<(String, BareJid)>,
    by_occupants: Vec<(String, BareJid)>,
}

impl Directory {
    /// The directory of these rooms, each with the number of its occupants.
    pub fn of<'a>(rooms: impl Iterator<Item = (&'a BareJid, u32)> + Clone) -> Directory {
        let sorted = |order: RoomOrder| {
            let mut list: Vec<_> = rooms.clone().map(|(room, occupants)| (order.key_of(room, occupants), room.clone())).collect();
            list.sort_unstable();
            list
        };
        Directory { by_address: sorted(RoomOrder::Address), by_occupants: sorted(RoomOrder::Occupants) }
    }

    /// Notes a change of a room. Both numbers are those of [`crate::Room::listed_occupants`].
    pub fn note(&mut self, room: &BareJid, before: Option<u32>, after: Option<u32>) {
        if before == after {
            return;
        }
        for (order, list) in [(RoomOrder::Address, &mut self.by_address), (RoomOrder::Occupants, &mut self.by_occupants)] {
            let [before, after] = [before, after].map(|occupants| Some(order.key_of(room, occupants?)));
            if before == after {
                continue;
            }
            if let Some(at) = before.and_then(|before| list.binary_search_by(|(key, _)| key.cmp(&before)).ok()) {
                list.remove(at);
            }
            if let Some(after) = after {
                list.insert(list.partition_point(|(key, _)| *key < after), (after, room.clone()));
            }
        }
    }

    /// The page that a query finds. Only a search by words reads all rooms.
    pub fn page(&self, query: &RoomQuery, listing: impl Fn(&BareJid) -> Option<Listing>) -> RoomPage {
        let list = match query.order {
            RoomOrder::Address => &self.by_address,
            RoomOrder::Occupants => &self.by_occupants,
        };
        let listings = |list: &[(String, BareJid)]| list.iter().filter_map(|(_, room)| listing(room)).collect();
        if !query.words.is_empty() {
            return query.page_of(listings(list));
        }
        let range = query.page.range(list, |(key, _)| key);
        RoomPage { index: range.start, count: list.len(), rooms: listings(&list[range]) }
    }
}
