//! Encodes a shard's header and the numbers of its logged requests, which serve to detect retries. The types generated from
//! `proto/shard.proto` never leave this file.

use conclave_muc::ClockTime;
use conclave_xmpp::{BareJid, FullJid, Timestamp};
use prost::Message;

use crate::shard::events::BackendState;
use crate::shard::packing::PackCursor;
use crate::shard::repeats::{Holder, Logged};
use crate::wire::{Undecodable, events};

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.shard.v1.rs"));
}

/// A shard's header record, which has the fields that describe the shard as a whole.
pub struct ShardHeader {
    /// The log index of the newest `Activate` entry.
    pub epoch: u64,
    /// The sequence number of the newest entry within `epoch`.
    pub number: u64,
    /// The time of the newest entry.
    pub time: Timestamp,
    /// The shard clock's time at the newest entry; 0 while the feature level is below 4.
    pub clock: ClockTime,
    /// The index of the last entry that changed an archive; 0 if no entry has done so.
    pub archived: u64,
    /// Whether archives are enabled.
    pub has_archives: bool,
    /// Which rooms and accounts have the packed layout.
    pub packed: PackCursor,
    /// The settings for the backend, and the newest event.
    pub(crate) backend: BackendState,
    /// The highest revision of the groups that a home has begun to follow.
    pub team_revision: u64,
}

/// Encodes the header record.
pub fn encode_head(head: &ShardHeader) -> Vec<u8> {
    proto::Head {
        epoch: head.epoch,
        number: head.number,
        time_ms: head.time.0,
        clock_ms: head.clock.0,
        archived: head.archived,
        has_archives: head.has_archives,
        packed_up_to: head.packed.jid().map(BareJid::to_string),
        is_packed: head.packed == PackCursor::Done,
        backend: events::encode_state(&head.backend),
        team_revision: head.team_revision,
    }
    .encode_to_vec()
}

/// Decodes the header record.
pub fn decode_head(bytes: &[u8]) -> Result<ShardHeader, Undecodable> {
    let proto::Head { epoch, number, time_ms, clock_ms, archived, has_archives, packed_up_to, is_packed, backend, team_revision } =
        Message::decode(bytes).map_err(Undecodable::garbled)?;
    let packed = match packed_up_to {
        _ if is_packed => PackCursor::Done,
        Some(jid) => PackCursor::UpTo(BareJid::from_stored(&jid)),
        None => PackCursor::NotBegun,
    };
    let backend = events::decode_state(&backend)?;
    Ok(ShardHeader {
        epoch,
        number,
        time: Timestamp(time_ms),
        clock: ClockTime(clock_ms),
        archived,
        has_archives,
        packed,
        backend,
        team_revision,
    })
}

/// Encodes the numbers of a session's logged requests, which the shard keeps to detect retries.
pub fn encode_repeats(logged: &Logged) -> Vec<u8> {
    let (numbers, indexes) = logged.numbers.iter().copied().unzip();
    let Holder { node, moves } = logged.holder.unwrap_or_default();
    let lasting = logged.lasting.as_ref().map(FullJid::to_string).unwrap_or_default();
    proto::Repeats { newest: logged.newest, numbers, indexes, time_ms: logged.time.0, node, moves, lasting }.encode_to_vec()
}

/// Decodes the numbers of a session's logged requests, which the shard keeps to detect retries.
pub fn decode_repeats(bytes: &[u8]) -> Result<Logged, Undecodable> {
    let repeats = proto::Repeats::decode(bytes).map_err(Undecodable::garbled)?;
    if repeats.numbers.len() != repeats.indexes.len() {
        return Err(Undecodable::lacks("an index for each number"));
    }
    let holder = (repeats.node != 0).then_some(Holder { node: repeats.node, moves: repeats.moves });
    let numbers = repeats.numbers.into_iter().zip(repeats.indexes).collect();
    Ok(Logged {
        newest: repeats.newest,
        time: Timestamp(repeats.time_ms),
        numbers,
        holder,
        lasting: FullJid::from_stored(&repeats.lasting),
    })
}
