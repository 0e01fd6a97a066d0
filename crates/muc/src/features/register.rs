//! Registering with a room (XEP-0045 §7.10): an account that has an affiliation reserves a nick. Any other asks to join, if
//! the room takes requests.

use conclave_xmpp::{BareJid, DataForm, Element, Field, FieldKind, FormError, FormKind, IqKind, Nick, ns};

use crate::affiliation::{Affiliate, Affiliation};
use crate::change::{Change, Moderation};
use crate::config::{ConfigField, show_boolean};
use crate::effect::{Effect, Shown};
use crate::features::{admin, affiliation_change, domain_members, join_requests, nickname, offline_copies, presence};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::{Outcome, Room, RoomState};

pub(super) const NICK_VAR: &str = "muc#register_roomnick";

pub(crate) const ENFORCE: ConfigField = ConfigField {
    var: "muc#roomconfig_reservednick",
    needs: None,
    show: |var, config| show_boolean(var, "Users must use their registered nickname", config.enforce_nick),
    set: |config, field, _| {
        config.enforce_nick = field.boolean()?;
        Ok(())
    },
};

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { existing, payload: query, request, .. } = *iq;
    let jid = existing.as_listed(&request.session.jid.to_bare());
    match existing.affiliation(&jid) {
        Affiliation::Outcast => return Err(Refusal::forbidden("§7.10: you are banned from this room")),
        Affiliation::None if existing.config.takes_requests => return join_requests::asking::decide(iq, jid),
        Affiliation::None => return Err(Refusal::registration_required("§7.10: only affiliated users may register here")),
        _ => {}
    }
    if iq.stanza.kind == IqKind::Get {
        return Ok(iq.result(Some(&form(iq, &jid))));
    }
    if query.child("remove", ns::REGISTER).is_some() {
        return Ok(Outcome::Log(removal(iq, jid)));
    }
    let Some(submitted) = submitted_form(query)? else { return Ok(iq.result(None)) };
    let nick = request.guard.assigned_nick().cloned().unwrap_or(nick_in(&submitted)?);
    let wants_copies = offline_copies::wish_after(iq, &jid, &submitted)?;

    if nickname::own_reserved(existing, &jid) == Some(&nick) {
        return Ok(offline_copies::change_wish(existing, &jid, wants_copies).map_or_else(|| iq.result(None), Outcome::Log));
    }
    nickname::check_new(Some(existing), &jid, &nick)?;
    if !request.guard.lacks_join_verdict() {
        check_available(existing, &jid, &nick)?;
    }
    // The account may have its membership only through its domain. Registering then adds an affiliation, which counts against the
    // room's limit.
    if !existing.affiliates.contains_key(&jid) {
        admin::check_places(existing, 1)?;
    }
    let affiliation = existing.affiliation(&jid);
    let is_of_domain = domain_members::is_marked(existing, &jid);
    Ok(Outcome::Log(Change::Register { jid, nick, affiliation, is_of_domain, wants_copies }))
}

/// The change that unregisters an account. A member loses its affiliation. Admins and owners keep theirs, and only give up the
/// nick.
fn removal(iq: &RoomIq, jid: BareJid) -> Change {
    let RoomIq { existing, context, .. } = *iq;
    if existing.affiliation(&jid) >= Affiliation::Admin {
        return Change::Unregister { jid };
    }
    let item = affiliation_change::with_consequences(existing, &context.service, jid, Affiliation::None, None, None);
    Change::Moderate(Moderation { actor: None, items: vec![item], is_noted: false })
}

/// An app reads its wish for copies from the form, so a registered account gets one too if the room offers them.
fn form(iq: &RoomIq, jid: &BareJid) -> Element {
    let mut query = Element::new("query", ns::REGISTER);
    let nick = nickname::own_reserved(iq.existing, jid).map(Nick::as_str);
    if let Some(nick) = nick {
        query.push(Element::new("registered", ns::REGISTER));
        query.push(Element::new("username", ns::REGISTER).with_text(nick));
    }

    let wish = offline_copies::field(iq, jid);
    if nick.is_none() || wish.is_some() {
        let nick = Field::multi(FieldKind::TextSingle, NICK_VAR, nick.map(str::to_owned)).label("Nickname").required();
        let form = DataForm::new(FormKind::Form, ns::MUC_REGISTER).field(nick);
        query.push(wish.into_iter().fold(form, DataForm::field).to_element());
    }
    query
}

/// `None` if the client cancels the form.
pub(super) fn submitted_form(query: &Element) -> Result<Option<DataForm>, Refusal> {
    let x = query.child("x", ns::DATA).ok_or_else(|| Refusal::bad_request("§7.10: the form is missing"))?;
    let form = DataForm::submitted(x, ns::MUC_REGISTER)?;
    Ok((form.kind != FormKind::Cancel).then_some(form))
}

pub(super) fn nick_in(form: &DataForm) -> Result<Nick, Refusal> {
    let field = form.get(NICK_VAR)?.ok_or_else(|| FormError::new(NICK_VAR, "is required"))?;
    match field.value()? {
        "" => Err(FormError::new(NICK_VAR, "is required").into()),
        nick => Nick::parse(nick).map(|nick| nick.as_read()).map_err(nickname::refusal),
    }
}

/// Refuses a nick that another account has reserved or is using.
fn check_available(existing: &RoomState, jid: &BareJid, nick: &Nick) -> Result<(), Refusal> {
    if nickname::is_reserved_for_others(existing, jid, nick) || nickname::other_bearer(existing, jid, nick).is_some() {
        return Err(Refusal::conflict("§7.10: this nickname belongs to another user"));
    }
    Ok(())
}

/// The account keeps the reason of its affiliation, and the mark of its group.
pub(crate) fn apply(room: &mut Room, jid: &BareJid, registered: Affiliate) -> Vec<Effect> {
    let address = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let former = existing.affiliates.get(jid).cloned();
    let reason = former.as_ref().and_then(|affiliate| affiliate.reason.clone());
    let is_of_team = existing.is_team_member(jid);
    existing.set_affiliate(jid, Affiliate { reason, is_of_team, ..registered });
    let occupants = existing.governed_by(jid);
    if occupants.is_empty() {
        return affiliation_change::show_absent(&address, existing, jid, former.as_deref());
    }
    occupants
        .iter()
        .flat_map(|occupant| presence::announce(existing, Shown::of(&address, existing, occupant), occupant.role))
        .collect()
}

pub(crate) fn apply_removal(room: &mut Room, jid: &BareJid) -> Vec<Effect> {
    let address = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let Some(former) = existing.affiliates.get(jid).cloned() else { return Vec::new() };
    existing.set_affiliate(jid, Affiliate { nick: None, wants_copies: false, ..Affiliate::clone(&former) });
    affiliation_change::show_absent(&address, existing, jid, Some(&former))
}
