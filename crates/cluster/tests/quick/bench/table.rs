//! The sessions of a node, for an edge that takes the bench's frames.

use std::cell::RefCell;

use conclave_cluster::Sessions;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Encoded, Session};

#[derive(Default)]
pub struct RecordedSessions {
    /// The stanzas that the edge has sent, each with its session.
    pub sent: RefCell<Vec<(Session, Outgoing)>>,
    /// Each seat that the edge has reported: the session's JID, and whether it sits.
    pub seats: RefCell<Vec<String>>,
    /// The sessions that the edge has ended for a lost seat.
    pub reset: RefCell<Vec<Session>>,
    /// The node has no session.
    pub is_empty: bool,
    /// The sessions take no stanzas of other users.
    pub is_crowded: bool,
    /// They take no replies, either.
    pub is_full: bool,
}

impl RecordedSessions {
    /// The stanzas since the last call, as text.
    pub fn texts(&self) -> Vec<String> {
        self.sent.take().iter().map(|(_, stanza)| format!("{stanza:?}")).collect()
    }
}

impl Sessions for RecordedSessions {
    type Handle = Session;

    fn find(&self, session: &Session) -> Option<Session> {
        (!self.is_empty).then(|| session.clone())
    }

    fn send(&self, to: &Session, stanza: &Encoded) {
        self.sent.borrow_mut().push((to.clone(), Outgoing::Stanza(stanza.clone())));
    }

    fn send_whole(&self, to: &Session, bytes: &[u8]) -> bool {
        self.sent.borrow_mut().extend((!self.is_crowded).then(|| (to.clone(), Outgoing::Whole(bytes.to_vec().into()))));
        !self.is_crowded
    }

    fn takes_reply(&self, _: &Session, _: Amount) -> bool {
        !self.is_full
    }

    fn seated(&self, session: &Session, _: &BareJid, nick: Option<&conclave_xmpp::Nick>) {
        self.seats.borrow_mut().push(format!("{} {}", session.jid, nick.is_some()));
    }

    fn lost_seat(&self, session: &Session) {
        self.reset.borrow_mut().push(session.clone());
    }

    fn replaced(&self, _: &Session) {}
}
