//! The table of all endpoints. Routing, request validation and the OpenAPI document are derived from it.

mod accounts;
mod cluster;
mod messages;
mod people;
mod rooms;

use conclave_cluster::meta::ApiRight;
use conclave_muc::service_request;

use super::fields::{Field, Kind, may, must};
use super::given::Given;
use crate::admin::Ask;

/// The maximum page size, equal to that of the admin socket.
pub const LIMIT_MAX: usize = crate::admin::LIST_MAX;

/// The default page size.
pub const LIMIT_DEFAULT: usize = 100;

/// A call.
pub struct Call {
    /// The OpenAPI operation id.
    pub id: &'static str,
    pub verb: Verb,
    /// Below `/v1`. Names in braces are parameters, which [`PATH`] explains.
    pub path: &'static str,
    pub summary: &'static str,
    /// The command that does the same, without `conclave`.
    pub command: &'static str,
    pub right: ApiRight,
    pub query: &'static [Field],
    /// The fields of the body. Empty: the call has no body.
    pub body: &'static [Field],
    pub gives: Gives,
    /// The error statuses of this call, besides those that all calls of its form have.
    pub fails: &'static [u16],
    /// What the node has to do.
    pub work: fn(&Given) -> Work,
}

/// The method of a call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verb {
    Get,
    Post,
    Put,
    Patch,
    Delete,
}

/// The response on success.
pub enum Gives {
    /// 204.
    Nothing,
    /// 200, and an object with these fields.
    Object(&'static [Field]),
    /// 201, the path of the new resource, and an object with these fields.
    Made(&'static [Field]),
}

/// What the node has to do for a call.
pub enum Work {
    /// It answers one request.
    Ask(Ask),
    /// It shows a room with its options.
    ShowRoom(String),
    /// It destroys one page of rooms that have been idle for `days`.
    DestroyIdle { days: u32, behind: Option<String>, reason: Option<String> },
}

/// The parameters in paths.
pub const PATH: &[Field] = &[
    must("room", Kind::Jid, "The room: `garden`, or `garden@conference.example.org`", r#""garden""#),
    must("account", Kind::Jid, "The account: `romeo`, or `romeo@example.org`", r#""romeo""#),
    must("jid", Kind::Jid, "`romeo`, a bare JID, or a whole domain", r#""juliet@example.org""#),
    must("nick", Kind::Jid, "The nick of an occupant", r#""Romeo""#),
    must("session", Kind::Jid, "A full JID, or a bare one for all sessions of an account", r#""romeo@example.org/phone""#),
];

const AFTER: Field = may("after", Kind::Jid, "The `next` value of the previous page; omit it for the first page", "");
const LIMIT: Field = may("limit", Kind::Number(1, LIMIT_MAX as u64), "The maximum number of items in the page; default 100", "");
const NEXT: Field = may("next", Kind::Said, "Pass this as `after` to get the next page. Null on the last page", "null");
const PAGED: &[Field] = &[AFTER, LIMIT];
const REASON: Field =
    may("reason", Kind::Text(service_request::REASON.max()), "The reason shown to the affected users", r#""spring cleaning""#);

/// All calls, in the order of the description.
pub fn all() -> impl Iterator<Item = &'static Call> {
    [rooms::CALLS, people::CALLS, messages::CALLS, accounts::CALLS, cluster::CALLS].into_iter().flatten()
}

impl Verb {
    pub fn name(self) -> &'static str {
        match self {
            Verb::Get => "GET",
            Verb::Post => "POST",
            Verb::Put => "PUT",
            Verb::Patch => "PATCH",
            Verb::Delete => "DELETE",
        }
    }
}

impl Call {
    /// The parameters in its path.
    pub fn in_path(&self) -> impl Iterator<Item = &'static Field> {
        let path = self.path;
        PATH.iter().filter(move |field| path.contains(&format!("{{{}}}", field.name)))
    }
}
