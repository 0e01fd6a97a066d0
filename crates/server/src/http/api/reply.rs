//! Converts the node's responses to admin requests into HTTP responses.

use std::collections::BTreeMap;

use axum::body::Body;
use conclave_cluster::meta::InvitationId;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{Response, StatusCode};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

use super::calls::Gives;
use super::percent::encoded;
use super::problem::Problem;
use crate::admin::operations::remote_settings::{SettingList, StoredSetting};
use crate::admin::operations::suspensions::AccountLine;
use crate::admin::pages::Row;
use crate::admin::rooms::{OptionLine, RoomRow, RoomShown};
use crate::admin::{AdminResponse, Reason};

#[derive(Serialize, JsonSchema)]
pub struct Cursor {
    /// Pass this as `after` to get the next page. Null on the last page
    pub next: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub struct Destroyed {
    /// The addresses of the rooms
    pub destroyed: Vec<String>,
    #[serde(flatten)]
    pub cursor: Cursor,
}

#[derive(Serialize, JsonSchema)]
pub struct RoomCreated {
    /// The address of the room
    room: String,
}

#[derive(Serialize, JsonSchema)]
pub struct AccountCreated {
    /// The bare JID of the account
    account: String,
}

#[derive(Serialize, JsonSchema)]
pub struct AccountPage {
    /// One page of accounts
    accounts: Vec<String>,
    /// The same accounts with their state, in the same order
    details: Vec<AccountLine>,
    #[serde(flatten)]
    cursor: Cursor,
}

impl AccountPage {
    fn of(mut details: Vec<AccountLine>, more: bool, limit: usize) -> AccountPage {
        let next = shorten(&mut details, more, limit);
        let accounts = details.iter().map(|line| line.account.clone()).collect();
        AccountPage { accounts, details, cursor: Cursor { next } }
    }
}

#[derive(Serialize, JsonSchema)]
pub struct Checked {
    /// Whether the account exists, has this password and is not suspended
    fits: bool,
}

#[derive(Serialize, JsonSchema)]
pub struct Exported {
    /// A piece of the XEP-0227 document. Join the pieces of all pages in order
    xml: String,
    /// Pass this as `page` to get the next page. Null on the last page
    next: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub struct SessionsEnded {
    /// The number of sessions closed
    #[schemars(range(min = 1))]
    sessions: u64,
}

/// Describes the rows of both lists of rooms: `RoomRow` and `IdleRoomLine`.
#[derive(Serialize, JsonSchema)]
pub struct ListedRoom {
    #[serde(flatten)]
    row: RoomRow,
    /// The time of the last activity, in Unix seconds. Only with `idle_days`; items then have only `room` and `used`
    used: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
pub struct RoomDetails {
    #[serde(flatten)]
    row: RoomRow,
    /// The shard that the room is in
    shard: u16,
    /// The node that serves the room. Null: the room has no home right now
    home: Option<u32>,
    /// The log index at which that node became the home. Null: unknown to the node that answered
    epoch: Option<u64>,
    /// Fields of the room configuration form, in a format that requests accept
    options: BTreeMap<String, Vec<String>>,
}

/// A response of the HTTP API, before it is serialized.
#[derive(Debug)]
pub struct Reply {
    pub status: StatusCode,
    pub kind: &'static str,
    pub body: Option<Value>,
    pub headers: Vec<(&'static str, String)>,
    /// The link that the call has created or withdrawn, for the audit trail.
    pub link: Option<InvitationId>,
}

impl Reply {
    pub fn json(body: Value) -> Reply {
        Reply { status: StatusCode::OK, kind: "application/json", body: Some(body), headers: Vec::new(), link: None }
    }

    pub fn nothing() -> Reply {
        Reply { status: StatusCode::NO_CONTENT, body: None, ..Reply::json(Value::Null) }
    }

    /// Builds the HTTP response. The response must not be cached, because it can contain users' names and messages.
    pub fn response(self) -> Response<Body> {
        let text = self.body.map(|body| format!("{body}\n")).unwrap_or_default();
        let has_text = !text.is_empty();
        let mut response = Response::new(Body::from(text));
        *response.status_mut() = self.status;
        let headers = response.headers_mut();
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if has_text {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static(self.kind));
        }
        for (name, value) in self.headers {
            if let Ok(value) = HeaderValue::try_from(value) {
                headers.insert(HeaderName::from_static(name), value);
            }
        }
        response
    }
}

/// Converts the node's response to an admin request into the HTTP reply. `limit` is the maximum number of items in a page.
pub fn reply(answer: AdminResponse, gives: &Gives, limit: usize) -> Result<Reply, Problem> {
    match answer {
        AdminResponse::Refused { reason, text } => Err(Problem::refused(reason, text)),
        AdminResponse::Rooms { rooms, more } => page("rooms", rooms, more, limit),
        AdminResponse::IdleRooms { rooms, more } => page("rooms", rooms, more, limit),
        AdminResponse::RoomsOfUser { rooms, more } => page("rooms", rooms, more, limit),
        AdminResponse::Affiliations { affiliations, more } => page("affiliations", affiliations, more, limit),
        AdminResponse::Occupants { occupants, more } => page("occupants", occupants, more, limit),
        AdminResponse::Moderations { moderations, more } => page("moderations", moderations, more, limit),
        AdminResponse::AccountLines { accounts, more } => Ok(Reply::json(json!(AccountPage::of(accounts, more, limit)))),
        AdminResponse::Groups { groups, more } => page("groups", groups, more, limit),
        AdminResponse::GroupChanged(group) if !group.pending.is_empty() => {
            Ok(Reply { status: StatusCode::ACCEPTED, ..Reply::json(json!(group)) })
        }
        AdminResponse::Group(group) | AdminResponse::GroupChanged(group) => Ok(Reply::json(json!(group))),
        AdminResponse::Reports(page) => Ok(Reply::json(json!(page.shortened(limit)))),
        AdminResponse::AuditRows { rows, more } => page("rows", rows, more, limit),
        AdminResponse::Sessions { sessions, more } => page("sessions", sessions, more, limit),
        AdminResponse::Done { account } => Ok(done("accounts", &account, AccountCreated { account: account.clone() }, gives)),
        AdminResponse::RoomChanged { room, stanza_id: Some(id) } => {
            let location = format!("/v1/rooms/{}/messages/{}", encoded(&room), encoded(&id));
            Ok(Reply { headers: vec![("location", location)], ..Reply::nothing() })
        }
        AdminResponse::RoomChanged { room, .. } | AdminResponse::RoomDestroyed { room } => {
            Ok(done("rooms", &room, RoomCreated { room: room.clone() }, gives))
        }
        AdminResponse::Exported { xml, next } => Ok(Reply::json(json!(Exported { xml, next }))),
        AdminResponse::Bans { bans, more } => page("bans", bans, more, limit),
        AdminResponse::Ban(shown) => Ok(Reply::json(json!(shown))),
        AdminResponse::Conversations(page) => Ok(Reply::json(json!(page))),
        AdminResponse::Messages(page) => Ok(Reply::json(json!(page))),
        AdminResponse::SenderPage(page) => Ok(Reply::json(json!(page))),
        AdminResponse::PurgePage(page) => Ok(Reply::json(json!(page))),
        AdminResponse::Message(message) => Ok(Reply::json(json!(message))),
        AdminResponse::AccountLine(line) => Ok(Reply::json(json!(line))),
        AdminResponse::Name(line) => Ok(Reply::json(json!(line))),
        AdminResponse::Names { names, more } => page("names", names, more, limit),
        AdminResponse::Source(shown) => Ok(Reply::json(json!(shown))),
        AdminResponse::Invitation(made) => Ok(Reply::json(json!(made))),
        AdminResponse::Reset(made) => Ok(Reply::json(json!(made))),
        AdminResponse::LockedOut(locked) => Ok(Reply::json(json!(locked))),
        AdminResponse::InvitationPreview(preview) => Ok(Reply::json(json!(preview))),
        AdminResponse::Invitations { invitations, more } => page("invitations", invitations, more, limit),
        AdminResponse::InvitationWithdrawn { .. } => Ok(Reply::nothing()),
        AdminResponse::Decided | AdminResponse::Undrains { .. } => Ok(Reply::nothing()),
        AdminResponse::Settings { settings } => Ok(Reply::json(json!(SettingList::of(&settings)))),
        AdminResponse::Set { to, .. } => Ok(Reply::json(json!(StoredSetting { value: to }))),
        AdminResponse::Announced(report) => Ok(Reply::json(json!(report))),
        AdminResponse::Checked { fits } => Ok(Reply::json(json!(Checked { fits }))),
        AdminResponse::SessionsEnded { sessions } => Ok(Reply::json(json!(SessionsEnded { sessions }))),
        _ => Err(Problem::strange()),
    }
}

fn page<T: Row>(name: &str, mut rows: Vec<T>, more: bool, limit: usize) -> Result<Reply, Problem> {
    let next = shorten(&mut rows, more, limit);
    Ok(Reply::json(json!({name: rows, "next": next})))
}

/// Truncates a page to `limit` rows. If more rows follow, returns the `after` cursor for the next page.
pub fn shorten<T: Row>(rows: &mut Vec<T>, more: bool, limit: usize) -> Option<String> {
    let more = more || rows.len() > limit;
    rows.truncate(limit);
    rows.last().filter(|_| more).map(|row| row.key().to_owned())
}

/// The reply to a successful change or creation. `among` is the collection in the `Location` URL, such as `rooms`.
fn done(among: &str, jid: &str, created: impl Serialize, gives: &Gives) -> Reply {
    match gives {
        Gives::Made { .. } => Reply {
            status: StatusCode::CREATED,
            headers: vec![("location", format!("/v1/{among}/{}", encoded(jid)))],
            ..Reply::json(json!(created))
        },
        _ => Reply::nothing(),
    }
}

/// Builds the reply that describes one room and its configuration options.
pub fn room(shown: RoomShown, options: Vec<OptionLine>) -> Result<Reply, Problem> {
    let RoomShown { room, shard, home, epoch, exists, home_answered } = shown;
    let Some(row) = exists else {
        return Err(if home_answered {
            Problem::refused(Reason::Absent, format!("there is no room {room}"))
        } else {
            Problem::later(format!("cannot tell whether {room} exists: its home is not responding; retry"))
        });
    };
    let options = options.into_iter().map(|option| (option.name, option.values)).collect();
    Ok(Reply::json(json!(RoomDetails { row, shard, home, epoch, options })))
}
