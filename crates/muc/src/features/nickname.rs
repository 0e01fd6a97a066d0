//! The rules for nick conflicts (§7.2.8), reserved nicks (§7.2.2, §7.10) and nick changes (§7.6).

use std::sync::Arc;

use conclave_xmpp::{BareJid, Condition, ErrorKind, Limit, Nick, NickError, Presence, Session, is_dot_segment};

use crate::change::{Change, Entry, Rename};
use crate::effect::{Effect, SeatChange, Shown, What};
use crate::features::{capacity, guard, join, presence};
use crate::occupant::{Occupant, Seat};
use crate::refusal::{By, Refusal};
use crate::request::{Context, RoomRequest};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};
use crate::status::StatusCode;

/// The length limit of a nick. It is needed because every stanza of an occupant repeats the nick.
const NICK: Limit = Limit::chars("a nickname", 128);

/// The refusal of an invalid nick.
pub(crate) fn refusal(error: NickError) -> Refusal {
    match error {
        NickError::Malformed(error) => Refusal::new(Condition::JidMalformed, error.to_string()),
        NickError::Invisible => {
            Refusal::not_allowed("a nickname must contain a visible character").kind(ErrorKind::Modify).by(By::Room)
        }
    }
}

/// Returns the nick that a session gets when it joins. This is normally `asked`. If the room enforces reserved nicks and the account
/// has one, it is the reserved nick. A guard overrides both.
pub(crate) fn admitted(existing: &RoomState, request: &RoomRequest, asked: &Nick) -> Nick {
    let jid = request.session.jid.to_bare();
    let given = guard::joining_nick(existing, request, asked).or_else(|| enforced(existing, &jid).cloned());
    given.unwrap_or_else(|| as_read(existing, &jid, asked))
}

/// The reserved nick that the account must use. An old reservation of `.` or `..` does not count, or it would lock the account out.
fn enforced<'a>(existing: &'a RoomState, jid: &BareJid) -> Option<&'a Nick> {
    own_reserved(existing, jid).filter(|nick| existing.config.enforce_nick && !is_dot_segment(nick.as_str()))
}

/// Normalizes the requested nick, to prevent impersonation by lookalikes. A nick that the account already uses or has reserved is
/// left unchanged, because rooms from older versions may have unnormalized nicks.
pub(crate) fn as_read(existing: &RoomState, jid: &BareJid, asked: &Nick) -> Nick {
    if is_own(existing, jid, asked) { asked.clone() } else { asked.as_read() }
}

fn is_own(existing: &RoomState, jid: &BareJid, nick: &Nick) -> bool {
    existing.derived.reserved.get(nick) == Some(jid) || existing.occupants.get(nick).is_some_and(|occupant| occupant.jid == *jid)
}

/// Refuses a nick that is too long, or reads as `.` or `..`, unless the account already uses it or has reserved it. Rooms from
/// older versions may have such nicks.
pub(crate) fn check_new(existing: Option<&RoomState>, jid: &BareJid, nick: &Nick) -> Result<(), Refusal> {
    if existing.is_some_and(|existing| is_own(existing, jid, nick)) {
        return Ok(());
    }
    NICK.check(nick.as_str())?;
    check_not_dots(&nick.as_read())
}

/// Parses and normalizes a nick that the backend or meta assigns; `None` if no occupant may have it.
pub fn assignable(text: &str) -> Option<Nick> {
    let nick = Nick::parse(text).ok()?.as_read();
    (NICK.check(nick.as_str()).is_ok() && check_not_dots(&nick).is_ok()).then_some(nick)
}

fn check_not_dots(nick: &Nick) -> Result<(), Refusal> {
    if is_dot_segment(nick.as_str()) {
        return Err(Refusal::not_acceptable("a nickname cannot be one or two dots; choose another one").kind(ErrorKind::Modify));
    }
    Ok(())
}

pub(crate) fn own_reserved<'a>(existing: &'a RoomState, jid: &BareJid) -> Option<&'a Nick> {
    crate::spellings::record(&existing.affiliates, jid)?.nick.as_ref()
}

/// Whether this nick, or a lookalike, is reserved for another account.
pub(crate) fn is_reserved_for_others(existing: &RoomState, jid: &BareJid, nick: &Nick) -> bool {
    existing
        .derived
        .irregular_reserved
        .lookalikes(nick)
        .iter()
        .filter_map(|nick| existing.derived.reserved.get(nick))
        .any(|owner| !owner.is_same(jid))
}

/// Finds an occupant who uses `nick` or a lookalike. Occupants of the account `jid` are ignored.
pub(crate) fn other_bearer<'a>(existing: &'a RoomState, jid: &BareJid, nick: &Nick) -> Option<&'a Arc<Occupant>> {
    existing.occupants.reading_like(nick).find(|occupant| !occupant.jid.is_same(jid))
}

pub(crate) fn check_not_reserved(existing: &RoomState, jid: &BareJid, nick: &Nick) -> Result<(), Refusal> {
    if is_reserved_for_others(existing, jid, nick) {
        return Err(Refusal::conflict("§7.2.8: this nickname is reserved by another user").at_the_door());
    }
    Ok(())
}

pub(crate) fn check_free(existing: &RoomState, jid: &BareJid, nick: &Nick) -> Result<(), Refusal> {
    // The sessions of one occupant have one bare JID, so two spellings cannot share a nick.
    if existing.occupants.reading_like(nick).any(|occupant| occupant.jid != *jid) {
        return Err(Refusal::conflict("§7.2.8: this nickname is in use by another occupant").at_the_door());
    }

    // Not even a reservation from an older version makes a new occupant of that name.
    if existing.occupants.get(nick).is_none() {
        check_not_dots(nick).map_err(|refusal| refusal.by(By::Room))?;
    }
    Ok(())
}

/// Whether the assigned `nick` differs from the one in the presence's `to`, before normalization (§7.2.2, §7.6).
pub(crate) fn is_changed(stanza: &Presence, nick: &Nick) -> bool {
    let written = stanza.head.to_written.as_deref().or(stanza.head.to.as_ref().map(|to| to.as_str()));
    written.and_then(|to| to.split_once('/')).is_some_and(|(_, asked)| asked != nick.as_str())
}

/// §7.6: an occupant changes its nick by sending a presence to the new one. If the presence has the MUC `<x/>`, it is a rejoin,
/// and the room resends the full join sequence (§17.3).
pub(crate) fn decide(
    existing: &RoomState,
    stanza: &Presence,
    before: &Occupant,
    to: Nick,
    request: &RoomRequest,
    context: &Context,
) -> Result<Outcome, Refusal> {
    let jid = request.session.jid.to_bare();
    check_new(Some(existing), &jid, &to).map_err(|refusal| refusal.by(By::Room))?;
    if !guard::must_ask(existing, request, &to) {
        check_not_reserved(existing, &jid, &to)?;
        check_free(existing, &jid, &to)?;
    }
    if enforced(existing, &jid).is_some_and(|own| *own != to) {
        return Err(Refusal::not_acceptable("this room requires you to use your registered nickname").by(By::Room));
    }
    if before.seats.len() > 1 {
        capacity::check(existing, &jid, &to, &context.service)?;
    }
    if join::is_asked_for(stanza) {
        return join::decide_again(existing, stanza, before, to, request, context);
    }
    let seat = join::seat(stanza, request, context)?;
    let renamed = is_changed(stanza, &to);
    Ok(Outcome::Log(Change::Rename(Rename { seat, from: before.nick.clone(), to, renamed })))
}

/// Moves one session to another nick. The account's other sessions stay under the old nick. If the account already has sessions
/// under the new nick, the moved session shares the nick with them.
pub(crate) fn apply(room: &mut Room, rename: &Rename, entry: &Entry) -> Vec<Effect> {
    let jid = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let Some(before) = existing.occupants.get(&rename.from).cloned() else { return Vec::new() };
    let Some(former) = before.seat(&rename.seat.session.jid) else { return Vec::new() };
    // Take only the presence and the language from `rename`. The rest of the seat, such as its attachment, stays as it is.
    let seat = Seat { presence: rename.seat.presence.clone(), lang: rename.seat.lang.clone(), ..former.clone() };
    let mut effects = leave_for(&jid, existing, &before, &seat.session, &rename.to);
    let former_role = existing.occupants.get(&rename.to).map(|occupant| occupant.role);
    let after = arrive(existing, &before, rename, &seat);
    effects.push(Effect::Seat(SeatChange::taken(&after, &seat)));
    effects.extend(presences_to_resend(&jid, existing, &before, &after, &seat.session));
    let shown = Shown::of(&jid, existing, &after);
    effects.extend(presence::to_others(existing, shown.clone(), former_role));
    let codes = rename.renamed.then_some(StatusCode::NickAssigned).into_iter().collect();
    effects.extend(presence::to_itself(&shown, &seat.session, entry.presence_id(&seat.session), codes));
    effects
}

/// Removes a session from its old nick, and sends the session an unavailable presence with status 303. If the old nick is now
/// unused, the other occupants get that presence too. Otherwise they get an available presence for the nick's remaining sessions.
pub(crate) fn leave_for(
    room: &BareJid,
    existing: &mut RoomState,
    before: &Arc<Occupant>,
    session: &Session,
    to: &Nick,
) -> Vec<Effect> {
    let alone = |seat: &&Seat| seat.session.jid == session.jid;
    let moving = Arc::new(Occupant { seats: before.seats.iter().filter(alone).cloned().collect(), ..Occupant::clone(before) });
    let (codes, new_nick) = (vec![StatusCode::NickChanged], Some(to.clone()));
    let gone = Shown { codes, new_nick, role: before.role, ..Shown::leaving(room, existing, &moving) };
    let mut effects = vec![Effect::to_session(session, What::Presence(Box::new(gone.clone())))];
    existing.put(before.without(&session.jid));
    match existing.occupants.get(&before.nick) {
        Some(staying) => {
            let shown = Shown::of(room, existing, staying);
            effects.extend(presence::to_itself(&shown, session, None, Vec::new()));
            effects.extend(presence::to_others(existing, shown, Some(before.role)));
        }
        None => effects.extend(presence::to_others(existing, gone, Some(before.role))),
    }
    effects
}

/// The presences to resend to a session after it has changed its nick.
///
/// If the change made it a moderator of a semi-anonymous room, it gets all other occupants' presences, now with real JIDs
/// (§7.2.4). Otherwise it gets at most one presence: that of its old nick, if other sessions still use that nick.
fn presences_to_resend(
    room: &BareJid,
    existing: &RoomState,
    before: &Occupant,
    after: &Occupant,
    session: &Session,
) -> Option<Effect> {
    let sees_more = !existing.config.non_anonymous && after.role == Role::Moderator && before.role != Role::Moderator;
    if sees_more {
        return join::occupant_list(room, existing, &after.nick, session);
    }
    let is_listed = |old: &&Arc<Occupant>| old.nick != after.nick && existing.config.presence_broadcast.shows(old.role);
    let old = existing.occupants.get(&before.nick).filter(is_listed)?;
    Some(Effect::to_session(session, What::Presence(Box::new(Shown::of(room, existing, old)))))
}

/// Seats the session under its new nick. If that nick is unoccupied, the session keeps its old role, even one that a moderator
/// granted.
fn arrive(existing: &mut RoomState, before: &Occupant, rename: &Rename, seat: &Seat) -> Arc<Occupant> {
    let after = match existing.occupants.get(&rename.to) {
        Some(occupant) => occupant.with_seat(seat.clone()),
        None => Occupant { nick: rename.to.clone(), seats: vec![seat.clone()], ..before.clone() },
    };
    existing.derived.sessions.insert_mut(seat.session.jid.clone(), rename.to.clone());
    let after = Arc::new(after);
    existing.occupants.insert(after.clone());
    after
}
