//! Lists or retracts the messages of one sender in all rooms, a step at a time. The node keeps no state between the steps, and a
//! retracted message has no sender. So any node can take the next step, and repeating one is safe.

mod files;
mod nicks;
mod places;
mod scan;
mod undelivered;

use std::fmt;
use std::time::Duration;

use conclave_meta::ApiRight;
use conclave_muc::service_request::{REASON, ServiceRequest};
use conclave_node::Node;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::sleep;

use super::archive::example_message;
use super::in_time;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{AccountName, Nick, PurgeCursor, ReasonText, RoomName, Time};
use crate::admin::message_json::MessageJson;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Effect, LIST_MAX, Operation, Reason, room_actions};
use scan::Scan;

/// The maximum number of retractions in one step. They take two seconds.
const RETRACTIONS_MAX: usize = 20;

/// Each retraction reads the archive, and sends a notice to every occupant.
const RETRACTION_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct SenderMessages {
    /// The sender: romeo or romeo@example.org. It may be deleted, or of another server. @example.net means all users of that server
    #[schemars(with = "AccountName")]
    pub account: String,
    /// Also the imported or very old messages that name this nick and no account. Without it, a room that has such messages is a failure
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Nick>")]
    pub nick: Option<String>,
    /// No messages before this time. An earlier account of the same name would match too
    #[schemars(with = "Time")]
    pub since: String,
    /// No messages after this time
    #[schemars(with = "Option<Time>", extend("example" = "2036-01-31T14:05:09Z"))]
    pub until: Option<String>,
    /// Only in this room
    #[schemars(with = "Option<RoomName>")]
    pub room: Option<String>,
    /// The `next` value of the previous page; omit it for the first page
    #[schemars(with = "Option<PurgeCursor>")]
    pub cursor: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Purge {
    #[serde(flatten)]
    pub messages: SenderMessages,
    /// The reason shown to the occupants
    #[schemars(with = "Option<ReasonText>", extend("example" = "spam"))]
    pub reason: Option<String>,
    /// Leave the rooms alone, and only wipe the sender's undelivered direct messages
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub only_undelivered: bool,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct SenderPage {
    /// The messages, sorted by room and then by time, with those of `nick` last. A page can be empty although more follow
    pub messages: Vec<FoundMessage>,
    #[serde(flatten)]
    pub end: StepEnd,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct PurgePage {
    /// The messages that this call has retracted. A page can be empty although more follow
    pub retracted: Vec<RetractedMessage>,
    /// Whether this call has wiped the undelivered direct messages too. The first call without `room` does
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_wiped_undelivered: bool,
    /// The ids in the trash of the sender's files whose links were not counted, so that other messages may still link them
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trashed_files: Vec<String>,
    #[serde(flatten)]
    pub end: StepEnd,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct StepEnd {
    /// What could not be read or retracted. Later pages do not try it again
    pub failures: Vec<PurgeFailure>,
    /// Pass this as `cursor` to get the next page. Null on the last page
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct FoundMessage {
    /// The address of the room
    pub room: String,
    pub message: MessageJson,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct RetractedMessage {
    /// The address of the room
    pub room: String,
    /// The id that the room gave the message
    pub id: String,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct PurgeFailure {
    /// The address of the room
    pub room: String,
    /// The message that stays. Null if the rest of the room's archive could not be read
    pub id: Option<String>,
    /// The cause, for people
    pub error: String,
}

impl Operation for SenderMessages {
    fn audit(&self) -> Audit {
        Audit::once(self.cursor.is_none(), format!("read {self}"))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<SenderPage> {
        let mut scan = Scan::begin(self, LIST_MAX, context.node()).await?;
        let mut messages = Vec::new();
        while let Some((place, message)) = scan.next().await? {
            messages.push(FoundMessage { room: place.room.to_string(), message });
        }
        Ok(SenderPage { messages, end: scan.end() })
    }
}

impl fmt::Display for SenderMessages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let until = self.until.as_deref().unwrap_or("now");
        let room = self.room.as_deref().unwrap_or("all rooms");
        let nick = self.nick.as_ref().map(|nick| format!(" and of the nick {nick:?}")).unwrap_or_default();
        write!(f, "the messages of {:?}{nick} from {} until {until} in {room}", self.account, self.since)
    }
}

impl Operation for Purge {
    fn audit(&self) -> Audit {
        match self.messages.cursor {
            None if self.only_undelivered => Audit::Always(format!("wipe the undelivered ones of {}", self.messages)),
            None => Audit::Always(format!("begin to retract {}", self.messages)),
            Some(_) => Audit::Batch(format!("continue to retract {}", self.messages)),
        }
    }

    fn effect(page: &PurgePage) -> Effect {
        let count = page.retracted.len();
        let is_void = count == 0 && !page.has_wiped_undelivered && page.trashed_files.is_empty();
        Effect { detail: Some(format!("{count} retracted")), ..Effect::unless(is_void) }
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<PurgePage> {
        // Otherwise every message would fail with the same error.
        if let Some(reason) = &self.reason {
            REASON.check(reason).map_err(|cause| AdminError::invalid(cause.to_string()))?;
        }

        let mut scan = Scan::begin(self.messages.clone(), RETRACTIONS_MAX, context.node()).await?;
        let has_wiped_undelivered = undelivered::wipe(&self.messages, context.node()).await?;
        let end = StepEnd { failures: Vec::new(), next: None };
        let mut page = PurgePage { retracted: Vec::new(), has_wiped_undelivered, trashed_files: Vec::new(), end };
        if self.only_undelivered {
            return Ok(page);
        }

        let outcome = retract_all(&self, &mut scan, &mut page, context.node()).await;

        // The caller must learn what is gone. Its next step meets the outage again.
        if page.retracted.is_empty() && page.trashed_files.is_empty() {
            outcome?;
        }
        Ok(PurgePage { end: scan.end(), ..page })
    }
}

async fn retract_all(purge: &Purge, scan: &mut Scan<'_>, page: &mut PurgePage, node: &Node) -> Result<(), AdminError> {
    while let Some((place, message)) = scan.next().await? {
        page.trashed_files.extend(files::trash_uncounted(&message, node).await?);

        let id = message.id.unwrap_or_default();
        let request = place.ask(ServiceRequest::Retract { id: id.clone(), reason: purge.reason.clone(), is_purge: true });
        let room = place.room;
        let asked = in_time(async { Ok(room_actions::ask_once(&node.hub, &room, &request).await) });
        let (answer, ()) = tokio::join!(asked, sleep(RETRACTION_INTERVAL));

        match answer?.map_err(|why| why.refusal(&room)) {
            Ok(_) => page.retracted.push(RetractedMessage { room: room.to_string(), id }),
            Err(error) if error.reason == Reason::Unavailable => return Err(error),
            Err(error) => scan.note_failure(&room, Some(id), error),
        }
    }
    Ok(())
}

pub(crate) fn calls() -> Vec<Call> {
    let room = "garden@conference.example.org";
    let message = example_message();
    vec![
        Call::of::<SenderMessages>(Verb::Get, "/accounts/{account}/messages", ApiRight::Archive)
            .named("list_messages_of_account", "room purge", "List the messages of one sender in all rooms; needs `rooms` too")
            .gives(json!({"messages": [{"room": room, "message": message}], "failures": [], "next": null}))
            .restricts("account", ApiRight::Rooms),
        Call::of::<Purge>(Verb::Delete, "/accounts/{account}/messages", ApiRight::Moderate)
            .named(
                "purge_messages",
                "room purge --yes",
                "Retract up to 20 messages of one sender; needs `rooms` and `archive` too",
            )
            .gives(json!({"retracted": [{"room": room, "id": message["id"]}], "failures": [], "next": null}))
            .restricts("account", ApiRight::Rooms)
            .restricts("account", ApiRight::Archive),
    ]
}
