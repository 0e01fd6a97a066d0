//! Stores a key-value pair in sled as a sequence of small chunks. This keeps sled's pages below 128 KiB. Sled would move a larger
//! page to a file that it never syncs.
//!
//! A chunk's key has five parts: the byte `r`, the group, `Head::generation`, the pair's id (`id_of`), and the chunk's number.
//! Chunk keys must be short, because an inner page of sled holds up to 256 of them.
//!
//! The chunks hold the pair's key and then its value. When the writer replaces or deletes a pair, it subtracts the pair's digest
//! from the state hash. The first chunk stores that digest, so the writer need not read the other chunks or cache digests.

use bytes::Bytes;
use sha2::{Digest, Sha256};

use super::sum::Sum;
use super::{KEY_BYTES_MAX, StateHash, VALUE_BYTES_MAX};
use crate::LARGE_PREFIX;

/// The maximum bytes of a chunk, including its checksum. Sled does not sync pages larger than 128 KiB. A page holds at most 17
/// chunks, and so stays far below that size.
pub(super) const CHUNK_BYTES_MAX: usize = 4096;

const ID_BYTES: usize = 20;
/// Keys with this prefix go on with a hash of their owner. Their id begins with `OWNER_BYTES` of it.
const OWNED_PREFIX: &[u8] = b"data/";
const OWNER_BYTES: usize = 4;
/// The ids of large values begin with this byte, as does one hashed id in 256.
const VALUE_ID_PREFIX: &[u8] = &[0];
const CRC_BYTES: usize = 4;
/// The header size of a key-value pair's first chunk: checksum, digest, key length (2 bytes) and value length (4 bytes).
const FIRST_HEAD_BYTES: usize = CRC_BYTES + StateHash::BYTES + 6;
const FIRST_BODY_MAX: usize = CHUNK_BYTES_MAX - FIRST_HEAD_BYTES;
const REST_BODY_MAX: usize = CHUNK_BYTES_MAX - CRC_BYTES;

const TAG: u8 = b'r';
const PREFIX_BYTES: usize = 9;
const CHUNK_KEY_BYTES: usize = PREFIX_BYTES + ID_BYTES + 4;

/// The prefix of the storage keys under which a group's key-value pairs are stored in chunks.
pub(super) fn group_prefix(group: u32) -> [u8; 5] {
    let [a, b, c, d] = group.to_be_bytes();
    [TAG, a, b, c, d]
}

/// The prefix that the sled keys of all chunks of one key-value pair share.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PairLocation {
    prefix: [u8; PREFIX_BYTES],
    id: [u8; ID_BYTES],
}

/// The key prefix shared by all chunks of one copy of a group's state. The state store may hold several copies, numbered by
/// `generation`.
pub(super) fn generation_prefix(group: u32, generation: u32) -> [u8; PREFIX_BYTES] {
    let mut prefix = [0; PREFIX_BYTES];
    prefix[..5].copy_from_slice(&group_prefix(group));
    prefix[5..].copy_from_slice(&generation.to_be_bytes());
    prefix
}

/// Reads from a chunk's key which copy of the group's state the chunk belongs to.
pub(super) fn generation_of(chunk_key: &[u8]) -> Option<u32> {
    Some(u32::from_be_bytes(chunk_key.get(5..PREFIX_BYTES)?.try_into().ok()?))
}

/// Usually the first bytes of the key's SHA-256, which scatter the pairs over all pages. Two kinds of pairs stay together.
fn id_of(key: &[u8]) -> [u8; ID_BYTES] {
    // Large values fill pages of their own, in the order of writing. Among the small pairs, they would make every page large, and
    // sled holds up to 16,384 pages in memory besides its cache.
    if let Some(Ok(id)) = key.strip_prefix(LARGE_PREFIX).map(<[u8; ID_BYTES]>::try_from) {
        return id;
    }
    // The pairs of one owner change together. Scattered, each would cost a read from the disk, and checkpoints would fall behind.
    let owner = key.strip_prefix(OWNED_PREFIX).and_then(|rest| rest.get(..OWNER_BYTES)).unwrap_or_default();
    let hash = Sha256::digest(key);
    std::array::from_fn(|at| *owner.get(at).unwrap_or(&hash[at]))
}

/// The id of a large value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ValueNumber {
    /// The first four bytes. They are zero until the log jumps ahead, as in a restore. One hashed id in four billion shares them.
    pub(super) range: u32,
    pub(super) within: u128,
}

/// `None` for a small pair, and for a value with an unusual id, which every start verifies.
pub(super) fn value_number(key: &[u8]) -> Option<ValueNumber> {
    let id = key.strip_prefix(LARGE_PREFIX).filter(|id| id.starts_with(VALUE_ID_PREFIX))?;
    let (range, within) = id.split_first_chunk()?;
    Some(ValueNumber { range: u32::from_be_bytes(*range), within: u128::from_be_bytes(within.try_into().ok()?) })
}

/// The prefix of the chunk keys of all pairs that have a [`value_number`].
pub(super) fn values_prefix(group: u32, generation: u32) -> Vec<u8> {
    [generation_prefix(group, generation).as_slice(), VALUE_ID_PREFIX].concat()
}

/// The prefix of the chunk keys of the values with this [`ValueNumber::range`].
pub(super) fn range_prefix(group: u32, generation: u32, range: u32) -> Vec<u8> {
    [generation_prefix(group, generation).as_slice(), &range.to_be_bytes()].concat()
}

/// A key between the chunk keys with [`range_prefix`] and all later ones.
pub(super) fn range_end(group: u32, generation: u32, range: u32) -> Vec<u8> {
    let mut key = range_prefix(group, generation, range);
    key.resize(CHUNK_KEY_BYTES + 1, u8::MAX);
    key
}

impl PairLocation {
    pub(super) fn of(group: u32, generation: u32, key: &[u8]) -> PairLocation {
        PairLocation { prefix: generation_prefix(group, generation), id: id_of(key) }
    }

    pub(super) fn chunk_key(&self, number: u32) -> [u8; CHUNK_KEY_BYTES] {
        let mut key = [0; CHUNK_KEY_BYTES];
        key[..PREFIX_BYTES].copy_from_slice(&self.prefix);
        key[PREFIX_BYTES..PREFIX_BYTES + ID_BYTES].copy_from_slice(&self.id);
        key[PREFIX_BYTES + ID_BYTES..].copy_from_slice(&number.to_be_bytes());
        key
    }

    fn parse(chunk_key: &[u8]) -> Result<(PairLocation, u32), String> {
        let chunk_key: &[u8; CHUNK_KEY_BYTES] =
            chunk_key.try_into().map_err(|_| format!("a record has a key of {} bytes", chunk_key.len()))?;
        let (mut prefix, mut id, mut number) = ([0; PREFIX_BYTES], [0; ID_BYTES], [0; 4]);
        prefix.copy_from_slice(&chunk_key[..PREFIX_BYTES]);
        id.copy_from_slice(&chunk_key[PREFIX_BYTES..PREFIX_BYTES + ID_BYTES]);
        number.copy_from_slice(&chunk_key[PREFIX_BYTES + ID_BYTES..]);
        Ok((PairLocation { prefix, id }, u32::from_be_bytes(number)))
    }
}

/// Splits a key-value pair into chunks. Returns them in order, each with its sled key.
pub(super) fn encode(place: PairLocation, digest: StateHash, key: &[u8], value: &[u8]) -> Vec<([u8; CHUNK_KEY_BYTES], Vec<u8>)> {
    debug_assert!(key.len() <= KEY_BYTES_MAX && value.len() <= VALUE_BYTES_MAX, "a load would refuse this pair");

    let body = [key, value].concat();
    let (first, rest) = body.split_at(body.len().min(FIRST_BODY_MAX));
    let mut head = Vec::with_capacity(FIRST_HEAD_BYTES - CRC_BYTES + first.len());
    head.extend(digest.to_bytes());
    head.extend((key.len() as u16).to_be_bytes());
    head.extend((value.len() as u32).to_be_bytes());
    head.extend(first);
    let chunks = std::iter::once(head.as_slice()).chain(rest.chunks(REST_BODY_MAX));
    debug_assert_eq!(
        chunks.clone().count(),
        First { digest, key_bytes: key.len(), value_bytes: value.len() }.chunks() as usize,
        "readers compute the number of chunks from the lengths"
    );

    (0..).zip(chunks).map(|(number, bytes)| (place.chunk_key(number), seal(&place.chunk_key(number), bytes))).collect()
}

/// The header of the first chunk of a key-value pair. The state store splits long pairs into chunks.
pub(super) struct First {
    pub(super) digest: StateHash,
    key_bytes: usize,
    value_bytes: usize,
}

impl First {
    pub(super) fn of(key: &[u8], value: &[u8]) -> First {
        First { digest: StateHash::of_pair(key, value), key_bytes: key.len(), value_bytes: value.len() }
    }

    /// Verifies the first chunk of a key-value pair. Returns the chunk's header and the bytes after the header.
    pub(super) fn parse<'a>(chunk_key: &[u8], chunk: &'a [u8]) -> Result<(First, &'a [u8]), String> {
        let bytes = unseal(chunk_key, chunk)?;
        let (head, body) = bytes.split_at_checked(FIRST_HEAD_BYTES - CRC_BYTES).ok_or("a record is truncated")?;
        let (digest, lengths) = head.split_at(StateHash::BYTES);
        let digest = StateHash::from_bytes(digest.try_into().map_err(|_| "a record is truncated")?);
        let first = First {
            digest,
            key_bytes: usize::from(u16::from_be_bytes([lengths[0], lengths[1]])),
            value_bytes: u32::from_be_bytes([lengths[2], lengths[3], lengths[4], lengths[5]]) as usize,
        };
        if first.key_bytes > KEY_BYTES_MAX || first.value_bytes > VALUE_BYTES_MAX {
            return Err("a record's declared length exceeds the maximum".to_owned());
        }
        Ok((first, body))
    }

    /// How many chunks the key-value pair is stored in.
    pub(super) fn chunks(&self) -> u32 {
        1 + (self.body_bytes().saturating_sub(FIRST_BODY_MAX)).div_ceil(REST_BODY_MAX) as u32
    }

    /// What the pair adds to the totals of its group.
    pub(super) fn sum(&self) -> Sum {
        let framing = self.chunks() as usize * (CHUNK_KEY_BYTES + CRC_BYTES);
        let bytes = framing + FIRST_HEAD_BYTES - CRC_BYTES + self.body_bytes();
        Sum { count: 1, bytes: bytes as u64, hash: self.digest }
    }

    fn body_bytes(&self) -> usize {
        self.key_bytes + self.value_bytes
    }
}

/// The key and the digest of the pair that begins with this chunk; `None` for the later chunks of a pair.
pub(super) fn key_and_digest(chunk_key: &[u8], chunk: &[u8]) -> Result<Option<(Bytes, StateHash)>, String> {
    let (_, number) = PairLocation::parse(chunk_key)?;
    if number > 0 {
        return unseal(chunk_key, chunk).map(|_| None);
    }

    let (first, body) = First::parse(chunk_key, chunk)?;
    let key = body.get(..first.key_bytes).ok_or("a record is truncated")?;
    Ok(Some((Bytes::copy_from_slice(key), first.digest)))
}

/// Reassembles and verifies key-value pairs from their chunks, which arrive in the order of their sled keys.
#[derive(Default)]
pub(super) struct Assembly {
    begun: Option<Begun>,
    /// The key and the value of the latest pair.
    body: Vec<u8>,
    trusts_ids: bool,
}

/// A verified key-value pair.
pub(super) struct Assembled<'a> {
    pub(super) key: &'a [u8],
    pub(super) value: &'a [u8],
    pub(super) sum: Sum,
}

struct Begun {
    place: PairLocation,
    first: First,
    /// The sequence number that the next chunk of this key-value pair must have.
    next: u32,
}

impl Assembly {
    /// Does not hash each key to check its id. The checksums cover the id too, so only a bug of the writer could falsify it.
    pub(super) fn trusting_ids() -> Assembly {
        Assembly { trusts_ids: true, ..Assembly::default() }
    }

    /// Adds the next chunk. If it is the last chunk of a key-value pair, returns that pair.
    pub(super) fn take(&mut self, chunk_key: &[u8], chunk: &[u8]) -> Result<Option<Assembled<'_>>, String> {
        let (place, number) = PairLocation::parse(chunk_key)?;
        let begun = match self.begun.take() {
            None if number == 0 => {
                let (first, bytes) = First::parse(chunk_key, chunk)?;
                self.body.clear();
                self.body.reserve(first.body_bytes());
                self.body.extend_from_slice(bytes);
                Begun { place, first, next: 1 }
            }
            Some(mut begun) if begun.place.id == place.id && begun.next == number => {
                self.body.extend_from_slice(unseal(chunk_key, chunk)?);
                begun.next += 1;
                begun
            }
            None => return Err(format!("chunk {number} of a record has no preceding chunk")),
            Some(begun) => return Err(format!("chunk {} of a record is missing", begun.next)),
        };
        if begun.next < begun.first.chunks() {
            self.begun = Some(begun);
            return Ok(None);
        }
        if self.body.len() != begun.first.body_bytes() {
            return Err(format!("a record should have {} bytes, but has {}", begun.first.body_bytes(), self.body.len()));
        }

        let (key, value) = self.body.split_at(begun.first.key_bytes);
        let is_misplaced = !self.trusts_ids && id_of(key) != place.id;
        if is_misplaced || StateHash::of_pair(key, value) != begun.first.digest {
            return Err("a record does not match its digest".to_owned());
        }
        Ok(Some(Assembled { key, value, sum: begun.first.sum() }))
    }

    /// Call this after the last chunk. Fails if a key-value pair still lacks some of its chunks.
    pub(super) fn end(self) -> Result<(), String> {
        self.begun.map_or(Ok(()), |begun| Err(format!("chunk {} of a record is missing", begun.next)))
    }
}

/// Prefixes `bytes` with a checksum. The checksum also covers the storage key `place`, so data under the wrong key is detected.
pub(super) fn seal(place: &[u8], bytes: &[u8]) -> Vec<u8> {
    let mut sealed = Vec::with_capacity(CRC_BYTES + bytes.len());
    sealed.extend(checksum(place, bytes).to_be_bytes());
    sealed.extend(bytes);
    sealed
}

/// Verifies and strips the checksum at the start of `sealed`, which undoes [`seal`]. `place` is the value's storage key.
pub(super) fn unseal<'a>(place: &[u8], sealed: &'a [u8]) -> Result<&'a [u8], String> {
    let (crc, bytes) = sealed.split_first_chunk::<CRC_BYTES>().ok_or("a record has no checksum")?;
    if u32::from_be_bytes(*crc) == checksum(place, bytes) { Ok(bytes) } else { Err("checksum mismatch in a record".to_owned()) }
}

fn checksum(place: &[u8], bytes: &[u8]) -> u32 {
    let mut crc = crc32fast::Hasher::new();
    crc.update(place);
    crc.update(bytes);
    crc.finalize()
}
