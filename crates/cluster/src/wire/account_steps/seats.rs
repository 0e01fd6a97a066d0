//! The seats of a session in remote rooms.

use conclave_accounts::features::remote_rooms::{SeatAbroad, SeatStage};
use conclave_xmpp::Jid;

use super::proto;

pub(super) fn encode(seat: &SeatAbroad) -> proto::SeatAbroad {
    let stage = match seat.stage {
        SeatStage::Joined => proto::SeatStage::Joined,
        SeatStage::Gapless => proto::SeatStage::Gapless,
        SeatStage::Left => proto::SeatStage::Left,
        SeatStage::Notified => proto::SeatStage::Notified,
        SeatStage::Rejoining => proto::SeatStage::Rejoining,
    };
    proto::SeatAbroad { occupant: seat.occupant.to_string(), stage: stage.into(), since_ms: seat.since, changes: seat.changes }
}

pub(super) fn decode(seat: &proto::SeatAbroad) -> SeatAbroad {
    let stage = match seat.stage() {
        proto::SeatStage::Joined => SeatStage::Joined,
        proto::SeatStage::Gapless => SeatStage::Gapless,
        proto::SeatStage::Left => SeatStage::Left,
        proto::SeatStage::Notified => SeatStage::Notified,
        proto::SeatStage::Rejoining => SeatStage::Rejoining,
    };
    SeatAbroad { occupant: Jid::from_stored(&seat.occupant), stage, since: seat.since_ms, changes: seat.changes }
}
