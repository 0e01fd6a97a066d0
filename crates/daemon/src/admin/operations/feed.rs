//! Reads the feed of events.

use std::time::Duration;

use conclave_meta::ApiRight;
use conclave_node::Node;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{EventCursor, WaitSeconds};
use crate::admin::api::work::Work;
use crate::admin::feed::cursor::{FeedCursor, Origin};
use crate::admin::feed::event_json::EventJson;
use crate::admin::feed::{self, PageBuilder};
use crate::admin::{AdminContext, AdminError, AdminResult, LIST_MAX, Query};

/// Stands for the cursor after all committed events.
pub const NOW: &str = "now";

/// Stands for the absent cursor.
pub const OLDEST: &str = "oldest";

/// How long a command waits in the node for an event. It is short, because the admin socket takes few connections.
const COMMAND_WAIT: Duration = Duration::from_millis(500);

/// The size limit of a page. Its one event can hold a message of 16 MiB, which grows by escaping.
pub(crate) const PAGE_BYTES_MAX: usize = 128 * 1024 * 1024;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FeedRead {
    pub after: Option<String>,
    pub limit: usize,
    #[serde(default)]
    pub waits: bool,
}

/// The call of the HTTP API.
#[derive(Deserialize, JsonSchema)]
pub struct ListEvents {
    /// The `next` value of the previous page, `now`, or `oldest`, which is the default
    #[schemars(with = "Option<EventCursor>")]
    after: Option<String>,
    /// How many seconds to wait if there is no event; default 0
    #[schemars(with = "Option<WaitSeconds>")]
    wait: Option<u64>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
#[schemars(title = "EventPage")]
pub struct FeedPage {
    // They stay untyped, so that a forwarder passes on the fields and types of a newer node.
    /// The events of each room are in order
    #[schemars(with = "Vec<EventJson>")]
    pub events: Vec<Value>,
    /// Pass this as `after` to read on. It can change even if the page is empty
    pub next: String,
    /// The shards that cannot be read now. Their events come in later pages
    pub unavailable: Vec<u16>,
}

impl Query for FeedRead {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<FeedPage> {
        self.read_within(context.node(), COMMAND_WAIT).await
    }
}

impl FeedRead {
    async fn read_within(self, node: &Node, wait: Duration) -> Result<FeedPage, AdminError> {
        let deadline = Instant::now() + wait;
        let origin = origin(node);
        let stopping = || AdminError::unavailable("this node is stopping; read on at another node");

        let reading = async {
            let mut page = self.begin(node, origin).await?;
            if self.waits {
                page.wait_until(deadline).await;
            } else if self.after.as_deref() != Some(NOW) {
                page.take_committed().await;
            }
            Ok(FeedPage { next: page.cursor.encode(origin), events: page.events, unavailable: Vec::from_iter(page.unavailable) })
        };
        node.ended.run_until_cancelled(reading).await.ok_or_else(stopping)?
    }

    async fn begin(&self, node: &Node, origin: Origin) -> Result<PageBuilder, AdminError> {
        let reader = node.feed.reader().await;
        let cursor = match self.after.as_deref() {
            None | Some(OLDEST) => FeedCursor::oldest(origin.shards),
            Some(NOW) => feed::now(&reader, origin.shards).await?,
            Some(text) => FeedCursor::decode(text, origin).map_err(|error| AdminError::invalid(error.to_string()))?,
        };
        Ok(PageBuilder::new(reader, cursor, self.limit.clamp(1, LIST_MAX)))
    }
}

impl ListEvents {
    pub(crate) fn wait(&self) -> Duration {
        Duration::from_secs(self.wait.unwrap_or(0))
    }

    pub(crate) async fn run(self, node: &Node, limit: usize) -> Result<FeedPage, AdminError> {
        let wait = self.wait();
        FeedRead { after: self.after, limit, waits: !wait.is_zero() }.read_within(node, wait).await
    }
}

fn origin(node: &Node) -> Origin {
    let meta = node.cluster.meta().borrow().clone();
    Origin { secret: node.accounts.secret("event cursors"), shards: meta.topology().shards() }
}

pub(crate) fn calls() -> Vec<Call> {
    let event = json!({
        "id": "7-42-1798761600000",
        "type": "occupant.joined",
        "timestamp": "2027-01-01T00:00:00Z",
        "room": "garden@conference.example.org",
        "data": {"jid": "romeo@example.org", "nick": "Romeo", "role": "participant", "affiliation": "none"},
    });
    vec![
        Call::of::<ListEvents>(Verb::Get, "/events", ApiRight::Events)
            .named("list_events", "events", "Read the events of all rooms, and wait for new ones")
            .does(Work::ListEvents)
            .documents::<FeedPage>(json!({"events": [event], "next": "AXLNboQixAf7AgAGBQlkAACzdGoUgP98Iw", "unavailable": []}))
            .fails(&[422]),
    ]
}
