//! Implements `Rooms`, the administrators' interface to the cluster's rooms, for a running node.

use conclave_cluster::delivery::answer::{self, FoundRoom};
use conclave_cluster::delivery::request::Search;
use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::service_request::ServiceRequest;
use conclave_node::Node;
use conclave_xmpp::{BareJid, Condition, Element, Feature};

use super::addresses::Domains;
use super::cluster::ranges;
use super::room_actions::{self, NotDone};
use super::rooms::{RoomRow, RoomShown, Rooms};

#[tonic::async_trait]
impl Rooms for Node {
    fn domains(&self) -> Domains {
        Domains {
            accounts: self.settings.domain.clone(),
            rooms: self.settings.service_domain.clone(),
            more_rooms: self.hub.service().domains.more_rooms.clone(),
            has_gateway: self.hub.service().has_gateway(),
        }
    }

    fn may_exist(&self, account: &BareJid) -> bool {
        self.accounts.exists(account) || self.hub.service().domains.is_remote(account)
    }

    fn has_account(&self, account: &BareJid) -> bool {
        self.accounts.exists(account)
    }

    fn groups_of(&self, room: &BareJid) -> Vec<String> {
        self.cluster.meta().borrow().teams().of_room(room).map(|team| team.name.clone()).collect()
    }

    fn shards(&self) -> usize {
        self.hub.shards().len()
    }

    async fn list(&self, which: WhichRooms) -> Result<(Vec<RoomRow>, bool), String> {
        let (rooms, more) = self.hub.rooms(&which).await.map_err(|shards| {
            format!("cannot list all rooms: no response from the homes of shards {}; retry", ranges(&shards))
        })?;
        Ok((rooms.into_iter().map(room_line).collect(), more))
    }

    async fn show(&self, room: BareJid) -> Result<RoomShown, String> {
        let shard = self.hub.shard_of(&room);
        let (line, home_answered) = self.hub.room(&room).await;
        let figures = self.replicas.figures().get(&shard).copied();
        Ok(RoomShown {
            room: room.to_string(),
            shard,
            home: self.hub.home_of(shard),
            epoch: figures.map(|figures| figures.epoch).filter(|epoch| *epoch != 0),
            exists: line.map(room_line),
            home_answered,
        })
    }

    async fn act(&self, room: BareJid, request: ServiceRequest) -> Result<Result<Option<Element>, NotDone>, String> {
        if let ServiceRequest::Invite { jid, .. } = &request
            && !self.may_exist(jid)
        {
            let text = format!("there is no account {jid}");
            return Ok(Err(NotDone::Refused { condition: Condition::ItemNotFound, text }));
        }
        if matches!(request, ServiceRequest::Preview(_)) && !self.cluster.meta().borrow().has(Feature::Effects) {
            return Ok(Ok(None));
        }

        let done = room_actions::ask(&self.hub, &room, &request).await;
        unless_home_is_older(self, &room, done)
    }

    async fn fetch(&self, room: BareJid, request: ServiceRequest) -> Result<Result<String, NotDone>, String> {
        let done = room_actions::ask_for_text(&self.hub, &room, &request).await;
        unless_home_is_older(self, &room, done)
    }

    async fn search(&self, search: Search) -> Result<Vec<FoundRoom>, String> {
        self.hub.search_rooms(&search).await.map_err(|shards| {
            let shards = ranges(&shards);
            format!("cannot search all rooms: the homes of shards {shards} are not responding; retry")
        })
    }

    async fn invite(&self, room: BareJid, to: BareJid, inviter: Option<BareJid>, invitation: Element) -> Result<bool, String> {
        room_actions::invite(&self.hub, &room, &to, inviter.as_ref(), invitation).await.map_err(|why| match why {
            NotDone::Refused { text, .. } | NotDone::Unknown(text) => text,
            NotDone::NoRoom => format!("there is no room {room}"),
        })
    }
}

/// Replaces a refusal that the home's version may explain.
fn unless_home_is_older<T>(node: &Node, room: &BareJid, done: Result<T, NotDone>) -> Result<Result<T, NotDone>, String> {
    match &done {
        Err(why) if why.may_come_from_an_older_home() => older_home(node, room).map_or(Ok(done), Err),
        _ => Ok(done),
    }
}

/// Returns an error message if the room's home runs an older server version. Such a home may not understand the request.
fn older_home(node: &Node, room: &BareJid) -> Option<String> {
    let home = node.hub.home_of(node.hub.shard_of(room))?;
    let meta = node.cluster.meta();
    let is_older = meta.borrow().topology().nodes().get(&home).is_some_and(|entry| entry.speaks() < FEATURE_LEVEL);
    is_older.then(|| format!("node {home}, the home of {room}, runs an older version; retry when all nodes run this version"))
}

fn room_line(line: answer::ShardRoomRow) -> RoomRow {
    let answer::ShardRoomRow { jid, occupants, detached, persistent, traits, title } = line;
    RoomRow { room: jid, occupants, detached, persistent, traits, title }
}
