//! A room's subject (XEP-0045 §7.2.15, §7.3, §8.1). Every newcomer gets a subject message, which is empty if no subject is set.

use conclave_xmpp::{BareJid, Element, Limit, Message as MessageStanza, ns};

use crate::change::{Change, Entry, Said};
use crate::config::{ConfigField, show_boolean};
use crate::effect::{Audience, Effect, What};
use crate::features::message;
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};
use crate::state::Subject;

/// The maximum length of a subject, enough for a page of rules. It is limited because the subject is sent to every newcomer, and
/// in every disco#info reply of a public room.
pub const SUBJECT: Limit = Limit::chars("a subject", 4000);

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_changesubject",
    needs: None,
    show: |var, config| show_boolean(var, "Participants may change the subject", config.change_subject),
    set: |config, field, _| {
        config.change_subject = field.boolean()?;
        Ok(())
    },
};

pub(crate) fn decide(existing: &RoomState, occupant: &Occupant, stanza: &MessageStanza, said: Said) -> Result<Outcome, Refusal> {
    match occupant.role {
        Role::Moderator => {}
        Role::Participant if existing.config.change_subject => {}
        _ => return Err(Refusal::forbidden("§8.1: you may not change the subject of this room")),
    }
    let said = Said { historic: false, unstored_id: false, ..said };
    let texts = || stanza.payloads.iter().filter(|payload| payload.is("subject", ns::CLIENT)).map(Element::text);
    // An unchanged subject is exempt from the length limit. A room may still have a longer subject from an older server version,
    // and bots resend the current subject.
    let is_new = |text: &String| existing.subject.as_ref().is_none_or(|subject| *subject.text != **text);
    texts().filter(is_new).try_for_each(|text| SUBJECT.check(&text))?;
    let text = texts().next();
    Ok(Outcome::Log(Change::Subject { said, text: text.unwrap_or_default() }))
}

pub(crate) fn apply(room: &mut Room, said: &Said, text: &str, entry: &Entry) -> Vec<Effect> {
    let Some(message) = message::record(room, said, entry) else { return Vec::new() };
    if let Some(existing) = room.existing.as_deref_mut() {
        existing.subject = Some(Subject { message: message.clone(), text: text.into() });
    }
    vec![Effect::Send { to: Audience::Everyone, what: What::Message { message, delayed: false } }]
}

/// The current subject, the last stanza that a newcomer gets when it enters.
pub(crate) fn current(room: &BareJid, existing: &RoomState) -> What {
    What::Subject { room: room.clone(), set: existing.subject.as_ref().map(|subject| subject.message.clone()) }
}
