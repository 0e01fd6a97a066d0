//! Which rooms and accounts store a short list as one record.
//!
//! Checkpoints write only differences, and snapshots are encoded from memory. Both must give the same records on every replica.
//! So the layout follows from a cursor that the shard's log moves, and never from the feature level that a node has heard of.

use std::ops::Bound;

use conclave_accounts::AccountData;
use conclave_muc::Room;
use conclave_xmpp::BareJid;

use super::Shard;

/// The records that one `Pack` entry replaces, roughly. That keeps its checkpoint short. The number also defines a small shard
/// for `Activate`, so it is part of the log's format.
pub(crate) const BATCH_RECORDS: usize = 1000;

/// How a room or an account stores its roster, affiliations and moderation log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Layout {
    /// Each item is a record.
    Single,
    /// A list is one record if it fits, and otherwise as in `Single`.
    Packed,
}

/// How far the packing of a shard has come. The cursor only rises.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum PackCursor {
    /// Nothing is packed.
    #[default]
    NotBegun,
    /// The rooms and accounts up to and including this JID are packed.
    UpTo(BareJid),
    /// All rooms and accounts are packed, future ones too.
    Done,
}

impl PackCursor {
    /// The last packed JID, while the packing is under way.
    pub fn jid(&self) -> Option<&BareJid> {
        match self {
            PackCursor::UpTo(jid) => Some(jid),
            PackCursor::NotBegun | PackCursor::Done => None,
        }
    }

    pub(super) fn layout_of(&self, owner: &BareJid) -> Layout {
        if self.has_passed(owner) { Layout::Packed } else { Layout::Single }
    }

    fn has_passed(&self, owner: &BareJid) -> bool {
        *self == PackCursor::Done || self.jid().is_some_and(|last| owner <= last)
    }

    /// Where the owners begin that are still to pack.
    fn rest(&self) -> Bound<BareJid> {
        debug_assert_ne!(*self, PackCursor::Done);
        self.jid().cloned().map_or(Bound::Unbounded, Bound::Excluded)
    }
}

/// One list, as the last checkpoint has stored it or as the next will.
pub(super) struct StoredList<T> {
    pub packed: Option<Vec<u8>>,
    /// The list, if each of its items is a record.
    pub single: Option<T>,
}

impl<T: Copy> StoredList<T> {
    /// `pack` returns `None` for a list that is empty or too long.
    pub fn new(list: Option<T>, layout: Layout, pack: impl FnOnce(T) -> Option<Vec<u8>>) -> Self {
        let packed = list.filter(|_| layout == Layout::Packed).and_then(pack);
        StoredList { single: list.filter(|_| packed.is_none()), packed }
    }
}

impl Shard {
    pub(crate) fn has_lists_to_pack(&self) -> bool {
        self.packed != PackCursor::Done
    }

    /// Which rooms and accounts have the packed layout.
    pub fn pack_cursor(&self) -> &PackCursor {
        &self.packed
    }

    /// The last owner of the next batch; `None` if less than a batch is left. The packing must not be done.
    pub(crate) fn end_of_next_batch(&self) -> Option<BareJid> {
        let rooms = self.rooms.range((self.packed.rest(), Bound::Unbounded)).map(|(jid, room)| (jid, records_of_room(room)));
        let accounts = self.sessions.data_from(self.packed.rest()).map(|(jid, data)| (jid, records_of_account(data)));

        // Each owner counts at least once, which bounds this search.
        let mut owners: Vec<_> = rooms.take(BATCH_RECORDS).chain(accounts.take(BATCH_RECORDS)).collect();
        owners.sort();

        let mut total = 0;
        for (owner, records) in owners {
            total += records;
            if total >= BATCH_RECORDS {
                return Some(owner.clone());
            }
        }
        None
    }

    /// Each replica checks the size itself, because a home may propose `Activate` before it has applied the whole log.
    pub(super) fn pack_if_small(&mut self) {
        if self.packed != PackCursor::Done && self.end_of_next_batch().is_none() {
            self.move_cursor(PackCursor::Done);
        }
    }

    pub(super) fn apply_pack(&mut self, up_to: Option<BareJid>) {
        self.move_cursor(up_to.map_or(PackCursor::Done, PackCursor::UpTo));
        self.dirty.has_packed_batch = true;
    }

    /// Marks the owners that the cursor passes, so that one checkpoint stores both the cursor and their new layout.
    fn move_cursor(&mut self, to: PackCursor) {
        if to <= self.packed {
            return;
        }

        let rooms = self.rooms.range((self.packed.rest(), Bound::Unbounded));
        for (jid, room) in rooms.take_while(|(jid, _)| to.has_passed(jid)) {
            self.dirty.room(jid, room);
        }

        let accounts = self.sessions.data_from(self.packed.rest()).map(|(jid, _)| jid);
        self.dirty.accounts.extend(accounts.take_while(|jid| to.has_passed(jid)).cloned());

        self.packed = to;
    }
}

fn records_of_room(room: &Room) -> usize {
    1 + room.state().map_or(0, |state| state.affiliates.size() + state.moderated.len())
}

fn records_of_account(data: &AccountData) -> usize {
    1 + data.contacts.len()
}
