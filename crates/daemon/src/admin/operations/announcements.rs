//! Sends a message from the server to many accounts.

use clap::Args;
use conclave_accounts::features::announcement::Announcement;
use conclave_meta::ApiRight;
use conclave_node::edge::hub::announcements::{AnnounceError, Announced};
use conclave_node::seed;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{Address, MessageText};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation};

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SendAnnouncement {
    /// The message, of at most 4096 bytes
    #[schemars(with = "MessageText")]
    pub text: String,
    /// Send it also to the accounts that are offline
    #[arg(long)]
    #[serde(default)]
    #[schemars(extend("example" = true))]
    pub all: bool,
    /// A unique id. A retry with the same id and text within ten minutes reaches no account twice
    #[arg(long)]
    #[schemars(with = "Option<Address>", extend("example" = "closing-2026-12-24"))]
    pub id: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct AnnouncementReport {
    /// The id for a retry
    pub id: String,
    /// The number of accounts that should get the announcement
    pub recipients: usize,
    /// For how many of them it is stored, including by earlier attempts. If these are not all, retry
    pub taken: usize,
}

impl Operation for SendAnnouncement {
    fn audit(&self) -> Audit {
        Audit::Always("send an announcement".to_owned())
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<AnnouncementReport> {
        let id = self.id_or_random();
        let announcement = Announcement::new(&id, &self.text, self.all).map_err(AdminError::invalid)?;

        match context.node().hub.announce(&announcement).await {
            Ok(Announced { recipients, taken }) => Ok(AnnouncementReport { id, recipients, taken }),
            Err(error @ AnnounceError::TooManyRecipients) => Err(AdminError::invalid(error.to_string())),
            Err(error) => Err(AdminError::unavailable(error.to_string())),
        }
    }
}

impl SendAnnouncement {
    pub fn id_or_random(&self) -> String {
        self.id.clone().unwrap_or_else(|| hex::encode(&seed::fresh()[..8]))
    }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<SendAnnouncement>(Verb::Post, "/announcements", ApiRight::Announce)
            .named("announce", "announce", "Send a message from the server to the accounts that are online, or to all")
            .gives(json!({"id": "closing-2026-12-24", "recipients": 30, "taken": 30}))
            .fails(&[422]),
    ]
}
