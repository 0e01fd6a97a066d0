//! Answers to requests. The home answers every request once, in a frame, after all effects of the request.

use bytes::Bytes;
use conclave_accounts::BoundSession;
use conclave_accounts::fast::TokenSlots;
use conclave_accounts::features::export::ExportPage;
use conclave_accounts::features::import::messages::ImportProgress;
use conclave_accounts::files::FileRecord;
use conclave_muc::{BackendSettings, Letter, RoomPage};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Encoded, Fragment, Jid, Session, Timestamp};

use super::teams::TeamProgress;
use super::trash::{TrashAnswer, TrashedFileRow};
use crate::feed::ShardPage;
use crate::gateway::gaps;
use crate::gateway::takeover::RemotePage;

/// A stanza that a session has missed while it moved.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replayed {
    /// The stanza.
    pub stanza: Outgoing,
    /// See [`conclave_muc::What::sender`].
    pub sender: Vec<Jid>,
}

impl From<Outgoing> for Replayed {
    fn from(stanza: Outgoing) -> Replayed {
        Replayed { stanza, sender: Vec::new() }
    }
}

/// The answer to one request of one session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Answer {
    /// The session's id.
    pub session: u64,
    /// The sequence number of the answered request.
    pub number: u64,
    /// The outcome of the request.
    pub verdict: HomeReply,
}

/// The home's reply to a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HomeReply {
    /// The request is finished. Either its entry is committed, or the same frame carries the reply stanzas.
    Done,
    /// The home has relayed an IQ to another session, and waits for the reply. The edge stops retrying the request. The home
    /// later sends `Reply`, or `Done` if it has no stanza to return.
    Relayed,
    /// The reply to an IQ that the home relayed to another session.
    Reply(Encoded),
    /// The account has reached its session limit.
    TooManySessions,
    /// The bind is refused, because a session with the given id holds the full JID. Only a session with a higher id can replace
    /// it.
    Behind(u64),
    /// A newer session holds the full JID (RFC 6120 §7.7.2.2).
    Replaced,
    /// The home cannot decode the request.
    Unreadable,
    /// A page of the public rooms of the shard.
    RoomPage(RoomPage),
    /// Descriptions for administrators: of the requested room, or of all rooms of the shard.
    Rooms(Vec<ShardRoomRow>),
    /// The rooms that a search has found.
    Found(Vec<FoundRoom>),
    /// The bound sessions that match the request's filter.
    Sessions(Vec<BoundAt>),
    /// The result or error for an IQ to an account. Used when the IQ needs no log entry.
    /// A room's reply to a list of conversations or a search in many rooms comes in this way too, if it is one stanza.
    AccountReply(Encoded),
    /// A room's reply to a search in many rooms, as XML: the messages with the hits, and then the IQ.
    Hits(Bytes),
    /// The vCard of an account, if it has one.
    VCard(Option<Fragment>),
    /// The request is for the vCard of an occupant, and this is the occupant's account. The requester's node must fetch the vCard
    /// from the account, without revealing this JID to the client.
    AskAccount(BareJid),
    /// The FAST tokens of a client, and the shard clock in milliseconds.
    FastTokens(Box<TokenSlots>, u64),
    /// The home has refused to change the account's data, or cannot answer now. The client may retry.
    Declined,
    /// The import should begin only after a checkpoint. Only messages, and a request with `can_wait`, get this.
    Busy,
    /// Letters that the room sends because of the request. The requester's node must deliver them.
    Letters(Vec<Letter>),
    /// The session has moved to the node that asked to resume it.
    CaughtUp {
        /// The log index up to which the edge has received all frames that concern it.
        upto: u64,
        /// The stanzas sent to the session after its snapshot was made, up to the index `upto`.
        stanzas: Vec<Replayed>,
    },
    /// Some stanzas of the session are permanently lost, so it cannot continue. A resumed session has moved nevertheless.
    Missed,
    /// The request was ignored, because another node has resumed the session. This applies even if the session has since ended.
    Moved,
    /// The shard has committed the sender's envelopes up to this number.
    Heard(u64),
    /// The record of a file after the request, if there is one.
    File(Option<Box<FileRecord>>),
    /// Files in the trash.
    TrashedFiles(Vec<TrashedFileRow>),
    /// Each shard that has yet to confirm envelopes, with the number of the last one.
    Unconfirmed(Vec<(u16, u64)>),
    /// A page of an account's export.
    Exported(ExportPage),
    /// Which messages an account takes from its file, after the request.
    ImportProgress(ImportProgress),
    /// A page of the shard's remote sessions.
    RemoteSessions(Box<RemotePage>),
    /// A page of the shard's feed.
    Events(Box<ShardPage>),
    /// The shard's settings for the backend.
    BackendSettings(Box<BackendSettings>),
    /// How far the shard has followed the groups.
    Teams(Box<TeamProgress>),
    /// What the home has done with the trash, or a page of it.
    Trash(Box<TrashAnswer>),
    /// The home has given notices of a gap.
    Notified {
        /// The number of notices.
        count: u32,
        /// Whether no more are due.
        is_complete: bool,
    },
}

/// A room as administrators see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShardRoomRow {
    /// The room's bare JID.
    pub jid: String,
    /// The number of occupants, counting each nick once.
    pub occupants: u64,
    /// The number of detached seats, whose sessions may still come back.
    pub detached: u64,
    /// Whether the room persists when it is empty.
    pub persistent: bool,
    /// The room's other properties, out of `members-only`, `moderated`, `password`, `hidden`, `locked`, `non-anonymous` and
    /// `site-only`.
    pub traits: Vec<String>,
    /// The name for people, if the room has one.
    pub title: Option<String>,
}

/// A room that a search has found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FoundRoom {
    /// The room's bare JID.
    pub jid: String,
    /// The account's affiliation in the room, if the search was for an account; otherwise empty.
    pub affiliation: String,
    /// The account's nicks in the room, if the search was for an account.
    pub nicks: Vec<String>,
    /// When the room was last used; set only by a search for idle rooms.
    pub used: Option<Timestamp>,
}

impl FoundRoom {
    pub(crate) fn new(jid: &BareJid) -> FoundRoom {
        FoundRoom { jid: jid.to_string(), affiliation: String::new(), nicks: Vec::new(), used: None }
    }
}

/// A bound session, and the node that has its connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BoundAt {
    /// The bound session.
    pub session: Session,
    /// The node that has the session's connection.
    pub node: u32,
    /// How often the session has moved between nodes; `None` if it is not resumable at another node.
    pub moves: Option<u32>,
    /// Whether that node has stopped or was declared dead.
    pub is_detached: bool,
    /// Whether this is the gateway's session, with the [mark](gaps) of an orderly end.
    pub is_marked: bool,
}

impl From<&BoundSession> for BoundAt {
    fn from(bound: &BoundSession) -> BoundAt {
        let moves = bound.resumption.map(|resumption| resumption.moves);
        BoundAt {
            session: bound.session.clone(),
            node: bound.attachment.node(),
            moves,
            is_detached: bound.is_detached(),
            is_marked: gaps::is_marked(bound),
        }
    }
}
