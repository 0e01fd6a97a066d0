//! A room's count for a list of conversations. The room decides it like the session's own query, but the node gets the reply.

use std::sync::Arc;

use conclave_muc::consent::Guard;
use conclave_muc::{Context, Effect, Outcome, RoomRequest, What};
use conclave_xmpp::{Element, Head, Iq, IqKind, Stanza, ns};

use super::Rooms;
use crate::delivery::answer::Verdict;
use crate::delivery::request::UnreadRequest;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;

impl Rooms {
    pub fn count_unread(&mut self, home: &mut HomeContext, asked: &UnreadRequest, asking: Asking<'_>, context: &Context) {
        let room = &asked.room;
        let stanza = Arc::new(query(asked));
        let guard = Guard { is_vouched_for: asked.is_vouched_for, ..home.guard(room) };
        let request = RoomRequest { guard, ..asking.request.as_room_request(asking.at, stanza.clone()) };

        home.advance_time(context.now);
        let context = Context { now: home.shared.time, clock: home.shared.clock, ..context.clone() };
        let reply = match home.speculative_room(room).decide(&request, &context) {
            Ok(Outcome::Archive(query)) => return self.read(home, query, asking),
            Ok(Outcome::Send(mut effects)) => match effects.pop() {
                Some(Effect::Send { what: What::Stanza(reply), .. }) => Some(reply),
                _ => None,
            },
            Ok(_) => None,
            Err(refusal) => stanza.error_reply(&refusal.to_error(room)),
        };
        home.tell(asking, reply.map_or(Verdict::Declined, Verdict::AccountReply));
    }
}

fn query(asked: &UnreadRequest) -> Stanza {
    let head = Head { to: Some(asked.room.clone().into()), id: Some("unread".into()), ..Head::default() };
    let payload = Element::new("unread", ns::UNREAD).with_some("after", asked.after.as_deref());
    Stanza::Iq(Iq { head, kind: IqKind::Get, payloads: vec![payload] })
}
