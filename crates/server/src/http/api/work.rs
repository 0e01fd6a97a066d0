//! Executes an API call. Execution continues if the client disconnects, because a change must not be left half done.

use conclave_cluster::meta::Actor;
use conclave_node::Node;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use tracing::info;

use super::calls::Gives;
use super::login::LoginCall;
use super::problem::Problem;
use super::reply::{Cursor, Destroyed, Reply, reply, room, shorten};
use super::schema::{After, IdleDays, JidPrefix, ReasonText};
use crate::admin::operations::archive::RoomMessages;
use crate::admin::operations::feed::ListEvents;
use crate::admin::operations::files::FileDelete;
use crate::admin::operations::rooms::{RoomDestroy, RoomIdle, RoomList, RoomShow};
use crate::admin::{AdminError, AdminRequest, AdminResponse, Reason};

/// What the node has to do for an API call.
pub enum Work {
    /// Run one admin request.
    Request(AdminRequest),
    /// Needs the connection and the token, so `service` runs it.
    Login(LoginCall),
    /// List messages. The home cuts the page, because its cursor need not be the last row.
    ListMessages(RoomMessages),
    /// Show a room together with its configuration options.
    ShowRoom(RoomShow),
    DestroyIdle(DestroyIdle),
    ListEvents(ListEvents),
    /// The admin socket answers with a text, for the commands of older versions.
    DeleteFile(FileDelete),
}

impl From<AdminRequest> for Work {
    fn from(request: AdminRequest) -> Work {
        Work::Request(request)
    }
}

/// Lists all rooms or the idle ones. The admin socket has a request for each.
#[derive(Deserialize, JsonSchema)]
pub struct ListRooms {
    #[schemars(with = "Option<After>")]
    after: Option<String>,
    /// Return only empty rooms that have had no activity for this number of days
    #[schemars(with = "Option<IdleDays>")]
    idle_days: Option<u32>,
    #[schemars(with = "Option<JidPrefix>")]
    prefix: Option<String>,
}

impl ListRooms {
    pub fn request(self) -> AdminRequest {
        match self.idle_days {
            Some(days) => AdminRequest::RoomIdle(RoomIdle { days, after: self.after, prefix: self.prefix }),
            None => AdminRequest::RoomList(RoomList { after: self.after, prefix: self.prefix }),
        }
    }
}

/// Destroys one page of idle rooms.
#[derive(Deserialize, JsonSchema)]
pub struct DestroyIdle {
    /// Destroy empty rooms that have had no activity for this number of days
    #[schemars(with = "IdleDays", extend("example" = 365))]
    idle_days: u32,
    #[schemars(with = "Option<After>")]
    after: Option<String>,
    #[schemars(with = "Option<ReasonText>")]
    reason: Option<String>,
}

/// Executes `work`. `limit` is the page size.
pub async fn carry_out(work: Work, gives: &Gives, limit: usize, actor: &Actor, node: &Node) -> Result<Reply, Problem> {
    match work {
        Work::Request(request) => {
            let answer = request.run(node, actor).await?;
            let link = answer.link();
            Ok(Reply { link, ..reply(answer, gives, limit)? })
        }
        Work::Login(_) => Err(Problem::strange()),
        Work::ListMessages(request) => reply(RoomMessages { limit, ..request }.run(node).await?, gives, limit),
        Work::ShowRoom(request) => show_room(request, node).await,
        Work::ListEvents(request) => Ok(Reply::json(json!(request.run(node, limit).await?))),
        Work::DeleteFile(request) => Ok(Reply::json(json!(request.run(node).await?))),
        Work::DestroyIdle(request) => destroy_idle(request, limit, actor, node).await,
    }
}

async fn show_room(request: RoomShow, node: &Node) -> Result<Reply, Problem> {
    let AdminResponse::Room(shown) = request.clone().run(node).await? else { return Err(Problem::strange()) };
    if shown.exists.is_none() {
        return room(shown, Vec::new());
    }
    let AdminResponse::Options { options } = request.options(node).await? else { return Err(Problem::strange()) };
    room(shown, options)
}

/// Lists idle rooms and destroys them. The home rechecks that each room is idle, as a user may have joined in between.
async fn destroy_idle(request: DestroyIdle, limit: usize, actor: &Actor, node: &Node) -> Result<Reply, Problem> {
    let DestroyIdle { idle_days: days, after, reason } = request;
    let idle = RoomIdle { days, after, prefix: None }.run(node).await?;
    let AdminResponse::IdleRooms { mut rooms, more } = idle else { return Err(Problem::strange()) };
    let mut next = shorten(&mut rooms, more, limit);
    let mut destroyed = Vec::new();
    for row in rooms {
        let destroy = RoomDestroy { room: row.room.clone(), reason: reason.clone(), alternate: None, idle_days: Some(days) };
        match destroy.run(node).await {
            Ok(_) => {
                info!(token = actor.to_string(), room = row.room, "HTTP API: idle room destroyed");
                destroyed.push(row.room);
            }
            // Skip a room that was used or destroyed after it was listed as idle.
            Err(AdminError { reason: Reason::Absent | Reason::Invalid | Reason::Exists, .. }) => {}
            Err(refusal) if destroyed.is_empty() => return Err(refusal.into()),
            // Return the partial result, with a cursor that lets the client continue after the last destroyed room.
            Err(_) => {
                next = destroyed.last().cloned();
                break;
            }
        }
    }
    Ok(Reply::json(json!(Destroyed { destroyed, cursor: Cursor { next } })))
}
