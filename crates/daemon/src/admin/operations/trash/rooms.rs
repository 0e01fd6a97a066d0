//! The rooms in the trash.

use std::fmt;

use conclave_cluster::delivery::trash::{self, TrashAnswer, TrashOutcome, TrashRequest};
use conclave_cluster::shard::trash::EndCause;
use conclave_meta::{ApiRight, Limit};
use conclave_muc::import_export::{gains, list_items};
use conclave_muc::service_request::ServiceRequest;
use conclave_node::Node;
use conclave_node::storage::erasure::ArchiveAt;
use conclave_xmpp::{BareJid, Feature};

use super::{Kind, Selection, TrashRow, groups, missing, shown_time, silent_home};
use crate::admin::operations::import_export::shortened;
use crate::admin::rooms::Rooms as _;
use crate::admin::{AdminContext, AdminError, AdminResult};

/// The list has the rooms of each shard in the order of their ends.
pub(super) struct Rooms;

/// Names a room in the trash, as in `3-17`.
#[derive(Clone, Copy, PartialEq, Eq)]
struct RoomId {
    shard: u16,
    id: u64,
}

/// Which rooms of a shard a list has.
#[derive(Clone, Copy)]
pub(crate) struct Filter<'a> {
    room: Option<&'a BareJid>,
    with_temporary: bool,
}

impl Filter<'_> {
    pub const ALL: Filter<'static> = Filter { room: None, with_temporary: true };
}

pub(crate) struct Trashed {
    pub shard: u16,
    pub line: trash::TrashedRoomRow,
}

#[tonic::async_trait]
impl Kind for Rooms {
    fn name(&self) -> &'static str {
        "room"
    }

    fn right(&self) -> ApiRight {
        ApiRight::Rooms
    }

    fn is_id(&self, text: &str) -> bool {
        RoomId::parse(text).is_some()
    }

    async fn list(&self, node: &Node, selection: &Selection<'_>) -> AdminResult<Vec<TrashRow>> {
        let Ok(room) = selection.name.map(|name| node.domains().room(name)).transpose() else { return Ok(Vec::new()) };
        let trashed = page(
            node,
            selection.after.and_then(RoomId::parse),
            Filter { room: room.as_ref(), with_temporary: selection.with_temporary },
            selection.wanted,
        )
        .await?;
        let mut lines = Vec::from_iter(trashed.iter().map(Trashed::line));

        // The command that ends a room asks for it by name, and must not wait for a node that hangs.
        let archives = Vec::from_iter(trashed.iter().filter_map(Trashed::archive));
        if room.is_some() || archives.is_empty() {
            return Ok(lines);
        }

        let described = node.erasure.describe(false, &archives).await;
        let with_archives = lines.iter_mut().zip(&trashed).filter(|(_, trashed)| trashed.archive().is_some());
        for ((line, _), bytes) in with_archives.zip(described.archive_bytes) {
            line.bytes = bytes;
            line.silent_nodes.clone_from(&described.silent);
        }
        Ok(lines)
    }

    async fn with_id(&self, node: &Node, id: &str) -> AdminResult<Option<TrashRow>> {
        Ok(with_id(node, id).await?.as_ref().map(Trashed::line))
    }

    /// A destroyed room's address often gets temporary rooms, because clients keep joining it. Those count only if no other does.
    async fn named(&self, node: &Node, name: &str) -> AdminResult<Vec<TrashRow>> {
        let Ok(room) = node.domains().room(name) else { return Ok(Vec::new()) };
        let (temporary, persistent): (Vec<_>, Vec<_>) =
            at(node, &room).await?.into_iter().partition(|one| one.line.end.is_temporary);

        let meant = if persistent.is_empty() { temporary } else { persistent };
        Ok(meant.iter().map(Trashed::line).collect())
    }

    async fn undo(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        let trashed = with_id(context.node(), id).await?.ok_or_else(|| missing(id))?;
        undo(context, &trashed).await
    }

    async fn erase(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        let trashed = with_id(context.node(), id).await?.ok_or_else(|| missing(id))?;
        erase_one(context.node(), &trashed).await?;
        Ok(format!("{} is erased", trashed.line.room))
    }
}

impl RoomId {
    fn parse(text: &str) -> Option<RoomId> {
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
        let end = &self.line.end;
        let time = shown_time(end.time);

        match (end.cause, &end.actor) {
            (EndCause::Destroyed, Some(actor)) => format!("destroyed by {actor} at {time}"),
            (EndCause::Destroyed, None) => format!("destroyed at {time}"),
            (EndCause::Emptied, Some(actor)) => format!("not persistent, and ended by {actor} at {time}"),
            (EndCause::Emptied, None) => format!("empty and not persistent at {time}"),
            (EndCause::TombstoneEnded, _) => format!("its kept archive ended at {time}"),
        }
    }

    fn line(&self) -> TrashRow {
        TrashRow {
            id: self.id().to_string(),
            kind: Rooms.name().to_owned(),
            name: self.line.room.to_string(),
            cause: self.cause(),
            actor: self.line.end.actor.as_ref().map(BareJid::to_string),
            seconds_left: self.line.left_ms / 1000,
            ..TrashRow::default()
        }
    }
}

async fn ask(node: &Node, shard: u16, request: TrashRequest) -> Result<TrashAnswer, AdminError> {
    node.hub.ask_trash(shard, request).await.ok_or_else(|| silent_home(shard))
}

/// At least `wanted` of a shard's rooms with ids above `after`, or all of them.
pub(crate) async fn of_shard(
    node: &Node,
    shard: u16,
    mut after: u64,
    Filter { room, with_temporary }: Filter<'_>,
    wanted: usize,
) -> Result<Vec<Trashed>, AdminError> {
    let mut found = Vec::new();
    loop {
        let TrashAnswer { lines, has_more, .. } =
            ask(node, shard, TrashRequest::List { after, room: room.cloned(), with_temporary }).await?;
        after = lines.last().map_or(after, |line| line.id);
        found.extend(lines.into_iter().map(|line| Trashed { shard, line }));

        if !has_more || found.len() >= wanted {
            return Ok(found);
        }
    }
}

/// Up to `wanted` of the rooms that follow `after`.
async fn page(node: &Node, after: Option<RoomId>, filter: Filter<'_>, wanted: usize) -> Result<Vec<Trashed>, AdminError> {
    let start = after.unwrap_or(RoomId { shard: 0, id: 0 });
    let is_wanted = |shard: &u16| *shard >= start.shard && filter.room.is_none_or(|room| node.hub.shard_of(room) == *shard);

    let mut found = Vec::new();
    for shard in node.hub.shards().filter(is_wanted) {
        let after = if shard == start.shard { start.id } else { 0 };
        found.extend(of_shard(node, shard, after, filter, wanted - found.len()).await?);

        if found.len() >= wanted {
            found.truncate(wanted);
            break;
        }
    }
    Ok(found)
}

/// The rooms in the trash that had this address, the oldest first.
pub(crate) async fn at(node: &Node, room: &BareJid) -> Result<Vec<Trashed>, AdminError> {
    of_shard(node, node.hub.shard_of(room), 0, Filter { room: Some(room), ..Filter::ALL }, usize::MAX).await
}

async fn with_id(node: &Node, item: &str) -> Result<Option<Trashed>, AdminError> {
    let Some(wanted) = RoomId::parse(item).filter(|id| node.hub.shards().contains(&id.shard)) else { return Ok(None) };
    let found = of_shard(node, wanted.shard, wanted.id - 1, Filter::ALL, 1).await?;
    Ok(found.into_iter().find(|trashed| trashed.id() == wanted))
}

async fn undo(context: &AdminContext<'_>, trashed: &Trashed) -> Result<String, AdminError> {
    let node = context.node();
    let room = &trashed.line.room;
    check_rooms_max(node).await?;
    let before = node.cluster.meta().borrow().clone();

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

    let groups = match groups::attach_again(node, room, &before).await {
        Ok(Some(outcome)) => outcome,
        _ if !trashed.line.end.had_groups => String::new(),
        Ok(None) => " Attach it to its groups again, which brings their members back.".to_owned(),
        Err(_) => " It returns to its groups as soon as the cluster responds.".to_owned(),
    };

    let purges_reach_trash = node.cluster.meta().borrow().has(Feature::RoomTrimming);
    let purges = if purges_reach_trash { "" } else { " Repeat any purge that you have run since its end." };
    let access = regained_access(context, room).await;
    Ok(format!("{room} is back, and is persistent.{groups}{purges}{access}"))
}

/// Nobody could take these out of the room while it was in the trash.
async fn regained_access(context: &AdminContext<'_>, room: &BareJid) -> String {
    let Ok((_, Some(head))) = context.rooms().send(room.as_str(), ServiceRequest::ReadHead).await else {
        return " Its affiliations are back too; `conclave room affiliations` lists them.".to_owned();
    };

    match shortened(gains(&[], &list_items(head))).join(", ") {
        names if names.is_empty() => String::new(),
        names => format!(" These have access again: {names}."),
    }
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

/// Also takes the room's archive from its tombstone, unless a later room has added to it. That comes first, so that a repeat
/// after a failure still finds the room.
async fn erase_one(node: &Node, trashed: &Trashed) -> Result<(), AdminError> {
    let trash::TrashedRoomRow { id, room, archive, .. } = &trashed.line;
    let is_shared = at(node, room).await?.iter().any(|other| other.line.id > *id && other.line.archive == *archive);
    if archive.is_some() && !is_shared {
        erase_kept_archive(node, room, *archive).await?;
    }

    ask(node, trashed.shard, TrashRequest::Erase(*id)).await.map(drop)
}

/// Erases the rooms at an address whose ids follow `last_earlier`, and all that shares an archive with them.
pub(crate) async fn erase_after(node: &Node, room: &BareJid, last_earlier: u64) -> Result<(), AdminError> {
    erase_kept_archive(node, room, None).await?;

    let all = at(node, room).await?;
    let is_new = |trashed: &Trashed| trashed.line.id > last_earlier;
    let archives = Vec::from_iter(all.iter().filter(|trashed| is_new(trashed)).filter_map(|trashed| trashed.line.archive));

    for trashed in all.iter().filter(|one| is_new(one) || one.line.archive.is_some_and(|archive| archives.contains(&archive))) {
        ask(node, trashed.shard, TrashRequest::Erase(trashed.line.id)).await?;
    }
    Ok(())
}

async fn erase_kept_archive(node: &Node, room: &BareJid, archive: Option<u64>) -> Result<(), AdminError> {
    // An older home could not read the request.
    if !node.cluster.meta().borrow().has(Feature::TemporaryTrash) {
        return Ok(());
    }
    ask(node, node.hub.shard_of(room), TrashRequest::EraseKept { room: room.clone(), archive }).await.map(drop)
}
