//! The list of an account's conversations, with their unread counts.

use clap::Args;
use conclave_accounts::features::conversations::{ListRequest, Positions};
use conclave_meta::ApiRight;
use conclave_node::sessions::session::conversations::list_for_backend;
use conclave_xmpp::{Condition, Element, StanzaError, ns};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{AccountName, After, RoomNames};
use crate::admin::rooms::Rooms;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation};

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserConversations {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
    /// Up to 250 rooms in place of the bookmarks, separated by spaces. They need no password and no guarded join
    // A room's name may have a comma, and must not smuggle another room into the list.
    #[arg(long)]
    #[schemars(with = "Option<RoomNames>")]
    pub rooms: Option<String>,
    /// List direct chats in place of rooms
    #[arg(long, conflicts_with = "rooms")]
    #[serde(default)]
    pub direct: bool,
    #[arg(skip)]
    #[schemars(with = "Option<After>")]
    pub page: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
#[schemars(title = "ConversationPage")]
pub struct ConversationPage {
    /// One page of rooms or of direct chats
    pub conversations: Vec<Conversation>,
    /// Pass this as `page` to get the next page. Null on the last page
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct Conversation {
    /// The room, or the peer of a direct chat
    pub jid: String,
    /// The number of unread messages. Null with `error`
    pub count: Option<u64>,
    /// False if the scan has not reached the read position. Null with `error`
    pub exact: Option<bool>,
    /// Why there is no count: `forbidden`, `gone`, `no-archive`, `remote` or `unavailable`
    pub error: Option<String>,
    /// The newest message. Null if the scan has found none
    pub last: Option<LastMessage>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct LastMessage {
    /// Its id in the archive
    pub id: String,
    /// When it was sent
    pub time: String,
    /// The sender's nick in a room
    pub nick: Option<String>,
    /// Its first 200 characters
    pub text: Option<String>,
    /// Whether it is end-to-end encrypted, and so has no text
    pub encrypted: bool,
}

impl Operation for UserConversations {
    fn audit(&self) -> Audit {
        Audit::Always(format!("read the conversations of the account {:?}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<ConversationPage> {
        let node = context.node();
        let account = node.accounts.find(&self.name)?;

        let mut rooms = Positions::new();
        for name in self.rooms.iter().flat_map(|names| names.split(' ')) {
            rooms.insert(node.domains().any_room(name)?, None);
        }
        let request = ListRequest::new(rooms, self.page, self.direct).map_err(AdminError::invalid)?;

        let list = list_for_backend(&node.hub, &account, &request).await.map_err(refusal)?;
        let conversations = list.children().map(Conversation::of).collect();
        Ok(ConversationPage { conversations, next: attribute(&list, "next") })
    }
}

impl Conversation {
    fn of(row: &Element) -> Conversation {
        Conversation {
            jid: attribute(row, "jid").unwrap_or_default(),
            count: row.attribute("count").and_then(|count| count.parse().ok()),
            exact: row.attribute("exact").map(|exact| exact == "true"),
            error: attribute(row, "error"),
            last: row.child("last", ns::UNREAD).map(LastMessage::of),
        }
    }
}

impl LastMessage {
    fn of(last: &Element) -> LastMessage {
        LastMessage {
            id: attribute(last, "id").unwrap_or_default(),
            time: attribute(last, "time").unwrap_or_default(),
            nick: attribute(last, "nick"),
            text: Some(last.text()).filter(|text| !text.is_empty()),
            encrypted: last.attribute("encrypted") == Some("true"),
        }
    }
}

fn attribute(element: &Element, name: &str) -> Option<String> {
    element.attribute(name).map(str::to_owned)
}

fn refusal(error: StanzaError) -> AdminError {
    let text = error.text.unwrap_or_default();
    if error.condition == Condition::BadRequest { AdminError::invalid(text) } else { AdminError::unavailable(text) }
}

pub(crate) fn calls() -> Vec<Call> {
    let last = json!({
        "id": "000000000000002a5f1c0a7be2d94e63",
        "time": "2026-01-31T14:05:09.120Z",
        "nick": "Juliet",
        "text": "Is the garden open?",
        "encrypted": false,
    });
    let room = json!({"jid": "garden@conference.example.org", "count": 3, "exact": true, "error": null, "last": last});
    vec![
        Call::of::<UserConversations>(Verb::Get, "/accounts/{account}/conversations", ApiRight::Accounts)
            .named("list_conversations", "user conversations", "List the unread counts of an account; needs `archive` too")
            .gives(json!({"conversations": [room], "next": null}))
            .restricts("account", ApiRight::Archive),
    ]
}
