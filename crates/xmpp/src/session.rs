//! The identity of a bound session, as rooms and accounts store it.

use crate::FullJid;

/// Identifies the node incarnation that has a session's connection. The upper 32 bits are the node, and the lower 32 bits are the
/// incarnation's number. Rooms store it without interpreting it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Hash)]
pub struct Attachment(pub u64);

impl Attachment {
    /// The id of the node that has the session's connection.
    pub fn node(self) -> u32 {
        // The cast loses nothing, because only 32 bits remain after the shift.
        (self.0 >> 32) as u32
    }
}

/// One binding of a full JID. Binding the same JID again creates a new session with a different `id`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Session {
    /// The full JID that the session has bound.
    pub jid: FullJid,
    /// The session's id. It is unique among all sessions, past and present.
    pub id: u64,
}
