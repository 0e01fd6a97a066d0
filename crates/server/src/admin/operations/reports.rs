//! Lists users' reports of spam, from the archive of the account in `reports_to`.

use conclave_accounts::features::export::ExportCursor;
use conclave_accounts::features::reports::listing::ReportCursor;
use conclave_cluster::meta::{Actor, ApiRight};
use conclave_xmpp::{Element, Feature, Jid, stanza_text};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::archive::Direction;
use super::in_time;
use crate::admin::{AdminContext, AdminError, AdminResult, Query};
use crate::http::api::calls::{Call, Verb};
use crate::http::api::schema::{Address, DirectionName};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct ReportPage {
    /// The reports. A page can be empty although more follow
    pub reports: Vec<ReportLine>,
    /// Pass this as `after` to get the next page, or as `before` if the direction is `backward`. Null on the last page
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct ReportLine {
    /// Names the report in `after` and `before`
    pub id: String,
    /// When it arrived (RFC 3339)
    pub time: String,
    #[serde(flatten)]
    pub claim: Claim,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct Claim {
    /// The bare JID of the account that reports. The other fields are only its claim
    pub reporter: String,
    /// The reported address: an account, a session, a domain, or `room/nick`
    pub jid: String,
    /// `spam`, `abuse` or `other`
    pub reason: String,
    /// Up to 500 characters by the reporter
    pub text: Option<String>,
    /// Up to five messages
    pub messages: Vec<ReportedMessage>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct ReportedMessage {
    /// The room or account whose archive has the message
    pub by: String,
    /// Its stanza id there
    pub id: String,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportList {
    /// Only reports after the one with this id
    #[schemars(with = "Option<Address>")]
    pub after: Option<String>,
    /// Only reports before the one with this id. Needs the direction `backward`
    #[schemars(with = "Option<Address>")]
    pub before: Option<String>,
    /// `forward`, the default, lists the oldest first, and `backward` the newest
    #[schemars(with = "Option<DirectionName>")]
    pub direction: Option<Direction>,
}

impl Query for ReportList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<ReportPage> {
        let node = context.node();
        let cursor = ExportCursor::Reports(self.cursor()?);
        let meta = node.cluster.meta().borrow().clone();
        let account = meta.reports_to().filter(|account| node.accounts.exists(account)).ok_or_else(|| {
            AdminError::absent("no account keeps the reports; create one, and run `conclave settings set reports_to JID`")
        })?;
        // An older home could not decode the request.
        meta.check_level(Feature::AbuseReports)?;

        let failed = || format!("cannot read the reports: the home of {account} is not responding, or cannot read them; retry");
        let page = in_time(async { node.hub.export(&account, cursor).await.ok_or_else(failed) }).await?;

        let containers = stanza_text::elements(page.xml.as_bytes()).ok();
        let reports = containers.and_then(|all| all.iter().map(ReportLine::read).collect::<Option<Vec<_>>>());
        let next = if let Some(ExportCursor::Reports(next)) = page.next { Some(next.id().to_string()) } else { None };
        let mut reports = reports.ok_or_else(|| AdminError::unavailable(failed()))?;
        reports.retain(|report| !report.is_about(context.actor));
        Ok(ReportPage { reports, next })
    }
}

impl ReportList {
    fn cursor(&self) -> Result<ReportCursor, AdminError> {
        let id = |text: Option<&str>| {
            text.map(str::parse::<u64>)
                .transpose()
                .map_err(|_| AdminError::invalid("`after` and `before` take the id of a report"))
        };

        match (self.direction.unwrap_or(Direction::Forward), id(self.after.as_deref())?, id(self.before.as_deref())?) {
            (Direction::Forward, after, None) => Ok(ReportCursor::After(after.unwrap_or(0))),
            (Direction::Backward, None, before) => Ok(ReportCursor::Before(before.unwrap_or(u64::MAX))),
            _ => Err(AdminError::invalid("`after` needs the direction `forward`, and `before` the direction `backward`")),
        }
    }
}

impl ReportLine {
    /// A reported admin must not learn who has reported it.
    fn is_about(&self, actor: &Actor) -> bool {
        let Actor::Admin(admin) = actor else { return false };
        Jid::parse_lenient(&self.claim.jid).is_ok_and(|reported| reported.to_bare().is_same(admin))
    }

    fn read(container: &Element) -> Option<ReportLine> {
        let claim = serde_json::from_str(&container.text()).ok()?;
        Some(ReportLine { id: container.attribute("id")?.to_owned(), time: container.attribute("time")?.to_owned(), claim })
    }
}

impl ReportPage {
    pub(crate) fn shortened(mut self, limit: usize) -> ReportPage {
        if self.reports.len() > limit {
            self.reports.truncate(limit);
            self.next = self.reports.last().map(|report| report.id.clone());
        }
        self
    }
}

pub(crate) fn calls() -> Vec<Call> {
    let report = json!({
        "id": "42", "time": "2026-01-31T14:05:09.120Z", "reporter": "juliet@example.org", "jid": "tybalt@example.net",
        "reason": "spam", "text": null, "messages": [{"by": "garden@conference.example.org", "id": "2a5f1c"}],
    });
    vec![
        Call::of::<ReportList>(Verb::Get, "/reports", ApiRight::Reports)
            .named("list_reports", "reports", "List users' reports of spam and abuse")
            .gives_as(ReportPage::shortened, json!({"reports": [report], "next": null})),
    ]
}
