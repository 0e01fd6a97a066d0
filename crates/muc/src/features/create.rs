//! Creating a room (XEP-0045 §10.1): an account that joins a nonexistent room creates it and becomes its owner. The room is
//! locked until the owner configures it or the lock times out.

use std::sync::Arc;

use conclave_xmpp::{
    BareJid, Condition, DataForm, Element, ErrorKind, Limit, Nick, Presence, Timestamp, is_dot_segment, keyed_hash, ns,
};

use crate::affiliation::{Affiliate, Affiliation};
use crate::change::{Change, Creation, Entry, HistoryWish, Join, Moderation, WholeRoom};
use crate::config::{RoomConfig, fully_named};
use crate::effect::Effect;
use crate::features::versions::NamedVersions;
use crate::features::{admin, nickname, password};
use crate::occupant::Seat;
use crate::refusal::{By, Refusal};
use crate::request::{Context, RoomRequest};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};

pub(crate) fn decide(room: &Room, stanza: &Presence, seat: Seat, asked: Nick, context: &Context) -> Result<Join, Refusal> {
    let service = &context.service;
    let creator = seat.session.jid.to_bare();
    if service.is_guest(&creator) {
        return Err(Refusal::not_allowed("§10.1.1: a guest may not create rooms").by(By::Service));
    }
    if service.creation_restricted && !service.admins.contains(&creator) {
        return Err(Refusal::not_allowed("§10.1.1: only service admins may create rooms").by(By::Service));
    }
    if service.is_stranger(&creator) && !service.foreigners_create && !service.admins.contains(&creator) {
        let text = format!("§10.1.1: only accounts of {} may create rooms", service.domains.accounts);
        return Err(Refusal::new(Condition::NotAllowed, text).by(By::Service));
    }
    if room.jid().has_drill_name() {
        return Err(Refusal::not_allowed("this name is reserved for drills; choose another one").by(By::Service));
    }
    check_name(room)?;
    check_not_full(context)?;
    // If the creator enters with a password, the room has this password from the start.
    let secret = password::given(stanza).filter(|secret| !secret.is_empty());
    let limit = Limit::chars("a password", password::SECRET_CHARS_MAX);
    limit.check(secret.as_deref().unwrap_or_default()).map_err(|long| Refusal::from(long).by(By::Service))?;
    let mut config = RoomConfig { secret, ..first_config(room, &creator, context) };
    if config.lang.is_empty() {
        config.lang = stanza.head.lang.as_deref().unwrap_or_default().to_owned();
    }
    let occupant_key = occupant_key(room, context);
    let locked_until = Some(context.now.plus(service.lock_milliseconds));
    let nick = asked.as_read();
    let renamed = nickname::is_changed(stanza, &nick);
    let creation = Some(Box::new(Creation { config, occupant_key, locked_until, notes_time: true, notes_creator: true }));
    let (history, known) = (HistoryWish::default(), NamedVersions::default());
    Ok(Join {
        seat,
        nick,
        role: Role::Moderator,
        assigned_voice: None,
        is_assigned_visitor: false,
        is_privileged: false,
        renamed,
        replaces: None,
        history,
        known,
        creation,
    })
}

/// The initial configuration of a new room: normally the service's defaults.
///
/// A room that inherits a destroyed room's archive ignores those defaults, which could hide archived messages or reveal their
/// senders' real JIDs. It is members-only, to keep the archive private. It is also persistent, so that the archive is not wiped
/// when the creator leaves.
fn first_config(room: &Room, creator: &BareJid, context: &Context) -> RoomConfig {
    let service = &context.service;
    match room.kept_archive(context) {
        Some(_) => RoomConfig {
            persistent: true,
            members_only: true,
            keeps_archive: true,
            ..RoomConfig::default().within_limits(service)
        },
        None => RoomConfig::at_creation(service, creator),
    }
}

fn check_name(room: &Room) -> Result<(), Refusal> {
    if room.jid().local().is_some_and(is_dot_segment) {
        return Err(Refusal::not_acceptable("the name of a room cannot be one or two dots; choose another one").by(By::Service));
    }
    Ok(())
}

fn check_not_full(context: &Context) -> Result<(), Refusal> {
    if context.rooms_full {
        let text = "the service has reached its maximum number of rooms (`rooms_max`); try again later";
        return Err(Refusal::new(Condition::ResourceConstraint, text).kind(ErrorKind::Wait).by(By::Service));
    }
    Ok(())
}

fn occupant_key(room: &Room, context: &Context) -> [u8; 32] {
    let new = || keyed_hash(&context.service.secret, &format!("{} {}", room.jid(), context.now.0));
    room.kept_archive(context).map_or_else(new, |kept| kept.occupant_key)
}

/// Decides the service's own request to create a room. One log entry holds the whole room, with its configuration and
/// affiliations. The affiliations are validated against a temporary, empty room.
pub(crate) fn decide_whole(room: &Room, asked: &Element, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
    if !room.is_absent() {
        return Err(Refusal::conflict("the room already exists"));
    }
    check_name(room)?;
    check_not_full(context)?;
    let service = &context.service;
    let form = asked.child("x", ns::DATA).ok_or_else(|| Refusal::bad_request("the form is missing"))?;
    let form = fully_named(DataForm::submitted(form, ns::MUC_ROOMCONFIG)?, service)?;
    let config =
        RoomConfig { persistent: true, ..first_config(room, &request.session.jid.to_bare(), context) }.with(&form, service)?;
    if !config.persistent {
        return Err(Refusal::not_acceptable("a room that is created without occupants must be persistent"));
    }
    let occupant_key = occupant_key(room, context);
    let mut draft = room.clone();
    draft.existing = Some(Box::new(empty(&config, occupant_key)));
    let items: Vec<&Element> = asked.children().filter(|child| child.is("item", ns::MUC_ADMIN)).collect();
    let Some(existing) = draft.existing.as_deref() else { return Ok(Outcome::Nothing) };
    let asker = admin::asker(&draft, existing, request, service);
    let items = admin::decide_items(&draft, &asker, &items)?.items;
    let is_imported = asked.name() == "begin-import";
    Ok(Outcome::Log(Change::Create(Box::new(WholeRoom { config, occupant_key, items, notes_time: true, is_imported }))))
}

/// Creates a room with its configuration and affiliations. Returns no effects, because the room has no occupants to notify.
pub(crate) fn apply_whole(room: &mut Room, whole: &WholeRoom, entry: &Entry) -> Vec<Effect> {
    let created = whole.notes_time.then_some(entry.time);
    let imported = whole.is_imported.then(Default::default);
    room.existing = Some(Box::new(RoomState { created, imported, ..empty(&whole.config, whole.occupant_key) }));
    admin::apply(room, &Moderation { actor: None, items: whole.items.clone(), is_noted: false });
    Vec::new()
}

/// An unlocked room with this configuration and no other state.
fn empty(config: &RoomConfig, occupant_key: [u8; 32]) -> RoomState {
    RoomState { config: Arc::new(config.clone()), occupant_key, ..RoomState::default() }
}

/// Builds the state of a newly created room: it is locked, and its creator is the only owner.
pub(crate) fn open(creation: &Creation, seat: &Seat, entry: &Entry) -> RoomState {
    let owner = Affiliate::plain(Affiliation::Owner);
    let mut existing = RoomState {
        locked: Some(entry.time),
        locked_until: creation.locked_until,
        created: creation.notes_time.then_some(entry.time),
        creator: creation.notes_creator.then(|| seat.session.jid.to_bare()),
        ..empty(&creation.config, creation.occupant_key)
    };
    existing.set_affiliate(&seat.session.jid.to_bare(), owner);
    existing
}

/// Clears `locked` in a public room once the creation lock has expired. The room directory has no clock, so it lists the room
/// only after `locked` is cleared.
///
/// This does not affect the replay of entries from before feature level 6. A locked room could not be public then.
pub(crate) fn list_if_open(existing: &mut RoomState, now: Timestamp) {
    if existing.config.public && !existing.is_locked_at(now) {
        existing.locked = None;
    }
}
