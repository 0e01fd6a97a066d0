//! Decides whether a session accepts a stanza from another user. Such stanzas must not overflow the session's queue, because any
//! user could then end the session by flooding it. Archived messages do not pass through here: a session gets each, or ends.

use conclave_cluster::edge::crowded;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Iq, IqKind, Jid, Stanza, StanzaName, upload};

use super::SessionHandle;
use super::open_iqs::Answer;

#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Taken {
    AsItIs,
    /// The stanza is a reply to the client's IQ, but does not fit into the session's queue. Deliver this error instead.
    Instead(Outgoing),
    /// The stanza is a late reply to an IQ, and is dropped. The session has already received a timeout error.
    Already,
    Nothing,
}

impl SessionHandle {
    /// Records the client's IQ request to another session or to a remote address, so that `takes` can recognise the reply.
    /// Ignores all other stanzas. `rooms` is the service domain.
    pub fn await_answer(&self, stanza: &Stanza, rooms: &BareJid) {
        let Stanza::Iq(iq) = stanza else { return };
        let Some(to) = iq.head.to.as_ref().filter(|_| iq.is_request()) else { return };

        let is_for_another = if to.domain() == self.session.jid.domain() {
            to.resource().is_some() || self.is_set_to_another(iq, to)
        } else {
            to.domain() != rooms.as_str() && !upload::is_service_of(&self.session.jid, to)
        };
        if is_for_another {
            self.awaited().note(iq);
        }
    }

    /// Another account answers such an IQ through the outbox, as a session does.
    fn is_set_to_another(&self, iq: &Iq, to: &Jid) -> bool {
        iq.kind == IqKind::Set && to.local().is_some() && to.local() != self.session.jid.local()
    }

    /// Records that the edge has answered the client's IQ with a timeout error. If the real reply still arrives, `takes` drops
    /// it.
    pub(crate) fn give_up_answer(&self, stanza: &Stanza) {
        if let Stanza::Iq(iq) = stanza {
            self.awaited().give_up(iq);
        }
    }

    /// Decides whether the session accepts a serialized stanza from another user. The stanza already has its `to` attribute.
    pub(crate) fn takes(&self, bytes: &[u8]) -> Taken {
        let is_crowded = self.outbound.is_crowded();
        let may_be_awaited = StanzaName::of(bytes) == Some(StanzaName::Iq) && !self.awaited().is_empty();
        if !is_crowded && !may_be_awaited {
            return Taken::AsItIs;
        }
        let stanza = Stanza::from_text(bytes);
        let awaited = if let Ok(Stanza::Iq(iq)) = &stanza { self.awaited().take(iq) } else { None };
        match stanza {
            _ if awaited == Some(Answer::Second) => Taken::Already,
            Ok(Stanza::Iq(iq)) if awaited.is_some() => self.takes_answer(iq, bytes.len()),
            _ if !is_crowded => Taken::AsItIs,
            Ok(stanza) if !can_go_back(&stanza) && self.outbound.has_reserve_for(bytes.len()) => Taken::AsItIs,
            _ => Taken::Nothing,
        }
    }

    fn takes_answer(&self, mut answer: Iq, bytes: usize) -> Taken {
        if self.outbound.takes_reply(Amount { stanzas: 1, bytes }) {
            return Taken::AsItIs;
        }
        answer.head.to = answer.head.from.take();
        let request = Stanza::Iq(Iq { kind: IqKind::Get, payloads: Vec::new(), ..answer });
        request.error_reply(&crowded()).map_or(Taken::Nothing, |error| Taken::Instead(Outgoing::Stanza(error)))
    }
}

/// Whether a refused stanza can be bounced to its sender. Error stanzas are never bounced. Nor are stanzas from a room, because a
/// room has no session to receive the bounce.
fn can_go_back(stanza: &Stanza) -> bool {
    let is_of_session = stanza.head().from.as_ref().is_some_and(|from| from.resource().is_some());
    is_of_session && stanza.may_be_answered() && !matches!(stanza, Stanza::Presence(_))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use conclave_xmpp::{FullJid, Session};

    use super::*;

    fn rooms() -> BareJid {
        BareJid::from_stored("c")
    }

    /// A session that has sent two IQs to Bob, and has `bytes` unread in its queue of 100,000 bytes.
    fn with_unread(bytes: usize) -> Arc<SessionHandle> {
        let session = Session { jid: FullJid::parse("ann@h/1").unwrap(), id: 1 };
        let handle = Arc::new(SessionHandle::new(session, 0, Amount { stanzas: 100, bytes: 100_000 }));
        for id in [1, 2] {
            let request = format!("<iq to='bob@h/1' id='{id}' type='get'><q xmlns='q'/></iq>");
            handle.await_answer(&Stanza::from_text(request.as_bytes()).unwrap(), &rooms());
        }
        handle.push(None, Outgoing::Whole(vec![b' '; bytes].into()));
        handle
    }

    #[tokio::test]
    async fn a_crowded_session_gets_one_answer_to_each_of_its_iqs_and_no_other() {
        let handle = with_unread(80_000);
        let takes = |from: &str, id: u8, bytes: usize| {
            let payload = format!("<q xmlns='q'>{}</q>", "x".repeat(bytes));
            handle.takes(format!("<iq to='ann@h/1' from='{from}' id='{id}' type='result'>{payload}</iq>").as_bytes())
        };
        assert_eq!([takes("eve@h/1", 1, 1), takes("bob@h/1", 3, 1)], [Taken::Nothing, Taken::Nothing]);
        assert_eq!([takes("bob@h/1", 1, 1), takes("bob@h/1", 1, 1)], [Taken::AsItIs, Taken::Nothing]);
        let long = format!("{:?}", takes("bob@h/1", 2, 30_000));
        assert!(long.contains("from='bob@h/1' id='2' type='error'><error type='wait'>"), "{long}");
    }

    #[tokio::test]
    async fn a_crowded_session_gets_the_answers_of_remote_addresses() {
        let handle = with_unread(80_000);
        for remote in ["far", "puck@far", "den@rooms.far/Puck"] {
            let request = format!("<iq to='{remote}' id='1' type='get'><q xmlns='q'/></iq>");
            handle.await_answer(&Stanza::from_text(request.as_bytes()).unwrap(), &rooms());

            let answer = format!("<iq to='ann@h/1' from='{remote}' id='1' type='result'/>");
            assert_eq!(handle.takes(answer.as_bytes()), Taken::AsItIs, "{remote}");
            assert_eq!(handle.takes(answer.as_bytes()), Taken::Nothing, "{remote}");
        }
    }

    #[tokio::test]
    async fn an_iq_that_has_timed_out_gets_no_second_answer_unless_the_client_asks_again() {
        let handle = with_unread(1);
        let request =
            |id: u8| Stanza::from_text(format!("<iq to='bob@h/1' id='{id}' type='get'><q xmlns='q'/></iq>").as_bytes()).unwrap();
        [1, 2].into_iter().for_each(|id| handle.give_up_answer(&request(id)));
        handle.await_answer(&request(2), &rooms());
        let takes = |id: u8| handle.takes(format!("<iq to='ann@h/1' from='bob@h/1' id='{id}' type='result'/>").as_bytes());
        assert_eq!([takes(1), takes(2)], [Taken::Already, Taken::AsItIs]);
    }

    #[tokio::test]
    async fn what_cannot_go_back_has_a_reserve() {
        let attributes = ["from='bob@h/1' type='chat'", "from='bob@h/1' type='error'", "from='r@c'"];
        for (unread, expected) in [(40_000, [true, true, true]), (60_000, [false, true, true]), (80_000, [false; 3])] {
            let handle = with_unread(unread);
            let is_taken = |attributes| handle.takes(format!("<message to='ann@h/1' {attributes}/>").as_bytes()) == Taken::AsItIs;
            assert_eq!(attributes.map(is_taken), expected, "{unread}");
        }
    }
}
