//! Operations on the client sessions of all nodes.

use clap::Args;
use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::delivery::request::WhichSessions;
use conclave_meta::ApiRight;
use conclave_muc::service_request::ListedSeat;
use conclave_node::Node;
use conclave_xmpp::FullJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::in_time;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{Address, After};
use crate::admin::cluster::ranges;
use crate::admin::node_states::parked::{self, RowSessions};
use crate::admin::pages::row;
use crate::admin::rooms::Rooms;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, LIST_MAX, Operation, Page, Query};

#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SessionRow {
    /// Full JID.
    pub jid: String,
    /// The node that the client is connected to.
    pub node: u32,
    /// Only on request: whether the session has lost its connection. Null: unknown.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "parked::read_field")]
    pub parked: Option<Option<bool>>,
}

row!(SessionRow.jid in "sessions");

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SessionList {
    #[serde(rename = "behind")]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
    /// Only the sessions of this account
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Address>", extend("example" = "romeo@example.org"))]
    pub account: Option<String>,
    /// Also say whether each session is parked: it has lost its connection, and waits for its client
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = true))]
    pub parked: bool,
}

impl Query for SessionList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<SessionRow>> {
        let node = context.node();
        let after = self.after.as_deref().map(FullJid::parse_lenient).transpose();
        let after = after.map_err(|cause| AdminError::invalid(format!("invalid session JID: {cause}")))?;
        let of = self.account.map(|account| node.domains().sessions(&account)).transpose()?;

        // Fetch one extra session to find out whether another page follows.
        let mut sessions = in_time(bound(node, WhichSessions { of, after, max: LIST_MAX as u32 + 1 })).await?;
        let more = sessions.len() > LIST_MAX;
        sessions.truncate(LIST_MAX);

        let row = |bound: &BoundAt| SessionRow { jid: bound.session.jid.to_string(), node: bound.node, parked: None };
        let mut lines: Vec<SessionRow> = sessions.iter().map(row).collect();
        if self.parked {
            let rows: Vec<RowSessions> = sessions.iter().map(row_sessions).collect();
            for (line, is_parked) in lines.iter_mut().zip(parked::gather(node, &rows).await) {
                line.parked = Some(is_parked);
            }
        }
        Ok(Page { rows: lines, more })
    }
}

fn row_sessions(bound: &BoundAt) -> RowSessions {
    let seat = ListedSeat { session: bound.session.id, node: (!bound.is_detached).then_some(bound.node) };
    RowSessions { account: bound.session.jid.to_bare(), seats: vec![seat] }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SessionEnd {
    /// romeo@example.org/phone, or romeo@example.org for all sessions of the account
    #[schemars(with = "Address", extend("example" = "romeo@example.org/phone"))]
    pub jid: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SessionsEnded {
    /// The number of sessions closed
    #[schemars(range(min = 1))]
    pub sessions: u64,
}

impl Operation for SessionEnd {
    fn audit(&self) -> Audit {
        Audit::Always(format!("close the sessions of {}", self.jid))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<SessionsEnded> {
        let node = context.node();
        let jid = node.domains().sessions(&self.jid)?;
        match in_time(node.hub.close_sessions(&jid)).await? {
            0 => Err(AdminError::absent(format!("{jid} is not online"))),
            sessions => Ok(SessionsEnded { sessions }),
        }
    }
}

async fn bound(node: &Node, which: WhichSessions) -> Result<Vec<BoundAt>, String> {
    node.hub.bound_sessions(&which).await.map_err(|shards| {
        let shards = ranges(&shards);
        format!("cannot list all sessions: the homes of shards {shards} are not responding; retry")
    })
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<SessionList>(Verb::Get, "/sessions", ApiRight::Accounts)
            .named("list_sessions", "session list", "List the client sessions on all nodes, sorted by JID")
            .lists(json!({"jid": "romeo@example.org/phone", "node": 2}))
            .fails(&[422]),
        Call::of::<SessionEnd>(Verb::Delete, "/sessions/{session}", ApiRight::Accounts)
            .named("end_sessions", "session end", "Close a session, or all sessions of an account")
            .gives(json!({"sessions": 1}))
            .rename("jid", "session"),
    ]
}
