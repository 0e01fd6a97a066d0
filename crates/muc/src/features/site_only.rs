//! For strangers, a site-only room is members-only. So its owner can admit one partner, and no other server.

use conclave_xmpp::{Field, FieldKind, Jid, Stanza, ns};

use crate::affiliation::Affiliation;
use crate::config::{ConfigField, RoomConfig, unknown_choice};
use crate::refusal::Refusal;
use crate::request::{RoomRequest, Service};
use crate::room::{Room, RoomState};

/// A checkbox would pin the service's setting, because clients submit whole forms.
const CHOICES: [(&str, &str, Option<bool>); 3] = [
    ("default", "As the service is set", None),
    ("yes", "Only as members", Some(true)),
    ("no", "Like the users of this site", Some(false)),
];

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_siteonly",
    needs: None,
    show: |var, config| {
        let chosen = CHOICES.iter().filter(|(.., choice)| *choice == config.site_only).map(|(value, ..)| (*value).to_owned());
        let field = Field::multi(FieldKind::ListSingle, var, chosen).label("Users of other servers need membership");
        CHOICES.iter().fold(field, |field, (value, label, _)| field.option(label, value))
    },
    set: |config, field, _| {
        let given = field.value()?;
        let chosen = CHOICES.into_iter().find(|(value, ..)| *value == given);
        (.., config.site_only) = chosen.ok_or_else(|| unknown_choice(field, "default, yes, no"))?;
        Ok(())
    },
};

impl RoomConfig {
    /// Whether `jid` needs an affiliation to enter the room, or to read it.
    pub(crate) fn is_members_only_for(&self, jid: &Jid, service: &Service) -> bool {
        self.members_only || self.is_site_only_for(jid, service)
    }

    fn is_site_only_for(&self, jid: &Jid, service: &Service) -> bool {
        self.site_only.unwrap_or(service.site_only_rooms) && service.is_stranger(jid)
    }
}

impl RoomState {
    /// Whether the room is site-only, and `jid` is a stranger who is no member.
    pub(crate) fn is_hidden_from(&self, jid: &Jid, service: &Service) -> bool {
        self.config.is_site_only_for(jid, service) && self.authority(&jid.to_bare(), service) <= Affiliation::None
    }
}

pub(crate) fn refusal() -> Refusal {
    Refusal::registration_required("this room is for the users of its own site; an admin of the room can make you a member")
}

/// Refuses the queries of a stranger from whom the room is hidden. A client asks for disco#info before it joins with a token.
pub(crate) fn check(room: &Room, request: &RoomRequest, service: &Service) -> Result<(), Refusal> {
    let (Some(Stanza::Iq(iq)), Some(existing)) = (request.what.stanza(), room.existing.as_deref()) else { return Ok(()) };
    let is_for_room = iq.is_request() && iq.head.to.as_ref().is_none_or(|to| to.resource().is_none());
    let is_open = iq.payload().is_some_and(|payload| matches!(payload.namespace(), ns::DISCO_INFO | ns::PING));

    // An outcast must get the same refusal as at the door.
    let is_registration = iq.payload().is_some_and(|payload| payload.namespace() == ns::REGISTER);
    let may_ask = || existing.config.takes_requests && existing.affiliation(&request.session.jid.to_bare()) == Affiliation::None;
    if is_registration && may_ask() {
        return Ok(());
    }

    if is_for_room && !is_open && existing.is_hidden_from(&request.session.jid, service) {
        return Err(refusal());
    }
    Ok(())
}
