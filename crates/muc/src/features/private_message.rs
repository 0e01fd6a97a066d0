//! Private messages to one occupant (XEP-0045 §7.5).

use conclave_xmpp::{
    BareJid, Condition, Element, Encoded, ErrorKind, Field, FieldKind, FullJid, Message as MessageStanza, Nick, Session,
    StanzaError, StanzaName, StanzaWriter, ns,
};

use crate::affiliation::Affiliation;
use crate::change::{Change, Entry, Private};
use crate::config::{AllowPm, ConfigField, unknown_choice};
use crate::effect::{Audience, Effect, What};
use crate::features::{private_carbons, remote_replies};
use crate::occupant::Seat;
use crate::planted::{self, Bug};
use crate::refusal::Refusal;
use crate::render::cleaned_message;
use crate::request::{Context, RoomMessage, RoomRequest};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};

const CHOICES: [(&str, &str, AllowPm); 5] = [
    ("Anyone", "anyone", AllowPm::Anyone),
    ("Occupants with voice", "participants", AllowPm::Participants),
    ("Moderators", "moderators", AllowPm::Moderators),
    ("Members", "affiliated", AllowPm::Affiliated),
    ("Nobody", "none", AllowPm::Nobody),
];

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_allowpm",
    needs: None,
    show: |var, config| {
        let field = Field::new(FieldKind::ListSingle, var, form_value(config.allow_pm)).label("Who may send private messages");
        CHOICES.iter().fold(field, |field, (label, value, _)| field.option(label, value))
    },
    set: |config, field, _| {
        // Also accept the singular role names that other servers use as values.
        let value = match field.value()? {
            "visitor" => "anyone",
            "participant" => "participants",
            "moderator" => "moderators",
            value => value,
        };
        let choice = CHOICES.iter().find(|(_, name, _)| *name == value);
        let (_, _, choice) = choice.ok_or_else(|| unknown_choice(field, "anyone, participants, moderators, affiliated, none"))?;
        config.allow_pm = *choice;
        Ok(())
    },
};

pub(crate) fn form_value(allowed: AllowPm) -> &'static str {
    CHOICES.iter().find(|(_, _, choice)| *choice == allowed).map_or("anyone", |(_, value, _)| value)
}

pub(crate) fn decide(sent: &RoomMessage, to: &Nick) -> Result<Outcome, Refusal> {
    let RoomMessage { room, stanza, request, .. } = *sent;
    let (existing, sender) = room.must_be_occupant(&request.session)?;
    let Some(receiver) = existing.occupants.get(to) else {
        return Err(Refusal::item_not_found("§7.5: no occupant has that nickname"));
    };
    if !may_send(existing, &sender.jid, sender.role) {
        return Err(Refusal::policy("private messages are not allowed here"));
    }
    // A detached recipient catches up from the room's history. The history has no private messages, so this one would be lost.
    if receiver.seats.iter().all(|seat| seat.detached.is_some()) {
        let text = "the recipient is temporarily disconnected; try again in a moment";
        return Err(Refusal::new(Condition::RecipientUnavailable, text).kind(ErrorKind::Wait));
    }
    Ok(Outcome::Log(Change::Private(Private {
        from: sender.nick.clone(),
        to: to.clone(),
        kind: stanza.kind,
        id: stanza.head.id.clone(),
        lang: stanza.head.lang.clone(),
        content: cleaned_message(stanza),
        remote: None,
        is_copied: private_carbons::are_due(sent, sender),
    })))
}

/// Relays an error to the occupant `to`, without a log entry. Usually, the error is another occupant's reply to a private
/// message.
///
/// It can instead come from the MUC service, to report an undelivered invitation. Its `from` is then the room's bare JID.
pub(crate) fn relay_error(room: &Room, stanza: &MessageStanza, to: &Nick, request: &RoomRequest, context: &Context) -> Outcome {
    let (from, sender) = match room.seat_with(&request.session.jid) {
        Some((nick, _)) => (room.jid().with_nick(nick).to_string(), room.addresses_seen_by(nick, to)),
        None if room.is_asked_by_its_service(request) => (room.jid().to_string(), Vec::new()),
        None => return Outcome::Nothing,
    };
    let error = stanza.payloads.iter().find(|payload| payload.is("error", ns::CLIENT));
    let Some(error) = error.filter(|_| !room.seats_of(to).is_empty()) else { return Outcome::Nothing };
    let error = error_from(&from, stanza.head.id.as_deref(), &remote_replies::relayed(room, error, &request.session, context));
    Outcome::Send(vec![Effect::Send { to: Audience::Occupant(to.clone()), what: What::Relayed { stanza: error, sender } }])
}

impl Room {
    /// The nick and the session of the seat with this JID.
    pub fn seat_with(&self, jid: &FullJid) -> Option<(&Nick, &Session)> {
        let nick = self.existing.as_deref()?.derived.sessions.get(jid)?;
        Some((nick, &self.seats_of(nick).iter().find(|seat| seat.session.jid == *jid)?.session))
    }

    /// The sessions that get a private message to a nick.
    pub fn seats_of(&self, nick: &Nick) -> &[Seat] {
        self.existing.as_deref().and_then(|existing| existing.occupants.get(nick)).map_or(&[], |occupant| &occupant.seats)
    }
}

/// Builds the error that tells a sender that its private message may be lost. Used when the recipient's connection breaks.
pub fn private_undelivered(room: &BareJid, private: &Private) -> Encoded {
    let error = StanzaError::wait("the recipient has just disconnected; whether the stanza was delivered is not known");
    error_from(room.with_nick(&private.to).as_str(), private.id.as_deref(), &error.to_element())
}

pub(crate) fn error_from(from: &str, id: Option<&str>, error: &Element) -> Encoded {
    StanzaWriter::new(StanzaName::Message)
        .attribute("from", from)
        .attribute_some("id", id)
        .attribute("type", "error")
        .element(error)
        .finish()
}

/// Whether the room's `allow_pm` setting lets this occupant send private messages.
pub(crate) fn may_send(existing: &RoomState, sender: &BareJid, role: Role) -> bool {
    match existing.config.allow_pm {
        AllowPm::Anyone => true,
        AllowPm::Participants => role >= Role::Participant,
        AllowPm::Moderators => role == Role::Moderator,
        AllowPm::Affiliated => role == Role::Moderator || existing.affiliation(sender) >= Affiliation::Member,
        AllowPm::Nobody => false,
    }
}

pub(crate) fn apply(room: &Room, private: &Private, entry: &Entry) -> Vec<Effect> {
    let sender = room.existing.as_deref().and_then(|existing| existing.occupants.get(&private.from));
    let Some(sender) = sender else { return Vec::new() };
    let what = What::Private {
        room: room.jid().clone(),
        private: Box::new(private.clone()),
        occupant_id: sender.id.clone(),
        sender: room.addresses_seen_by(&private.from, &private.to),
    };
    let to = if planted::is(Bug::WhisperAstray) { neighbour(room, &private.to) } else { private.to.clone() };

    let mut effects = vec![Effect::Send { to: Audience::Occupant(to), what }];
    effects.extend(entry.origin.as_ref().and_then(|origin| private_carbons::effect(room, private, sender, &origin.session)));
    effects
}

/// For a planted bug: the nick that follows `nick` in sort order, wrapping around.
fn neighbour(room: &Room, nick: &Nick) -> Nick {
    let nicks = || room.existing.iter().flat_map(|existing| existing.occupants.values().map(|occupant| &occupant.nick));
    nicks().find(|other| *other > nick).or_else(|| nicks().next()).unwrap_or(nick).clone()
}
