//! Lists the audit trail.

use clap::Args;
use conclave_meta::{ActorKind, ApiRight, AuditOutcome, AuditRow, Meta};
use conclave_node::membership::AuditText;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::unix_seconds;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{ActorKindName, After, OutcomeName, SearchText};
use crate::admin::pages::row;
use crate::admin::{AdminContext, AdminError, AdminResult, LIST_MAX, Page, Query};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct ListedAuditRow {
    /// Names the row
    pub id: String,
    /// When the action began, in Unix seconds
    pub time: u64,
    /// The node that took the request
    pub node: u32,
    /// The kind of actor. `batch` is an import, an export, or a round through the directory
    #[schemars(with = "ActorKindName")]
    pub kind: String,
    /// The bare JID of the admin, the name of the token, or `admin socket` for a command
    pub actor: String,
    /// The operation id of the call, or a description of the command
    pub action: String,
    /// The arguments of the call that are not secret, or the login user that a command has named. A text that was cut ends in an ellipsis
    pub arguments: String,
    /// What the call does, as a sentence. Absent for commands, whose `action` is a sentence, and for rows that an older version wrote
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// `unknown` if the action still runs, its node has crashed, or the cluster has not confirmed it
    #[schemars(with = "OutcomeName")]
    pub outcome: String,
    /// The id of the invitation or reset link that was created or withdrawn
    pub link: Option<String>,
}

row!(ListedAuditRow.id in "rows");

impl ListedAuditRow {
    fn new(number: u64, row: &AuditRow) -> ListedAuditRow {
        let kind = match row.kind {
            ActorKind::Admin => "admin",
            ActorKind::Command => "command",
            ActorKind::Token => "token",
            ActorKind::Batch => "batch",
        };
        let (outcome, link) = match row.outcome {
            AuditOutcome::Unknown => ("unknown", None),
            AuditOutcome::Done { link } => ("done", link),
            AuditOutcome::Unchanged => ("unchanged", None),
            AuditOutcome::Refused => ("refused", None),
        };

        let AuditText { call, sentence, .. } = AuditText::of_row(row);
        let description = call.and(Some(sentence)).filter(|sentence| !sentence.is_empty());
        ListedAuditRow {
            id: number.to_string(),
            time: unix_seconds(row.time),
            node: row.node,
            kind: kind.to_owned(),
            actor: row.actor.clone(),
            action: call.unwrap_or(sentence).to_owned(),
            arguments: row.arguments.clone(),
            description: description.map(str::to_owned),
            outcome: outcome.to_owned(),
            link: link.map(|id| id.to_string()),
        }
    }

    /// The action and its outcome, as the command prints them.
    pub fn text(&self) -> String {
        let request = format!("{} {}", self.action, self.arguments);
        let outcome = if self.outcome == "unknown" { "outcome unknown" } else { &self.outcome };
        let link = self.link.as_ref().map(|id| format!(", link {id}")).unwrap_or_default();
        match &self.description {
            Some(description) => format!("{description} ({}): {outcome}{link}", request.trim_end()),
            None if self.arguments.is_empty() => format!("{}: {outcome}{link}", self.action),
            None => format!("{} ({}): {outcome}{link}", self.action, self.arguments),
        }
    }
}

/// Names the login user of a command, for the rows of the later requests on its connection.
#[derive(Serialize, Deserialize)]
pub struct Introduce {
    pub user: String,
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditList {
    #[arg(skip)]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
    /// Only rows whose actor begins with this text, ignoring case
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<SearchText>", extend("example" = "juliet@"))]
    pub actor: Option<String>,
    /// Only rows with this text in the action, its arguments, its outcome or the id of its link, ignoring case
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<SearchText>", extend("example" = "romeo"))]
    pub contains: Option<String>,
}

impl AuditList {
    /// The rows with numbers `below` that pass the filters, newest first.
    pub fn matches<'a>(&self, meta: &'a Meta, below: Option<u64>) -> impl Iterator<Item = ListedAuditRow> + use<'a> {
        let actor = self.actor.as_deref().unwrap_or_default().to_lowercase();
        let text = self.contains.as_deref().unwrap_or_default().to_lowercase();

        let of_actor =
            meta.audit_trail().newest_first(below).filter(move |(_, row)| row.actor.to_lowercase().starts_with(&actor));
        let lines = of_actor.map(|(number, row)| ListedAuditRow::new(number, row));
        lines.filter(move |line| line.text().to_lowercase().contains(&text))
    }
}

impl Query for AuditList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<ListedAuditRow>> {
        let below = self.after.as_deref().map(parse_cursor).transpose()?;
        if below.is_none() {
            // The caller expects to see what it has just done.
            context.node().cluster.flush_audit_rows().await;
        }

        let meta = context.node().cluster.meta().borrow().clone();
        let mut matches = self.matches(&meta, below);
        let rows = matches.by_ref().take(LIST_MAX).collect();
        let more = matches.next().is_some();
        Ok(Page { rows, more })
    }
}

fn parse_cursor(after: &str) -> Result<u64, AdminError> {
    after.parse().map_err(|_| AdminError::invalid(format!("`after` must be the `next` of the previous page, not {after:?}")))
}

pub(crate) fn calls() -> Vec<Call> {
    let line = json!({
        "id": "42", "time": 1_800_000_000, "node": 1, "kind": "admin", "actor": "juliet@example.org",
        "action": "reset_password", "arguments": "account=\"romeo\"", "outcome": "done", "link": "5f1c0a7be2d94e63",
    });
    vec![
        Call::of::<AuditList>(Verb::Get, "/audit", ApiRight::Audit)
            .named("list_audit_trail", "audit", "List what admins, commands and tokens have done, newest first")
            .lists(line)
            .fails(&[422]),
    ]
}
