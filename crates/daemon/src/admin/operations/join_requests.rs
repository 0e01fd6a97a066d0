//! Operations on the requests to join a room.

use clap::Args;
use conclave_meta::ApiRight;
use conclave_muc::service_request::{ListedRequest, NamedRequest, ServiceRequest};
use conclave_xmpp::Feature;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::unix_seconds;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{AccountName, After, RoomName};
use crate::admin::pages::{page, row};
use crate::admin::{AdminContext, AdminResult, Audit, Operation, Page, Query, RoomChanged};

/// A request to join that waits for an answer.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct RequestRow {
    /// The applicant's bare JID.
    pub jid: String,
    /// The nick that the applicant wants.
    pub nick: String,
    /// The applicant's message to the admins.
    pub text: Option<String>,
    /// When the applicant asked, in Unix seconds.
    pub time: u64,
    /// When the request expires, in Unix seconds.
    pub until: u64,
}

row!(RequestRow.jid in "requests");

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomRequests {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    #[arg(skip)]
    #[serde(rename = "behind")]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl Query for RoomRequests {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<RequestRow>> {
        // An older home would refuse the question.
        if !context.node().hub.service().has(Feature::JoinRequests) {
            return Ok(Page { rows: Vec::new(), more: false });
        }

        let listed = context.rooms().read(&self.room, ServiceRequest::ListRequests, ListedRequest::read).await?;
        Ok(page(listed.into_iter().map(line), self.after.as_deref()))
    }
}

fn line(ListedRequest { jid, nick, text, asked, until }: ListedRequest) -> RequestRow {
    let text = Some(text).filter(|text| !text.is_empty());
    RequestRow { jid, nick, text, time: unix_seconds(asked), until: unix_seconds(until) }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomApprove {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// paris or paris@example.org
    #[schemars(with = "AccountName", extend("example" = "paris@example.org"))]
    pub jid: String,
    /// The `time` of the request as it was listed. A later request of the same name then stays unanswered
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("example" = 1_793_239_200))]
    pub time: Option<u64>,
}

impl Operation for RoomApprove {
    fn audit(&self) -> Audit {
        Audit::Routine(format!("approve the request of {:?} to join the room {}", self.jid, self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let jid = context.rooms().domains().person(&self.jid)?;
        context.rooms().change(&self.room, ServiceRequest::Approve(NamedRequest { jid, asked: self.time })).await
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomDecline {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// tybalt or tybalt@example.org
    #[schemars(with = "AccountName", extend("example" = "tybalt@example.org"))]
    pub jid: String,
    /// The `time` of the request as it was listed. A later request of the same name then stays unanswered
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("example" = 1_793_239_200))]
    pub time: Option<u64>,
}

impl Operation for RoomDecline {
    fn audit(&self) -> Audit {
        Audit::Routine(format!("decline the request of {:?} to join the room {}", self.jid, self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let jid = context.rooms().domains().person(&self.jid)?;
        context.rooms().change(&self.room, ServiceRequest::Decline(NamedRequest { jid, asked: self.time })).await
    }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<RoomRequests>(Verb::Get, "/rooms/{room}/requests", ApiRight::Rooms)
            .named("list_requests", "room requests", "List the waiting requests to join a room, sorted by JID")
            .lists(json!({
                "jid": "paris@example.org", "nick": "Paris", "text": "a friend of the house", "time": 1793239200, "until": 1794448800,
            })),
        Call::of::<RoomApprove>(Verb::Post, "/rooms/{room}/requests/{jid}/approval", ApiRight::Rooms)
            .named("approve_request", "room approve", "Approve a request to join; the applicant becomes a member")
            .gives_nothing()
            .fails(&[404, 422]),
        Call::of::<RoomDecline>(Verb::Delete, "/rooms/{room}/requests/{jid}", ApiRight::Rooms)
            .named("decline_request", "room decline", "Decline a request to join")
            .gives_nothing(),
    ]
}
