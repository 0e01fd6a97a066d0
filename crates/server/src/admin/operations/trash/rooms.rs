//! The rooms in the trash.

use std::fmt;

use conclave_cluster::delivery::trash::{self, TrashAnswer, TrashOutcome, TrashRequest};
use conclave_cluster::erasure::Limit;
use conclave_cluster::shard::trash::EndCause;
use conclave_node::Node;
use conclave_node::storage::erasure::ArchiveAt;
use conclave_xmpp::{BareJid, Feature};

use super::TrashLine;
use crate::admin::operations::listed;
use crate::admin::{AdminContext, AdminError};

/// How many rooms a page has at most. With the longest addresses, it still fits into a response.
const PAGE_ROOMS: usize = 100;

/// Names a room in the trash, as in `3-17`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct RoomId {
    shard: u16,
    id: u64,
}

pub(crate) struct Trashed {
    pub shard: u16,
    pub line: trash::TrashLine,
}

impl RoomId {
    pub fn parse(text: &str) -> Option<RoomId> {
        let (shard, id) = text.split_once('-')?;
        Some(RoomId { shard: shard.parse().ok()?, id: id.parse().ok().filter(|id| *id > 0)? })
    }
}

impl fmt::Display for RoomId {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        write!(out, "{}-{}", self.shard, self.id)
    }
}

impl Trashed {
    fn id(&self) -> RoomId {
        RoomId { shard: self.shard, id: self.line.id }
    }

    pub fn archive(&self) -> Option<ArchiveAt> {
        self.line.archive.map(|id| ArchiveAt { shard: self.shard, id })
    }

    fn cause(&self) -> String {
        let time = self.line.end.time.to_string();
        let time = time.split_once('.').map_or(time.clone(), |(seconds, _)| format!("{seconds}Z"));
        match self.line.end.cause {
            EndCause::Destroyed => format!("destroyed at {time}"),
            EndCause::Emptied => format!("empty and not persistent at {time}"),
            EndCause::TombstoneEnded => format!("its kept archive ended at {time}"),
        }
    }

    pub(super) fn line(&self, bytes: u64) -> TrashLine {
        TrashLine {
            id: self.id().to_string(),
            kind: "room".to_owned(),
            name: self.line.room.to_string(),
            cause: self.cause(),
            bytes,
            seconds_left: self.line.left_ms / 1000,
        }
    }
}

async fn ask(node: &Node, shard: u16, request: TrashRequest) -> Result<TrashAnswer, AdminError> {
    let silent = || AdminError::unavailable(format!("no answer from the home of shard {shard}; see `conclave cluster status`"));
    node.hub.ask_trash(shard, request).await.ok_or_else(silent)
}

/// At least `wanted` of a shard's rooms with ids above `after`, or all of them.
pub(crate) async fn of_shard(
    node: &Node,
    shard: u16,
    mut after: u64,
    room: Option<&BareJid>,
    wanted: usize,
) -> Result<Vec<Trashed>, AdminError> {
    let mut found = Vec::new();
    loop {
        let TrashAnswer { lines, has_more, .. } =
            ask(node, shard, TrashRequest::List { after, room: room.cloned(), with_temporary: true }).await?;
        after = lines.last().map_or(after, |line| line.id);
        found.extend(lines.into_iter().map(|line| Trashed { shard, line }));

        if !has_more || found.len() >= wanted {
            return Ok(found);
        }
    }
}

/// The rooms that follow `after`, and whether there are more.
pub(super) async fn page(node: &Node, after: Option<RoomId>, room: Option<&BareJid>) -> Result<(Vec<Trashed>, bool), AdminError> {
    let start = after.unwrap_or(RoomId { shard: 0, id: 0 });
    let is_wanted = |shard: &u16| *shard >= start.shard && room.is_none_or(|room| node.hub.shard_of(room) == *shard);

    let mut found = Vec::new();
    for shard in node.hub.shards().filter(is_wanted) {
        let after = if shard == start.shard { start.id } else { 0 };
        found.extend(of_shard(node, shard, after, room, PAGE_ROOMS + 1 - found.len()).await?);

        if found.len() > PAGE_ROOMS {
            found.truncate(PAGE_ROOMS);
            return Ok((found, true));
        }
    }
    Ok((found, false))
}

/// The rooms in the trash that had this address, the oldest first.
pub(crate) async fn at(node: &Node, room: &BareJid) -> Result<Vec<Trashed>, AdminError> {
    if !node.cluster.meta().borrow().has(Feature::Trash) {
        return Ok(Vec::new());
    }
    of_shard(node, node.hub.shard_of(room), 0, Some(room), usize::MAX).await
}

async fn with_id(node: &Node, item: &str) -> Result<Option<Trashed>, AdminError> {
    let Some(wanted) = RoomId::parse(item).filter(|id| node.hub.shards().contains(&id.shard)) else { return Ok(None) };
    let found = of_shard(node, wanted.shard, wanted.id - 1, None, 1).await?;
    Ok(found.into_iter().find(|trashed| trashed.id() == wanted))
}

/// The address of the room with this id, for the audit trail.
pub(super) async fn describe(node: &Node, item: &str) -> Option<String> {
    node.cluster.meta().borrow().has(Feature::Trash).then_some(())?;
    Some(format!("with the address {}", with_id(node, item).await.ok()??.line.room))
}

/// The one room that `item` names. An id comes first, so a room with such a name needs its full address.
async fn find(context: &AdminContext<'_>, item: &str) -> Result<Trashed, AdminError> {
    let node = context.node();
    if let Some(trashed) = with_id(node, item).await? {
        return Ok(trashed);
    }

    let mut found = at(node, &context.rooms().domains().room(item)?).await?;
    if found.len() > 1 {
        let ids = listed(found.iter().map(|trashed| format!("{} ({})", trashed.id(), trashed.cause())));
        return Err(AdminError::conflict(format!("the trash has several rooms {item:?}; name one by its id: {ids}")));
    }
    found.pop().ok_or_else(|| AdminError::absent(format!("the trash has no {item:?}; `conclave trash list` shows its items")))
}

pub(super) async fn undo(context: &AdminContext<'_>, item: &str) -> Result<String, AdminError> {
    let node = context.node();
    let trashed = find(context, item).await?;
    let room = &trashed.line.room;
    check_rooms_max(node).await?;

    // After a failover, the retry of a request that has succeeded finds the room gone.
    let exists = async || context.rooms().show(room.clone()).await.is_ok_and(|shown| shown.exists.is_some());
    match ask(node, trashed.shard, TrashRequest::Restore(trashed.line.id)).await?.outcome {
        TrashOutcome::Done => {}
        TrashOutcome::Missing if exists().await => {}
        TrashOutcome::AddressTaken => {
            return Err(AdminError::conflict(format!(
                "another room has the address {room} now. Destroy that one first, and undo {}. To keep its messages too, \
                 see \"One room from a backup\" in the manual before that",
                trashed.id()
            )));
        }
        _ => return Err(AdminError::absent(format!("{room} has just been erased"))),
    }

    let groups =
        if trashed.line.end.had_groups { " Attach it to its groups again, which brings their members back." } else { "" };
    Ok(format!("{room} is back, and is persistent.{groups} Repeat any purge that you have run since its end"))
}

async fn check_rooms_max(node: &Node) -> Result<(), AdminError> {
    let mut rooms = 0;
    for shard in node.hub.shards() {
        // A shard without a home must not prevent an undo in another.
        let answer = node.hub.ask_trash(shard, TrashRequest::List { after: u64::MAX, room: None, with_temporary: false }).await;
        rooms += answer.map_or(0, |answer| answer.rooms);
    }

    match node.erasure.value_of(Limit::RoomsMax) {
        max if max > 0 && rooms >= max => {
            Err(AdminError::conflict(format!("the service has {rooms} rooms; raise `rooms_max` first")))
        }
        _ => Ok(()),
    }
}

pub(super) async fn erase(context: &AdminContext<'_>, item: &str) -> Result<String, AdminError> {
    let trashed = find(context, item).await?;
    erase_one(context.node(), &trashed).await?;
    Ok(format!("{} is erased", trashed.line.room))
}

pub(crate) async fn erase_one(node: &Node, trashed: &Trashed) -> Result<(), AdminError> {
    ask(node, trashed.shard, TrashRequest::Erase(trashed.line.id)).await.map(drop)
}
