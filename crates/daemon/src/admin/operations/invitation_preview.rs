//! Says which rows of a spreadsheet can become invitations. It changes nothing: the caller then invites row by row.

use std::collections::{BTreeMap, HashMap};

use conclave_meta::{ApiRight, FullName, Meta, TeamId, Teams};
use conclave_node::Node;
use conclave_node::accounts::links::web_url;
use conclave_xmpp::BareJid;
use futures_util::future::try_join_all;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::task::spawn_blocking;

use super::teams::{WhichGroup, confirmed_meta};
use super::{in_time, logins};
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{CsvText, GroupId, RowStateName, SheetText, restrict_texts};
use crate::admin::{AdminContext, AdminError, AdminResult, Query};
use crate::sheet::Row;
use crate::sheet::columns::ChosenColumns;
use crate::sheet::invitees::{self, Invitee, Invitees};

/// The maximum number of people in one sheet: a tenth of the quota of open invitations.
const ROWS_MAX: usize = 500;

/// With the rows that are skipped. An old company's export has more former people than present ones.
const ALL_ROWS_MAX: usize = 10 * ROWS_MAX;

/// How many searches of the directory are under way. Logins keep most of its connections.
const SEARCHES_MAX: usize = 8;

/// How many unknown statuses a preview names. A column with more has no statuses.
const UNKNOWN_STATUSES_MAX: usize = 20;

const GROUP_SEPARATORS: [char; 4] = [',', ';', '|', '\n'];

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct InvitationPreview {
    /// The rows below the header, without empty ones
    pub rows: Vec<PreviewRow>,
    /// What concerns the whole sheet, such as columns that were not read
    pub warnings: Vec<String>,
    /// The heading of the column of addresses from which the login names come. Missing if the sheet has login names
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub derived_from: Option<String>,
    /// The sheet's headings
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headings: Vec<String>,
    /// The columns that were read
    #[serde(default, skip_serializing_if = "ChosenColumns::is_empty")]
    pub columns: ChosenColumns,
    /// Up to 20 statuses for which rows were skipped although they may mean active, each as `HEADING=CELL`
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_statuses: Vec<String>,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug, Default)]
pub struct PreviewRow {
    /// The line at which the row begins, from 1
    pub line: usize,
    /// `new` can be invited. `invited` has an open invitation, which a new one would end. `exists` has an account.
    /// `skipped` is a bot, a guest, or a person who is not known to be active
    #[schemars(with = "RowStateName")]
    pub state: RowState,
    /// Why the row is `wrong` or `skipped`. With `exists`, that the account has another full name than the row
    pub problem: Option<String>,
    /// The bare JID of the account. Null if the row has no valid login name
    pub account: Option<String>,
    /// The person's full name
    pub full_name: Option<String>,
    /// The person's mail address. The server neither stores it nor sends mail
    pub mail: Option<String>,
    /// The ids of the groups that the new account joins
    pub groups: Vec<u64>,
    /// The id of the open invitation
    pub invitation: Option<String>,
}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug, Default)]
#[serde(rename_all = "snake_case")]
pub enum RowState {
    #[default]
    New,
    Invited,
    Exists,
    Skipped,
    Wrong,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PreviewInvitations {
    /// Up to 500 people with the columns login name, full name, groups and mail. Requires the permissions `groups` and `names` too
    #[schemars(with = "CsvText")]
    pub csv: String,
    #[serde(default, skip_serializing_if = "ChosenColumns::is_empty")]
    #[schemars(transform = restrict_texts, extend("example" = {}))]
    pub columns: ChosenColumns,
    /// Further statuses that mean active, each as `HEADING=CELL`
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<SheetText>", extend("example" = []))]
    pub active: Vec<String>,
    /// The ids of groups that every row joins, besides its own
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<GroupId>", extend("example" = []))]
    pub groups: Vec<WhichGroup>,
}

impl Query for PreviewInvitations {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<InvitationPreview> {
        let node = context.node();
        logins::check_takes_invitations(node)?;
        let invitees = parse(self.csv, self.columns, self.active).await?;
        let unknown_statuses = invitees.unknown_statuses().into_iter().take(UNKNOWN_STATUSES_MAX).collect();
        let Invitees { rows, headings, columns, ignored, derived_from } = invitees;

        // A lagging node would miss an open invitation, and the caller would then end a link that was sent.
        let meta = confirmed_meta(node).await?;

        let common: Vec<TeamId> = self.groups.iter().map(|group| Ok(group.find(&meta)?.id)).collect::<AdminResult<_>>()?;
        let mut rows: Vec<PreviewRow> = rows.into_iter().map(|row| PreviewRow::of(row, &common, node, &meta)).collect();
        refuse_duplicates(&mut rows);
        in_time(refuse_people_of_directory(&mut rows, node)).await?;
        mark_invited(&mut rows, node, &meta);

        let warnings = warnings(&rows, &ignored, &meta);
        Ok(InvitationPreview { rows, warnings, derived_from, headings, columns, unknown_statuses })
    }
}

/// Uses a blocking thread, because thousands of short lines take a while.
async fn parse(csv: String, columns: ChosenColumns, active: Vec<String>) -> Result<Invitees, AdminError> {
    // Each line with a stray quotation mark reads all later ones.
    if csv.lines().filter(|line| line.contains('"')).count() > ALL_ROWS_MAX {
        return Err(AdminError::invalid(format!("the sheet has more than {ALL_ROWS_MAX} rows; split it")));
    }

    let parsed = spawn_blocking(move || invitees::parse(&csv, &columns, &active)).await;
    let parsed = parsed.map_err(|cause| AdminError::unavailable(cause.to_string()))?;
    let invitees = parsed.map_err(AdminError::invalid)?;

    if invitees.rows.is_empty() {
        return Err(AdminError::invalid("no row follows the header"));
    }

    let present = invitees.rows.iter().filter(|row| !row.content.as_ref().is_ok_and(|invitee| invitee.skipped.is_some()));
    for (count, max) in [(present.count(), ROWS_MAX), (invitees.rows.len(), ALL_ROWS_MAX)] {
        if count > max {
            return Err(AdminError::invalid(format!("the sheet has {count} rows, but the maximum is {max}; split it")));
        }
    }
    Ok(invitees)
}

impl PreviewRow {
    fn of(Row { line, content }: Row<Invitee>, common_groups: &[TeamId], node: &Node, meta: &Meta) -> PreviewRow {
        let mut row = PreviewRow { line, ..PreviewRow::default() };
        if let Err(problem) = content.and_then(|invitee| row.fill(invitee, common_groups, node, meta)) {
            row.refuse(problem);
        }
        row
    }

    fn fill(&mut self, invitee: Invitee, common_groups: &[TeamId], node: &Node, meta: &Meta) -> Result<(), String> {
        let full_name = invitee.full_name.as_deref().map(FullName::parse).transpose();
        self.full_name = full_name.clone().ok().flatten().map(|name| name.to_string());

        // Such a row has no account, so it collides with no successor of the same name.
        if let Some(skipped) = invitee.skipped {
            self.state = RowState::Skipped;
            self.full_name = self.full_name.take().or(Some(invitee.name).filter(|name| FullName::parse(name).is_ok()));
            self.problem = Some(skipped.why);
            return Ok(());
        }

        let account = node.accounts.account(&invitee.name).map_err(|cause| format!("the login name is invalid: {cause}"))?;
        self.account = Some(account.to_string());
        if meta.accounts().get(&account).is_some() {
            self.state = RowState::Exists;
            self.problem = self.full_name.as_deref().and_then(|name| namesake(name, node.accounts.full_name(&account)));
            return Ok(());
        }

        full_name?;
        self.mail = invitee.mail.map(check_mail).transpose()?;
        self.groups = find_groups(&invitee.groups, common_groups, meta.teams())?;

        // The sheet's author could otherwise become an admin of all rooms.
        if meta.is_admin(&account) {
            return Err("the login name is listed in `admins`; choose another, or invite this person alone".to_owned());
        }
        meta.check_free(&account).map_err(|refusal| refusal.to_string())
    }

    fn refuse(&mut self, problem: String) {
        self.state = RowState::Wrong;
        self.problem.get_or_insert(problem);
    }

    /// The account that an invitation would create.
    fn new_account(&self) -> Option<BareJid> {
        self.account.as_deref().filter(|_| self.state == RowState::New).map(BareJid::from_stored)
    }
}

/// A new Bob must not pass for the Bob who has the account.
fn namesake(of_row: &str, of_account: Option<FullName>) -> Option<String> {
    let holder = match of_account {
        Some(name) if name.as_str().to_lowercase() == of_row.to_lowercase() => return None,
        Some(name) => format!("is {name}'s"),
        None => "has no full name".to_owned(),
    };
    Some(format!("the account {holder}, but the row names {of_row}; another person needs another login name"))
}

/// Only catches shifted cells and lists. The program that sends the mail knows the rules.
fn check_mail(mail: String) -> Result<String, String> {
    if mail.matches('@').count() != 1 || mail.contains(char::is_control) {
        return Err(format!("{mail:?} is not one mail address"));
    }
    Ok(mail)
}

fn find_groups(cells: &[String], common: &[TeamId], teams: &Teams) -> Result<Vec<TeamId>, String> {
    let mut ids = common.to_vec();
    for cell in cells {
        // The name of a group may contain a separator.
        if let Some(team) = teams.named(cell) {
            ids.push(team.id);
            continue;
        }

        for name in cell.split(GROUP_SEPARATORS).map(str::trim).filter(|name| !name.is_empty()) {
            let team = teams.named(name).ok_or_else(|| format!("there is no group {name:?}; create it first"))?;
            ids.push(team.id);
        }
    }

    ids.sort_unstable();
    ids.dedup();
    teams.check_invitation(&ids).map_err(|refusal| refusal.to_string())?;
    Ok(ids)
}

/// Refuses the first row too, because only the admin knows whose name it is.
fn refuse_duplicates(rows: &mut [PreviewRow]) {
    let mut lines: HashMap<String, Vec<usize>> = HashMap::new();
    for row in &*rows {
        if let Some(account) = &row.account {
            lines.entry(account.clone()).or_default().push(row.line);
        }
    }

    for row in rows {
        let Some(same) = row.account.as_ref().and_then(|account| lines.get(account)) else { continue };
        if let Some(other) = same.iter().find(|line| **line != row.line) {
            row.refuse(format!("line {other} has the same login name"));
        }
    }
}

/// Such a person has no account before the first login, but may already have affiliations.
async fn refuse_people_of_directory(rows: &mut [PreviewRow], node: &Node) -> Result<(), String> {
    for some in rows.chunks_mut(SEARCHES_MAX) {
        let searches: Vec<_> = some.iter_mut().map(|row| refuse_if_in_directory(row, node)).collect();
        try_join_all(searches).await?;
    }
    Ok(())
}

async fn refuse_if_in_directory(row: &mut PreviewRow, node: &Node) -> Result<(), String> {
    let Some(account) = row.new_account() else { return Ok(()) };
    let found = node.outside.is_in_directory(&account).await;
    if found.map_err(|cause| format!("the directory cannot say now which names are free: {cause}"))? {
        row.refuse("the login name belongs to a person in LDAP, who needs no invitation".to_owned());
    }
    Ok(())
}

/// A row without groups takes those of its open invitation, which a new link would otherwise lose.
fn mark_invited(rows: &mut [PreviewRow], node: &Node, meta: &Meta) {
    let open = node.accounts.pending_invitations().into_iter().filter(|pending| pending.is_open);
    let open: HashMap<_, _> = open.filter_map(|open| Some((open.invitation.account.clone()?, open))).collect();

    for row in rows {
        let Some(pending) = row.new_account().and_then(|account| open.get(&account)) else { continue };
        row.state = RowState::Invited;
        row.invitation = Some(pending.id.to_string());

        if row.groups.is_empty() {
            row.groups = pending.invitation.teams.iter().copied().filter(|id| meta.teams().get(*id).is_some()).collect();
        }
    }
}

fn warnings(rows: &[PreviewRow], ignored: &[String], meta: &Meta) -> Vec<String> {
    let mut warnings = Vec::new();
    if !ignored.is_empty() {
        warnings.push(format!("only login name, full name, groups and mail are read, not {}", ignored.join(", ")));
    }
    if web_url(meta).is_none() {
        warnings.push("few clients can open the links; for links that work in a browser, set `web_url` first".to_owned());
    }

    let ungrouped = rows.iter().filter(|row| row.state == RowState::New && row.groups.is_empty()).count();
    if ungrouped > 0 && meta.teams().iter().next().is_some() {
        warnings.push(format!("no group is chosen for {ungrouped} of these people, who will start without contacts and rooms"));
    }

    let mut joining: BTreeMap<TeamId, usize> = BTreeMap::new();
    for id in rows.iter().filter(|row| row.state != RowState::Wrong).flat_map(|row| &row.groups) {
        *joining.entry(*id).or_default() += 1;
    }
    for (id, count) in joining {
        if let Some(team) = meta.teams().get(id).filter(|team| team.free_places() < count) {
            let free = team.free_places();
            warnings.push(format!("the group {:?} takes only {free} of {count} people; the rest will not join it", team.name));
        }
    }
    warnings
}

pub(crate) fn calls() -> Vec<Call> {
    let row = json!({
        "line": 2, "state": "new", "problem": null, "account": "romeo@example.org", "full_name": "Romeo Montague",
        "mail": "romeo@example.com", "groups": [], "invitation": null,
    });
    vec![
        Call::of::<PreviewInvitations>(Verb::Post, "/invitations/preview", ApiRight::Accounts)
            .named("preview_invitations", "user invite --from FILE --dry-run", "Check a spreadsheet of people to invite")
            .gives(json!({"rows": [row], "warnings": []}))
            .restricts("csv", ApiRight::Groups)
            .restricts("csv", ApiRight::Names)
            .fails(&[404, 422]),
    ]
}
