//! Voice requests: a visitor asks for voice (§7.13), and a moderator grants it (§8.6).

use std::sync::Arc;

use conclave_xmpp::{
    Condition, DataForm, Element, Field, FieldKind, FormError, FormKind, FullJid, Jid, Nick, StanzaName, StanzaWriter, ns,
};

use crate::change::Change;
use crate::effect::{Audience, Effect, What};
use crate::features::{admin, nickname};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::RoomMessage;
use crate::role::Role;
use crate::room::{Outcome, RoomState};

const ROLE_VAR: &str = "muc#role";
const JID_VAR: &str = "muc#jid";
const NICK_VAR: &str = "muc#roomnick";
const ALLOW_VAR: &str = "muc#request_allow";

pub(crate) fn decide(sent: &RoomMessage, x: &Element) -> Result<Outcome, Refusal> {
    let RoomMessage { room, request, .. } = *sent;
    let (existing, sender) = room.must_be_occupant(&request.session)?;
    let form = DataForm::submitted(x, ns::MUC_REQUEST)?;
    if form.kind == FormKind::Cancel {
        // §8.6: the moderator has chosen not to act on the voice request.
        return Ok(Outcome::Nothing);
    }
    check_role(&form)?;
    match form.get(ALLOW_VAR)? {
        None => ask(sent, existing, sender),
        Some(allow) => approve(sent, existing, sender, &form, allow.boolean()?),
    }
}

fn check_role(form: &DataForm) -> Result<(), FormError> {
    match form.get(ROLE_VAR)?.map(Field::value).transpose()? {
        Some("participant") => Ok(()),
        Some(_) => Err(FormError::forbidden(ROLE_VAR, "must be participant: no other role can be requested")),
        None => Err(FormError::new(ROLE_VAR, "is missing")),
    }
}

/// Handles a visitor's voice request: sends each moderator a form for approving it.
fn ask(sent: &RoomMessage, existing: &RoomState, visitor: &Occupant) -> Result<Outcome, Refusal> {
    let RoomMessage { room, stanza, request, .. } = *sent;
    if visitor.role >= Role::Participant {
        return Err(Refusal::not_acceptable("§7.13: you already have voice"));
    }
    let is_there = |occupant: &&Arc<Occupant>| occupant.seats.iter().any(|seat| seat.detached.is_none());
    let form = StanzaWriter::new(StanzaName::Message)
        .attribute("from", room.jid().as_str())
        .attribute_some("id", stanza.head.id.as_deref())
        .element(&approval_form(&visitor.nick, &request.session.jid).to_element())
        .finish();
    let to_moderator = |moderator: &Arc<Occupant>| Effect::Send {
        to: Audience::Occupant(moderator.nick.clone()),
        what: What::Relayed { stanza: form.clone(), sender: room.addresses_seen_by(&visitor.nick, &moderator.nick) },
    };
    let effects: Vec<Effect> = existing.occupants.with_role(Role::Moderator).filter(is_there).map(to_moderator).collect();
    if effects.is_empty() {
        return Err(Refusal::new(Condition::RecipientUnavailable, "no moderator is in the room at the moment; ask again later"));
    }
    Ok(Outcome::AskModerators { by: visitor.id.clone(), effects })
}

/// The form by which a moderator approves a voice request (§8.6, §16.5.2).
fn approval_form(nick: &Nick, jid: &FullJid) -> DataForm {
    let mut form = DataForm::new(FormKind::Form, ns::MUC_REQUEST)
        .field(Field::new(FieldKind::ListSingle, ROLE_VAR, "participant").label("Requested role"))
        .field(Field::new(FieldKind::JidSingle, JID_VAR, jid.as_str()).label("User ID"))
        .field(Field::new(FieldKind::TextSingle, NICK_VAR, nick.as_str()).label("Room Nickname"))
        .field(Field::new(FieldKind::Boolean, ALLOW_VAR, "false").label("Grant voice to this person?"));
    form.title = Some("Voice request".to_owned());
    form.instructions = Some(format!("{nick} would like to speak in this room."));
    form
}

fn approve(
    sent: &RoomMessage,
    existing: &RoomState,
    moderator: &Occupant,
    form: &DataForm,
    allows: bool,
) -> Result<Outcome, Refusal> {
    let RoomMessage { room, request, context, .. } = *sent;
    if moderator.role != Role::Moderator {
        return Err(Refusal::forbidden("§8.6: only moderators may give voice"));
    }
    if !allows {
        return Ok(Outcome::Nothing);
    }
    let give =
        |visitor: &Occupant| Element::new("item", ns::MUC_ADMIN).with("nick", visitor.nick.as_str()).with("role", "participant");
    let visitors = who_asked(existing, form)?.into_iter().filter(|occupant| occupant.role < Role::Participant);
    let items: Vec<Element> = visitors.map(give).collect();
    if items.is_empty() {
        // Another moderator has already granted voice.
        return Ok(Outcome::Nothing);
    }
    let asker = admin::asker(room, existing, request, &context.service);
    Ok(Outcome::Log(Change::Moderate(admin::decide_items(room, &asker, &items.iter().collect::<Vec<_>>())?)))
}

/// Finds the occupants named in a voice approval form. The JID takes precedence over the nick, because another user may have
/// taken the nick since the request.
fn who_asked<'a>(existing: &'a RoomState, form: &DataForm) -> Result<Vec<&'a Occupant>, Refusal> {
    let nick = form.get(NICK_VAR)?.map(Field::value).transpose()?;
    let occupants = match form.get(JID_VAR)?.map(Field::value).transpose()?.filter(|jid| !jid.is_empty()) {
        Some(jid) => {
            let jid = Jid::parse_lenient(jid).map_err(|cause| FormError::new(JID_VAR, format!("must be a JID: {cause}")))?;
            of_account(existing, &jid, nick.and_then(|nick| Nick::parse(nick).ok()).as_ref())
        }
        None => {
            let nick = Nick::parse(nick.ok_or_else(|| FormError::new(NICK_VAR, "is missing"))?).map_err(nickname::refusal)?;
            existing.occupants.get(&nick).map(Arc::as_ref).into_iter().collect()
        }
    };
    if occupants.is_empty() {
        return Err(Refusal::item_not_found("§8.6: the user who requested voice is no longer in the room"));
    }
    Ok(occupants)
}

/// Selects which of an account's occupants get voice when a moderator approves a request. The visitor may have reconnected or
/// changed its nick since the request. So look for its full JID, then for its nick. If neither matches, select them all.
fn of_account<'a>(existing: &'a RoomState, jid: &Jid, nick: Option<&Nick>) -> Vec<&'a Occupant> {
    let account = jid.to_bare();
    let all: Vec<&Occupant> = existing.occupants.of_account(&account).map(Arc::as_ref).collect();
    let bearer = |nick: &Nick| all.iter().copied().find(|occupant| occupant.nick == *nick);
    let of_session = jid.to_full().and_then(|jid| existing.derived.sessions.get(&jid));
    let asker = of_session.into_iter().chain(nick).find_map(bearer);
    asker.map_or(all, |asker| vec![asker])
}
