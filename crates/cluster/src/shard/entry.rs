//! Entries of a shard's log: changes of its rooms, of the bound sessions of its accounts, and of the shard itself.

use conclave_accounts::sessions::SessionChange;
use conclave_muc::{Change, ClockTime, Origin};
use conclave_xmpp::{Attachment, BareJid, Session, Timestamp};

use crate::incarnation::Incarnation;

/// One entry, as the home decided it.
#[derive(Clone, PartialEq, Debug)]
pub struct ShardEntry {
    /// When the home decided it. This is never earlier than the time of the entry before, unless an `Activate` rewinds it.
    pub time: Timestamp,
    /// The same moment by the clock that goes on from one home to the next. Since feature level 4.
    pub clock: ClockTime,
    /// The epoch in which the home decided it. If another one is in force, the entry is void. This means nothing in an
    /// `Activate`.
    pub epoch: u64,
    /// Its place among the entries of its epoch, from 1. If the entry before it is missing, this one is void, because the home
    /// decided it as if that one were there. This means nothing in an `Activate`.
    pub number: u64,
    /// All edges have the frames of entries up to this index.
    pub acknowledged: u64,
    /// Whether rooms note the time as that of their last use. Since feature level 3.
    pub notes_use: bool,
    /// Whether messages go into the archives of rooms. Since feature level 4.
    pub archives: bool,
    /// Whether clients may resume their sessions at other nodes, so that requests and frames are needed for longer. Since
    /// feature level 5.
    pub resumes: bool,
    /// The change.
    pub change: ShardChange,
}

/// The changes that can happen in a shard.
#[derive(Clone, PartialEq, Debug)]
pub enum ShardChange {
    /// A home begins its office. The index of this entry is the epoch from here on.
    Activate {
        /// The home.
        home: Incarnation,
        /// Tells this office from the others of the same incarnation.
        office: u64,
        /// Whether the time of the shard goes back to that of this entry. Since feature level 7.
        rewinds: bool,
    },
    /// One change of one room.
    Room {
        /// The room.
        room: BareJid,
        /// The request that led to the change.
        origin: Option<Origin>,
        /// The change.
        change: Change,
    },
    /// An incarnation has ended, or is about to end. Its seats in rooms are detached, and its bound sessions are gone
    /// unless they can be resumed.
    Ended(Attachment),
    /// An edge has missed frames that no replica has any more. Its occupants are removed, and told.
    Lost(Attachment),
    /// A node that was taken for dead lives on as another incarnation, with all its sessions.
    Moved {
        /// The incarnation that ended.
        from: Attachment,
        /// The incarnation that the node is now.
        to: Attachment,
    },
    /// A session goes on at another node, with its seats and its resource. Since feature level 5.
    Resumed {
        /// The session.
        session: Session,
        /// The way to its connection from now on.
        attachment: Attachment,
        /// How often it has gone to another node, this time included.
        moves: u32,
    },
    /// A stanza between users. It changes nothing. It is logged so that it arrives exactly once.
    User {
        /// The request that led to it.
        origin: Origin,
        /// The sessions that receive it.
        to: Vec<Session>,
        /// The finished stanza.
        stanza: Vec<u8>,
    },
    /// A change of the bound sessions of an account.
    Session {
        /// The request that led to the change.
        origin: Option<Origin>,
        /// The change.
        change: SessionChange,
    },
}
