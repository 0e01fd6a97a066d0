//! The rooms that a purge visits: the existing ones by their addresses, and then those in the trash by their shards and ids.
//!
//! A room that ends during the purge is therefore found in the trash. The homes leave out the existing rooms that can have no
//! message of the purge's period.

use std::collections::VecDeque;
use std::fmt;

use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_cluster::delivery::trash::TrashRequest;
use conclave_muc::service_request::ServiceRequest;
use conclave_node::Node;
use conclave_xmpp::{BareJid, Feature, Timestamp};

use crate::admin::AdminError;
use crate::admin::operations::in_time;
use crate::admin::room_actions::NotDone;
use crate::admin::rooms::Rooms;

/// How many rooms one step lists, roughly. A list asks every home, which may scan all its rooms, and a step skips most of those
/// that it gets.
const LISTED_MAX: usize = 200;

/// No address of a room begins like this.
const TRASH_PREFIX: &str = "trash:";

#[derive(Clone)]
pub(super) struct Place {
    pub room: BareJid,
    trashed: Option<TrashId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
struct TrashId {
    shard: u16,
    id: u64,
}

/// Which rooms a purge concerns.
pub(super) struct Scope {
    pub only: Option<BareJid>,
    /// The start of the period; `None` visits idle rooms too.
    pub since: Option<Timestamp>,
}

pub(super) struct Places<'a> {
    node: &'a Node,
    only: Option<BareJid>,
    queue: VecDeque<Place>,
    rest: Rest,
}

/// What follows the queue.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rest {
    /// The rooms of the trash after this one, which this step may still list.
    Trash(TrashId),
    NextStep,
    Nothing,
}

impl Place {
    /// `request`, addressed to this room.
    pub fn ask(&self, request: ServiceRequest) -> ServiceRequest {
        match self.trashed {
            Some(TrashId { id, .. }) => ServiceRequest::InTrash(id, Box::new(request)),
            None => request,
        }
    }
}

/// As a cursor names it.
impl fmt::Display for Place {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        match self.trashed {
            Some(TrashId { shard, id }) => write!(out, "{TRASH_PREFIX}{shard}-{id}"),
            None => write!(out, "{}", self.room),
        }
    }
}

impl TrashId {
    fn parse(place: &str) -> Option<TrashId> {
        let (shard, id) = place.strip_prefix(TRASH_PREFIX)?.split_once('-')?;
        Some(TrashId { shard: shard.parse().ok()?, id: id.parse().ok().filter(|id| *id > 0)? })
    }
}

impl<'a> Places<'a> {
    /// The places after `last`, which is empty at the first step. If it `is_unfinished`, it comes again.
    pub async fn after(last: &str, is_unfinished: bool, scope: Scope, node: &'a Node) -> Result<Places<'a>, AdminError> {
        let Scope { only, since } = scope;
        let mut places = Places { node, only, queue: VecDeque::new(), rest: Rest::Trash(TrashId::default()) };
        if let Some(TrashId { shard, id }) = TrashId::parse(last) {
            places.rest = Rest::Trash(TrashId { shard, id: id - u64::from(is_unfinished) });
            return Ok(places);
        }

        let is_valid = |room: BareJid| room.as_str() == last && places.only.as_ref().is_none_or(|only| *only == room);
        if (is_unfinished || !last.is_empty()) && !node.domains().room(last).is_ok_and(is_valid) {
            return Err(AdminError::invalid("the cursor is not the `next` value of a page of this call"));
        }

        places.queue.extend(is_unfinished.then(|| Place { room: BareJid::from_stored(last), trashed: None }));
        match places.only.clone() {
            Some(room) if last.is_empty() => places.begin_at(room).await?,
            Some(_) => {}
            None => places.list_existing(last, since).await?,
        }
        Ok(places)
    }

    /// The present place; `None` if this step has no more.
    pub async fn current(&mut self) -> Result<Option<Place>, AdminError> {
        if let (None, Rest::Trash(after)) = (self.queue.front(), self.rest) {
            self.list_trash(after).await?;
        }
        Ok(self.queue.front().cloned())
    }

    /// The present place and those that follow, as far as they are listed.
    pub fn listed(&self) -> Vec<Place> {
        self.queue.iter().cloned().collect()
    }

    pub fn advance(&mut self) {
        self.queue.pop_front();
    }

    pub fn has_more(&self) -> bool {
        !self.queue.is_empty() || self.rest != Rest::Nothing
    }

    /// Fails if no room has or had this address.
    async fn begin_at(&mut self, room: BareJid) -> Result<(), AdminError> {
        if exists(&room, self.node).await? {
            self.queue.push_back(Place { room: room.clone(), trashed: None });
        }
        self.current().await?.map(drop).ok_or_else(|| NotDone::NoRoom.refusal(&room))
    }

    async fn list_existing(&mut self, after: &str, since: Option<Timestamp>) -> Result<(), AdminError> {
        let messages_since = since.filter(|_| self.node.cluster.meta().borrow().has(Feature::RecentRooms));
        let which = WhichRooms { messages_since, ..WhichRooms::share_of(after.to_owned(), LISTED_MAX, self.node.shards()) };

        let (rows, has_more) = in_time(self.node.list(which)).await?;
        self.queue.extend(rows.iter().map(|row| Place { room: BareJid::from_stored(&row.room), trashed: None }));

        if has_more {
            self.rest = Rest::NextStep;
        }
        Ok(())
    }

    async fn list_trash(&mut self, start: TrashId) -> Result<(), AdminError> {
        // An older replica would not wipe what is retracted in the trash.
        if !self.node.cluster.meta().borrow().has(Feature::RoomTrimming) {
            self.rest = Rest::Nothing;
            return Ok(());
        }

        let hub = &self.node.hub;
        let only_shard = self.only.as_ref().map(|room| hub.shard_of(room));
        let mut places = VecDeque::new();
        let mut rest = Rest::Nothing;

        for shard in hub.shards().filter(|shard| *shard >= start.shard && only_shard.is_none_or(|only| only == *shard)) {
            let after = if shard == start.shard { start.id } else { 0 };
            let answer = hub.ask_trash(shard, TrashRequest::List { after, room: self.only.clone(), with_temporary: true }).await;
            let answer =
                answer.ok_or_else(|| AdminError::unavailable(format!("the home of shard {shard} is not responding; retry")))?;

            let lines = answer.lines.into_iter();
            places.extend(lines.map(|line| Place { room: line.room, trashed: Some(TrashId { shard, id: line.id }) }));
            if answer.has_more || places.len() > LISTED_MAX {
                rest = Rest::NextStep;
                break;
            }
        }

        (self.queue, self.rest) = (places, rest);
        Ok(())
    }
}

/// Fails if the room's home does not answer.
pub(super) async fn exists(room: &BareJid, node: &Node) -> Result<bool, AdminError> {
    match node.hub.room(room).await {
        (line, true) => Ok(line.is_some()),
        (_, false) => Err(AdminError::unavailable(format!("the home of {room} is not responding; retry"))),
    }
}
