//! Creates and erases the temporary accounts and rooms of `conclave drill --live`.

use std::collections::BTreeMap;

use conclave_meta::DeleteOptions;
use conclave_node::{Node, seed};
use conclave_xmpp::{BareJid, DRILL_PREFIX};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};

use super::accounts::UserList;
use super::rooms::{RoomCreate, RoomDestroy, RoomList};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Effect, Operation};

/// The maximum number of accounts. Each is a client in each room, so the traffic grows with the square of this number.
pub const DRILL_ACCOUNTS_MAX: usize = 32;

/// How many rooms or accounts change at once. With that, 1,024 shards take less than the timeout of a command.
const ABREAST: usize = 16;

/// Hides the room, and overrides those `room_defaults` that would keep a member from talking or from seeing a leave.
const OPTIONS: [(&str, &[&str]); 8] = [
    ("persistentroom", &["1"]),
    ("publicroom", &["0"]),
    ("membersonly", &["1"]),
    ("moderatedroom", &["0"]),
    ("keeparchive", &["0"]),
    ("maxusers", &["none"]),
    ("slow_mode_duration", &["0"]),
    ("presencebroadcast", &["moderator", "participant", "visitor"]),
];

/// Creates accounts, and a room in each shard whose members they are.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrillBegin {
    pub accounts: usize,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct DrillBegun {
    pub accounts: Vec<String>,
    /// The password of all these accounts.
    pub password: String,
    pub rooms: Vec<String>,
}

impl Operation for DrillBegin {
    fn audit(&self) -> Audit {
        Audit::Batch("create the accounts and rooms of a drill".to_owned())
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<DrillBegun> {
        if !(1..=DRILL_ACCOUNTS_MAX).contains(&self.accounts) {
            return Err(AdminError::invalid(format!("a drill has 1 to {DRILL_ACCOUNTS_MAX} accounts")));
        }

        let node = context.node();
        let password = hex::encode(seed::fresh());
        let mut accounts = Vec::new();
        for _ in 0..self.accounts {
            let account = BareJid::of_drill(&seed::fresh(), node.settings.domain.as_str());
            accounts.push(node.accounts.add(account.as_str(), &password).await?.to_string());
        }

        let rooms = room_in_each_shard(node);
        let creations = Vec::from_iter(rooms.iter().map(|room| creation(room, &accounts)));
        let created = stream::iter(creations).map(|creation| creation.run(context)).buffer_unordered(ABREAST);
        created.try_collect::<Vec<_>>().await?;

        Ok(DrillBegun { accounts, password, rooms })
    }
}

/// The address decides the shard, so this draws names until each shard has one.
fn room_in_each_shard(node: &Node) -> Vec<String> {
    let mut rooms = BTreeMap::new();
    while rooms.len() < node.hub.shards().len() {
        let room = BareJid::of_drill(&seed::fresh(), node.settings.service_domain.as_str());
        rooms.insert(node.hub.shard_of(&room), room.to_string());
    }
    rooms.into_values().collect()
}

fn creation(room: &str, members: &[String]) -> RoomCreate {
    let option = |(name, values): (&str, &[&str])| (name.to_owned(), values.iter().map(|value| (*value).to_owned()).collect());
    RoomCreate {
        room: room.to_owned(),
        owner: None,
        options: OPTIONS.map(option).into(),
        affiliations: members.iter().map(|member| (member.clone(), "member".to_owned())).collect(),
    }
}

/// Erases the accounts and rooms of all drills.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrillEnd {}

/// How many were erased.
#[derive(Serialize, Deserialize, Debug)]
pub struct DrillEnded {
    pub accounts: usize,
    pub rooms: usize,
}

impl Operation for DrillEnd {
    fn audit(&self) -> Audit {
        Audit::Batch("erase the accounts and rooms of drills".to_owned())
    }

    fn effect(ended: &DrillEnded) -> Effect {
        if ended.accounts + ended.rooms == 0 { Effect::unchanged() } else { Effect::default() }
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<DrillEnded> {
        let rooms = marked_rooms(context).await?;
        let destruction =
            |room: &String| RoomDestroy { room: room.clone(), reason: None, alternate: None, idle_days: None, now: true };
        let destructions = Vec::from_iter(rooms.iter().map(destruction));
        let destroyed = stream::iter(destructions).map(|destruction| destruction.run(context)).buffer_unordered(ABREAST);
        destroyed.try_collect::<Vec<_>>().await?;

        let node = context.node();
        let mut accounts = UserList { after: None, prefix: Some(DRILL_PREFIX.to_owned()), or_name: None }.jids(node);
        accounts.retain(|account| account.has_drill_name());
        for account in &accounts {
            node.accounts.delete(account.as_str(), DeleteOptions { is_final: true, erases_files: true }, context.actor).await?;
        }

        Ok(DrillEnded { accounts: accounts.len(), rooms: rooms.len() })
    }
}

async fn marked_rooms(context: &AdminContext<'_>) -> AdminResult<Vec<String>> {
    let mut rooms = Vec::new();
    let mut after = None;
    loop {
        let page = RoomList { after, prefix: Some(DRILL_PREFIX.to_owned()) }.run(context).await?;
        after = page.rows.last().map(|row| row.room.clone());
        rooms.extend(page.rows.into_iter().map(|row| row.room).filter(|room| BareJid::from_stored(room).has_drill_name()));

        if !page.more || after.is_none() {
            return Ok(rooms);
        }
    }
}
