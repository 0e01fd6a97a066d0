//! §7.14, leaving a room, and the removal of sessions whose stanzas bounce (§11.1).

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::stanza::PARTING;
use conclave_xmpp::{BareJid, Condition, Element, Fragment, FullJid, Message, Nick, Session, Stanza, StanzaError, ns};

use crate::change::{Change, Destruction, Entry, Leave};
use crate::effect::{Audience, Effect, SeatChange, Shown, What};
use crate::features::{destroy, message, presence};
use crate::occupant::{Occupant, Seat};
use crate::render::cleaned;
use crate::request::RoomRequest;
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};
use crate::status::StatusCode;

/// Removes a session that has ended, or that has sent an unavailable presence to its occupant JID. Some clients address the
/// room's bare JID instead, which also works. Does nothing if the session is not in the room.
pub(crate) fn gone(room: &Room, request: &RoomRequest, presence: &[Element], lang: Option<&CompactString>) -> Outcome {
    // Leaving must never fail, so oversized presence content is dropped instead of refused.
    let presence = Some(cleaned(presence)).filter(|presence| presence.as_str().len() <= PARTING.max()).unwrap_or_default();
    let lang = lang.filter(|_| !presence.is_empty()).cloned();
    leave(room, Leave { session: request.session.clone(), presence, lang, failed: false })
}

/// Handles an error stanza from a session, and removes the session if it is unreachable. A message error proves that only with
/// certain error conditions. A presence error always does, because a client in a room never rejects a presence.
pub(crate) fn bounced(room: &Room, payloads: &[Element], request: &RoomRequest) -> Outcome {
    let error = payloads.iter().find(|payload| payload.is("error", ns::CLIENT));
    let condition = error.map_or(Condition::UndefinedCondition, StanzaError::condition_of);
    if !is_final(condition) && !matches!(request.what.stanza(), Some(Stanza::Presence(_))) {
        return Outcome::Nothing;
    }
    let text = error.and_then(|error| error.child("text", ns::STANZA_ERRORS));
    let told = text.map(Element::text).filter(|text| may_be_told(room, text, &request.session));
    let told = told.map(|text| format!(": {text}")).unwrap_or_default();
    let text = format!("Kicked: {}{told}", condition.as_str().replace('-', " "));
    let status = Element::new("status", ns::CLIENT).with_text(&text);
    leave(room, Leave { session: request.session.clone(), presence: Fragment::of([&status]), lang: None, failed: true })
}

/// Whether the room may show `text` to all occupants. The text comes from an error stanza of `session`, and often contains its
/// real JID. Only a non-anonymous room may reveal that JID.
fn may_be_told(room: &Room, text: &str, session: &Session) -> bool {
    let shows_jids = room.existing.as_deref().is_some_and(|existing| existing.config.non_anonymous);
    let lower = text.to_lowercase();
    let names_address =
        [session.jid.local(), Some(session.jid.domain())].into_iter().flatten().any(|part| has_word(&lower, part));
    !text.trim().is_empty() && PARTING.check(text).is_ok() && (shows_jids || !names_address)
}

/// Whether `text` contains `word` as a whole word.
fn has_word(text: &str, word: &str) -> bool {
    text.match_indices(word).any(|(at, _)| {
        let before = text[..at].chars().next_back();
        let after = text[at + word.len()..].chars().next();
        ![before, after].into_iter().flatten().any(char::is_alphanumeric)
    })
}

/// Handles an error that a session returned for a message from `nick`, and removes that session if it is unreachable.
///
/// For a groupchat message, `service-unavailable` is how another server reports that the session is gone. For a private message,
/// the same error can mean that the client refuses private messages, so the session stays.
pub(crate) fn bounced_message(room: &Room, stanza: &Message, nick: &Nick, request: &RoomRequest) -> Outcome {
    let error = stanza.payloads.iter().find(|payload| payload.is("error", ns::CLIENT));
    let refuses = error.is_some_and(|error| StanzaError::condition_of(error) == Condition::ServiceUnavailable);
    if refuses && !message::is_answered_by(room, nick, stanza) {
        return Outcome::Nothing;
    }
    bounced(room, &stanza.payloads, request)
}

fn is_final(condition: Condition) -> bool {
    use Condition::*;
    matches!(
        condition,
        Gone | ItemNotFound
            | JidMalformed
            | RecipientUnavailable
            | Redirect
            | RemoteServerNotFound
            | RemoteServerTimeout
            | ServiceUnavailable
            | InternalServerError
    )
}

fn leave(room: &Room, leave: Leave) -> Outcome {
    match room.nick_of(&leave.session) {
        Some(_) => Outcome::Log(Change::Leave(leave)),
        None => Outcome::Nothing,
    }
}

pub(crate) fn apply(room: &mut Room, leave: &Leave, entry: &Entry) -> Vec<Effect> {
    let jid = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let session = &leave.session.jid;
    let occupant = existing.occupant_at(session).cloned();
    let parting = if leave.failed { Parting::failed() } else { Parting::default() };
    let (presence, lang, id) = (leave.presence.clone(), leave.lang.clone(), entry.presence_id(&leave.session));
    let parting = Parting { presence, lang, id, never_opened: existing.awaits_configuration(entry.time), ..parting };
    occupant.map_or_else(Vec::new, |occupant| vacate(&jid, existing, &occupant, std::slice::from_ref(session), parting))
}

/// The details of the unavailable presences that are sent when sessions leave.
#[derive(Clone, Default)]
pub(crate) struct Parting {
    /// The payloads of the unavailable presence.
    pub presence: Fragment,
    /// The `xml:lang` of the unavailable presence.
    pub lang: Option<CompactString>,
    /// The `id` of the client's unavailable presence, if a single session leaves by sending one.
    pub id: Option<CompactString>,
    /// Whether the room still awaits its first configuration. Such a room is destroyed when its last occupant leaves, and that
    /// occupant is told so (§10.1.3).
    pub never_opened: bool,
    /// The status codes in the unavailable presence that the leaving sessions receive.
    pub own: Vec<StatusCode>,
    /// The status codes for the other occupants. They are used only if the occupant's last session leaves.
    pub others: Vec<StatusCode>,
}

impl Parting {
    /// The presence details for sessions that are removed as unreachable (status 333).
    pub fn failed() -> Parting {
        Parting { own: vec![StatusCode::Failure], others: vec![StatusCode::Failure], ..Parting::default() }
    }
}

/// Removes some sessions of a nick. If none remains, the occupant leaves the room. Otherwise everybody gets the occupant's
/// presence with the remaining sessions.
pub(crate) fn vacate(
    room: &BareJid,
    existing: &mut RoomState,
    occupant: &Arc<Occupant>,
    sessions: &[FullJid],
    parting: Parting,
) -> Vec<Effect> {
    let (leaving, seats): (Vec<Seat>, _) = occupant.seats.iter().cloned().partition(|seat| sessions.contains(&seat.session.jid));
    let remaining = Arc::new(Occupant { seats, ..Occupant::clone(occupant) });
    if remaining.seats.is_empty() {
        let Parting { presence, lang, id, own, others, never_opened } = parting;
        let others = Shown { presence, lang, codes: others, ..Shown::leaving(room, existing, occupant) };
        let own = Shown { id, codes: own, ..others.clone() };
        let ends = never_opened && existing.occupants.size() == 1;
        let own = if ends { destroy::shown(own, &Destruction::default()) } else { own };
        return depart_told(existing, own, others);
    }
    let mut effects: Vec<Effect> = leaving.iter().flat_map(|seat| farewell(room, existing, occupant, seat, &parting)).collect();
    for session in sessions {
        existing.derived.sessions.remove_mut(session);
    }
    existing.put(Occupant::clone(&remaining));
    effects.extend(presence::announce(existing, Shown::of(room, existing, &remaining), occupant.role));
    effects
}

/// Like [`vacate`], but addresses each leaving session directly, never by nick. Use this when an edge may no longer know which
/// sessions have the nick.
pub(crate) fn vacate_untracked(
    room: &BareJid,
    existing: &mut RoomState,
    occupant: &Arc<Occupant>,
    sessions: &[FullJid],
    parting: Parting,
) -> Vec<Effect> {
    let one_by_one = |effect: Effect| match effect {
        Effect::Send { to: Audience::Occupant(_), what } => {
            occupant.seats.iter().map(|seat| Effect::to_session(&seat.session, what.clone())).collect()
        }
        effect => vec![effect],
    };
    let all_leave = occupant.jids().all(|jid| sessions.contains(jid));
    let effects = vacate(room, existing, occupant, sessions, parting);
    if all_leave { effects.into_iter().flat_map(one_by_one).collect() } else { effects }
}

/// The effects that tell one session that it has left, and free its seat. No other session is notified.
pub(crate) fn farewell(room: &BareJid, existing: &RoomState, occupant: &Occupant, seat: &Seat, parting: &Parting) -> [Effect; 2] {
    let only = Arc::new(Occupant { seats: vec![seat.clone()], ..occupant.clone() });
    let Parting { presence, lang, id, own: codes, .. } = parting.clone();
    let own = Shown { id, presence, lang, codes, ..Shown::leaving(room, existing, &only) };
    let left = SeatChange::Left(seat.session.jid.clone());
    [Effect::to_session(&seat.session, What::Presence(Box::new(own))), Effect::Seat(left)]
}

/// Removes an occupant with all its sessions. The unavailable presence `shown` goes to those sessions first, then to the other
/// occupants.
pub(crate) fn depart(existing: &mut RoomState, shown: Shown) -> Vec<Effect> {
    depart_told(existing, shown.clone(), shown)
}

/// Removes an occupant with all its sessions. Those sessions get the unavailable presence `own`; other occupants get `shown`.
fn depart_told(existing: &mut RoomState, own: Shown, shown: Shown) -> Vec<Effect> {
    let occupant = shown.occupant.clone();
    let role: Role = occupant.role;
    existing.remove(&occupant);
    let own = What::Presence(Box::new(own));
    let mut effects = vec![Effect::Send { to: Audience::Occupant(occupant.nick.clone()), what: own }];
    effects.extend(occupant.jids().map(|jid| Effect::Seat(SeatChange::Left(jid.clone()))));
    effects.extend(presence::to_others(existing, shown, Some(role)));
    effects
}
