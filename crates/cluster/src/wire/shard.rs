//! Encodes a shard's header and the numbers of its logged requests, which serve to detect retries. The types generated from
//! `proto/shard.proto` never leave this file.

use conclave_meta::Undecodable;
use conclave_muc::ClockTime;
use conclave_xmpp::{BareJid, FullJid, Timestamp};
use prost::Message;

use crate::shard::Shard;
use crate::shard::packing::PackCursor;
use crate::shard::repeats::{Holder, Logged};
use crate::wire::events;

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.shard.v1.rs"));
}

/// Encodes the header record, which has the fields that describe the shard as a whole.
pub fn encode_head(shard: &Shard) -> Vec<u8> {
    proto::Head {
        epoch: shard.epoch,
        number: shard.number,
        time_ms: shard.time.0,
        clock_ms: shard.clock.0,
        archived: shard.archived,
        has_archives: shard.has_archives,
        packed_up_to: shard.packed.jid().map(BareJid::to_string),
        is_packed: shard.packed == PackCursor::Done,
        backend: events::encode_state(&shard.backend),
        team_revision: shard.team_revision,
        last_trashed: shard.trash.last_id,
        undisturbed_since: shard.repeats.undisturbed_since,
    }
    .encode_to_vec()
}

/// Sets the fields of `shard` that the header record has.
pub fn load_head(shard: &mut Shard, bytes: &[u8]) -> Result<(), Undecodable> {
    let head = proto::Head::decode(bytes).map_err(Undecodable::garbled)?;

    shard.epoch = head.epoch;
    shard.number = head.number;
    shard.time = Timestamp(head.time_ms);
    shard.clock = ClockTime(head.clock_ms);
    shard.archived = head.archived;
    shard.has_archives = head.has_archives;
    shard.packed = match head.packed_up_to {
        _ if head.is_packed => PackCursor::Done,
        Some(jid) => PackCursor::UpTo(BareJid::from_stored(&jid)),
        None => PackCursor::NotBegun,
    };
    shard.backend = events::decode_state(&head.backend)?;
    shard.team_revision = head.team_revision;
    shard.trash.last_id = head.last_trashed;
    shard.repeats.undisturbed_since = head.undisturbed_since;
    Ok(())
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
