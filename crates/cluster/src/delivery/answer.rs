//! Answers to requests. The home answers every request once, in a frame, after everything that the request led to.

use conclave_muc::{Letter, Listing, RoomPage};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Encoded, Fragment, Session, Timestamp};

/// The answer to one request of one session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Answer {
    /// The session's id.
    pub session: u64,
    /// The request's number.
    pub number: u64,
    /// The outcome.
    pub verdict: Verdict,
}

/// The outcome of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The request is committed, or the stanzas in the frame answer it.
    Done,
    /// The home has passed an IQ on to another session, which has yet to answer. The edge does not repeat the request. `Reply`
    /// follows when there is an answer, or `Done` if there is nothing to tell the session that asked.
    Relayed,
    /// The answer to an IQ that was passed on, for the session that asked.
    Reply(Encoded),
    /// The account has all the sessions that it may have.
    TooManySessions,
    /// The session that holds the full JID has this id. The session that asks must have a higher id.
    Behind(u64),
    /// A newer session holds the full JID (RFC 6120 §7.7.2.2).
    Replaced,
    /// The home cannot read the request.
    Unreadable,
    /// The public rooms of the shard.
    Listings(Vec<Listing>),
    /// A page of the public rooms of the shard.
    RoomPage(RoomPage),
    /// One room of the shard, or all its rooms.
    Rooms(Vec<RoomLine>),
    /// The rooms that a search has found.
    Found(Vec<FoundRoom>),
    /// Bound sessions.
    Sessions(Vec<BoundAt>),
    /// The vCard of an account, if it has one.
    VCard(Option<Fragment>),
    /// The session asks for the vCard of an occupant, who has this account. The node must not tell the client the account.
    AskAccount(BareJid),
    /// The home has not changed the vCard. The client may try again.
    Declined,
    /// The node of the session takes these letters of the room to their receivers.
    Letters(Vec<Letter>),
    /// The session is at the node that asked to resume it.
    CaughtUp {
        /// The edge has all its frames up to this index.
        upto: u64,
        /// All that the session was sent since its parcel was made, up to that index.
        stanzas: Vec<Outgoing>,
    },
    /// The session is at the node that asked to resume it, but some of its stanzas are lost for good.
    Missed,
    /// The session is at another node, or has ended there. Nothing was done.
    Moved,
}

/// A room as administrators see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomLine {
    /// The room's bare JID.
    pub jid: String,
    /// The number of taken nicks.
    pub occupants: u64,
    /// The number of sessions whose connection is gone for the moment.
    pub detached: u64,
    /// Whether the room stays when everybody has left.
    pub persistent: bool,
    /// Its other properties that are not usual, in words: `members-only`, `moderated`, `password`, `hidden`, `locked`,
    /// `non-anonymous`.
    pub traits: Vec<String>,
}

/// A room that a search has found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FoundRoom {
    /// The room's bare JID.
    pub jid: String,
    /// The affiliation of the account that was searched for; empty if none was.
    pub affiliation: String,
    /// The nicks under which that account is in the room.
    pub nicks: Vec<String>,
    /// When something last happened in an idle room.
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
    /// The session.
    pub session: Session,
    /// The node.
    pub node: u32,
    /// How often the session has gone to another node; `None` if it ends with its node.
    pub moves: Option<u32>,
}
