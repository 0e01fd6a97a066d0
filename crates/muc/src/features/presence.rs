//! XEP-0045 §7.7: changes of an occupant's presence. Also decides which presences each occupant may see (§7.2.2-7.2.4).

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{BareJid, Field, FieldKind, Fragment, Nick, Presence, Session};

use crate::affiliation::Affiliation;
use crate::change::{Change, Entry};
use crate::config::{ConfigField, PresenceBroadcast, unknown_choice};
use crate::effect::{Audience, Effect, Shown, What};
use crate::features::{hats, join, nickname};
use crate::occupant::{Occupant, Seat};
use crate::refusal::Refusal;
use crate::request::{Context, RoomRequest};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState, addressed_nick};
use crate::status::StatusCode;
use crate::steps::counted;

pub(crate) const WHOIS: ConfigField = ConfigField {
    var: "muc#roomconfig_whois",
    needs: None,
    show: |var, config| {
        let value = if config.non_anonymous { "anyone" } else { "moderators" };
        let field = Field::new(FieldKind::ListSingle, var, value).label("Who may see real JIDs");
        field.option("Moderators", "moderators").option("Anyone", "anyone")
    },
    set: |config, field, _| {
        config.non_anonymous = match field.value()? {
            "anyone" => true,
            "moderators" => false,
            _ => return Err(unknown_choice(field, "moderators, anyone")),
        };
        Ok(())
    },
};

pub(crate) const BROADCAST: ConfigField = ConfigField {
    var: "muc#roomconfig_presencebroadcast",
    needs: None,
    show: |var, config| {
        let shown = [Role::Moderator, Role::Participant, Role::Visitor, Role::None];
        let values = shown.into_iter().filter(|role| config.presence_broadcast.shows(*role)).map(|role| role.as_str().to_owned());
        let field = Field::multi(FieldKind::ListMulti, var, values).label("Whose presence is shown");
        let field = field.option("Moderators", "moderator").option("Participants", "participant").option("Visitors", "visitor");
        field.option("Members who are not in the room", "none")
    },
    set: |config, field, _| {
        let mut broadcast = PresenceBroadcast { moderator: false, participant: false, visitor: false, none: false };
        for value in &field.values {
            match value.as_str() {
                "moderator" => broadcast.moderator = true,
                "participant" => broadcast.participant = true,
                "visitor" => broadcast.visitor = true,
                "none" => broadcast.none = true,
                _ => return Err(unknown_choice(field, "moderator, participant, visitor, none")),
            }
        }
        config.presence_broadcast = broadcast;
        Ok(())
    },
};

/// Decides an occupant's available presence, which is a rejoin, a change of nick, or a change of presence.
pub(crate) fn decide(room: &Room, stanza: &Presence, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
    let (existing, occupant) = room.must_be_occupant(&request.session)?;
    let nick: Nick = match addressed_nick(stanza.head.to.as_ref())? {
        // This presence is a rejoin. As on the first join, the room may enforce the occupant's reserved nick.
        Some(nick) if join::is_asked_for(stanza) => nickname::admitted(existing, request, &nick),
        Some(nick) => nickname::as_read(existing, &occupant.jid, request.guard.assigned_nick().unwrap_or(&nick)),
        None => occupant.nick.clone(),
    };
    if nick != occupant.nick {
        return nickname::decide(existing, stanza, occupant, nick, request, context);
    }
    if join::is_asked_for(stanza) {
        return join::decide_again(existing, stanza, occupant, nick, request, context);
    }
    Ok(Outcome::Log(Change::Presence(join::seat(stanza, request, context)?)))
}

pub(crate) fn apply(room: &mut Room, seat: &Seat, entry: &Entry) -> Vec<Effect> {
    let jid = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let Some(occupant) = existing.occupant_at(&seat.session.jid).cloned() else { return Vec::new() };
    // Update only the presence. The seat keeps its attachment, and stays detached if it was.
    let Some(former) = occupant.seat(&seat.session.jid) else { return Vec::new() };
    let (presence, lang) = (seat.presence.clone(), seat.lang.clone());
    let occupant = Arc::new(occupant.with_seat(Seat { presence, lang, ..former.clone() }));
    existing.occupants.insert(occupant.clone());
    let shown = Shown::of(&jid, existing, &occupant);
    let mut effects = to_itself(&shown, &seat.session, entry.presence_id(&seat.session), Vec::new());
    effects.extend(to_others(existing, shown, Some(occupant.role)));
    effects
}

impl Shown {
    /// The current presence of an occupant that is in the room.
    pub(crate) fn of(room: &BareJid, existing: &RoomState, occupant: &Arc<Occupant>) -> Shown {
        Shown::with(room, occupant, existing.affiliation(&occupant.jid), hats::worn(&existing.hats, &occupant.jid))
    }

    pub(crate) fn with(room: &BareJid, occupant: &Arc<Occupant>, affiliation: Affiliation, hats: Option<Fragment>) -> Shown {
        let (presence, lang) = occupant.shown_presence();
        Shown {
            room: room.clone(),
            occupant: occupant.clone(),
            id: None,
            presence,
            lang,
            unavailable: false,
            affiliation,
            role: occupant.role,
            codes: Vec::new(),
            actor: None,
            reason: None,
            hats,
            new_nick: None,
            destroyed: None,
        }
    }

    /// The unavailable presence of a leaving occupant, without the content of its last presence.
    pub(crate) fn leaving(room: &BareJid, existing: &RoomState, occupant: &Arc<Occupant>) -> Shown {
        Shown::of(room, existing, occupant).withdrawn()
    }

    /// Turns this presence into an unavailable one without content.
    fn withdrawn(self) -> Shown {
        Shown { unavailable: true, role: Role::None, presence: Fragment::default(), lang: None, hats: None, ..self }
    }
}

/// Sends the presence to all of the occupant's own sessions. Only the requesting session, `asker`, gets `id` and `codes`.
pub(crate) fn to_itself(shown: &Shown, asker: &Session, id: Option<CompactString>, codes: Vec<StatusCode>) -> Vec<Effect> {
    let answer = Shown { id, codes, ..shown.clone() };
    let copy = |seat: &Seat| {
        let shown = if seat.session == *asker { &answer } else { shown };
        Effect::to_session(&seat.session, What::Presence(Box::new(shown.clone())))
    };
    shown.occupant.seats.iter().map(copy).collect()
}

/// Sends the presence to the occupant itself first, then to the others.
pub(crate) fn announce(existing: &RoomState, shown: Shown, former_role: Role) -> Vec<Effect> {
    let own = What::Presence(Box::new(shown.clone()));
    let mut effects = vec![Effect::Send { to: Audience::Occupant(shown.occupant.nick.clone()), what: own }];
    effects.extend(to_others(existing, shown, Some(former_role)));
    effects
}

/// Sends an occupant's presence to the other occupants, unless the room hides that occupant's role. If `former_role` was visible
/// and the new role is hidden, sends an unavailable presence instead.
pub(crate) fn to_others(existing: &RoomState, shown: Shown, former_role: Option<Role>) -> Option<Effect> {
    let broadcast = &existing.config.presence_broadcast;
    let was_shown = former_role.is_some_and(|role| broadcast.shows(role));
    let shown = if shown.unavailable {
        was_shown.then_some(shown)
    } else if broadcast.shows(shown.role) {
        Some(shown)
    } else {
        was_shown.then(|| shown.withdrawn())
    }?;
    Some(Effect::Send { to: Audience::Others(shown.occupant.nick.clone()), what: What::Presence(Box::new(shown)) })
}

/// Like `to_others`, but sends the presence only to occupants who may see real JIDs.
pub(crate) fn to_other_real_jid_viewers(existing: &RoomState, shown: &Shown) -> Vec<Effect> {
    if existing.config.non_anonymous || !existing.config.presence_broadcast.shows(shown.role) {
        return to_others(existing, shown.clone(), None).into_iter().collect();
    }
    let sees = |viewer: &&Arc<Occupant>| viewer.nick != shown.occupant.nick;
    let to = |viewer: &Arc<Occupant>| Effect::Send {
        to: Audience::Occupant(viewer.nick.clone()),
        what: What::Presence(Box::new(shown.clone())),
    };
    existing.occupants.with_role(Role::Moderator).filter(sees).map(to).collect()
}

/// The presences of affiliated users who are not in the room. Empty unless the room is configured to show them.
///
/// A user without a reserved nick appears under its real JID. Only some occupants may receive such a presence.
pub(crate) fn absent_affiliates<'a>(room: &'a BareJid, existing: &'a RoomState) -> impl Iterator<Item = What> + 'a {
    let shown = existing.config.presence_broadcast.none.then(|| counted(existing.affiliates.iter()));
    shown
        .into_iter()
        .flatten()
        .filter(|(jid, affiliate)| {
            affiliate.affiliation > Affiliation::None && existing.occupants.of_account(jid).next().is_none()
        })
        // A domain may have an affiliation, but it cannot join, so it has no presence.
        .filter(|(jid, _)| jid.local().is_some())
        .map(|(jid, affiliate)| absent(room, existing, jid, affiliate.affiliation, affiliate.nick.clone()))
}

/// The unavailable presence of an account that is not in the room.
pub(crate) fn absent(room: &BareJid, existing: &RoomState, jid: &BareJid, affiliation: Affiliation, nick: Option<Nick>) -> What {
    What::Absent { room: room.clone(), jid: jid.clone(), id: existing.occupant_id(jid), affiliation, nick }
}

/// §10.2: the presences to send after the presence broadcast setting changes. Newly visible occupants appear to join, and newly
/// hidden ones appear to leave.
pub(crate) fn rebroadcast(room: &BareJid, existing: &RoomState, old: &PresenceBroadcast) -> Vec<Effect> {
    let new = &existing.config.presence_broadcast;
    let changed = |occupant: &&Arc<Occupant>| old.shows(occupant.role) != new.shows(occupant.role);
    let occupants = existing.occupants.values().filter(changed).map(|occupant| {
        let shown =
            if new.shows(occupant.role) { Shown::of(room, existing, occupant) } else { Shown::leaving(room, existing, occupant) };
        Effect::Send { to: Audience::Others(occupant.nick.clone()), what: What::Presence(Box::new(shown)) }
    });
    let absent = absent_affiliates(room, existing)
        .filter(|_| new.none && !old.none)
        .map(|what| Effect::Send { to: absent_audience(&what), what });
    occupants.chain(absent).collect()
}

/// Sends the list of occupants to all who have seen it without real JIDs. A client needs those to decrypt the next line.
pub(crate) fn with_real_jids(room: &BareJid, existing: &RoomState) -> Vec<Effect> {
    let mut effects = Vec::new();
    for occupant in existing.occupants.values().filter(|occupant| occupant.role != Role::Moderator) {
        effects.extend(occupant.seats.iter().flat_map(|seat| join::occupant_list(room, existing, &occupant.nick, &seat.session)));
    }
    effects
}

/// The audience for the presence of an affiliated user who is not in the room (§7.2.4). Without a reserved nick, the presence
/// shows the user's real JID. It then goes only to occupants who may see real JIDs.
pub(crate) fn absent_audience(what: &What) -> Audience {
    match what {
        What::Absent { nick: None, .. } => Audience::RealJidViewers,
        _ => Audience::Everyone,
    }
}
