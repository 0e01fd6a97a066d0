//! Pairs each request that a node makes for itself with the type of its reply.

use conclave_accounts::fast::{TokenRequest, TokenSlots};
use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_accounts::features::import::ImportRequest;
use conclave_accounts::features::import::messages::{ImportProgress, MessageImport};
use conclave_accounts::features::push::PushRequest;
use conclave_accounts::features::wipes::Undelivered;
use conclave_accounts::files::{FileAction, FileId, FileRecord};
use conclave_muc::{BackendSettings, RoomPage, RoomQuery};
use conclave_xmpp::{BareJid, Fragment, FullJid, Session};

use super::answer::{BoundAt, FoundRoom, HomeReply, ShardRoomRow};
use super::request::{RequestKind, Search, WhichSessions};
use super::room_list::WhichRooms;
use super::teams::{TeamProgress, TeamQuery};
use super::trash::{TrashAnswer, TrashRequest, TrashedFileRow, WantedFiles};
use crate::feed::{FeedQuery, ShardPage};
use crate::gateway::takeover::RemotePage;

/// A request to a home whose type determines that of the reply.
///
/// ```
/// # use conclave_cluster::delivery::{answer::HomeReply, pairs::HomeRequest};
/// # use conclave_cluster::feed::{FeedQuery, ShardPage};
/// let page: Option<ShardPage> = FeedQuery::read_reply(HomeReply::Declined);
/// assert!(page.is_none());
/// ```
///
/// A caller that expects another reply does not compile:
///
/// ```compile_fail,E0308
/// # use conclave_cluster::delivery::{answer::HomeReply, pairs::HomeRequest, teams::TeamProgress};
/// # use conclave_cluster::feed::FeedQuery;
/// let page: Option<TeamProgress> = FeedQuery::read_reply(HomeReply::Declined);
/// ```
pub trait HomeRequest {
    /// What the caller gets from the home.
    type Reply;

    /// The request as the edge sends it.
    fn into_kind(self) -> RequestKind;

    /// `None` if the home has answered otherwise: it has declined the request, or cannot decode it.
    fn read_reply(answer: HomeReply) -> Option<Self::Reply>;
}

/// Implements [`HomeRequest`]. A row has the two types, the arm that packs the request, and the arm that unpacks the reply.
macro_rules! pairs {
    ($($request:ty => $reply:ty { $fields:pat => $kind:expr, $answer:pat => $value:expr, })*) => {$(
        impl HomeRequest for $request {
            type Reply = $reply;

            fn into_kind(self) -> RequestKind {
                let $fields = self;
                $kind
            }

            fn read_reply(answer: HomeReply) -> Option<$reply> {
                if let $answer = answer { Some($value) } else { None }
            }
        }
    )*};
}

pairs! {
    RoomQuery => RoomPage {
        query => RequestKind::RoomPage(query),
        HomeReply::RoomPage(page) => page,
    }
    DescribeRoom => Option<ShardRoomRow> {
        DescribeRoom(room) => RequestKind::DescribeRooms(Some(room)),
        HomeReply::Rooms(rooms) => rooms.into_iter().next(),
    }
    WhichRooms => Vec<ShardRoomRow> {
        which => RequestKind::DescribeRoomPage(which),
        HomeReply::Rooms(rooms) => rooms,
    }
    Search => Vec<FoundRoom> {
        search => RequestKind::Search(search),
        HomeReply::Found(rooms) => rooms,
    }
    TrashRequest => TrashAnswer {
        request => RequestKind::Trash(Box::new(request)),
        HomeReply::Trash(answer) => *answer,
    }

    WhichSessions => Vec<BoundAt> {
        which => RequestKind::Sessions(which),
        HomeReply::Sessions(sessions) => sessions,
    }
    RemoteSessionsAfter => RemotePage {
        RemoteSessionsAfter(after) => RequestKind::RemoteSessions(after),
        HomeReply::RemoteSessions(page) => *page,
    }
    EndSessions => () {
        EndSessions(sessions) => RequestKind::EndSessions(sessions),
        HomeReply::Done => (),
    }
    EdgeEnds => () {
        EdgeEnds => RequestKind::EdgeEnds,
        HomeReply::Done => (),
    }

    VCardOf => Option<Fragment> {
        VCardOf(account) => RequestKind::VCardOf(account),
        HomeReply::VCard(vcard) => vcard,
    }
    ExportOf => ExportPage {
        ExportOf { account, cursor } => RequestKind::Export(account, cursor),
        HomeReply::Exported(page) => page,
    }
    PushRequest => () {
        request => RequestKind::Push(request),
        HomeReply::Done => (),
    }
    Undelivered => () {
        purged => RequestKind::PurgeUndelivered(purged),
        HomeReply::Done => (),
    }
    UnconfirmedAmong => Vec<(u16, u64)> {
        UnconfirmedAmong(awaited) => RequestKind::Unconfirmed(awaited),
        HomeReply::Unconfirmed(unconfirmed) => unconfirmed,
    }

    ActOnFile => Option<FileRecord> {
        ActOnFile { id, action } => RequestKind::File(id, action),
        HomeReply::File(record) => record.map(|record| *record),
    }
    WantedFiles => Vec<TrashedFileRow> {
        wanted => RequestKind::TrashedFiles(wanted),
        HomeReply::TrashedFiles(files) => files,
    }

    FeedQuery => ShardPage {
        query => RequestKind::Events(query),
        HomeReply::Events(page) => *page,
    }
    LoggedBackendSettings => BackendSettings {
        LoggedBackendSettings => RequestKind::BackendSettings,
        HomeReply::BackendSettings(settings) => *settings,
    }
    TeamQuery => TeamProgress {
        query => RequestKind::Teams(Box::new(query)),
        HomeReply::Teams(progress) => *progress,
    }
}

/// [`RequestKind::DescribeRooms`] for one room.
pub struct DescribeRoom(pub BareJid);

/// See [`RequestKind::RemoteSessions`].
pub struct RemoteSessionsAfter(pub Option<FullJid>);

/// See [`RequestKind::EndSessions`].
pub struct EndSessions(pub Vec<Session>);

/// See [`RequestKind::EdgeEnds`].
pub struct EdgeEnds;

/// See [`RequestKind::VCardOf`].
pub struct VCardOf(pub BareJid);

/// See [`RequestKind::Export`].
pub struct ExportOf {
    /// The account.
    pub account: BareJid,
    /// The page of its export.
    pub cursor: ExportCursor,
}

/// See [`RequestKind::Unconfirmed`].
pub struct UnconfirmedAmong(pub Vec<(u16, u64)>);

/// See [`RequestKind::File`].
pub struct ActOnFile {
    /// The file.
    pub id: FileId,
    /// What the home does with its record.
    pub action: FileAction,
}

/// See [`RequestKind::BackendSettings`].
pub struct LoggedBackendSettings;

/// The reply to an import. A refusal is a reply too, because the caller retries only if it gets none.
#[derive(PartialEq, Eq, Debug)]
pub enum ImportReply<T> {
    /// The home has stored the data. For a request without data, it would have.
    Accepted(T),
    /// See [`HomeReply::Busy`].
    Busy,
    /// The home has refused the request, or cannot decode it.
    Declined,
}

impl HomeRequest for ImportRequest {
    type Reply = ImportReply<()>;

    fn into_kind(self) -> RequestKind {
        RequestKind::Import(Box::new(self))
    }

    fn read_reply(answer: HomeReply) -> Option<Self::Reply> {
        Some(match answer {
            HomeReply::Done => ImportReply::Accepted(()),
            HomeReply::Busy => ImportReply::Busy,
            _ => ImportReply::Declined,
        })
    }
}

impl HomeRequest for MessageImport {
    type Reply = ImportReply<ImportProgress>;

    fn into_kind(self) -> RequestKind {
        RequestKind::ImportMessages(Box::new(self))
    }

    fn read_reply(answer: HomeReply) -> Option<Self::Reply> {
        Some(match answer {
            HomeReply::ImportProgress(progress) => ImportReply::Accepted(progress),
            HomeReply::Busy => ImportReply::Busy,
            _ => ImportReply::Declined,
        })
    }
}

/// The reply to a request for the FAST tokens of a client.
#[derive(PartialEq, Eq, Debug)]
pub enum TokenReply {
    /// The request had no change.
    Read {
        /// The client's tokens.
        stored: Box<TokenSlots>,
        /// The shard clock, in milliseconds.
        now: u64,
    },
    /// The home has stored the change.
    Changed,
    /// The home has refused the request, for example because another login has changed the tokens.
    Declined,
}

impl HomeRequest for TokenRequest {
    type Reply = TokenReply;

    fn into_kind(self) -> RequestKind {
        RequestKind::FastTokens(Box::new(self))
    }

    fn read_reply(answer: HomeReply) -> Option<TokenReply> {
        Some(match answer {
            HomeReply::FastTokens(stored, now) => TokenReply::Read { stored, now },
            HomeReply::Done => TokenReply::Changed,
            _ => TokenReply::Declined,
        })
    }
}
