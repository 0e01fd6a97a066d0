//! The seats of a session in remote rooms.

use conclave_accounts::features::remote_rooms::{
    Cursor, HeldMessage, OwnMessage, Repair, RepairStep, RoomPassword, SeatAbroad, SeatChange, SeatStage,
};
use conclave_meta::Undecodable;
use conclave_xmpp::{BareJid, Encoded, Jid, StanzaName, Timestamp};

use super::{proto, views};
use crate::wire::Decoded;

pub(super) fn encode(seat: &SeatAbroad) -> proto::SeatAbroad {
    let stage = match seat.stage {
        SeatStage::Joining => proto::SeatStage::Joining,
        SeatStage::Joined => proto::SeatStage::Joined,
        SeatStage::Gapless => proto::SeatStage::Gapless,
        SeatStage::Left => proto::SeatStage::Left,
        SeatStage::Notified => proto::SeatStage::Notified,
        SeatStage::Rejoining => proto::SeatStage::Rejoining,
    };
    let encode_cursor = |cursor: &Cursor| proto::Cursor { id: cursor.id.as_deref().map(str::to_owned), time_ms: cursor.time.0 };

    proto::SeatAbroad {
        occupant: seat.occupant.to_string(),
        stage: stage.into(),
        since_ms: seat.since,
        changes: seat.changes,
        password: seat.password.as_ref().map(|password| password.0.to_string()),
        cursor: seat.cursor.as_ref().map(encode_cursor),
        repair: seat.repair.as_deref().map(encode_repair),
        own_lines: seat.own_lines.iter().map(encode_own_line).collect(),
        has_stale_list: seat.has_stale_list,
    }
}

pub(super) fn decode(seat: proto::SeatAbroad) -> SeatAbroad {
    let stage = match seat.stage() {
        proto::SeatStage::Joining => SeatStage::Joining,
        proto::SeatStage::Joined => SeatStage::Joined,
        proto::SeatStage::Gapless => SeatStage::Gapless,
        proto::SeatStage::Left => SeatStage::Left,
        proto::SeatStage::Notified => SeatStage::Notified,
        proto::SeatStage::Rejoining => SeatStage::Rejoining,
    };

    SeatAbroad {
        occupant: Jid::from_stored(&seat.occupant),
        stage,
        since: seat.since_ms,
        changes: seat.changes,
        password: seat.password.map(|password| RoomPassword(password.into())),
        cursor: seat.cursor.map(|cursor| Cursor { id: cursor.id.map(Into::into), time: Timestamp(cursor.time_ms) }),
        repair: seat.repair.map(decode_repair).map(Box::new),
        own_lines: seat.own_lines.into_iter().map(decode_own_line).collect(),
        has_stale_list: seat.has_stale_list,
    }
}

pub(super) fn encode_change(change: &SeatChange) -> proto::seat_change::Change {
    use proto::seat_change::Change as To;
    match change {
        SeatChange::Replace(seat) => To::Replace(encode(seat)),
        SeatChange::Hold(line) => To::Hold(encode_line(line)),
        SeatChange::Release(room, count) => To::Release(proto::Release { room: room.to_string(), count: *count }),
        SeatChange::View(room, change) => To::View(views::encode_change(room, change)),
    }
}

pub(super) fn decode_change(change: Option<proto::seat_change::Change>) -> Decoded<SeatChange> {
    use proto::seat_change::Change as From;
    Ok(match change.ok_or_else(|| Undecodable::lacks("a known change of a seat"))? {
        From::Replace(seat) => SeatChange::Replace(decode(seat)),
        From::Hold(line) => SeatChange::Hold(decode_line(line)),
        From::Release(release) => SeatChange::Release(BareJid::from_stored(&release.room), release.count),
        From::View(change) => views::decode_change(change)?,
    })
}

pub(super) fn encode_line(line: &HeldMessage) -> proto::HeldLine {
    proto::HeldLine { room: line.room.to_string(), id: line.id.as_deref().map(str::to_owned), message: line.stanza.rest.clone() }
}

pub(super) fn decode_line(line: proto::HeldLine) -> HeldMessage {
    let stanza = Encoded { name: StanzaName::Message, rest: line.message };
    HeldMessage { room: BareJid::from_stored(&line.room), id: line.id.map(Into::into), stanza }
}

fn encode_own_line(line: &OwnMessage) -> proto::OwnLine {
    proto::OwnLine { id: line.id.to_string(), message: line.stanza.rest.clone(), sent_ms: line.sent, is_refused: line.is_refused }
}

fn decode_own_line(line: proto::OwnLine) -> OwnMessage {
    let stanza = Encoded { name: StanzaName::Message, rest: line.message };
    OwnMessage { id: line.id.into(), stanza, sent: line.sent_ms, is_refused: line.is_refused }
}

fn encode_repair(repair: &Repair) -> proto::Repair {
    let step = match repair.step {
        RepairStep::Waiting => proto::RepairStep::Waiting,
        RepairStep::Ping => proto::RepairStep::Ping,
        RepairStep::Features => proto::RepairStep::Features,
        RepairStep::Discovery => proto::RepairStep::Discovery,
        RepairStep::Join => proto::RepairStep::Join,
        RepairStep::Pause => proto::RepairStep::Pause,
        RepairStep::Members => proto::RepairStep::Members,
        RepairStep::Archive => proto::RepairStep::Archive,
    };

    proto::Repair {
        step: step.into(),
        request: repair.request,
        epoch: repair.epoch,
        began_ms: repair.began,
        due_ms: repair.due,
        failures: repair.failures,
        pages: repair.pages,
        lines: repair.lines,
        stamp_us: repair.stamp_us,
        has_heard_room: repair.has_heard_room,
        has_dropped: repair.has_dropped,
        early_held: repair.early_held,
        is_incomplete: repair.is_incomplete,
        has_warned: repair.has_warned,
        has_seat: repair.has_seat,
        awaits_subject: repair.awaits_subject,
        has_whole_list: repair.has_whole_list,
        has_relisted: repair.has_relisted,
        is_bridge: repair.is_bridge,
        has_read_subject: repair.has_read_subject,
        lists: repair.lists,
        held_since: repair.held_since,
    }
}

fn decode_repair(repair: proto::Repair) -> Repair {
    let step = match repair.step() {
        proto::RepairStep::Waiting => RepairStep::Waiting,
        proto::RepairStep::Ping => RepairStep::Ping,
        proto::RepairStep::Features => RepairStep::Features,
        proto::RepairStep::Discovery => RepairStep::Discovery,
        proto::RepairStep::Join => RepairStep::Join,
        proto::RepairStep::Pause => RepairStep::Pause,
        proto::RepairStep::Members => RepairStep::Members,
        proto::RepairStep::Archive => RepairStep::Archive,
    };

    Repair {
        step,
        request: repair.request,
        epoch: repair.epoch,
        began: repair.began_ms,
        due: repair.due_ms,
        failures: repair.failures,
        pages: repair.pages,
        lines: repair.lines,
        stamp_us: repair.stamp_us,
        has_heard_room: repair.has_heard_room,
        has_dropped: repair.has_dropped,
        early_held: repair.early_held,
        is_incomplete: repair.is_incomplete,
        has_warned: repair.has_warned,
        has_seat: repair.has_seat,
        awaits_subject: repair.awaits_subject,
        has_whole_list: repair.has_whole_list,
        has_relisted: repair.has_relisted,
        is_bridge: repair.is_bridge,
        has_read_subject: repair.has_read_subject,
        lists: repair.lists,
        held_since: repair.held_since,
    }
}
