//! Entering a room (XEP-0045 §7.2): runs the admission checks, then builds the stanzas for the newcomer and the occupants.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{BareJid, Condition, FullJid, Limit, Nick, Presence, Session, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, Entry, Join};
use crate::effect::{Audience, Effect, SeatChange, Shown, What};
use crate::features::detached_sessions::{self, News};
use crate::features::leave::Parting;
use crate::features::versions::{Follows, NamedVersions};
use crate::features::{
    avatar, capacity, create, guard, guests, history, invite_token, leave, members_only, message, nickname, occupant_avatar,
    password, presence, privilege, subject, timed,
};
use crate::occupant::{Occupant, Seat};
use crate::occupant_list::OccupantList;
use crate::refusal::{By, Refusal};
use crate::render::cleaned;
use crate::request::{Context, RoomRequest};
use crate::room::{Outcome, Room, RoomState, addressed_nick};
use crate::stanza_list::StanzaList;
use crate::status::StatusCode;

/// The size limit for an occupant's presence. It is needed because the room stores all presences and sends them to each newcomer
/// at once. A presence with a status, capabilities and a signature takes about one kilobyte.
const PRESENCE: Limit = Limit::xml_bytes("a presence in a room", 8 * 1024);

/// Decides a join by running the admission checks in order. The nick is already a valid resourcepart, but is refused here if it
/// has no visible characters.
pub(crate) fn decide(room: &Room, stanza: &Presence, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
    let asked = addressed_nick(stanza.head.to.as_ref()).map_err(|refusal| refusal.by(By::Room))?.ok_or_else(no_nick)?;
    let jid = request.session.jid.to_bare();
    nickname::check_new(room.existing.as_deref(), &jid, &asked).map_err(|refusal| refusal.by(By::Room))?;
    let seat = seat(stanza, request, context)?;
    let Some(existing) = room.existing.as_deref() else {
        guard::check_creation(request, context)?;

        let asked = request.guard.assigned_nick().cloned().unwrap_or(asked);
        return create::decide(room, stanza, seat, asked, context).map(joined);
    };
    if existing.config.bars(&jid, &context.service) {
        return Err(guests::barred().at_the_door());
    }

    let nick = nickname::admitted(existing, request, &asked);
    let is_nick_final = !guard::must_ask(existing, request, &nick);
    if is_nick_final {
        nickname::check_not_reserved(existing, &jid, &nick)?;
    }

    let authority = existing.authority(&jid, &context.service);
    // A token makes a member, and each login of a guest would leave one behind.
    let token = invite_token::given(existing, stanza, &jid, authority, context).filter(|_| !context.service.is_guest(&jid));
    // In a join that the backend is not asked about, a membership could give voice without its consent.
    let token = token.filter(|_| !(is_nick_final && request.guard.lacks_join_verdict()));
    if token.is_none() {
        // Check membership before the ban. A members-only room treats an outcast like any non-member, and the outcast learns of
        // the ban only when it tries to register (§7.10).
        members_only::check(existing, &jid, authority, &context.service)?;
        check_not_banned(existing, &jid, authority)?;
        password::check(existing, stanza, &jid, &context.service)?;
    }
    room.visible_to(&request.session, context).map_err(|refusal| refusal.by(By::Service))?;
    capacity::check(existing, &jid, &nick, &context.service)?;
    if is_nick_final {
        nickname::check_free(existing, &jid, &nick)?;
    }

    let role = match existing.occupants.get(&nick) {
        Some(occupant) => occupant.role,
        None => {
            let affiliation = if token.is_some() { Affiliation::Member } else { authority };
            let usual = timed::role_of(existing, &jid, existing.entry_role(&jid, affiliation));
            guard::joining_role(existing, request, authority).unwrap_or(usual)
        }
    };
    let renamed = nickname::is_changed(stanza, &nick);
    let replaces = detached_sessions::comes_back(existing, &request.session, &nick);
    let seat = as_before(existing, &nick, replaces.as_ref(), seat, stanza);
    let history = history::wish(stanza, existing, &jid, context);
    let assigned_voice = guard::assigned_voice(request, role);
    let is_assigned_visitor = guard::is_assigned_visitor(request);
    let is_privileged = privilege::is_needed_to_join(room, stanza, request, context, role);
    let known = NamedVersions::of(stanza);
    let join = Join {
        seat,
        nick,
        role,
        assigned_voice,
        is_assigned_visitor,
        is_privileged,
        renamed,
        replaces,
        history,
        known,
        creation: None,
    };
    Ok(match token {
        Some(token) => Outcome::Log(invite_token::admitted(existing, token, join, context)),
        None => joined(join),
    })
}

/// Whether a presence is a join: it has the MUC `<x/>` (§7.2.1), or a presence version instead (XEP-0436 §2).
pub(crate) fn is_asked_for(stanza: &Presence) -> bool {
    stanza.payloads.iter().any(|payload| payload.is("x", ns::MUC)) || Follows::of(stanza).presences
}

/// §17.3: handles a join from a session that is already in the room. The client has lost its state, so the room resends the full
/// join sequence, even if the join also changes the nick.
pub(crate) fn decide_again(
    existing: &RoomState,
    stanza: &Presence,
    occupant: &Occupant,
    nick: Nick,
    request: &RoomRequest,
    context: &Context,
) -> Result<Outcome, Refusal> {
    let role = existing.occupants.get(&nick).map_or(occupant.role, |occupant| occupant.role);
    let history = history::wish(stanza, existing, &occupant.jid, context);
    let seat = seat(stanza, request, context)?;
    let stays = nick == occupant.nick;
    let replaces = detached_sessions::comes_back(existing, &request.session, &nick).filter(|_| stays);
    let seat = as_before(existing, &nick, replaces.as_ref(), seat, stanza);
    let renamed = nickname::is_changed(stanza, &nick);
    let Occupant { assigned_voice, is_assigned_visitor, is_privileged, .. } = *occupant;
    let known = NamedVersions::of(stanza);
    Ok(joined(Join {
        seat,
        nick,
        role,
        assigned_voice,
        is_assigned_visitor,
        is_privileged,
        renamed,
        replaces,
        history,
        known,
        creation: None,
    }))
}

fn joined(join: Join) -> Outcome {
    Outcome::Log(Change::Join(join))
}

/// Builds the seat for the requesting session from its presence `stanza`. Refuses a presence that is too large.
pub(crate) fn seat(stanza: &Presence, request: &RoomRequest, context: &Context) -> Result<Seat, Refusal> {
    let presence = cleaned(&stanza.payloads);
    message::check_size(&presence, context)?;
    PRESENCE.check_len(presence.as_str().len())?;
    let presence = occupant_avatar::unmarked(&presence, stanza).unwrap_or_else(|| avatar::with_update(presence, stanza));
    let (session, lang) = (request.session.clone(), stanza.head.lang.clone());
    Ok(Seat { session, attachment: request.attachment, detached: None, presence, lang, follows: Follows::of(stanza) })
}

/// Keeps the stored presence in `seat` if the client rejoins with an unchanged presence.
///
/// [`avatar::with_update`] adds an element to each new presence. A stored presence from before feature level 4 lacks that
/// element. Replacing it would look like a presence change to the other occupants.
fn as_before(existing: &RoomState, nick: &Nick, replaces: Option<&FullJid>, seat: Seat, stanza: &Presence) -> Seat {
    match replaces.and_then(|jid| existing.occupants.get(nick)?.seat(jid)) {
        Some(former) if former.presence == cleaned(&stanza.payloads) => Seat { presence: former.presence.clone(), ..seat },
        _ => seat,
    }
}

fn no_nick() -> Refusal {
    Refusal::new(Condition::JidMalformed, "§7.2.1: a nickname is required to join: room@service/nick").by(By::Room)
}

fn check_not_banned(existing: &RoomState, jid: &BareJid, authority: Affiliation) -> Result<(), Refusal> {
    if authority != Affiliation::Outcast {
        return Ok(());
    }
    let until = timed::ban_end(existing, jid).map_or_else(String::new, |end| format!(" until {}", end.shown));
    Err(Refusal::new(Condition::Forbidden, format!("§7.2.7: you are banned from this room{until}")).at_the_door())
}

pub(crate) fn apply(room: &mut Room, join: &Join, entry: &Entry) -> Vec<Effect> {
    if let Some(creation) = join.creation.as_deref() {
        let mut created = create::open(creation, &join.seat, entry);
        created.derived.generations = room.generations.clone();
        room.existing = Some(Box::new(created));
    }
    let jid = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let codes = codes(existing, join);
    let mut effects = leave_former_nick(&jid, existing, join);
    let former = existing.occupants.get(&join.nick).cloned();
    effects.extend(former.iter().flat_map(|former| detached_sessions::give_way(&jid, existing, former, join)));
    let occupant = take_seat(existing, join);
    effects.push(Effect::Seat(SeatChange::RealJidsForAll(existing.config.non_anonymous)));
    effects.push(Effect::Seat(SeatChange::taken(&occupant, &join.seat)));

    let newcomer = &join.seat.session;
    effects.extend(occupant_list(&jid, existing, &join.nick, newcomer));
    effects.extend(absent_list(&jid, existing, &occupant, newcomer));
    let shown = Shown::of(&jid, existing, &occupant);
    let news = News::of(former.as_deref(), join, &shown);
    effects.extend(news.to_others(existing, &shown, former.as_deref()));
    effects.extend(own_presence(&shown, newcomer, entry.presence_id(newcomer), codes, news));
    effects.extend(existing.avatar().map(|hash| Effect::answer(newcomer, avatar::presence(&jid, hash))));
    effects
        .extend(history::replay(existing, &join.history, &newcomer.jid).map(|list| Effect::List { to: newcomer.clone(), list }));
    effects.push(Effect::to_session(newcomer, subject::current(&jid, existing)));
    effects
}

/// The status codes in the newcomer's own presence (§7.2.3, §10.1.1). Code 201 (room created) comes first.
fn codes(existing: &RoomState, join: &Join) -> Vec<StatusCode> {
    let created = join.creation.is_some().then_some(StatusCode::Created);
    let anonymity = existing.config.non_anonymous.then_some(StatusCode::RealJidsForAll);
    let renamed = join.renamed.then_some(StatusCode::NickAssigned);
    // Send status 170 (§7.2.12) only if the room has public logs. The archive does not count as one.
    let logging = (!existing.config.logs.is_empty()).then_some(StatusCode::Logging);
    [created, anonymity, logging, renamed].into_iter().flatten().collect()
}

/// The joining full JID may already have a seat under another nick. This frees that seat. If the seat belongs to the joining
/// session, the join is a change of nick. Otherwise it belongs to an earlier session, which leaves the room.
fn leave_former_nick(room: &BareJid, existing: &mut RoomState, join: &Join) -> Vec<Effect> {
    let session = &join.seat.session;
    let former = existing.occupant_at(&session.jid).filter(|occupant| occupant.nick != join.nick);
    let Some(occupant) = former.cloned() else { return Vec::new() };
    if occupant.seat(&session.jid).is_some_and(|seat| seat.session == *session) {
        return nickname::leave_for(room, existing, &occupant, session, &join.nick);
    }
    leave::vacate(room, existing, &occupant, std::slice::from_ref(&session.jid), Parting::default())
}

fn take_seat(existing: &mut RoomState, join: &Join) -> Arc<Occupant> {
    let jid = join.seat.session.jid.to_bare();
    let mut occupant = match (existing.occupants.get(&join.nick), &join.replaces) {
        (Some(occupant), Some(replaced)) => occupant.with_return(replaced, join.seat.clone()),
        (Some(occupant), None) => occupant.with_seat(join.seat.clone()),
        (None, _) => {
            let id = existing.occupant_id(&jid);
            Occupant {
                nick: join.nick.clone(),
                jid,
                role: join.role,
                assigned_voice: join.assigned_voice,
                is_assigned_visitor: join.is_assigned_visitor,
                is_privileged: false,
                id,
                seats: vec![join.seat.clone()],
            }
        }
    };
    occupant.is_privileged |= join.is_privileged;

    existing.derived.sessions.insert_mut(join.seat.session.jid.clone(), join.nick.clone());
    let occupant = Arc::new(occupant);
    existing.occupants.insert(occupant.clone());
    occupant
}

/// §7.2.2: sends one session the presences of all other occupants that the room shows.
pub(crate) fn occupant_list(room: &BareJid, existing: &RoomState, own: &Nick, to: &Session) -> Option<Effect> {
    OccupantList::of(room, existing, own).map(|list| Effect::List { to: to.clone(), list: StanzaList::Occupants(Box::new(list)) })
}

/// §7.2.4: sends the newcomer the presences of affiliated users who are not in the room, if the room is configured to show them.
/// Users that the newcomer may not see are left out.
fn absent_list(room: &BareJid, existing: &RoomState, occupant: &Occupant, to: &Session) -> Vec<Effect> {
    let sees_jids = existing.shows_jids_to(occupant.role);
    let is_for = |what: &What| sees_jids || presence::absent_audience(what) == Audience::Everyone;
    presence::absent_affiliates(room, existing).filter(is_for).map(|what| Effect::to_session(to, what)).collect()
}

/// Sends the newcomer its own presence. Other sessions that share the nick get it too, unless `news` is `News::Nothing`.
fn own_presence(shown: &Shown, newcomer: &Session, id: Option<CompactString>, codes: Vec<StatusCode>, news: News) -> Vec<Effect> {
    if news != News::Nothing {
        return presence::to_itself(shown, newcomer, id, codes);
    }
    vec![Effect::to_session(newcomer, What::Presence(Box::new(Shown { id, codes, ..shown.clone() })))]
}
