//! Entries of a shard's log: changes of its rooms, of the bound sessions of its accounts, and of the shard itself.

use conclave_accounts::{AccountStep, SessionChange};
use conclave_meta::Incarnation;
use conclave_muc::{BackendSettings, Change, ClockTime, Origin, Room};
use conclave_xmpp::{Attachment, BareJid, Session, Timestamp};

/// One entry of a shard's log. It records a decision of the home.
#[derive(Clone, PartialEq, Debug)]
pub struct ShardEntry {
    /// When the home decided this entry. Times never decrease along the log, except at an `Activate` with `rewinds` set.
    pub time: Timestamp,
    /// The shard clock when the home decided this entry. Since feature level 4.
    pub clock: ClockTime,
    /// The epoch in which the home decided this entry. Replicas skip the entry if another epoch is in force. Unused in an
    /// `Activate`.
    pub epoch: u64,
    /// The entry's sequence number within its epoch, from 1. Replicas skip the entry if the previous number is missing, because
    /// each decision builds on the one before. Unused in an `Activate`.
    pub number: u64,
    /// The log index up to which all edges have acknowledged their frames.
    pub acknowledged: u64,
    /// Whether rooms record the entry's time as their time of last use. Since feature level 3.
    pub notes_use: bool,
    /// Whether messages go into the archives of rooms. Since feature level 4.
    pub archives: bool,
    /// Whether sessions are resumable on other nodes. If so, replicas keep frames and request numbers longer, to replay stanzas
    /// and detect duplicates after a resumption. Since feature level 5.
    pub resumes: bool,
    /// How long room tombstones outlast their dates, because of gaps in the home's clock. Since feature level 9.
    pub tombstone_delay_ms: u64,
    /// Whether a disk is full, so that the entry's events are counted but not stored, unless it archives something else. Since
    /// feature level 18.
    pub drops_events: bool,
    /// Whether rooms that end go to the trash, and a rewind of the time makes files younger. Since feature level 21.
    pub trashes: bool,
    /// Whether temporary rooms with an archive go there too, and the trash names who has ended a room. Since feature level 22.
    pub trashes_temporary: bool,
    /// Whether the shard forgets old requests up to `acknowledged`. False after the end of a node, which protects all
    /// earlier requests. Since feature level 21.
    pub forgets_answered: bool,
    /// See [`conclave_muc::Entry::dates_members`]. Since feature level 22.
    pub dates_members: bool,
    /// The change that this entry makes to the shard.
    pub change: ShardChange,
}

/// The changes that can happen in a shard.
#[derive(Clone, PartialEq, Debug)]
pub enum ShardChange {
    /// A home begins its activation. The index of this entry becomes the epoch.
    Activate {
        /// The incarnation of the node that becomes the home.
        home: Incarnation,
        /// Distinguishes this activation from others of the same incarnation.
        activation: u64,
        /// Whether the shard's wall-clock time is reset to this entry's time, even if that is a step back. Otherwise entry times
        /// never decrease. Since feature level 7.
        rewinds: bool,
        /// Whether a small shard is packed at once. Since feature level 17.
        packs: bool,
    },
    /// More rooms and accounts get the packed layout. Since feature level 17.
    Pack {
        /// The last JID with that layout; `None` means all.
        up_to: Option<BareJid>,
    },
    /// The shard takes these settings for the backend. Since feature level 18.
    BackendSettings(BackendSettings),
    /// The home begins to follow this revision of the groups. Since feature level 19.
    TeamRevision(u64),
    /// A change of the rooms in the trash. Since feature level 21.
    Trash(TrashChange),
    /// One change of one room.
    Room {
        /// The JID of the room that changes.
        room: BareJid,
        /// The request that led to the change.
        origin: Option<Origin>,
        /// The change to apply to the room.
        change: Change,
    },
    /// A node is stopping, has stopped, or was declared dead. The seats of its sessions are detached. The sessions themselves end
    /// unless they can be resumed or have a state.
    Ended(Attachment),
    /// The edge of this attachment is astray. Its occupants are removed from their rooms and notified.
    Lost(Attachment),
    /// A node that was wrongly declared dead continues as a new incarnation, with all its sessions.
    Moved {
        /// The incarnation that ended.
        from: Attachment,
        /// The node's new incarnation.
        to: Attachment,
    },
    /// A session moves to another node, with its seats and its resource. Since feature level 5.
    Resumed {
        /// Whether the shard remembers the session's requests for as long as it is bound or seated. Since feature level 12.
        is_lasting: bool,
        /// The session that moves to another node.
        session: Session,
        /// The attachment of the node to which the session moves.
        attachment: Attachment,
        /// How many times the session has moved to another node, including this time.
        moves: u32,
    },
    /// A user-to-user stanza. It changes no state, and is logged only so that it arrives exactly once.
    User {
        /// The request that sent the stanza.
        origin: Origin,
        /// The sessions that receive the stanza.
        to: Vec<Session>,
        /// The complete stanza, as XML.
        stanza: Vec<u8>,
    },
    /// A decision about accounts and their sessions. Since feature level 10.
    Account {
        /// The request that led to the decision.
        origin: Option<Origin>,
        /// What the replicas do, in order.
        steps: Vec<AccountStep>,
    },
    /// A change of the bound sessions of an account.
    Session {
        /// The request that led to the change.
        origin: Option<Origin>,
        /// The change to apply to the account's bound sessions.
        change: SessionChange,
    },
}

/// What the home does with the rooms in the trash, which it names by their ids.
#[derive(Clone, PartialEq, Debug)]
pub enum TrashChange {
    /// The room returns to its address.
    Restore(u64),
    /// The rooms are gone for good, and so are the archives that nothing else has.
    Erase(Vec<u64>),
    /// The tombstone at this address gives up the archive that it keeps. Since feature level 22.
    EraseKept(BareJid),
    /// The room forgets a deleted account, as the rooms outside the trash do.
    Edit {
        /// The id of the room.
        id: u64,
        /// Its address.
        room: BareJid,
        /// The change to apply to it.
        change: Box<Change>,
    },
}

impl ShardChange {
    /// Translates a shard-wide change into changes of `room`. For example, when a node stops, its sessions' seats are detached.
    pub(crate) fn changes_of(&self, room: &Room) -> Vec<Change> {
        match self {
            ShardChange::Ended(attachment) => vec![Change::Detach { attachment: *attachment }],
            ShardChange::Lost(attachment) => vec![Change::Lost { attachment: *attachment }],
            ShardChange::Moved { from, to } => {
                let seats = room.seats().filter(|(_, seat)| seat.attachment == *from);
                seats.map(|(_, seat)| Change::Reattach { session: seat.session.clone(), attachment: *to }).collect()
            }
            ShardChange::Activate { .. }
            | ShardChange::Pack { .. }
            | ShardChange::BackendSettings(_)
            | ShardChange::TeamRevision(_)
            | ShardChange::Trash(_)
            | ShardChange::Room { .. }
            | ShardChange::Resumed { .. }
            | ShardChange::Session { .. }
            | ShardChange::Account { .. }
            | ShardChange::User { .. } => Vec::new(),
        }
    }
}
