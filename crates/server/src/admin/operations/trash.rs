//! The trash: rooms that have ended, and data that a limit hides, until `undo_hours` are over.

mod limits;
pub(crate) mod rooms;

use clap::Args;
use conclave_cluster::erasure::Limit;
use conclave_cluster::meta::{Actor, ApiRight};
use conclave_node::Node;
use conclave_xmpp::Feature;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::listed;
use crate::admin::pages::row;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Obeyed, Operation, Page, Query, Reason};
use crate::http::api::calls::{Call, Verb};
use crate::http::api::schema::{After, RoomName, TrashItemName, TrashKind};
pub(super) use limits::erase_now;
use rooms::RoomId;

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
#[schemars(title = "TrashItem")]
pub struct TrashLine {
    /// Names the item in other calls
    pub id: String,
    /// A room, or the data that a limit hides
    #[schemars(with = "TrashKind")]
    pub kind: String,
    /// The address of the room, or the name of the setting
    pub name: String,
    /// Why it is in the trash, in words
    pub cause: String,
    /// The size of its messages or files, on the node that has most of them
    pub bytes: u64,
    /// How long it stays, unless a disk or the trash is full
    pub seconds_left: u64,
}

row!(TrashLine.id in "items");

/// Lists the limits first, and then the rooms of each shard in the order of their ends.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TrashList {
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
    /// Only the rooms that had this address
    #[schemars(with = "Option<RoomName>")]
    pub room: Option<String>,
}

impl Query for TrashList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<TrashLine>> {
        let node = with_trash(context)?;
        let room = self.room.map(|room| context.rooms().domains().room(&room)).transpose()?;
        let after = self.after.as_deref().map(Cursor::parse).transpose()?;

        let after_room = if let Some(Cursor::Room(id)) = after { Some(id) } else { None };
        let (trashed, more) = rooms::page(node, after_room, room.as_ref()).await?;

        // The command that ends a room asks for it here, and must not wait for a node that is down.
        let archives = Vec::from_iter(trashed.iter().filter_map(rooms::Trashed::archive));
        let described = match room {
            Some(_) => Default::default(),
            None => node.erasure.describe(after_room.is_none(), &archives).await.map_err(|nodes| unlisted(&nodes))?,
        };

        let is_unlisted = |limit: &Limit| !matches!(after, Some(Cursor::Limit(last)) if *limit <= last);
        let overdue = described.overdue.iter().filter(|(limit, _)| is_unlisted(limit));
        let mut rows = Vec::from_iter(overdue.filter_map(|(_, overdue)| limits::line(node, overdue)));

        let mut sizes = described.archive_bytes.into_iter();
        rows.extend(trashed.iter().map(|trashed| trashed.line(trashed.archive().and_then(|_| sizes.next()).unwrap_or(0))));
        Ok(Page { rows, more })
    }
}

#[derive(Clone, Copy)]
enum Cursor {
    Limit(Limit),
    Room(RoomId),
}

impl Cursor {
    fn parse(after: &str) -> Result<Cursor, AdminError> {
        let parsed = Limit::named(after).map(Cursor::Limit).or_else(|| RoomId::parse(after).map(Cursor::Room));
        parsed.ok_or_else(|| AdminError::invalid(format!("`after` must be the `next` of the previous page, not {after:?}")))
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TrashUndo {
    /// The id of an item, the address of a room, or the name of a setting
    #[schemars(with = "TrashItemName")]
    pub item: String,
}

#[derive(Serialize, JsonSchema)]
struct Undone {
    /// What was done, and what the admin must still do
    note: String,
}

impl Operation for TrashUndo {
    fn audit(&self) -> Audit {
        Audit::Always(format!("undo {:?} of the trash", self.item))
    }

    async fn subject(&self, node: &Node) -> Option<String> {
        rooms::describe(node, &self.item).await
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        let node = with_trash(context)?;
        check_person(context.actor, "bring back what an owner or an admin has removed")?;

        let text = match limits::named(&self.item) {
            Some(limit) => limits::undo(node, limit).await?,
            None => rooms::undo(context, &self.item).await?,
        };
        Ok(Obeyed { text })
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct TrashErase(pub TrashUndo);

impl Operation for TrashErase {
    fn audit(&self) -> Audit {
        Audit::Always(format!("erase {:?} of the trash", self.0.item))
    }

    async fn subject(&self, node: &Node) -> Option<String> {
        rooms::describe(node, &self.0.item).await
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        let node = with_trash(context)?;
        let Some(limit) = limits::named(&self.0.item) else {
            return Ok(Obeyed { text: rooms::erase(context, &self.0.item).await? });
        };

        check_person(context.actor, "erase what a limit hides, except with `now` when it sets the limit")?;
        erase_now(node, limit, node.erasure.value_of(limit)).await?;
        Ok(Obeyed { text: format!("the nodes erase what is beyond `{}` now", limit.key()) })
    }
}

fn with_trash<'a>(context: &'a AdminContext<'_>) -> Result<&'a Node, AdminError> {
    // An older node could not read the requests.
    context.node().cluster.meta().borrow().check_level(Feature::Trash)?;
    Ok(context.node())
}

fn check_person(actor: &Actor, action: &str) -> Result<(), AdminError> {
    match actor {
        Actor::Token(_) => Err(AdminError { reason: Reason::Forbidden, text: format!("an API token cannot {action}") }),
        _ => Ok(()),
    }
}

fn silent(nodes: &[u32]) -> AdminError {
    let (noun, pronoun) = if nodes.len() == 1 { ("node", "it") } else { ("nodes", "them") };
    AdminError::unavailable(format!("no answer from {noun} {}; start or remove {pronoun}, and try again", listed(nodes)))
}

fn unlisted(nodes: &[u32]) -> AdminError {
    let AdminError { reason, text } = silent(nodes);
    AdminError { reason, text: format!("{text}. Until then, name the room that you want to undo") }
}

pub(crate) fn calls() -> Vec<Call> {
    let line = json!({
        "id": "3-17", "kind": "room", "name": "garden@conference.example.org", "cause": "destroyed at 2027-01-31T14:05:09Z",
        "bytes": 48_213, "seconds_left": 258_900,
    });
    vec![
        Call::of::<TrashList>(Verb::Get, "/trash", ApiRight::Rooms)
            .named(
                "list_trash",
                "trash list",
                "List the rooms that have ended and the data that limits hide, until their erasure",
            )
            .lists(line)
            .fails(&[422]),
        Call::of::<TrashUndo>(Verb::Post, "/trash/{item}/undo", ApiRight::Rooms)
            .named("undo_trash_item", "trash undo", "Bring a room back, or set a limit back. Only a console admin may")
            .gives_as(|done, _| Undone { note: done.text }, json!({"note": "garden@conference.example.org is back"}))
            .fails(&[404, 409, 422]),
        Call::of::<TrashErase>(Verb::Delete, "/trash/{item}", ApiRight::Rooms)
            .named("erase_trash_item", "trash erase", "Erase an item of the trash now")
            .gives_nothing()
            .fails(&[404, 409, 422]),
    ]
}
