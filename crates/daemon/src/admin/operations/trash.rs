//! The trash: whatever has ended or is hidden, until `undo_hours` are over. Each kind of item has a file, and a row in `KINDS`.

mod accounts;
pub(super) mod files;
mod groups;
mod kind;
mod limits;
pub(crate) mod rooms;

use clap::Args;
use conclave_meta::{Actor, ApiRight};
use conclave_node::Node;
use conclave_xmpp::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::listed;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{Address, After, RoomName, TrashItemName, TrashKind};
use crate::admin::pages::row;
use crate::admin::rooms::Rooms as _;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Obeyed, Operation, Page, Query, Reason};
use kind::{Kind, Selection};
pub(super) use limits::erase_now;

/// In the order of the list.
const KINDS: &[&dyn Kind] = &[&limits::Limits, &accounts::Accounts, &groups::Groups, &rooms::Rooms, &files::Files];

/// How many items a page has at most. With the longest addresses, it still fits into a response.
const PAGE_ITEMS: usize = 100;

/// How many ids the error for an ambiguous name has. A temporary room can end thousands of times at one address.
const AMBIGUOUS_IDS_MAX: usize = 10;

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug, Default)]
#[schemars(title = "TrashItem")]
pub struct TrashRow {
    /// Names the item in other calls
    pub id: String,
    /// What the item is. A `limit` is the data that a setting hides
    #[schemars(with = "TrashKind")]
    pub kind: String,
    /// Its address or name, or the name of the setting
    pub name: String,
    /// Why it is in the trash, in words
    pub cause: String,
    /// The user who has ended it from a client. The audit trail has the admins
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actor: Option<String>,
    /// The size of its messages or files, on the node that has most of them. 0 for an account or a group
    pub bytes: u64,
    /// How long it stays, unless a disk or the trash is full
    pub seconds_left: u64,
    /// The nodes that have not answered. `bytes` lacks their figures
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent_nodes: Vec<u32>,
}

row!(TrashRow.id in "items");

/// Lists the items, kind after kind.
#[derive(Serialize, Deserialize, JsonSchema, Default)]
#[serde(deny_unknown_fields)]
pub struct TrashItems {
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
    /// Only the rooms that had this address
    #[schemars(with = "Option<RoomName>")]
    pub room: Option<String>,
    /// Only the items of this kind
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TrashKind>", extend("example" = "room"))]
    pub kind: Option<String>,
    /// Only the items that had this name or address; for files, a part of the name is enough. Rooms are then not measured
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Address>", extend("example" = "garden"))]
    pub name: Option<String>,
    /// Also the temporary rooms, which end whenever their last occupant leaves. A search by `room` or `name` always has them
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false))]
    pub temporary: bool,
}

impl Query for TrashItems {
    async fn read(mut self, context: &AdminContext<'_>) -> AdminResult<Page<TrashRow>> {
        let node = context.node();
        if let Some(room) = &self.room {
            self.name = Some(node.domains().room(room)?.to_string());
            self.kind = Some(rooms::Rooms.name().to_owned());
        }

        let first = self.after.as_deref().map(position_of_cursor).transpose()?.unwrap_or(0);
        let is_wanted = |kind: &dyn Kind| self.kind.as_deref().is_none_or(|name| name == kind.name()) && may_see(context, kind);
        let with_temporary = self.temporary || self.name.is_some();

        let mut rows = Vec::new();
        for (position, kind) in KINDS.iter().enumerate().skip(first) {
            if rows.len() > PAGE_ITEMS || !is_wanted(*kind) {
                continue;
            }

            let after = self.after.as_deref().filter(|_| position == first);
            let wanted = PAGE_ITEMS + 1 - rows.len();
            rows.extend(kind.list(node, &Selection { after, name: self.name.as_deref(), wanted, with_temporary }).await?);
        }

        let mut page = Page { rows, more: false };
        page.shorten(PAGE_ITEMS);
        Ok(page)
    }
}

fn position_of_cursor(after: &str) -> Result<usize, AdminError> {
    let position = KINDS.iter().position(|kind| kind.is_id(after));
    position.ok_or_else(|| AdminError::invalid(format!("`after` must be the `next` of the previous page, not {after:?}")))
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TrashUndo {
    /// The id of an item, the address of a room or an account, or the name of a group, a file or a setting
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
        Audit::Always(format!("bring back {:?} from the trash", self.item))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        describe(node, &self.item, "bring back").await
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        check_person(context.actor, "bring back what an owner or an admin has removed")?;

        let Found { kind, line } = find(context, &self.item).await?;
        Ok(Obeyed { text: kind.undo(context, &line.id).await? })
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct TrashErase(pub TrashUndo);

impl Operation for TrashErase {
    fn audit(&self) -> Audit {
        Audit::Always(format!("erase {:?} from the trash", self.0.item))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        describe(node, &self.0.item, "erase").await
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        let Found { kind, line } = find(context, &self.0.item).await?;
        Ok(Obeyed { text: kind.erase(context, &line.id).await? })
    }
}

struct Found {
    kind: &'static dyn Kind,
    line: TrashRow,
}

/// The one item that `item` names. An id comes first, so a room with such a name needs its full address.
async fn find(context: &AdminContext<'_>, item: &str) -> Result<Found, AdminError> {
    let node = context.node();
    if let Some(found) = with_id(node, item).await?.filter(|found| may_see(context, found.kind)) {
        return Ok(found);
    }

    let mut named = Vec::new();
    for &kind in KINDS.iter().filter(|kind| may_see(context, **kind)) {
        // A file that a user has called `garden` must not get in the way of the room's undo.
        if kind.has_names_of_users() && !named.is_empty() {
            continue;
        }
        named.extend(kind.named(node, item).await?.into_iter().map(|line| Found { kind, line }));
    }

    if named.len() > 1 {
        return Err(ambiguous(item, &named));
    }
    named.pop().ok_or_else(|| missing(item))
}

/// Each kind has its newest items last, and those are the likely ones.
fn ambiguous(item: &str, named: &[Found]) -> AdminError {
    let omitted = named.len().saturating_sub(AMBIGUOUS_IDS_MAX);
    let ids = listed(named[omitted..].iter().map(|Found { line, .. }| format!("{} ({}, {})", line.id, line.kind, line.cause)));

    let more = if omitted > 0 { format!("; `conclave trash list --temporary` shows {omitted} more") } else { String::new() };
    AdminError::conflict(format!("the trash has several items {item:?}; name one by its id: {ids}{more}"))
}

async fn with_id(node: &Node, id: &str) -> Result<Option<Found>, AdminError> {
    let Some(&kind) = KINDS.iter().find(|kind| kind.is_id(id)) else { return Ok(None) };
    Ok(kind.with_id(node, id).await?.map(|line| Found { kind, line }))
}

/// Gives the audit trail the item's name and who has ended it. Nothing else knows them once the item has left the trash.
async fn describe(node: &Node, item: &str, verb: &str) -> Option<String> {
    let Found { kind, line } = find(&AdminContext::of_socket(node), item).await.ok()?;

    let name = if kind.has_names_of_users() { &line.id } else { &line.name };
    let actor = line.actor.as_ref().map(|actor| format!(", which {actor} had ended")).unwrap_or_default();
    Some(format!("{verb} the {} {name:?} from the trash{actor}", line.kind))
}

fn may_see(context: &AdminContext<'_>, kind: &dyn Kind) -> bool {
    let Actor::Token(name) = context.actor else { return true };
    context.node().cluster.meta().borrow().api_tokens().get(name).is_some_and(|token| token.may.contains(&kind.right()))
}

fn missing(item: &str) -> AdminError {
    AdminError::absent(format!("the trash has no {item:?}; `conclave trash list` shows its items"))
}

/// A time in a cause, without the fraction of its second.
fn shown_time(time: Timestamp) -> String {
    let time = time.to_string();
    time.split_once('.').map_or(time.clone(), |(seconds, _)| format!("{seconds}Z"))
}

fn check_person(actor: &Actor, action: &str) -> Result<(), AdminError> {
    match actor {
        Actor::Token(_) => Err(AdminError { reason: Reason::Forbidden, text: format!("an API token cannot {action}") }),
        _ => Ok(()),
    }
}

fn silent_home(shard: u16) -> AdminError {
    AdminError::unavailable(format!("no answer from the home of shard {shard}; see `conclave cluster status`"))
}

fn silent(nodes: &[u32]) -> AdminError {
    let (noun, pronoun) = if nodes.len() == 1 { ("node", "it") } else { ("nodes", "them") };
    AdminError::unavailable(format!("no answer from {noun} {}; start or remove {pronoun}, and try again", listed(nodes)))
}

pub(crate) fn calls() -> Vec<Call> {
    let line = json!({
        "id": "3-17", "kind": "room", "name": "garden@conference.example.org", "cause": "destroyed at 2027-01-31T14:05:09Z",
        "bytes": 48_213, "seconds_left": 258_900,
    });
    vec![
        Call::of::<TrashItems>(Verb::Get, "/trash", ApiRight::Rooms)
            .named("list_trash", "trash list", "List what has ended and the data that limits hide, until their erasure")
            .lists(line)
            .fails(&[422]),
        Call::of::<TrashUndo>(Verb::Post, "/trash/{item}/undo", ApiRight::Rooms)
            .named("undo_trash_item", "trash undo", "Bring an item back, or set a limit back. Only a console admin may")
            .gives_as(|done, _| Undone { note: done.text }, json!({"note": "garden@conference.example.org is back"}))
            .fails(&[404, 409, 422]),
        Call::of::<TrashErase>(Verb::Delete, "/trash/{item}", ApiRight::Rooms)
            .named("erase_trash_item", "trash erase", "Erase an item of the trash now")
            .gives_nothing()
            .fails(&[404, 409, 422]),
    ]
}
