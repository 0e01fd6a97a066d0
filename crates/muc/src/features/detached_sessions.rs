//! Detached sessions: sessions that have lost their connection. XEP-0045 has no such state.
//!
//! They keep their seats for a grace period; the caller runs that timer. If a session returns in time, other occupants notice
//! nothing. Otherwise it leaves like any other session.

use std::sync::Arc;

use conclave_xmpp::{Attachment, BareJid, FullJid, Nick, Session};

use crate::change::{Entry, Join};
use crate::effect::{Effect, SeatChange, Shown};
use crate::features::leave::{self, Parting};
use crate::features::presence;
use crate::occupant::Occupant;
use crate::planted::{self, Bug};
use crate::room::{Room, RoomState};
use crate::status::StatusCode;

/// Detaches all sessions of `attachment`, because their node has stopped or was declared dead. Each newly detached seat records
/// the index of `entry`. Seats that are already detached do not change.
pub(crate) fn detach(room: &mut Room, attachment: Attachment, entry: &Entry) -> Vec<Effect> {
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    for occupant in with_seats_at(existing, attachment) {
        existing.put(occupant.with_each_seat(|seat| {
            if seat.attachment == attachment {
                seat.detached.get_or_insert(entry.index);
            }
        }));
    }
    Vec::new()
}

/// Records that a session has reconnected, or has moved to another node. Does nothing if the session has no seat, or if its seat
/// is already attached to `attachment`.
pub(crate) fn reattach(room: &mut Room, session: &Session, attachment: Attachment) -> Vec<Effect> {
    let Some((_, occupant)) = room.occupant_of(session) else { return Vec::new() };
    let moved = occupant.with_each_seat(|seat| {
        if seat.session == *session {
            (seat.attachment, seat.detached) = (attachment, None);
        }
    });
    if moved == **occupant {
        return Vec::new();
    }
    let effects = moved.seat(&session.jid).map(|seat| Effect::Seat(SeatChange::taken(&moved, seat)));
    if let Some(existing) = room.existing.as_deref_mut() {
        existing.put(moved);
    }
    effects.into_iter().collect()
}

/// Removes a session whose grace period has ended. Other occupants see an ordinary leave. The session itself is sent status 333,
/// in case it is still reachable. Only a remote session gets to read that: an edge ends the session of its own client instead.
pub(crate) fn expire(room: &mut Room, session: &Session, since: u64) -> Vec<Effect> {
    let occupant = room.occupant_of(session).map(|(_, occupant)| occupant.clone());
    let waits = |occupant: &Arc<Occupant>| {
        occupant.seat(&session.jid).is_some_and(|seat| seat.detached == Some(since) || planted::is(Bug::ExpireStale))
    };
    let jid = room.jid().clone();
    match (occupant.filter(waits), room.existing.as_deref_mut()) {
        (Some(occupant), Some(existing)) => {
            let parting = Parting { own: vec![StatusCode::Failure], ..Parting::default() };
            leave::vacate(&jid, existing, &occupant, std::slice::from_ref(&session.jid), parting)
        }
        _ => Vec::new(),
    }
}

/// Removes all sessions of `attachment` from the room, because their edge has missed frames and cannot get them any more. That
/// edge's list of occupants is outdated, so the effects address each session directly.
pub(crate) fn lose(room: &mut Room, attachment: Attachment) -> Vec<Effect> {
    let jid = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let concerned = with_seats_at(existing, attachment);
    let lose = |occupant: Arc<Occupant>| {
        let there = occupant.seats.iter().filter(|seat| seat.attachment == attachment);
        let sessions: Vec<FullJid> = there.map(|seat| seat.session.jid.clone()).collect();
        leave::vacate_untracked(&jid, existing, &occupant, &sessions, Parting::failed())
    };
    concerned.into_iter().flat_map(lose).collect()
}

fn with_seats_at(existing: &RoomState, attachment: Attachment) -> Vec<Arc<Occupant>> {
    let sits_there = |occupant: &&Arc<Occupant>| occupant.seats.iter().any(|seat| seat.attachment == attachment);
    existing.occupants.values().filter(sits_there).cloned().collect()
}

/// The full JID of the seat under `nick` that a joining session takes over: its own, if that seat is detached or belongs to an
/// earlier session. The detached seat of another device stays, because that device may still resume.
pub(crate) fn comes_back(existing: &RoomState, session: &Session, nick: &Nick) -> Option<FullJid> {
    let occupant = existing.occupants.get(nick)?;
    let seat = match occupant.seat(&session.jid) {
        Some(own) => Some(own).filter(|own| own.detached.is_some() || own.session.id != session.id),
        None if planted::is(Bug::OtherDeviceReplaced) => occupant.seats.iter().find(|seat| seat.detached.is_some()),
        None => None,
    }?;
    Some(seat.session.jid.clone())
}

/// Tells a session that the joining session has taken over its seat. No other occupant is notified. The two have the same full
/// JID, except in entries that a home of 0.21.0 or earlier has decided.
pub(crate) fn give_way(room: &BareJid, existing: &mut RoomState, occupant: &Arc<Occupant>, join: &Join) -> Vec<Effect> {
    let replaced = join.replaces.as_ref().and_then(|jid| occupant.seat(jid));
    let Some(seat) = replaced.filter(|seat| seat.session != join.seat.session) else { return Vec::new() };
    let [farewell, left] = leave::farewell(room, existing, occupant, seat, &Parting::failed());
    if seat.session.jid == join.seat.session.jid {
        return vec![farewell];
    }
    existing.derived.sessions.remove_mut(&seat.session.jid);
    vec![farewell, left]
}

/// What the other occupants must learn when a session takes a seat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum News {
    /// The occupant is new, or its presence has changed (XEP-0045 §7.7).
    Presence,
    /// The occupant came back with another real full JID. Only occupants who may see real JIDs are told.
    RealJid,
    /// The session took its seat back with the same JID and presence, so the other occupants are told nothing.
    Nothing,
}

impl News {
    /// Compares the occupant after the join with `former`, its state before. `former` is `None` for a new occupant.
    pub fn of(former: Option<&Occupant>, join: &Join, shown: &Shown) -> News {
        let came_back = |former: &&Occupant| join.replaces.as_ref().is_some_and(|replaced| former.seat(replaced).is_some());
        match former.filter(came_back) {
            Some(former) if former.presence() != shown.occupant.presence() => News::Presence,
            Some(former) if !former.jids().eq(shown.occupant.jids()) => News::RealJid,
            Some(_) => News::Nothing,
            None => News::Presence,
        }
    }

    /// Sends the occupant's presence to the other occupants. If only its real JID is new, only those who see real JIDs get it.
    pub fn to_others(self, existing: &RoomState, shown: &Shown, former: Option<&Occupant>) -> Vec<Effect> {
        match self {
            News::Presence => {
                presence::to_others(existing, shown.clone(), former.map(|former| former.role)).into_iter().collect()
            }
            News::RealJid => presence::to_other_real_jid_viewers(existing, shown),
            News::Nothing => Vec::new(),
        }
    }
}
