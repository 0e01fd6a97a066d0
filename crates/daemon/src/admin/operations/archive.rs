//! Operations that read, search and retract the messages of a room.

use clap::{Args, ValueEnum};
use conclave_meta::ApiRight;
use conclave_muc::archive::MessageSearch;
use conclave_muc::service_request::ServiceRequest;
use conclave_node::Node;
use conclave_xmpp::BareJid;
use conclave_xmpp::content::ContentKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::in_time;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{Address, ContentKindName, DirectionName, ReasonText, RoomName, SearchText, StanzaId, Time};
use crate::admin::message_json::MessageJson;
use crate::admin::room_actions::NotDone;
use crate::admin::rooms::Rooms;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, LIST_MAX, Operation, RoomChanged, room_actions};

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomMessages {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// Only messages after the one with this id
    #[arg(long, value_name = "ID")]
    #[schemars(with = "Option<Address>")]
    pub after: Option<String>,
    /// Only messages before the one with this id
    #[arg(long, value_name = "ID")]
    #[schemars(with = "Option<Address>")]
    pub before: Option<String>,
    /// No messages before this time, such as 2026-01-31T14:05:09Z
    #[arg(long, value_name = "TIME")]
    #[schemars(with = "Option<Time>")]
    pub start: Option<String>,
    /// No messages after this time
    #[arg(long, value_name = "TIME")]
    #[schemars(with = "Option<Time>", extend("example" = "2036-01-31T14:05:09Z"))]
    pub end: Option<String>,
    /// Only messages of this account
    #[arg(long, value_name = "JID")]
    #[schemars(with = "Option<Address>")]
    pub sender: Option<String>,
    /// Only messages with this text in a body, a subject or JSON, ignoring case
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<SearchText>")]
    pub contains: Option<String>,
    /// Only messages of this kind: retraction, reaction, correction, marker, receipt, text, subject or other
    #[arg(long, value_name = "KIND")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<ContentKindName>")]
    pub content_kind: Option<String>,
    /// `forward`, the default, takes the oldest matches, and `backward` the newest. Both list them oldest first
    #[arg(long)]
    #[schemars(with = "Option<DirectionName>")]
    pub direction: Option<Direction>,
    /// The maximum number of messages
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(1..))]
    #[serde(default)]
    #[schemars(skip)]
    pub limit: usize,
}

#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Direction {
    Forward,
    Backward,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
#[schemars(title = "MessagePage")]
pub struct MessagePage {
    /// The messages, oldest first. With `sender`, `contains` or `content_kind`, a page can be empty although more follow
    pub messages: Vec<MessageJson>,
    /// Pass this as `after` to get the next page, or as `before` if the direction is `backward`. Null on the last page
    pub next: Option<String>,
}

impl Operation for RoomMessages {
    fn audit(&self) -> Audit {
        Audit::Read(format!("read the archive of the room {}", self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<MessagePage> {
        let node = context.node();
        let content_kind = self.content_kind.as_deref().map(ContentKind::parse).transpose().map_err(AdminError::invalid)?;

        let search = MessageSearch {
            id: None,
            backward: self.is_backward(),
            after: self.after,
            before: self.before,
            start: self.start,
            end: self.end,
            sender: self.sender.map(|sender| node.domains().account(&sender)).transpose()?,
            words: None,
            contains: self.contains,
            content_kind,
            with_hidden: false,
            max: self.limit.clamp(1, LIST_MAX),
        };
        find(node, &self.room, search).await
    }
}

impl RoomMessages {
    pub fn is_backward(&self) -> bool {
        self.direction == Some(Direction::Backward)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomMessage {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// The id that the room gave the message
    #[schemars(with = "StanzaId")]
    pub id: String,
}

impl Operation for RoomMessage {
    fn audit(&self) -> Audit {
        Audit::Routine(format!("read the message {:?} in the room {}", self.id, self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<MessageJson> {
        let search = MessageSearch { id: Some(self.id), max: 1, ..MessageSearch::default() };
        find(context.node(), &self.room, search).await?.messages.pop().ok_or_else(incomplete)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomRetract {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// The id that the room gave the message, or one of its corrections
    #[schemars(with = "StanzaId")]
    pub id: String,
    /// The reason shown to the occupants
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<ReasonText>", extend("example" = "spam"))]
    pub reason: Option<String>,
}

impl Operation for RoomRetract {
    fn audit(&self) -> Audit {
        Audit::Always(format!("retract the message {:?} in the room {}", self.id, self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        context.rooms().change(&self.room, ServiceRequest::Retract { id: self.id, reason: self.reason, is_purge: false }).await
    }
}

async fn find(node: &Node, room: &str, search: MessageSearch) -> Result<MessagePage, AdminError> {
    let room = node.domains().room(room)?;
    let request = ServiceRequest::Search(Box::new(search.clone()));
    search_room(node, &room, &search, &request).await?.map_err(|why| why.refusal(&room))
}

/// Sends `request`, which asks for `search`. The outer error is a timeout, and the inner one the room's answer.
pub(super) async fn search_room(
    node: &Node,
    room: &BareJid,
    search: &MessageSearch,
    request: &ServiceRequest,
) -> Result<Result<MessagePage, NotDone>, AdminError> {
    in_time(async { Ok(read_page(node, room, search, request).await) }).await
}

async fn read_page(
    node: &Node,
    room: &BareJid,
    search: &MessageSearch,
    request: &ServiceRequest,
) -> Result<MessagePage, NotDone> {
    let payloads = room_actions::ask_once(&node.hub, room, request).await?;

    let page = search.read_page(&payloads).ok_or_else(|| NotDone::Unknown(incomplete().text))?;
    Ok(MessagePage { messages: page.messages.into_iter().map(MessageJson::from).collect(), next: page.next })
}

fn incomplete() -> AdminError {
    AdminError::unavailable("the room's home sent an incomplete page; retry")
}

pub(super) fn example_message() -> Value {
    json!({
        "id": "000000000000002a5f1c0a7be2d94e63",
        "client_id": "m1",
        "time": "2026-01-31T14:05:09.120Z",
        "nick": "Romeo",
        "jid": "romeo@example.org",
        "content_kind": "text",
        "body": "Is the garden open?",
    })
}

pub(crate) fn calls() -> Vec<Call> {
    let message = example_message();
    vec![
        Call::of::<RoomMessages>(Verb::Get, "/rooms/{room}/messages", ApiRight::Archive)
            .named("list_messages", "room messages", "List or search the archived messages of a room")
            .gives(json!({"messages": [message], "next": null}))
            .passes_limit(),
        Call::of::<RoomMessage>(Verb::Get, "/rooms/{room}/messages/{id}", ApiRight::Archive)
            .named("show_message", "room message", "Show one archived message")
            .gives(message),
        Call::of::<RoomRetract>(Verb::Delete, "/rooms/{room}/messages/{id}", ApiRight::Moderate)
            .named("retract_message", "room retract", "Retract a message and its corrections; a retry changes nothing")
            .gives_nothing(),
    ]
}
