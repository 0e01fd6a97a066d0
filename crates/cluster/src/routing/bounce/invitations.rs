//! Bounces a mediated invitation (XEP-0045 §7.8.2). The error goes to the inviter, although the invitation's `from` is the room.
//!
//! An invitation from a semi-anonymous room names the inviter only by nick, so the room must relay the error. Another user may
//! have taken that nick meanwhile, and must not learn who was invited. So a relayed error omits the invitee's JID.

use conclave_xmpp::{BareJid, Condition, FullJid, Head, Jid, Message, MessageKind, Stanza, StanzaError, ns};

use super::WayBack;
use crate::delivery::request::RequestKind;
use crate::edge::Undelivered;

/// Builds the error that tells the inviter of an undelivered invitation. Returns `None` if `stanza` is not an invitation from a
/// room. `rooms` is the domain of the MUC service.
pub(super) fn to_inviter(stanza: &Stanza, invitee: &Jid, rooms: &BareJid, why: Undelivered) -> Option<WayBack> {
    let Stanza::Message(Message { head, kind: MessageKind::Normal, payloads }) = stanza else { return None };
    let room = head.from.as_ref().filter(|from| from.domain() == rooms.domain() && from.resource().is_none())?.to_bare();
    let invite = payloads.iter().find(|payload| payload.is("x", ns::MUC_USER))?.child("invite", ns::MUC_USER)?;
    let inviter = Jid::from(FullJid::from_stored(invite.attribute("from")?)?);
    let at = inviter.to_bare();
    let who = if at == room { "the invitee".to_owned() } else { invitee.to_bare().to_string() };
    let error = match why {
        Undelivered::CopyGone | Undelivered::NoServer | Undelivered::PushOnly | Undelivered::Banned | Undelivered::TooLong => {
            super::error(why)?
        }
        Undelivered::Crowded => {
            StanzaError::wait(format!("the queue of {who} is full (`outbound_queue_*_max`); send the invitation again later"))
        }
        Undelivered::Gone => StanzaError::new(Condition::RecipientUnavailable)
            .text(format!("{who} has disconnected; whether the invitation was delivered is not known")),
    };
    let head = Head { to: Some(inviter.clone()), id: head.id.clone(), ..Head::default() };
    let error = Stanza::Message(Message { head, kind: MessageKind::Error, payloads: vec![error.to_element()] });
    let (from, kind) = if at == room {
        (rooms, RequestKind::Room(room.clone(), error.into()))
    } else {
        (&room, RequestKind::DirectStanza(inviter, error))
    };
    Some(WayBack { from: from.with_resource("node").ok()?, at, kind })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sender and the target of the bounce, and the text of its error.
    fn way_back(from: &str, inviter: &str, why: Undelivered) -> Option<String> {
        let invite = format!("<x xmlns='{}'><invite from='{inviter}'/></x>", ns::MUC_USER);
        let stanza = Stanza::from_text(format!("<message xmlns='jabber:client' from='{from}'>{invite}</message>").as_bytes());
        let (invitee, rooms) = (FullJid::parse("bob@h/phone").unwrap(), BareJid::parse("c").unwrap());
        let WayBack { from, at, kind } = to_inviter(&stanza.unwrap(), &invitee, &rooms, why)?;
        let text = kind.stanza().unwrap().payloads()[0].child("text", ns::STANZA_ERRORS).unwrap().text();
        Some(format!("{from} at {at}: {text}"))
    }

    #[test]
    fn a_full_queue_is_reported_to_the_inviter_and_only_a_real_jid_learns_whose_it_is() {
        assert_eq!(
            ["ann@h/desk", "r@c/Ann"].map(|inviter| way_back("r@c", inviter, Undelivered::Crowded).unwrap()),
            [
                "r@c/node at ann@h: the queue of bob@h is full (`outbound_queue_*_max`); send the invitation again later",
                "c/node at r@c: the queue of the invitee is full (`outbound_queue_*_max`); send the invitation again later"
            ]
        );
    }

    #[test]
    fn a_user_cannot_make_a_room_speak_by_forging_an_invitation() {
        for from in ["eve@h/1", "eve@h", "r@c/Eve"] {
            assert_eq!(way_back(from, "ann@h/desk", Undelivered::Gone), None, "{from}");
        }
    }
}
