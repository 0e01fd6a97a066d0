//! Lists users' reports of spam, from the archive of the account in `reports_to`, and closes them.

use clap::Args;
use conclave_accounts::features::export::ExportCursor;
use conclave_accounts::features::reports::listing::ReportCursor;
use conclave_meta::{Actor, ApiRight, Meta, MetaRequest};
use conclave_node::ticks;
use conclave_xmpp::{Element, Jid, Timestamp, stanza_text};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::archive::Direction;
use super::in_time;
use super::refusals::ask_meta;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{Address, DirectionName, Time};
use crate::admin::rooms::Rooms;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Done, Effect, Operation, Query};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct ReportPage {
    /// The reports. A page can be empty although more follow
    pub reports: Vec<ReportRow>,
    /// Pass this as `after` to get the next page, or as `before` if the direction is `backward`. Null on the last page
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct ReportRow {
    /// Names the report in `after` and `before`
    pub id: String,
    /// When it arrived (RFC 3339)
    pub time: String,
    /// True if a moderator has closed it
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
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
    /// Leave out the closed reports
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Reported {
    /// The reported address. An account includes its devices, a room its nicks, and a domain all its addresses
    #[schemars(with = "Address", extend("example" = "tybalt@example.net"))]
    pub jid: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct CloseReports {
    #[serde(flatten)]
    pub about: Reported,
    /// Later reports stay open. The default is now
    #[schemars(with = "Option<Time>")]
    pub until: Option<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ReopenReports(pub Reported);

impl Operation for CloseReports {
    fn audit(&self) -> Audit {
        Audit::Always(format!("close the reports about {:?}", self.about.jid))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        let now = ticks::wall_clock();
        let until = self.until.as_deref().map_or(Some(now), Timestamp::parse);
        let until = until.ok_or_else(|| AdminError::invalid("`until` must be a time such as 2026-01-31T14:05:09Z"))?;
        self.about.commit(Some(until.min(now)), context).await
    }
}

impl Operation for ReopenReports {
    fn audit(&self) -> Audit {
        Audit::Always(format!("reopen the reports about {:?}", self.0.jid))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        self.0.commit(None, context).await
    }
}

impl Reported {
    async fn commit(&self, until: Option<Timestamp>, context: &AdminContext<'_>) -> AdminResult<Done> {
        let node = context.node();
        let address = if self.jid.contains(['@', '.']) {
            // A purge names a whole server as `@DOMAIN`.
            Jid::parse_lenient(self.jid.strip_prefix('@').unwrap_or(&self.jid))
                .map_err(|cause| AdminError::invalid(cause.to_string()))?
        } else {
            node.domains().person(&self.jid)?.into()
        };

        if let Actor::Admin(admin) = context.actor
            && (address.to_bare().is_same(admin) || address.as_str() == admin.domain())
        {
            return Err(AdminError::invalid(format!("{address} includes your own account; ask another admin")));
        }

        let closed_as = node.cluster.meta().borrow().closed_reports().closed_as(&address);
        if let Some(wider) = closed_as.filter(|closed_as| until.is_none() && *closed_as != address) {
            return Err(AdminError::invalid(format!("the reports about {address} were closed with all of {wider}; reopen that")));
        }

        ask_meta(node, MetaRequest::CloseReports(address.clone(), until)).await?;
        Ok(Done { account: address.to_string(), effect: Effect::default() })
    }
}

impl Query for ReportList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<ReportPage> {
        let node = context.node();
        let cursor = ExportCursor::Reports(self.cursor()?);
        let meta = node.cluster.meta().borrow().clone();
        let account = meta.reports_to().filter(|account| node.accounts.exists(account)).ok_or_else(|| {
            AdminError::absent("no account keeps the reports; create one, and run `conclave settings set reports_to JID`")
        })?;

        let failed = || format!("cannot read the reports: the home of {account} is not responding, or cannot read them; retry");
        let page = in_time(async { node.hub.export(&account, cursor).await.ok_or_else(failed) }).await?;

        let containers = stanza_text::elements(page.xml.as_bytes()).ok();
        let reports = containers.and_then(|all| all.iter().map(|one| ReportRow::read(one, &meta)).collect::<Option<Vec<_>>>());
        let next = if let Some(ExportCursor::Reports(next)) = page.next { Some(next.id().to_string()) } else { None };
        let mut reports = reports.ok_or_else(|| AdminError::unavailable(failed()))?;
        reports.retain(|report| !(report.is_about(context.actor) || (self.open && report.closed)));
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

impl ReportRow {
    /// A reported admin must not learn who has reported it.
    fn is_about(&self, actor: &Actor) -> bool {
        let Actor::Admin(admin) = actor else { return false };
        Jid::parse_lenient(&self.claim.jid).is_ok_and(|reported| reported.to_bare().is_same(admin))
    }

    fn read(container: &Element, meta: &Meta) -> Option<ReportRow> {
        let claim: Claim = serde_json::from_str(&container.text()).ok()?;
        let time = container.attribute("time")?;
        let closed = meta.closed_reports().covers(&Jid::from_stored(&claim.jid), Timestamp::parse(time)?);
        Some(ReportRow { id: container.attribute("id")?.to_owned(), time: time.to_owned(), closed, claim })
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
        Call::of::<CloseReports>(Verb::Put, "/reports/closed/{jid}", ApiRight::Reports)
            .named("close_reports", "reports close", "Close the reports about an address; needs `moderate` too")
            .gives_nothing()
            .restricts("jid", ApiRight::Moderate),
        Call::of::<ReopenReports>(Verb::Delete, "/reports/closed/{jid}", ApiRight::Reports)
            .named("reopen_reports", "reports reopen", "Undo the closing of this address; needs `moderate` too")
            .gives_nothing()
            .restricts("jid", ApiRight::Moderate),
    ]
}
