//! The cursor that a reader keeps. Readers store it for years, so its format may only gain versions.
//!
//! It is base64url of: the version, the cluster's id, varints, and a checksum. The varints are the turn, and then for each shard
//! a 0, or four numbers.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use conclave_cluster::feed::ShardCursor;
use conclave_xmpp::Timestamp;
use prost::encoding::{decode_varint, encode_varint};
use sha2::{Digest, Sha256};

const VERSION: u8 = 1;

/// The size of the cluster's id and of the checksum. They guard against mistakes only: a reader may read any place.
const HASH_BYTES: usize = 8;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FeedCursor {
    /// The shard with which the next page begins.
    pub turn: u16,
    /// `None` stands before the oldest event that the shard has.
    pub shards: Vec<Option<ShardCursor>>,
}

/// Whose cursors they are.
#[derive(Clone, Copy)]
pub struct Origin {
    /// A restore keeps it, unlike the cluster's name.
    pub secret: [u8; 32],
    pub shards: u16,
}

#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub enum CursorError {
    #[error("the cursor is garbled; pass the whole `next` of a page as `after`, or `now`")]
    Garbled,
    #[error("the cursor is of another cluster; check the address, or begin anew without it")]
    Foreign,
    #[error("the cursor is of a newer version of Conclave; upgrade this node")]
    Newer,
}

impl FeedCursor {
    pub fn oldest(shards: u16) -> FeedCursor {
        FeedCursor { turn: 0, shards: vec![None; usize::from(shards)] }
    }

    pub fn of(&self, shard: u16) -> Option<ShardCursor> {
        self.shards[usize::from(shard)]
    }

    pub fn set(&mut self, shard: u16, cursor: ShardCursor) {
        self.shards[usize::from(shard)] = Some(cursor);
    }

    /// Gives the turn to the shard after `served`, so that a busy shard starves no other.
    pub fn pass_turn(&mut self, served: u16) {
        self.turn = (served + 1) % self.shards.len() as u16;
    }

    pub fn in_turn(&self) -> impl Iterator<Item = u16> + use<> {
        (self.turn..self.shards.len() as u16).chain(0..self.turn)
    }

    pub fn encode(&self, origin: Origin) -> String {
        let mut bytes = vec![VERSION];
        bytes.extend(hash(&origin.secret));
        encode_varint(self.turn.into(), &mut bytes);
        for cursor in &self.shards {
            encode_shard(*cursor, &mut bytes);
        }

        bytes.extend(hash(&bytes));
        URL_SAFE_NO_PAD.encode(bytes)
    }

    pub fn decode(text: &str, origin: Origin) -> Result<FeedCursor, CursorError> {
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| CursorError::Garbled)?;
        let checked = bytes.split_last_chunk::<HASH_BYTES>().filter(|(content, checksum)| hash(content) == **checksum);
        let (content, _) = checked.ok_or(CursorError::Garbled)?;

        let content = content.strip_prefix(&[VERSION]).ok_or(CursorError::Newer)?;
        let varints = content.strip_prefix(&hash(&origin.secret)).ok_or(CursorError::Foreign)?;
        decode_varints(varints, origin.shards)
    }
}

fn encode_shard(cursor: Option<ShardCursor>, bytes: &mut Vec<u8>) {
    let Some(ShardCursor { number, index, part, time, is_stored }) = cursor else { return bytes.push(0) };
    // The part of an upper bound can be the maximum, which this turns into a short varint.
    let part_and_flag = 2 * u64::from(part.wrapping_add(1)) + u64::from(is_stored);
    for value in [1 + part_and_flag, number, index, time.0] {
        encode_varint(value, bytes);
    }
}

fn decode_varints(mut bytes: &[u8], shards: u16) -> Result<FeedCursor, CursorError> {
    let turn = u16::try_from(varint(&mut bytes)?).ok().filter(|turn| *turn < shards).ok_or(CursorError::Garbled)?;
    let shards = (0..shards).map(|_| decode_shard(&mut bytes)).collect::<Result<_, _>>()?;
    if bytes.is_empty() { Ok(FeedCursor { turn, shards }) } else { Err(CursorError::Garbled) }
}

fn decode_shard(bytes: &mut &[u8]) -> Result<Option<ShardCursor>, CursorError> {
    let Some(part_and_flag) = varint(bytes)?.checked_sub(1) else { return Ok(None) };
    Ok(Some(ShardCursor {
        part: u32::try_from(part_and_flag / 2).map_err(|_| CursorError::Garbled)?.wrapping_sub(1),
        is_stored: part_and_flag % 2 == 1,
        number: varint(bytes)?,
        index: varint(bytes)?,
        time: Timestamp(varint(bytes)?),
    }))
}

fn varint(bytes: &mut &[u8]) -> Result<u64, CursorError> {
    decode_varint(bytes).map_err(|_| CursorError::Garbled)
}

fn hash(bytes: &[u8]) -> [u8; HASH_BYTES] {
    let digest = Sha256::digest(bytes);
    std::array::from_fn(|index| digest[index])
}

#[cfg(test)]
mod tests {
    use conclave_preload::Dice;

    use super::*;
    use crate::admin::api::schema::CURSOR_CHARS_MAX;

    const ORIGIN: Origin = Origin { secret: [1; 32], shards: 4 };

    fn any_cursor(dice: &mut Dice) -> FeedCursor {
        let turn = dice.below(ORIGIN.shards);
        let shard = |_| {
            let [number, index, part, time] = [(); 4].map(|()| dice.throw() >> dice.below(64_u32));
            let part = *dice.pick(&[part as u32, u32::MAX]);
            let cursor = ShardCursor { number, index, part, time: Timestamp(time), is_stored: *dice.pick(&[true, false]) };
            (dice.below(4_u32) > 0).then_some(cursor)
        };
        FeedCursor { turn, shards: (0..ORIGIN.shards).map(shard).collect() }
    }

    #[test]
    fn a_cursor_decodes_only_whole_and_in_its_own_cluster() {
        for seed in 0..500 {
            let mut dice = Dice::new(seed);
            let cursor = any_cursor(&mut dice);
            let text = cursor.encode(ORIGIN);
            assert_eq!(FeedCursor::decode(&text, ORIGIN), Ok(cursor), "seed {seed}");
            assert_eq!(FeedCursor::decode(&text, Origin { secret: [2; 32], ..ORIGIN }), Err(CursorError::Foreign));

            let (head, tail) = text.split_at(dice.below(text.len()));
            let other = if tail.starts_with('A') { 'B' } else { 'A' };
            for garbled in [head.to_owned(), format!("{head}{other}{}", &tail[1..]), format!("{head}é{tail}"), text.repeat(2)] {
                assert_eq!(FeedCursor::decode(&garbled, ORIGIN), Err(CursorError::Garbled), "seed {seed}: {garbled}");
            }
        }
    }

    #[test]
    fn any_bytes_behind_a_valid_checksum_fit_the_shards_or_are_refused() {
        let mut accepted = 0;
        for seed in 0..5000 {
            let mut dice = Dice::new(seed);
            let bytes: Vec<u8> = (0..dice.below(20_u32)).map(|_| *dice.pick(&[0, 1, 4, 0x80, 0xff])).collect();
            if let Ok(cursor) = decode_varints(&bytes, 4) {
                assert!(cursor.turn < 4 && cursor.shards.len() == 4, "seed {seed}");
                accepted += 1;
            }
        }
        assert!(accepted > 0);
    }

    #[test]
    fn a_stored_cursor_keeps_its_meaning() {
        let cursor = ShardCursor { number: 5, index: 9, part: 1, time: Timestamp(100), is_stored: true };
        let expected = FeedCursor { turn: 2, shards: vec![None, Some(cursor), None, None] };
        assert_eq!(FeedCursor::decode("AXLNboQixAf7AgAGBQlkAACzdGoUgP98Iw", ORIGIN), Ok(expected));
    }

    #[test]
    fn the_most_shards_with_billions_of_events_each_fit_into_a_request() {
        let old = ShardCursor { number: 1 << 40, index: 1 << 40, part: 500_000, time: Timestamp(1 << 41), is_stored: true };
        let restored = ShardCursor { number: 1 << 34, index: 1 << 52, part: 8_000, ..old };
        for cursor in [old, restored] {
            let text = FeedCursor { turn: 1023, shards: vec![Some(cursor); 1024] }.encode(ORIGIN);
            assert!(text.len() <= CURSOR_CHARS_MAX, "{}", text.len());
        }
    }
}
