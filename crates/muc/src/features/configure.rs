//! Room configuration (XEP-0045 §10.1.2-10.2, `muc#owner`): an owner requests the form, and then submits or cancels it.

use std::sync::Arc;

use conclave_xmpp::{BareJid, DataForm, Element, Feature, Field, FieldKind, FormError, FormKind, IqKind, Nick, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, Configuration, Destruction, Entry, Moderation};
use crate::config::{ConfigField, PresenceBroadcast, RoomConfig, fully_named, show_boolean, text_of};
use crate::effect::{Audience, Effect, SeatChange, What};
use crate::features::{
    admin, audit, destroy, guard, guests, history, members_only, presence, rank_lists, role_change, room_tombstone,
};
use crate::planted::{self, Bug};
use crate::refusal::Refusal;
use crate::request::{Context, RoomIq, Service};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};
use crate::status::StatusCode;

/// The maximum length of a room's name. It is short because the name appears in room listings.
const NAME_CHARS_MAX: usize = 100;
const DESCRIPTION_CHARS_MAX: usize = 2000;
/// The maximum length of a room's language tag. RFC 5646 §4.4.1 requires support for at least 35 characters.
const LANG_CHARS_MAX: usize = 64;

const PERSISTENT_VAR: &str = "muc#roomconfig_persistentroom";
const PUBLIC_VAR: &str = "muc#roomconfig_publicroom";

pub(crate) const NAME: ConfigField = ConfigField {
    var: "muc#roomconfig_roomname",
    needs: None,
    show: |var, config| Field::new(FieldKind::TextSingle, var, &config.name).label("Name"),
    set: |config, field, _| {
        config.name = text_of(field, NAME_CHARS_MAX)?;
        if config.name.chars().any(char::is_control) {
            return Err(FormError::forbidden(&field.var, "must be a single line"));
        }
        Ok(())
    },
};

pub(crate) const DESCRIPTION: ConfigField = ConfigField {
    var: "muc#roomconfig_roomdesc",
    needs: None,
    show: |var, config| Field::new(FieldKind::TextSingle, var, &config.description).label("Description"),
    set: |config, field, _| {
        config.description = text_of(field, DESCRIPTION_CHARS_MAX)?;
        Ok(())
    },
};

pub(crate) const LANG: ConfigField = ConfigField {
    var: "muc#roomconfig_lang",
    needs: None,
    show: |var, config| Field::new(FieldKind::TextSingle, var, &config.lang).label("Language (a tag such as en or de-AT)"),
    set: |config, field, _| {
        config.lang = text_of(field, LANG_CHARS_MAX)?;
        Ok(())
    },
};

pub(crate) const PERSISTENT: ConfigField = ConfigField {
    var: PERSISTENT_VAR,
    needs: None,
    show: |var, config| show_boolean(var, "Persistent room (stays when the last occupant leaves)", config.persistent),
    set: |config, field, _| {
        config.persistent = field.boolean()?;
        Ok(())
    },
};

pub(crate) const PUBLIC: ConfigField = ConfigField {
    var: PUBLIC_VAR,
    needs: None,
    show: |var, config| show_boolean(var, "List the room publicly", config.public),
    set: |config, field, _| {
        config.public = field.boolean()?;
        Ok(())
    },
};

pub(crate) const MODERATED: ConfigField = ConfigField {
    var: "muc#roomconfig_moderatedroom",
    needs: None,
    show: |var, config| show_boolean(var, "New occupants need voice to speak", config.moderated),
    set: |config, field, _| {
        config.moderated = field.boolean()?;
        Ok(())
    },
};

pub(crate) const ARCHIVING: ConfigField = ConfigField {
    var: "muc#roomconfig_enablearchiving",
    needs: None,
    show: |var, config| show_boolean(var, "Archive messages", config.archiving),
    set: |config, field, _| {
        config.archiving = field.boolean()?;
        Ok(())
    },
};

/// The form field for public logging. The service has no public logs, so it refuses `true` rather than mislead the client.
pub(crate) const LOGGING: ConfigField = ConfigField {
    var: "muc#roomconfig_enablelogging",
    needs: None,
    show: |var, _| show_boolean(var, "Log messages publicly", false),
    set: |_, field, _| match field.boolean()? {
        false => Ok(()),
        true => Err(FormError::forbidden(&field.var, "must be 0: this service keeps no public logs")),
    },
};

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { room, existing, payload: query, request, context, .. } = *iq;
    if iq.asker().authority != Affiliation::Owner {
        return Err(Refusal::forbidden("§10: only owners may configure or destroy the room"));
    }
    if let Some(element) = query.child("destroy", ns::MUC_OWNER).filter(|_| iq.stanza.kind == IqKind::Set) {
        return destroy::decide(iq.room, existing, element, context);
    }
    if iq.stanza.kind == IqKind::Get {
        let mut form = existing.config.form(&context.service);
        if !room.is_asked_by_its_service(request) {
            // Only clients get the form fields that list affiliated users. Operators manage affiliations with separate commands.
            form.fields.extend(rank_lists::fields(existing));
        }
        return Ok(iq.result(Some(&Element::new("query", ns::MUC_OWNER).with_child(form.to_element()))));
    }
    let x = query.child("x", ns::DATA).ok_or_else(|| Refusal::bad_request("§10.2: the form is missing"))?;
    let mut form = DataForm::submitted(x, ns::MUC_ROOMCONFIG)?;
    if room.is_asked_by_its_service(request) {
        form = fully_named(form, &context.service)?;
    }
    if form.kind == FormKind::Cancel {
        return Ok(cancelled(iq));
    }
    let config = existing.config.with(&form, &context.service)?;
    check_kind(&existing.config, &config, &request.session.jid.to_bare(), &context.service)?;
    super::join_requests::check_waiting(existing, &config)?;
    let ranks = rank_lists::decide(iq, &form)?;
    Ok(Outcome::Log(Change::Configure(with_consequences(room, config, ranks, context))))
}

/// Builds the log change for a new configuration, including its consequences for occupants. Affiliations are updated first. If
/// the room becomes members-only, a newly appointed admin is therefore not removed.
fn with_consequences(room: &Room, config: RoomConfig, ranks: Option<Moderation>, context: &Context) -> Configuration {
    let mut room = room.clone();
    ranks.iter().for_each(|ranks| drop(admin::apply(&mut room, ranks)));
    let existing = room.existing.as_deref();
    let excluded = existing.into_iter().flat_map(|existing| members_only::excluded(existing, &config, &context.service));
    let removed: Vec<Nick> = excluded.collect();
    let roles = existing.into_iter().flat_map(|existing| voices(existing, &config).chain(guests::roles(existing, &config)));
    let roles = roles.filter(|(nick, _)| !removed.contains(nick)).collect();

    let shows_jids = config.non_anonymous && existing.is_some_and(|existing| !existing.config.non_anonymous);
    let resends_presences = shows_jids && context.service.has(Feature::ResentPresences);
    Configuration { config: Box::new(config), removed, roles, ranks, resends_presences }
}

/// Checks that `owner` may make the room persistent or public; the service can restrict each to its admins. A room that is
/// already persistent or public may stay so.
fn check_kind(old: &RoomConfig, new: &RoomConfig, owner: &BareJid, service: &Service) -> Result<(), FormError> {
    let is_admin = || service.admins.contains(owner);
    if service.persistence_restricted && new.persistent && !old.persistent && !is_admin() {
        return Err(FormError::forbidden(PERSISTENT_VAR, "must be 0: only service admins may make a room persistent"));
    }
    if service.publicity_restricted && new.public && !old.public && !is_admin() {
        return Err(FormError::forbidden(PUBLIC_VAR, "must be 0: only service admins may list a room publicly"));
    }
    Ok(())
}

/// Returns role changes that give the visitors voice, if `config` makes the room unmoderated. In such a room, nobody would think
/// of granting voice by hand. Muted visitors and the backend's visitors stay visitors.
fn voices(existing: &RoomState, config: &RoomConfig) -> impl Iterator<Item = (Nick, Role)> {
    let opens = existing.config.moderated && !config.moderated;
    let silent = existing.occupants.values().filter(move |occupant| opens && occupant.role == Role::Visitor);
    let silent = silent.filter(|occupant| !existing.muted.contains_key(&occupant.jid));
    let silent = silent.filter(|occupant| config.guest_role(&occupant.jid) != Some(Role::Visitor));
    let silent = silent.filter(|occupant| !guard::withholds_voice(occupant) || planted::is(Bug::VisitorGainsVoice));
    silent.map(|occupant| (occupant.nick.clone(), Role::Participant))
}

/// §10.1.3: handles a cancelled configuration form. Destroys the room if it is still locked and the sender is an owner. Being a
/// service admin is not enough. An unlocked room stays, because it may have other occupants.
fn cancelled(iq: &RoomIq) -> Outcome {
    let RoomIq { existing, request, context, .. } = *iq;
    let is_its_own = existing.affiliation(&request.session.jid.to_bare()) == Affiliation::Owner;
    if is_its_own && existing.is_locked(context) {
        // This new room may have inherited the archive of a destroyed room with the same JID. If so, leave a room tombstone,
        // which passes the archive on to the next room with this JID.
        let keeps_archive = existing.config.keeps_archive && existing.archive.is_some();
        let tombstone_until = room_tombstone::until(iq.room.jid(), existing, context).filter(|_| keeps_archive);
        Outcome::Log(Change::Destroy(Destruction { tombstone_until, ..Destruction::default() }))
    } else {
        iq.result(None)
    }
}

/// Applies a new configuration. The effects come in this order: affiliation changes, removals of occupants, changes in occupants'
/// visibility, role changes, the owner's IQ result, status codes for everybody, presences with real JIDs.
pub(crate) fn apply(room: &mut Room, configuration: &Configuration, entry: &Entry) -> Vec<Effect> {
    let config = configuration.config.as_ref();
    let jid = room.jid().clone();
    let result = room.result(entry);
    let mut effects: Vec<Effect> = configuration.ranks.iter().flat_map(|ranks| audit::apply(room, ranks, entry)).collect();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let old = std::mem::replace(&mut existing.config, Arc::new(config.clone()));
    existing.locked = None;
    history::trim(existing);

    effects.extend(members_only::remove(&jid, existing, &configuration.removed));
    if config.non_anonymous != old.non_anonymous {
        effects.push(Effect::Seat(SeatChange::RealJidsForAll(config.non_anonymous)));
    }
    effects.extend(presence::rebroadcast(&jid, existing, &old.presence_broadcast));
    for (nick, role) in &configuration.roles {
        effects.extend(role_change::apply(&jid, existing, (nick, *role, StatusCode::MembersOnly), &None, None));
    }
    effects.extend(result);
    let codes = codes(&old, config);
    if !codes.is_empty() {
        effects.push(Effect::Send { to: Audience::Everyone, what: What::Codes { room: jid.clone(), codes } });
    }
    if configuration.resends_presences {
        effects.extend(presence::with_real_jids(&jid, existing));
    }
    room.end_if_empty();
    effects
}

/// §10.2.1: the status codes that announce a change of configuration. 104 covers changes that have no code of their own.
///
/// 102 and 103 (unavailable members are now shown, or hidden) are never sent together with 104. Other servers do the same, and
/// test scripts expect it.
fn codes(old: &RoomConfig, new: &RoomConfig) -> Vec<StatusCode> {
    let switched = |(was_on, is_on): (bool, bool), on, off| (was_on != is_on).then_some(if is_on { on } else { off });
    let anonymity = switched((old.non_anonymous, new.non_anonymous), StatusCode::NonAnonymous, StatusCode::SemiAnonymous);
    // Status 170 (logging on) and 171 (logging off) cover both public logs and the archive. Disabling the archive must not send
    // 171 while public logs continue.
    let published = (!old.logs.is_empty(), !new.logs.is_empty());
    let tells_of_archive = published == (false, false) || (!published.1 && !old.archiving && new.archiving);
    let logged = if tells_of_archive { (old.archiving, new.archiving) } else { published };
    let logging = switched(logged, StatusCode::Logging, StatusCode::NoLogging);
    let absent =
        switched((old.presence_broadcast.none, new.presence_broadcast.none), StatusCode::AbsentShown, StatusCode::AbsentHidden);
    let with_codes = RoomConfig {
        non_anonymous: new.non_anonymous,
        archiving: if tells_of_archive { new.archiving } else { old.archiving },
        logs: if logging.is_some() { new.logs.clone() } else { old.logs.clone() },
        presence_broadcast: PresenceBroadcast { none: new.presence_broadcast.none, ..old.presence_broadcast },
        ..old.clone()
    };
    let others = if with_codes == *new { absent } else { Some(StatusCode::Configured) };
    others.into_iter().chain(logging).chain(anonymity).collect()
}
