//! Direct invitations to a room (XEP-0249) that an operator requests. The room only builds the invitation; the requesting node
//! delivers it. Mediated invitations from occupants also use this module's [`membership`].

use conclave_xmpp::{BareJid, Condition, Element, ns};

use crate::affiliation::Affiliation;
use crate::change::Change;
use crate::features::admin;
use crate::refusal::Refusal;
use crate::request::{RoomIq, Service};
use crate::room::{Outcome, RoomState};
use crate::service_request::affiliation_item;

/// Decides an operator's request to invite a user to the room. The IQ result contains the invitation.
///
/// If the invitee needs membership to join, this only grants the membership, and the result is empty. The requesting node must
/// then repeat the request to get the invitation.
pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { room, existing, payload: asked, context, .. } = *iq;
    let jid = BareJid::parse_lenient(asked.attribute("jid").unwrap_or_default());
    let jid = jid.map_err(|cause| Refusal::new(Condition::JidMalformed, cause.to_string()))?;
    admin::REASON.check(asked.attribute("reason").unwrap_or_default())?;
    match membership(existing, &jid, &context.service)? {
        Some(item) => Ok(Outcome::Log(Change::Moderate(admin::decide_items(room, &iq.asker(), &[&item])?))),
        None => {
            let invitation = Element::new("x", ns::CONFERENCE)
                .with("jid", room.jid().as_str())
                .with_some("password", existing.config.secret.as_deref())
                .with_some("reason", asked.attribute("reason").filter(|reason| !reason.is_empty()));
            Ok(iq.result(Some(&invitation)))
        }
    }
}

/// The `muc#admin` `<item/>` that makes the invitee a member of the room; `None` if the invitee can already join (§7.8.2).
pub(crate) fn membership(existing: &RoomState, jid: &BareJid, service: &Service) -> Result<Option<Element>, Refusal> {
    match existing.authority(jid, service) {
        Affiliation::Outcast => Err(Refusal::not_allowed("this user is banned from the room; lift the ban first")),
        Affiliation::None if existing.config.is_members_only_for(jid, service) => {
            Ok(Some(affiliation_item(jid.as_str(), "member")))
        }
        _ => Ok(None),
    }
}
