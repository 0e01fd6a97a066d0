//! Requests of sessions, which an edge passes on to a home.

use std::sync::Arc;

use conclave_accounts::fast::TokenRequest;
use conclave_accounts::features::export::ExportCursor;
use conclave_accounts::features::import::ImportRequest;
use conclave_accounts::features::import::messages::MessageImport;
use conclave_accounts::features::offline::Untaken;
use conclave_accounts::features::push::PushRequest;
use conclave_accounts::features::remote_rooms::Gap;
use conclave_accounts::features::wipes::Undelivered;
use conclave_accounts::files::{FileAction, FileId};
use conclave_accounts::{AccountIq, Envelope, RemoteStanza, SessionRequest};
use conclave_muc::{RequestBody, RoomQuery};
use conclave_xmpp::{BareJid, Element, FullJid, Jid, Presence, PresenceKind, Session, Stanza, ns};

use super::room_list::WhichRooms;
use super::teams::TeamQuery;
use super::trash::{TrashRequest, WantedFiles};
use crate::feed::FeedQuery;

/// A numbered request of a session. The home recognises a retry by its session and number.
#[derive(Clone, PartialEq, Debug)]
pub struct Request {
    /// The session that asks.
    pub session: Session,
    /// The account's generation when the session logged in. Homes refuse the request if that account has since been deleted.
    pub generation: u64,
    /// The version of the session's login, which its grants store. See [`conclave_xmpp::access::Standing`].
    pub login_version: u64,
    /// See [`conclave_muc::RoomRequest::stream`].
    pub stream: Option<u64>,
    /// The request's sequence number. It increases with each stanza of the client: see [`crate::journal::numbers`].
    pub number: u64,
    /// The lowest request number that the edge may still retry for this session at this shard. Before sending, the edge lowers
    /// `floor` to the number of the session's oldest unanswered request.
    pub floor: u64,
    /// What the session asks the home to do.
    pub kind: RequestKind,
}

/// What a request asks the home to do.
#[derive(Clone, PartialEq, Debug)]
pub enum RequestKind {
    /// A stanza to a room or to one of its occupants.
    Room(BareJid, Arc<Stanza>),
    /// The session leaves all rooms of the shard, because it has ended or has sent an unavailable presence without `to`. The
    /// elements are the payloads of that last presence.
    LeaveRooms(Vec<Element>),
    /// A stanza that goes straight to the shard of its receiver: a chat state, a letter, a bounce, or any stanza of a session
    /// without the account features.
    DirectStanza(Jid, Stanza),
    /// The session binds or unbinds its full JID, or reports its priority.
    Session(SessionRequest),
    /// The edge is about to close its client streams, and the clients will reconnect to other nodes. The home detaches the seats
    /// of the edge's sessions, and unbinds those sessions from their accounts.
    EdgeEnds,
    /// A request that this version cannot decode.
    Unreadable,
    /// Lists one page of the public rooms. Since feature level 4.
    RoomPage(RoomQuery),
    /// Describes one room, or all rooms if `None`, for administrators.
    DescribeRooms(Option<BareJid>),
    /// Describes one page of the rooms, for administrators.
    DescribeRoomPage(WhichRooms),
    /// Searches the rooms, for administrators.
    Search(Search),
    /// Lists bound sessions, for administrators.
    Sessions(WhichSessions),
    /// An administrator ends these sessions. Their clients may log in again. The request is not logged, so a session may survive
    /// if its node is unreachable.
    EndSessions(Vec<Session>),
    /// The query that begins a list of conversations. The node gets the reply. The previous release also sends the vCard IQs of
    /// a session without the account features.
    AccountIq(Box<AccountIq>),
    /// Reads an account's vCard, for a query that is addressed to a room occupant.
    VCardOf(BareJid),
    /// Reads or replaces the FAST tokens of a client that logs in. Since feature level 12.
    FastTokens(Box<TokenRequest>),
    /// Moves the session to the requesting node. Since feature level 5.
    Resume(Resume),
    /// Reads or changes the record of a file. Since feature level 12.
    File(FileId, FileAction),
    /// Lists the files in the trash. Since feature level 22.
    TrashedFiles(WantedFiles),
    /// A session's stanza to its own account or to another user, at the shard of its own account. Or its query to any account, at
    /// the shard of that account. Since feature level 10, like the following kinds.
    AccountStanza(Stanza),
    /// The oldest unconfirmed envelopes from this shard.
    Envelopes(u16, Vec<Envelope>),
    /// A session of this account has ended without taking an archived message.
    Untaken(BareJid, Untaken),
    /// Asks which envelopes of an earlier answer are still unconfirmed. An empty list asks about all envelopes.
    Unconfirmed(Vec<(u16, u64)>),
    /// Reads a page of an account's export, for administrators.
    Export(BareJid, ExportCursor),
    /// A stanza from a remote address to an account, or a letter or bounce to a remote address. Since feature level 11, like the
    /// next kind.
    Remote(Box<RemoteStanza>),
    /// Lists the remote sessions and their seats, after this JID.
    RemoteSessions(Option<FullJid>),
    /// Stanzas of a remote may be lost. Since feature level 16.
    Gap(Gap),
    /// Concerns the push registrations of accounts. Since feature level 12.
    Push(PushRequest),
    /// Replaces the data of an account with that of its file. Since feature level 13.
    Import(Box<ImportRequest>),
    /// Reads a page of the shard's feed. Since feature level 18, like the next kind.
    Events(FeedQuery),
    /// Asks which settings for the backend the shard has logged.
    BackendSettings,
    /// Asks how far the shard has followed the groups. Since feature level 19.
    Teams(Box<TeamQuery>),
    /// Counts the session's unread messages in a room, for its node. Since feature level 20.
    Unread(UnreadRequest),
    /// Lists, restores or erases rooms in the trash. Since feature level 21.
    Trash(Box<TrashRequest>),
    /// Stores direct messages from an account's file. Since feature level 21.
    ImportMessages(Box<MessageImport>),
    /// Wipes the direct messages of a sender that no client has taken. Since feature level 22.
    PurgeUndelivered(Undelivered),
    /// Searches a room's archive as the session, for its node. Since feature level 22.
    Hits(Box<HitsRequest>),
}

/// One room of a list of conversations.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnreadRequest {
    /// The room.
    pub room: BareJid,
    /// The id of the last message that the user has read.
    pub after: Option<String>,
    /// Whether a backend has named the room, which waives its password and its guarded joins.
    pub is_vouched_for: bool,
}

/// One room of a search in many rooms.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HitsRequest {
    /// The room.
    pub room: BareJid,
    /// The words, as the client has written them.
    pub words: String,
    /// The id of the message before which the search begins; `None` for the end of the archive.
    pub before: Option<String>,
    /// The maximum number of hits.
    pub max: u32,
}

/// A node's request to take over a session from another node (XEP-0198).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Resume {
    /// How often the session has moved between nodes, including this move.
    pub moves: u32,
    /// The log index up to which the resuming node already has the session's stanzas.
    pub after: u64,
    /// Whether this request goes to the shard of the session's account. A resuming node asks that shard first. If several nodes
    /// try to resume the session at once, that shard accepts only one.
    pub of_account: bool,
    /// The revision of the snapshot that the resuming node has.
    pub revision: u32,
}

/// The criterion by which an administrator searches all rooms.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Search {
    /// Finds the rooms in which the given account is an occupant or has an affiliation.
    Of(BareJid),
    /// Finds the empty rooms that have been unused for the given number of days.
    IdleFor(u32),
    /// Finds the rooms in which a request to join waits. Since feature level 22.
    WithJoinRequests,
}

/// The filter and the page for an administrator's list of bound sessions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WhichSessions {
    /// If set, only the sessions of this bare or full JID are listed. `None` lists the sessions of all accounts.
    pub of: Option<Jid>,
    /// The page cursor: list only sessions after this one, ordered by account and resource.
    pub after: Option<FullJid>,
    /// The maximum number of sessions to list.
    pub max: u32,
}

impl RequestKind {
    /// Returns the stanza to bounce if this request fails.
    pub fn stanza(&self) -> Option<&Stanza> {
        match self {
            RequestKind::Room(_, stanza) => Some(stanza),
            RequestKind::DirectStanza(_, stanza) | RequestKind::AccountStanza(stanza) => Some(stanza),
            RequestKind::Remote(remote) => Some(&remote.stanza),
            RequestKind::LeaveRooms(_)
            | RequestKind::Session(_)
            | RequestKind::EdgeEnds
            | RequestKind::Unreadable
            | RequestKind::RoomPage(_)
            | RequestKind::DescribeRooms(_)
            | RequestKind::DescribeRoomPage(_)
            | RequestKind::Search(_)
            | RequestKind::Sessions(_)
            | RequestKind::AccountIq(_)
            | RequestKind::VCardOf(_)
            | RequestKind::FastTokens(_)
            | RequestKind::Resume(_)
            | RequestKind::File(..)
            | RequestKind::TrashedFiles(_)
            | RequestKind::Envelopes(..)
            | RequestKind::Untaken(..)
            | RequestKind::Push(_)
            | RequestKind::Unconfirmed(_)
            | RequestKind::Export(..)
            | RequestKind::Import(_)
            | RequestKind::ImportMessages(_)
            | RequestKind::PurgeUndelivered(_)
            | RequestKind::RemoteSessions(_)
            | RequestKind::Gap(_)
            | RequestKind::Events(_)
            | RequestKind::BackendSettings
            | RequestKind::Teams(_)
            | RequestKind::Unread(_)
            | RequestKind::Hits(_)
            | RequestKind::Trash(_)
            | RequestKind::EndSessions(_) => None,
        }
    }

    /// The room whose archive the session's node reads for a list or a search. That node then gets the reply, in place of the client.
    pub fn room_read_by_node(&self) -> Option<&BareJid> {
        match self {
            RequestKind::Unread(asked) => Some(&asked.room),
            RequestKind::Hits(asked) => Some(&asked.room),
            _ => None,
        }
    }

    /// Whether this is a message with only chat states, markers and receipts.
    pub fn is_signal(&self) -> bool {
        matches!(self.stanza(), Some(Stanza::Message(message)) if message.is_only_signal())
    }

    /// Whether the edge retries this request until it is answered, without a timeout. These requests must not be lost. An ended
    /// session could otherwise keep its JID or seats, and a live session could become unreachable.
    pub fn is_repeated_until_answered(&self) -> bool {
        use SessionRequest::{Rebind, Resumable, Unbind};
        matches!(
            self,
            RequestKind::LeaveRooms(_)
                | RequestKind::Resume(_)
                | RequestKind::Session(Unbind { .. } | Rebind { .. } | Resumable { .. })
        )
    }
}

impl Request {
    /// The address of the replies to this request.
    pub fn sender(&self) -> &Jid {
        if let RequestKind::Remote(remote) = &self.kind { &remote.from } else { &self.session.jid }
    }

    /// Whether a later request can supersede this one, which is true only for a plain presence update.
    pub fn may_be_superseded(&self) -> bool {
        self.presence_update().is_some()
    }

    /// Whether this request makes `earlier` unnecessary. That is so if both update the same occupant's presence, because only the
    /// newer presence matters.
    pub fn supersedes(&self, earlier: &Request) -> bool {
        let updates = self.presence_update().zip(earlier.presence_update());
        self.session == earlier.session
            && updates.is_some_and(|((room, newer), (other, older))| room == other && newer.head.to == older.head.to)
    }

    fn presence_update(&self) -> Option<(&BareJid, &Presence)> {
        let (RequestKind::Room(room, _), Stanza::Presence(presence)) = (&self.kind, self.kind.stanza()?) else { return None };
        is_update(presence).then_some((room, presence))
    }

    /// Converts the request to a `RoomRequest`, the input of `Room::decide`.
    pub(crate) fn as_room_request(
        &self,
        attachment: conclave_xmpp::Attachment,
        stanza: Arc<Stanza>,
    ) -> conclave_muc::RoomRequest {
        let (session, number, floor) = (self.session.clone(), self.number, self.floor);
        conclave_muc::RoomRequest {
            session,
            login_version: self.login_version,
            stream: self.stream,
            attachment,
            number,
            floor,
            what: RequestBody::Stanza(stanza),
            revisions: None,
            guard: Default::default(),
        }
    }
}

/// Whether a presence is neither a join nor a leave.
fn is_update(presence: &Presence) -> bool {
    presence.kind == PresenceKind::Available && !presence.payloads.iter().any(|payload| payload.is("x", ns::MUC))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(id: u64, stanza: &str) -> Request {
        let session = Session { jid: FullJid::parse("ann@h/1").unwrap(), id };
        let stanza = Stanza::from_text(stanza.as_bytes()).unwrap();
        Request {
            session,
            generation: 0,
            login_version: 0,
            stream: None,
            number: 1,
            floor: 1,
            kind: RequestKind::Room(BareJid::parse("r@c").unwrap(), stanza.into()),
        }
    }

    #[test]
    fn only_an_update_of_presence_supersedes_another() {
        let update = |show: &str| format!("<presence xmlns='jabber:client' to='r@c/Ann'><show>{show}</show></presence>");
        let (away, back) = (update("away"), update("chat"));
        let join = "<presence xmlns='jabber:client' to='r@c/Ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>";
        let leave = "<presence xmlns='jabber:client' to='r@c/Ann' type='unavailable'/>";
        let rename = "<presence xmlns='jabber:client' to='r@c/Nan'/>";
        let message = "<message xmlns='jabber:client' to='r@c' type='groupchat'><body>hi</body></message>";
        assert!(request(1, &back).supersedes(&request(1, &away)));
        assert!(!request(2, &back).supersedes(&request(1, &away)), "another session");
        for other in [join, leave, rename, message] {
            assert!(!request(1, &back).supersedes(&request(1, other)), "{other}");
            assert!(!request(1, other).supersedes(&request(1, &away)), "{other}");
        }
    }
}
