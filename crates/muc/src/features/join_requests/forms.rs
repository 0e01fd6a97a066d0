//! §9.9: each admin and owner in the room gets a form for each waiting request.

use conclave_xmpp::{BareJid, DataForm, Field, FieldKind, FormKind, Session, StanzaName, StanzaWriter, ns};

use super::{JoinRequest, asking};
use crate::affiliation::Affiliation;
use crate::effect::{Audience, Effect, What};
use crate::features::register;
use crate::room::RoomState;

pub(super) const ALLOW_VAR: &str = "muc#register_allow";

/// The form of the standard does not say who asks. These two fields do (XEP-0068 §3.4).
pub(super) const JID_VAR: &str = "{urn:conclave:moderation:1}jid";
pub(super) const ID_VAR: &str = "{urn:conclave:moderation:1}request";

fn is_admin(existing: &RoomState, jid: &BareJid) -> bool {
    existing.affiliation(jid) >= Affiliation::Admin
}

pub(super) fn for_present_admins(room: &BareJid, existing: &RoomState, request: &JoinRequest) -> Vec<Effect> {
    let what = message(room, existing, request);
    let admins = existing.occupants.values().filter(|occupant| is_admin(existing, &occupant.jid));
    admins.map(|admin| Effect::Send { to: Audience::Occupant(admin.nick.clone()), what: what.clone() }).collect()
}

pub(super) fn for_newcomer(room: &BareJid, existing: &RoomState, session: &Session) -> Vec<Effect> {
    if !is_admin(existing, &session.jid.to_bare()) {
        return Vec::new();
    }
    all_waiting(room, existing, &Audience::Session(session.clone()))
}

/// For the occupants whom the last change has made admins.
pub(super) fn for_new_admins(room: &BareJid, before: &RoomState, existing: &RoomState) -> Vec<Effect> {
    let is_promoted = |jid: &BareJid| is_admin(existing, jid) && !is_admin(before, jid);
    let promoted = existing.occupants.values().filter(|occupant| is_promoted(&occupant.jid));
    promoted.flat_map(|admin| all_waiting(room, existing, &Audience::Occupant(admin.nick.clone()))).collect()
}

/// The oldest request comes first.
fn all_waiting(room: &BareJid, existing: &RoomState, to: &Audience) -> Vec<Effect> {
    let mut waiting: Vec<&JoinRequest> = existing.waiting_requests().collect();
    waiting.sort_by_key(|request| request.asked);

    waiting.into_iter().map(|request| Effect::Send { to: to.clone(), what: message(room, existing, request) }).collect()
}

fn message(room: &BareJid, existing: &RoomState, request: &JoinRequest) -> What {
    let id = existing.request_id(request);
    let stanza = StanzaWriter::new(StanzaName::Message)
        .attribute("from", room.as_str())
        .attribute("id", &id)
        .element(&form(request, &id).to_element())
        .finish();

    // An admin who blocks the applicant does not get its text.
    What::Relayed { stanza, sender: vec![request.jid.clone().into()] }
}

fn form(request: &JoinRequest, id: &str) -> DataForm {
    let mut form = DataForm::new(FormKind::Form, ns::MUC_REGISTER)
        .field(Field::new(FieldKind::Hidden, ID_VAR, id))
        .field(Field::new(FieldKind::JidSingle, JID_VAR, request.jid.as_str()).label("Address"))
        .field(Field::new(FieldKind::TextSingle, register::NICK_VAR, request.nick.as_str()).label("Nickname"));
    if !request.text.is_empty() {
        form.fields.push(asking::text_field(&request.text));
    }

    form.title = Some("Request to join".to_owned());
    form.instructions = Some("Submit the form to approve or decline the request. Cancel it to let the request wait.".to_owned());
    form.field(Field::new(FieldKind::Boolean, ALLOW_VAR, "0").label("Make this person a member?"))
}
