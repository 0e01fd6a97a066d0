//! The interface through which an edge sends to the sessions of its node.

use conclave_accounts::Profile;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Encoded, Jid, Nick, Session, Stanza};

use crate::journal::marks::Progress;

/// The sessions of this node. The node or the simulation implements this.
pub trait Sessions {
    /// The edge's reference to a session, through which it sends stanzas.
    type Handle: Clone;

    /// The handle of a session; `None` if the session has ended.
    fn find(&self, session: &Session) -> Option<Self::Handle>;

    /// Queues a stanza for a session. This never blocks, so a client that does not read delays no other client.
    fn send(&self, to: &Self::Handle, stanza: &Encoded);

    /// Queues a stanza that already has its `to`, and returns whether the queue had room. A full queue must not end the session
    /// here: otherwise any user could end another's session by flooding it.
    fn send_whole(&self, to: &Self::Handle, bytes: &[u8]) -> bool;

    /// Like `send_whole`, for a stanza that other sessions of the account get too.
    fn send_copy(&self, to: &Self::Handle, bytes: &[u8]) -> bool {
        self.send_whole(to, bytes)
    }

    /// Queues a stanza that the session must not miss. If the queue overflows, the session ends.
    fn queue(&self, to: &Self::Handle, stanza: Outgoing) {
        match stanza {
            Outgoing::Stanza(stanza) => self.send(to, &stanza),
            Outgoing::Whole(bytes) | Outgoing::Copy(bytes) => _ = self.send_whole(to, &bytes),
        }
    }

    /// Marks the end of the session's queue with a log index of its account's shard.
    fn mark(&self, _session: &Self::Handle, _index: u64) {}

    /// Which marks the client has passed.
    fn progress(&self, _session: &Self::Handle) -> Progress {
        Progress::default()
    }

    /// Notes the profile of the session's account.
    fn note_profile(&self, _session: &Self::Handle, _profile: &Profile) {}

    /// Whether the blocklist in the session's profile matches any of a sender's addresses.
    fn blocks(&self, _session: &Self::Handle, _sender: &[Jid]) -> bool {
        false
    }

    /// Whether the session's profile says that it has enabled carbons.
    fn has_carbons(&self, _session: &Self::Handle) -> bool {
        false
    }

    /// Whether a reply of this size fits into the session's queue. If not, the edge refuses the request.
    fn takes_reply(&self, _to: &Self::Handle, _reply: Amount) -> bool {
        true
    }

    /// Notes that a session has taken a seat in a room, or has lost it (`None`). The edge may report the same change twice.
    fn seated(&self, _session: &Self::Handle, _room: &BareJid, _nick: Option<&Nick>) {}

    /// Ends a client's session that has lost a seat by a failure of the cluster, and writes nothing more to it. Most clients do
    /// not rejoin after status 333, but all join their rooms after a new login. A remote session stays, and gets that status.
    fn lost_seat(&self, _session: &Self::Handle) {}

    /// Notes that the home has relayed an IQ of a session to another occupant.
    fn asked(&self, _session: &Self::Handle, _number: u64, _iq: &Stanza) {}

    /// Notes that a relayed IQ is complete: the session will get no further reply to it.
    fn settled(&self, _session: &Self::Handle, _number: u64) {}

    /// Notes that the edge has answered the session's `stanza` with an "outcome unknown" error. The stanza may have been
    /// delivered anyway, so its recipient may still reply.
    fn gave_up(&self, _session: &Self::Handle, _stanza: &Stanza) {}

    /// Ends a session because a newer one holds its full JID.
    fn replaced(&self, session: &Self::Handle);

    /// Ends a session at an administrator's request.
    fn ended(&self, session: &Self::Handle) {
        self.replaced(session);
    }

    /// Ends the local copy of a session after another node has resumed it. `moves` counts the session's moves between nodes. The
    /// session may have returned here since, so the call is ignored unless `moves` exceeds the local count.
    fn moved(&self, _session: &Self::Handle, _moves: u32) {}

    /// Notes that another node has taken a seat of the session, so that the local copy misses the room's later stanzas.
    fn seat_moved(&self, _session: &Self::Handle) {}

    /// Queues the stanzas that a session missed while it moved to this node. `stanzas` holds everything from this shard since the
    /// session snapshot. It replaces whatever this edge has already queued for the session.
    fn caught_up(&self, _session: &Self::Handle, _stanzas: Vec<Outgoing>) {}
}
