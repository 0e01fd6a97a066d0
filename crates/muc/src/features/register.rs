//! Registering with a room (XEP-0045 §7.10): an account that has an affiliation reserves a nick.

use conclave_xmpp::{BareJid, DataForm, Element, Feature, Field, FieldKind, FormError, FormKind, IqKind, Nick, ns};

use crate::affiliation::{Affiliate, Affiliation};
use crate::change::{Change, Moderation};
use crate::config::{ConfigField, show_boolean};
use crate::effect::{Effect, Shown};
use crate::features::{admin, affiliation_change, domain_members, nickname, presence};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::{Outcome, Room, RoomState};

const NICK_VAR: &str = "muc#register_roomnick";

pub(crate) const ENFORCE: ConfigField = ConfigField {
    var: "muc#roomconfig_reservednick",
    needs: Feature::Rooms,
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
        Affiliation::None => return Err(Refusal::registration_required("§7.10: only affiliated users may register here")),
        _ => {}
    }
    if iq.stanza.kind == IqKind::Get {
        return Ok(iq.result(Some(&form(existing, &jid))));
    }
    if query.child("remove", ns::REGISTER).is_some() {
        return Ok(Outcome::Log(removal(iq, jid)));
    }
    let Some(nick) = submitted_nick(query)? else { return Ok(iq.result(None)) };
    let nick = request.guard.assigned_nick().cloned().unwrap_or(nick);
    if nickname::own_reserved(existing, &jid) == Some(&nick) {
        return Ok(iq.result(None));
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
    let is_of_domain = domain_members::is_marked(existing, &jid, &iq.context.service);
    Ok(Outcome::Log(Change::Register { jid, nick, affiliation, is_of_domain }))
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

fn form(existing: &RoomState, jid: &BareJid) -> Element {
    let query = Element::new("query", ns::REGISTER);
    match nickname::own_reserved(existing, jid) {
        Some(nick) => {
            let username = Element::new("username", ns::REGISTER).with_text(nick.as_str());
            query.with_child(Element::new("registered", ns::REGISTER)).with_child(username)
        }
        None => {
            let field = Field::multi(FieldKind::TextSingle, NICK_VAR, []).label("Nickname").required();
            query.with_child(DataForm::new(FormKind::Form, ns::MUC_REGISTER).field(field).to_element())
        }
    }
}

/// The nick in a submitted form; `None` if the client cancels the form.
fn submitted_nick(query: &Element) -> Result<Option<Nick>, Refusal> {
    let x = query.child("x", ns::DATA).ok_or_else(|| Refusal::bad_request("§7.10: the form is missing"))?;
    let form = DataForm::submitted(x, ns::MUC_REGISTER)?;
    if form.kind == FormKind::Cancel {
        return Ok(None);
    }
    let field = form.get(NICK_VAR)?.ok_or_else(|| FormError::new(NICK_VAR, "is required"))?;
    match field.value()? {
        "" => Err(FormError::new(NICK_VAR, "is required").into()),
        nick => Nick::parse(nick).map(|nick| Some(nick.as_read())).map_err(nickname::refusal),
    }
}

/// Refuses a nick that another account has reserved or is using.
fn check_available(existing: &RoomState, jid: &BareJid, nick: &Nick) -> Result<(), Refusal> {
    if nickname::is_reserved_for_others(existing, jid, nick) || nickname::other_bearer(existing, jid, nick).is_some() {
        return Err(Refusal::conflict("§7.10: this nickname belongs to another user"));
    }
    Ok(())
}

pub(crate) fn apply(room: &mut Room, jid: &BareJid, nick: &Nick, affiliation: Affiliation, is_of_domain: bool) -> Vec<Effect> {
    let address = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let former = existing.affiliates.get(jid).cloned();
    let reason = former.as_ref().and_then(|affiliate| affiliate.reason.clone());
    let is_of_team = existing.is_team_member(jid);
    existing
        .set_affiliate(jid, Affiliate { affiliation, nick: Some(nick.clone()), reason, until: None, is_of_team, is_of_domain });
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
    existing.set_affiliate(jid, Affiliate { nick: None, ..Affiliate::clone(&former) });
    affiliation_change::show_absent(&address, existing, jid, Some(&former))
}
