//! The sessions of a node, as an edge sends to them.

use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Encoded, Session, Stanza};

/// The sessions of this node. The owner of their connections implements this.
pub trait Sessions {
    /// The edge keeps this of a session, to send to it.
    type Handle: Clone;

    /// The handle of a session, if the session still lives.
    fn find(&self, session: &Session) -> Option<Self::Handle>;

    /// Queues a stanza for a session. This never blocks: a client that does not read holds up no other.
    fn send(&self, to: &Self::Handle, stanza: &Encoded);

    /// Queues a stanza that has its `to` already, and returns whether the queue had room. A full queue must not end the session
    /// here: any user could then end the session of another by sending more than it reads.
    fn send_whole(&self, to: &Self::Handle, bytes: &[u8]) -> bool;

    /// The same for a stanza that other sessions of the account get, too.
    fn send_copy(&self, to: &Self::Handle, bytes: &[u8]) -> bool {
        self.send_whole(to, bytes)
    }

    /// Whether the queue of a session takes a reply of this size. If not, the edge refuses the request.
    fn takes_reply(&self, _to: &Self::Handle, _reply: Amount) -> bool {
        true
    }

    /// Notes that a session has taken or lost a seat in a room. The edge may say the same twice.
    fn seated(&self, _session: &Self::Handle, _room: &BareJid, _sits: bool) {}

    /// Notes that the home has passed on an IQ of a session to another occupant.
    fn asked(&self, _session: &Self::Handle, _number: u64, _iq: &Stanza) {}

    /// Notes that the session has been sent all that it gets in answer to such an IQ.
    fn settled(&self, _session: &Self::Handle, _number: u64) {}

    /// Notes that a stanza of a session has got an error because its outcome is unknown. Another user may still answer it.
    fn gave_up(&self, _session: &Self::Handle, _stanza: &Stanza) {}

    /// Ends a session because a newer one holds its full JID.
    fn replaced(&self, session: &Self::Handle);

    /// Ends a session because an administrator wants it to end.
    fn ended(&self, session: &Self::Handle) {
        self.replaced(session);
    }

    /// Ends this node's part in a session that has gone to another node for the Nth time. It may have come back since.
    fn moved(&self, _session: &Self::Handle, _moves: u32) {}

    /// Gives a session that comes from another node all that the shard has sent it so far. These stanzas take the place of all that
    /// the edge has sent it before.
    fn caught_up(&self, _session: &Self::Handle, _stanzas: Vec<Outgoing>) {}
}
