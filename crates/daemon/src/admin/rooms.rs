//! Access to the rooms of the cluster, and the rows that list them. All times are in Unix seconds.

use conclave_cluster::delivery::answer::FoundRoom;
use conclave_cluster::delivery::request::Search;
use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_muc::service_request::{Preview, ServiceRequest};
use conclave_xmpp::{BareJid, Element};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::addresses::Domains;
use super::operations::in_time;
use super::pages::row;
use super::room_actions::NotDone;
use super::{AdminError, AdminResult, Effect, RoomChanged};
use crate::admin::api::schema::Affiliation;

/// The rooms of the whole cluster, on all nodes.
#[tonic::async_trait]
pub trait Rooms: Send + Sync {
    fn domains(&self) -> Domains;
    /// Whether the account exists here, or belongs to another server.
    fn may_exist(&self, account: &BareJid) -> bool;
    /// Whether this server itself keeps the account.
    fn has_account(&self, account: &BareJid) -> bool;
    /// The names of the groups that have the room.
    fn groups_of(&self, room: &BareJid) -> Vec<String>;
    /// Over how many shards the rooms are spread.
    fn shards(&self) -> usize;
    /// One page of the rooms, and whether more follow.
    async fn list(&self, which: WhichRooms) -> Result<(Vec<RoomRow>, bool), String>;
    /// Describes a room and its home. The result names the shard's home even if the room does not exist.
    async fn show(&self, room: BareJid) -> Result<RoomShown, String>;
    /// Sends an operator's request to a room's home, in the name of the MUC service. Returns the response's payload, if any.
    async fn act(&self, room: BareJid, request: ServiceRequest) -> Result<Result<Option<Element>, NotDone>, String>;
    /// Like `act`, for a request that reads a long list. Returns the payload as the home has written it.
    async fn fetch(&self, room: BareJid, request: ServiceRequest) -> Result<Result<String, NotDone>, String>;
    async fn search(&self, search: Search) -> Result<Vec<FoundRoom>, String>;
    /// Sends an invitation from the room. Returns whether the account took it.
    async fn invite(&self, room: BareJid, to: BareJid, inviter: Option<BareJid>, invitation: Element) -> Result<bool, String>;
}

impl dyn Rooms + '_ {
    /// Resolves the room `name` that an operator typed, and sends the room a request. Returns the room's JID and the response
    /// payload.
    pub(super) async fn send(&self, name: &str, request: ServiceRequest) -> Result<(BareJid, Option<Element>), AdminError> {
        let room = self.domains().room(name)?;
        let payload = in_time(self.act(room.clone(), request)).await?.map_err(|why| why.refusal(&room))?;
        Ok((room, payload))
    }

    pub(super) async fn change(&self, name: &str, request: ServiceRequest) -> AdminResult<RoomChanged> {
        let (room, _) = self.send(name, request).await?;
        Ok(RoomChanged::of(&room))
    }

    /// Like `change`, but first asks what the request would replace. It sends none that would change nothing. So a retry after a
    /// failover cannot take its own change for the former state.
    pub(super) async fn change_with_effect(
        &self,
        name: &str,
        request: ServiceRequest,
        describe: impl FnOnce(Preview) -> Effect,
    ) -> AdminResult<RoomChanged> {
        let (room, answer) = self.send(name, ServiceRequest::Preview(Box::new(request.clone()))).await?;
        let effect = match answer.as_ref().map(Preview::read) {
            Some(preview) if !preview.changes => {
                return Ok(RoomChanged { effect: Effect::unchanged(), ..RoomChanged::of(&room) });
            }
            preview => preview.map(describe).unwrap_or_default(),
        };
        Ok(RoomChanged { effect, ..self.change(name, request).await? })
    }

    /// The remark for a name without an account. It may be a typo, and its next holder would get what the name has.
    pub(super) fn note_on(&self, jid: &BareJid) -> Option<String> {
        let is_missing = jid.local().is_some() && !jid.has_guest_name() && !self.may_exist(jid);
        is_missing.then(|| format!("there is no account {jid}; check the name"))
    }

    pub(super) async fn read<T>(
        &self,
        name: &str,
        request: ServiceRequest,
        parse: fn(&Element) -> Vec<T>,
    ) -> Result<Vec<T>, AdminError> {
        let (_, payload) = self.send(name, request).await?;
        Ok(payload.as_ref().map(parse).unwrap_or_default())
    }

    /// Like `send`, but returns only the payload, as the home has written it.
    pub(super) async fn read_text(&self, name: &str, request: ServiceRequest) -> Result<String, AdminError> {
        let room = self.domains().room(name)?;
        in_time(self.fetch(room.clone(), request)).await?.map_err(|why| why.refusal(&room))
    }
}

/// A room in a list. The HTTP API requires only `room`, because its list of idle rooms shares this schema.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RoomRow {
    /// Bare JID.
    pub room: String,
    /// The number of nicks in use.
    #[schemars(default)]
    pub occupants: u64,
    /// The number of occupants who have just lost their connection and may reconnect.
    #[schemars(default)]
    pub detached: u64,
    /// Whether the room stays when all occupants have left.
    #[schemars(default)]
    pub persistent: bool,
    /// Those of these that apply: `members-only`, `moderated`, `password`, `hidden`, `locked`.
    #[schemars(default)]
    pub traits: Vec<String>,
    /// The option `roomname`. Absent if the room has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
}

row!(RoomRow.room in "rooms");

/// A room and its home. Even a room that does not exist has a home, because the JID alone determines the shard.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct RoomShown {
    /// The room's bare JID.
    pub room: String,
    pub shard: u16,
    /// The node that is the home of the room's shard. Null: the shard has no home right now.
    pub home: Option<u32>,
    /// The home's epoch. Null: the responding node does not know the epoch.
    pub epoch: Option<u64>,
    /// The room's details. Null if the room does not exist or its home did not answer; `home_answered` tells which.
    pub exists: Option<RoomRow>,
    pub home_answered: bool,
}

#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct AffiliationRow {
    /// Bare JID.
    pub jid: String,
    /// `owner`, `admin`, `member` or `outcast`.
    #[schemars(with = "Affiliation")]
    pub affiliation: String,
    /// The reserved nick.
    pub nick: Option<String>,
    /// The reason that was given.
    pub reason: Option<String>,
    /// When a ban expires, in Unix seconds. Null: it does not expire.
    pub until: Option<u64>,
}

row!(AffiliationRow.jid in "affiliations");

#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct OccupantRow {
    /// The nick in the room.
    pub nick: String,
    /// Bare JID.
    pub jid: String,
    /// `moderator`, `participant` or `visitor`.
    pub role: String,
    /// `owner`, `admin`, `member` or `none`.
    #[schemars(with = "Affiliation")]
    pub affiliation: String,
    /// When a muted occupant regains voice, in Unix seconds. Null: the occupant has no timed mute.
    pub until: Option<u64>,
    /// Only on request: whether all sessions of the occupant have lost their connections. Null: unknown.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::node_states::parked::read_field")]
    pub parked: Option<Option<bool>>,
}

row!(OccupantRow.nick in "occupants");

/// An entry of the moderation log: a change of a role or an affiliation.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct ModerationRow {
    /// Later changes have greater ids.
    pub id: String,
    /// When the change was made, in Unix seconds.
    pub time: u64,
    /// The bare JID of the user who made the change. The room domain stands for a server operator.
    pub by: String,
    /// The bare JID or the domain that it concerns.
    pub jid: String,
    /// The nick of the occupant.
    pub nick: Option<String>,
    /// The new role: `moderator`, `participant`, `visitor`, or `none` for a kick. Null: an affiliation changed.
    pub role: Option<String>,
    /// The new affiliation; `outcast` is a ban. Null: a role changed.
    #[schemars(with = "Option<Affiliation>")]
    pub affiliation: Option<String>,
    /// The reason that was given.
    pub reason: Option<String>,
    /// When the ban or mute expires, in Unix seconds. Null: it does not expire.
    pub until: Option<u64>,
}

row!(ModerationRow.id in "moderations");

/// A field of a room's form (XEP-0045 §10.2).
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct OptionRow {
    /// The field's name without the prefix `muc#roomconfig_`, for example `roomname`.
    pub name: String,
    pub label: String,
    pub values: Vec<String>,
    /// The allowed values; empty for a string, a number or a boolean.
    pub choices: Vec<String>,
}

#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct IdleRoomRow {
    /// The room's bare JID.
    pub room: String,
    /// The time of the last activity, accurate to an hour.
    pub used: u64,
}

row!(IdleRoomRow.room in "rooms");

/// A room that an account has joined or is affiliated with.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct UserRoomRow {
    /// Bare JID.
    pub room: String,
    /// `owner`, `admin`, `member`, `outcast` or `none`.
    #[schemars(with = "Affiliation")]
    pub affiliation: String,
    /// The nicks with which the account is in the room now.
    pub nicks: Vec<String>,
}

row!(UserRoomRow.room in "rooms");
