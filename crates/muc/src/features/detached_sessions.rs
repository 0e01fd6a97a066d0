//! Detached sessions, which have lost their connection. The standard has no such state. They keep their seats for a while, and
//! then come back unnoticed or leave like any other session. The caller decides how long the while is.

use std::sync::Arc;

use conclave_xmpp::{Attachment, BareJid, FullJid, Nick, Session};

use crate::change::{Entry, Join};
use crate::effect::{Effect, Shown};
use crate::features::leave::{self, Parting};
use crate::features::presence;
use crate::occupant::Occupant;
use crate::planted::{self, Bug};
use crate::room::{Existing, Room};
use crate::status::Status;

/// One life of a node has ended, and all its sessions are detached. A session that was detached before keeps the index of the
/// earlier entry.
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

/// A session's connection is back, or is now at another node. This does nothing if the session is not in the room, or if the room
/// already knows it.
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
    let effects = moved.seat(&session.jid).map(|seat| Effect::taken(&moved, seat));
    if let Some(existing) = room.existing.as_deref_mut() {
        existing.put(moved);
    }
    effects.into_iter().collect()
}

/// A session was detached for too long and leaves. The others see it leave like any other session. The session itself is sent
/// status 333, in case it ever reads that.
pub(crate) fn expire(room: &mut Room, session: &Session, since: u64) -> Vec<Effect> {
    let occupant = room.occupant_of(session).map(|(_, occupant)| occupant.clone());
    let waits = |occupant: &Arc<Occupant>| {
        occupant.seat(&session.jid).is_some_and(|seat| seat.detached == Some(since) || planted::is(Bug::ExpireStale))
    };
    let jid = room.jid().clone();
    match (occupant.filter(waits), room.existing.as_deref_mut()) {
        (Some(occupant), Some(existing)) => {
            let parting = Parting { own: vec![Status::Failure], ..Parting::default() };
            leave::vacate(&jid, existing, &occupant, std::slice::from_ref(&session.jid), parting)
        }
        _ => Vec::new(),
    }
}

/// All sessions of one life of a node leave, because stanzas to them were lost. Each is addressed separately, because the node no
/// longer knows the seating.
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

fn with_seats_at(existing: &Existing, attachment: Attachment) -> Vec<Arc<Occupant>> {
    let sits_there = |occupant: &&Arc<Occupant>| occupant.seats.iter().any(|seat| seat.attachment == attachment);
    existing.occupants.values().filter(sits_there).cloned().collect()
}

/// The session whose seat under `nick` an entering session of the same account takes over. If the full JID of the entering
/// session already has a seat there, it can only take over this one, and only if the seat is detached or belongs to an earlier
/// session. Otherwise it takes over the seat that has been detached for longest.
pub(crate) fn comes_back(existing: &Existing, session: &Session, nick: &Nick) -> Option<FullJid> {
    let occupant = existing.occupants.get(nick)?;
    let seat = match occupant.seat(&session.jid) {
        Some(own) => Some(own).filter(|own| own.detached.is_some() || own.session.id != session.id),
        None => occupant.seats.iter().filter(|seat| seat.detached.is_some()).min_by_key(|seat| seat.detached),
    }?;
    Some(seat.session.jid.clone())
}

/// Tells a session that another one has taken over its seat. It may be the session of another device, or an earlier one of the
/// same full JID. Nobody else is told.
pub(crate) fn give_way(room: &BareJid, existing: &mut Existing, occupant: &Arc<Occupant>, join: &Join) -> Vec<Effect> {
    let replaced = join.replaces.as_ref().and_then(|jid| occupant.seat(jid));
    let Some(seat) = replaced.filter(|seat| seat.session != join.seat.session) else { return Vec::new() };
    let [farewell, left] = leave::farewell(room, existing, occupant, seat, &Parting::failed());
    if seat.session.jid == join.seat.session.jid {
        return vec![farewell];
    }
    existing.sessions.remove_mut(&seat.session.jid);
    vec![farewell, left]
}

/// The news for the others when a session takes a seat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum News {
    /// The occupant is new, or its presence has changed (§7.7).
    Presence,
    /// Only a full JID of the occupant has changed.
    RealJid,
    /// The session came back, and nothing has changed.
    Nothing,
}

impl News {
    /// Compares the occupant with `former`, its state from before, if it was in the room.
    pub fn of(former: Option<&Occupant>, join: &Join, shown: &Shown) -> News {
        let came_back = |former: &&Occupant| join.replaces.as_ref().is_some_and(|replaced| former.seat(replaced).is_some());
        match former.filter(came_back) {
            Some(former) if former.presence() != (shown.presence.clone(), shown.lang.clone()) => News::Presence,
            Some(former) if !former.jids().eq(shown.occupant.jids()) => News::RealJid,
            Some(_) => News::Nothing,
            None => News::Presence,
        }
    }

    /// Sends the news to the others whom it concerns.
    pub fn to_others(self, existing: &Existing, shown: &Shown, former: Option<&Occupant>) -> Vec<Effect> {
        match self {
            News::Presence => {
                presence::to_others(existing, shown.clone(), former.map(|former| former.role)).into_iter().collect()
            }
            News::RealJid => presence::to_other_real_jid_viewers(existing, shown),
            News::Nothing => Vec::new(),
        }
    }
}
