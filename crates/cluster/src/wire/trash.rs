//! Encodes the records of the trash, and the requests about it. The types generated from `proto/trash.proto` never leave this file.

use conclave_meta::Undecodable;
use conclave_muc::ClockTime;
use conclave_xmpp::{BareJid, Timestamp};
use prost::Message;

use crate::delivery::trash::{TrashAnswer, TrashOutcome, TrashRequest, TrashedRoomRow};
use crate::shard::trash::{EndCause, RoomEnd};
use crate::wire::Decoded;
use proto::request::Ask;

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.trash.v1.rs"));
}

pub(crate) fn encode_end(end: &RoomEnd) -> Vec<u8> {
    wire_end(end).encode_to_vec()
}

pub(crate) fn decode_end(bytes: &[u8]) -> Decoded<RoomEnd> {
    read_end(Message::decode(bytes).map_err(Undecodable::garbled)?)
}

fn wire_end(end: &RoomEnd) -> proto::End {
    let RoomEnd { cause, time, since, is_charged, had_groups, is_temporary, ref actor } = *end;
    let cause = match cause {
        EndCause::Destroyed => proto::Cause::Destroyed,
        EndCause::Emptied => proto::Cause::Emptied,
        EndCause::TombstoneEnded => proto::Cause::TombstoneEnded,
    };

    let actor = actor.as_ref().map(BareJid::to_string);
    proto::End { cause: cause.into(), time_ms: time.0, since_ms: since.0, is_charged, had_groups, is_temporary, actor }
}

fn read_end(end: proto::End) -> Decoded<RoomEnd> {
    let proto::End { cause, time_ms, since_ms, is_charged, had_groups, is_temporary, actor } = end;
    let cause = match proto::Cause::try_from(cause).map_err(Undecodable::garbled)? {
        proto::Cause::Destroyed => EndCause::Destroyed,
        proto::Cause::Emptied => EndCause::Emptied,
        proto::Cause::TombstoneEnded => EndCause::TombstoneEnded,
    };

    let actor = actor.as_deref().map(BareJid::from_stored);
    Ok(RoomEnd { cause, time: Timestamp(time_ms), since: ClockTime(since_ms), is_charged, had_groups, is_temporary, actor })
}

pub(crate) fn encode_request(request: &TrashRequest) -> Vec<u8> {
    let ask = match request {
        &TrashRequest::List { after, ref room, with_temporary } => {
            Ask::List(proto::List { after, room: room.as_ref().map(BareJid::to_string), with_temporary })
        }
        TrashRequest::EraseKept { room, archive } => {
            Ask::EraseKept(proto::KeptArchive { room: room.to_string(), archive: *archive })
        }
        TrashRequest::Restore(id) => Ask::Restore(*id),
        TrashRequest::Erase(id) => Ask::Erase(*id),
    };
    proto::Request { ask: Some(ask) }.encode_to_vec()
}

pub(crate) fn decode_request(bytes: &[u8]) -> Decoded<TrashRequest> {
    let request = proto::Request::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(match request.ask.ok_or_else(|| Undecodable::lacks("what to do with the trash"))? {
        Ask::List(proto::List { after, room, with_temporary }) => {
            TrashRequest::List { after, room: room.as_deref().map(BareJid::from_stored), with_temporary }
        }
        Ask::EraseKept(proto::KeptArchive { room, archive }) => {
            TrashRequest::EraseKept { room: BareJid::from_stored(&room), archive }
        }
        Ask::Restore(id) => TrashRequest::Restore(id),
        Ask::Erase(id) => TrashRequest::Erase(id),
    })
}

pub(crate) fn encode_answer(answer: &TrashAnswer) -> Vec<u8> {
    let outcome = match answer.outcome {
        TrashOutcome::Done => proto::Outcome::Done,
        TrashOutcome::Missing => proto::Outcome::Missing,
        TrashOutcome::AddressTaken => proto::Outcome::AddressTaken,
        TrashOutcome::Busy => proto::Outcome::Busy,
    };
    let line = |line: &TrashedRoomRow| proto::Line {
        id: line.id,
        room: line.room.to_string(),
        end: Some(wire_end(&line.end)),
        archive: line.archive,
        left_ms: line.left_ms,
    };

    let lines = answer.lines.iter().map(line).collect();
    proto::Answer { outcome: outcome.into(), lines, has_more: answer.has_more, rooms: answer.rooms }.encode_to_vec()
}

pub(crate) fn decode_answer(bytes: &[u8]) -> Decoded<TrashAnswer> {
    let proto::Answer { outcome, lines, has_more, rooms } = Message::decode(bytes).map_err(Undecodable::garbled)?;
    let outcome = match proto::Outcome::try_from(outcome).map_err(Undecodable::garbled)? {
        proto::Outcome::Done => TrashOutcome::Done,
        proto::Outcome::Missing => TrashOutcome::Missing,
        proto::Outcome::AddressTaken => TrashOutcome::AddressTaken,
        proto::Outcome::Busy => TrashOutcome::Busy,
    };
    let line = |proto::Line { id, room, end, archive, left_ms }| {
        let end = read_end(Option::ok_or_else(end, || Undecodable::lacks("the end of a room in the trash"))?)?;
        Ok(TrashedRoomRow { id, room: BareJid::from_stored(&room), end, archive, left_ms })
    };

    Ok(TrashAnswer { outcome, lines: lines.into_iter().map(line).collect::<Decoded<_>>()?, has_more, rooms })
}
