//! Guests (XEP-0175). A guest gets a new name at each login, so a ban does not keep it out. Each room therefore decides whether
//! guests enter at all, and with which role.

use conclave_xmpp::{BareJid, Field, FieldKind, Jid, Nick, Stanza, ns};

use crate::affiliation::Affiliation;
use crate::config::{ConfigField, RoomConfig, unknown_choice};
use crate::features::guard;
use crate::features::non_groupchat::said;
use crate::refusal::Refusal;
use crate::request::{RoomRequest, Service};
use crate::role::Role;
use crate::room::{Room, RoomState};

const CHOICES: [(&str, &str, Option<Role>); 3] = [
    ("none", "May not enter", None),
    ("visitors", "Enter as visitors", Some(Role::Visitor)),
    ("participants", "Enter as participants", Some(Role::Participant)),
];

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_guests",
    needs: None,
    show: |var, config| {
        let chosen = CHOICES.iter().filter(|(.., role)| *role == config.guests).map(|(value, ..)| (*value).to_owned());
        let field = Field::multi(FieldKind::ListSingle, var, chosen).label("Guests without an account");
        CHOICES.iter().fold(field, |field, (value, label, _)| field.option(label, value))
    },
    set: |config, field, _| {
        let given = field.value()?;
        let chosen = CHOICES.into_iter().find(|(value, ..)| *value == given);
        (.., config.guests) = chosen.ok_or_else(|| unknown_choice(field, "none, visitors, participants"))?;
        Ok(())
    },
};

impl Service {
    /// Whether `jid` is a guest of this cluster. The setting `guests` does not matter: a session outlasts its change by a moment.
    pub fn is_guest(&self, jid: &Jid) -> bool {
        jid.has_guest_name() && !self.domains.is_remote(jid)
    }

    /// Whether guests may log in.
    pub fn has_guests(&self) -> bool {
        self.guests && self.domains.has_accounts
    }
}

impl RoomConfig {
    /// The role for guests, if `jid` is named like one and the room admits them. It needs no `Service`, so `apply` can use it.
    pub(crate) fn guest_role(&self, jid: &Jid) -> Option<Role> {
        self.guests.filter(|_| jid.has_guest_name())
    }

    /// Whether `jid` is a guest, and the room admits none.
    pub(crate) fn bars(&self, jid: &Jid, service: &Service) -> bool {
        self.guests.is_none() && service.is_guest(jid)
    }
}

impl RoomState {
    /// The role with which `jid` enters if it has this affiliation.
    pub(crate) fn entry_role(&self, jid: &BareJid, affiliation: Affiliation) -> Role {
        let usual = self.default_role(affiliation);
        self.config.guest_role(jid).filter(|_| affiliation == Affiliation::None).map_or(usual, |role| role.min(usual))
    }
}

pub(crate) fn barred() -> Refusal {
    Refusal::registration_required("this room does not admit guests; log in with an account")
}

/// Refuses the messages and IQs that a guest may not send to a room.
pub(crate) fn check(room: &Room, request: &RoomRequest, service: &Service) -> Result<(), Refusal> {
    let (Some(stanza), true) = (request.what.stanza(), service.is_guest(&request.session.jid)) else { return Ok(()) };
    let is_barred = room.existing.as_deref().is_some_and(|existing| existing.config.guests.is_none());
    let is_for_room = stanza.head().to.as_ref().is_none_or(|to| to.resource().is_none());
    let needs_account = || Refusal::not_allowed("a guest may not invite, decline or register; log in with an account");
    match stanza {
        Stanza::Message(message) if said(message, "invite").chain(said(message, "decline")).next().is_some() => {
            Err(needs_account())
        }
        Stanza::Iq(iq) if is_for_room && iq.is_request() => match iq.payload().map(|payload| payload.namespace()) {
            Some(ns::REGISTER | ns::INVITE_TOKENS) => Err(needs_account()),
            Some(ns::DISCO_INFO | ns::VCARD | ns::PING) => Ok(()),
            _ if is_barred => Err(barred()),
            _ => Ok(()),
        },
        _ => Ok(()),
    }
}

/// The guests who gain or lose voice by a new configuration. So an owner can silence all guests at once.
pub(crate) fn roles(existing: &RoomState, config: &RoomConfig) -> impl Iterator<Item = (Nick, Role)> {
    let is_changed = config.guests != existing.config.guests;
    existing.occupants.values().filter(move |_| is_changed).filter_map(|occupant| {
        let role = config.guest_role(&occupant.jid).filter(|_| existing.affiliation(&occupant.jid) == Affiliation::None)?;
        let follows = match (occupant.role, role) {
            (Role::Participant, Role::Visitor) => true,
            // If the room was moderated until now, `configure` gives all visitors voice.
            (Role::Visitor, Role::Participant) => {
                let is_silenced = existing.muted.contains_key(&occupant.jid) || guard::withholds_voice(occupant);
                !config.moderated && !existing.config.moderated && !is_silenced
            }
            _ => false,
        };
        follows.then(|| (occupant.nick.clone(), role))
    })
}
