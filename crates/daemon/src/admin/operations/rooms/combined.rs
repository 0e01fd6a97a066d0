//! The calls of the HTTP API for which the admin socket needs several requests.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tracing::info;

use super::{RoomDestroy, RoomIdle, RoomList, RoomOptions, RoomShow};
use crate::admin::api::reply::Cursor;
use crate::admin::api::schema::{After, IdleDays, JidPrefix, ReasonText};
use crate::admin::pages::Row;
use crate::admin::rooms::{IdleRoomRow, RoomRow, RoomShown};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation, Page, Query, Reason, Request, changes};

/// Lists all rooms or the idle ones.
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

#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(with = "ListedRoomSchema")]
pub enum ListedRoom {
    Any(RoomRow),
    Idle(IdleRoomRow),
}

/// Describes the rows of both lists of rooms: `RoomRow` and `IdleRoomRow`.
#[derive(Serialize, JsonSchema)]
struct ListedRoomSchema {
    #[serde(flatten)]
    row: RoomRow,
    /// The time of the last activity, in Unix seconds. Only with `idle_days`; items then have only `room` and `used`
    used: Option<u64>,
}

impl Row for ListedRoom {
    const FIELD: &str = RoomRow::FIELD;

    fn key(&self) -> &str {
        match self {
            ListedRoom::Any(row) => row.key(),
            ListedRoom::Idle(row) => row.key(),
        }
    }
}

impl Request for ListRooms {
    type Output = Page<ListedRoom>;
}

impl Query for ListRooms {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<ListedRoom>> {
        let ListRooms { after, idle_days, prefix } = self;
        Ok(match idle_days {
            Some(days) => RoomIdle { days, after, prefix }.read(context).await?.map(ListedRoom::Idle),
            None => RoomList { after, prefix }.read(context).await?.map(ListedRoom::Any),
        })
    }
}

/// Shows a room together with its options.
#[derive(Deserialize, JsonSchema)]
pub struct ShowRoom(RoomShow);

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

impl Request for ShowRoom {
    type Output = RoomDetails;
}

impl Query for ShowRoom {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<RoomDetails> {
        let RoomShown { room, shard, home, epoch, exists, home_answered } = self.0.clone().read(context).await?;
        let Some(row) = exists else {
            return Err(if home_answered {
                AdminError::absent(format!("there is no room {room}"))
            } else {
                AdminError::unavailable(format!("cannot tell whether {room} exists: its home is not responding; retry"))
            });
        };

        let lines = RoomOptions(self.0).read(context).await?;
        let options = lines.options.into_iter().map(|option| (option.name, option.values)).collect();
        Ok(RoomDetails { row, shard, home, epoch, options })
    }
}

/// Destroys one page of idle rooms. The home rechecks that each room is idle, as a user may have joined in between.
#[derive(Deserialize, JsonSchema)]
pub struct DestroyIdle {
    /// Destroy empty rooms that have had no activity for this number of days
    #[schemars(with = "IdleDays", extend("example" = 365))]
    idle_days: u32,
    #[schemars(with = "Option<After>")]
    after: Option<String>,
    #[schemars(with = "Option<ReasonText>")]
    reason: Option<String>,
    #[schemars(skip)]
    limit: usize,
}

#[derive(Serialize, JsonSchema)]
pub struct Destroyed {
    /// The addresses of the rooms
    pub destroyed: Vec<String>,
    #[serde(flatten)]
    pub cursor: Cursor,
}

impl Request for DestroyIdle {
    type Output = Destroyed;
}

impl Operation for DestroyIdle {
    fn audit(&self) -> Audit {
        let unit = if self.idle_days == 1 { "day" } else { "days" };
        Audit::Always(format!("destroy the rooms that have been idle for {} {unit}", self.idle_days))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Destroyed> {
        let DestroyIdle { idle_days: days, after, reason, limit } = self;
        let mut idle = RoomIdle { days, after, prefix: None }.read(context).await?;
        let mut next = idle.shorten(limit);

        let mut destroyed = Vec::new();
        for row in idle.rows {
            let destroy = RoomDestroy {
                room: row.room.clone(),
                reason: reason.clone(),
                alternate: None,
                idle_days: Some(days),
                now: false,
            };
            let call = changes::ApiCall { id: "destroy_room", arguments: format!("room={}", json!(row.room)) };
            match changes::run_step(destroy, &call, context).await {
                Ok(_) => {
                    info!(token = context.actor.to_string(), room = row.room, "HTTP API: idle room destroyed");
                    destroyed.push(row.room);
                }
                // Skip a room that was used or destroyed after it was listed as idle.
                Err(AdminError { reason: Reason::Absent | Reason::Invalid | Reason::Exists, .. }) => {}
                Err(refusal) if destroyed.is_empty() => return Err(refusal),
                // Return the partial result, with a cursor that lets the client continue after the last destroyed room.
                Err(_) => {
                    next = destroyed.last().cloned();
                    break;
                }
            }
        }
        Ok(Destroyed { destroyed, cursor: Cursor { next } })
    }
}
