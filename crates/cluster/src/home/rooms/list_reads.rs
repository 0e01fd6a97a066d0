//! One room's part of a list of conversations, or of a search in many rooms. The room decides it like the session's own query,
//! but the node gets the reply.

use std::sync::Arc;

use conclave_muc::archive::MessageSearch;
use conclave_muc::consent::Guard;
use conclave_muc::{Context, Effect, Outcome, RoomRequest, What};
use conclave_xmpp::{BareJid, Element, Head, Iq, IqKind, Stanza, ns};

use super::Rooms;
use crate::delivery::answer::HomeReply;
use crate::delivery::request::{HitsRequest, UnreadRequest};
use crate::home::answers::Asking;
use crate::home::context::HomeContext;

/// The IQ that a room gets as if from the session.
struct ListRead<'a> {
    room: &'a BareJid,
    kind: IqKind,
    payload: Element,
    is_vouched_for: bool,
    /// Whether the audit trail records it if only the rights of a service admin allow it.
    is_audited: bool,
}

impl Rooms {
    pub fn count_unread(&mut self, home: &mut HomeContext, asked: &UnreadRequest, asking: Asking<'_>, context: &Context) {
        let UnreadRequest { room, after, is_vouched_for } = asked;
        let payload = Element::new("unread", ns::UNREAD).with_some("after", after.as_deref());

        let read = ListRead { room, kind: IqKind::Get, payload, is_vouched_for: *is_vouched_for, is_audited: false };
        self.read_for_node(home, read, asking, context);
    }

    pub fn find_hits(&mut self, home: &mut HomeContext, asked: &HitsRequest, asking: Asking<'_>, context: &Context) {
        let search = MessageSearch {
            words: Some(asked.words.clone()),
            before: asked.before.clone(),
            backward: true,
            max: asked.max as usize,
            ..MessageSearch::default()
        };

        let read = ListRead {
            room: &asked.room,
            kind: IqKind::Set,
            payload: search.to_query(),
            is_vouched_for: false,
            is_audited: true,
        };
        self.read_for_node(home, read, asking, context);
    }

    fn read_for_node(&mut self, home: &mut HomeContext, read: ListRead<'_>, asking: Asking<'_>, context: &Context) {
        let ListRead { room, kind, payload, is_vouched_for, is_audited } = read;
        let head = Head { to: Some(room.clone().into()), id: Some("list".into()), ..Head::default() };
        let stanza = Arc::new(Stanza::Iq(Iq { head, kind, payloads: vec![payload] }));
        let guard = Guard { is_vouched_for, ..home.guard(room) };
        let request = RoomRequest { guard, ..asking.request.as_room_request(asking.at, stanza.clone()) };

        home.advance_time(context.now);
        let context = Context { now: home.shared.time, clock: home.shared.clock, ..context.clone() };
        let judged = home.speculative_room(room);
        let decided = judged.decide(&request, &context);

        if is_audited
            && let Ok(outcome) = &decided
            && let Some(used) = judged.privilege_used(&request, &context, outcome)
        {
            self.privilege_uses.note(home, used);
        }

        let reply = match decided {
            Ok(Outcome::Archive(query)) => return self.read(home, query, asking),
            Ok(Outcome::Send(mut effects)) => match effects.pop() {
                Some(Effect::Send { what: What::Stanza(reply), .. }) => Some(reply),
                _ => None,
            },
            Ok(_) => None,
            Err(refusal) => stanza.error_reply(&refusal.to_error(room)),
        };
        home.tell(asking, reply.map_or(HomeReply::Declined, HomeReply::AccountReply));
    }
}
