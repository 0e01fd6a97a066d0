//! The pages of an administrator's list of rooms, which a node merges from the answers of all homes.

use conclave_xmpp::Timestamp;

use super::answer::ShardRoomRow;

/// The rooms that each home describes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WhichRooms {
    /// The page cursor, which need not be a JID. It is empty for the first page.
    pub after: String,
    /// The most rooms of one shard. The last of them only shows that more follow, so a page needs at least 2.
    pub max: u32,
    /// A home may leave out the rooms that have no message from this time on. Since feature level 22.
    pub messages_since: Option<Timestamp>,
}

/// A shard's share of a page exceeds its mean by more than this many standard deviations only rarely.
const SHARE_DEVIATIONS: usize = 4;

impl WhichRooms {
    /// Asks each home for up to `max` of the rooms after the cursor.
    pub fn new(after: String, max: u32) -> WhichRooms {
        WhichRooms { after, max, messages_since: None }
    }

    /// Asks each of `shards` homes for so many rooms that the merged page nearly always has `wanted`, or all that follow.
    pub fn share_of(after: String, wanted: usize, shards: usize) -> WhichRooms {
        let mean = wanted.div_ceil(shards.max(1));
        let share = wanted.min(mean + SHARE_DEVIATIONS * mean.isqrt());
        WhichRooms::new(after, u32::try_from(share + 1).unwrap_or(u32::MAX))
    }

    /// Merges the sorted answers of the homes into a sorted page without gaps. Also returns whether more rooms follow.
    pub fn merge(&self, answers: Vec<Vec<ShardRoomRow>>) -> (Vec<ShardRoomRow>, bool) {
        debug_assert!(self.max >= 2, "a page must advance the cursor");

        // Beyond the end of a full answer, rooms of that shard may be missing.
        let full = answers.iter().filter(|rooms| rooms.len() == self.max as usize);
        let end = full.filter_map(|rooms| rooms.last()).map(|room| room.jid.clone()).min();

        let mut page: Vec<_> = answers.into_iter().flatten().collect();
        page.retain(|room| end.as_ref().is_none_or(|end| room.jid < *end));
        page.sort_by(|one, other| one.jid.cmp(&other.jid));
        (page, end.is_some())
    }
}
