//! Operations on accounts.

use std::ops::Bound;

use clap::Args;
use conclave_accounts::AccountRefusal;
use conclave_accounts::features::export::ExportCursor;
use conclave_accounts::features::push::PushRequest;
use conclave_cluster::delivery::request::Search;
use conclave_meta::{Actor, ApiRight, FullName};
use conclave_node::Node;
use conclave_node::accounts::AccountError;
use conclave_node::sessions::registration::lock_out_devices;
use conclave_xmpp::BareJid;
use conclave_xmpp::archive::searchable;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tracing::info;

use super::deletions::UserDel;
use super::import_export::with_retries;
use super::in_time;
use super::suspensions::{AccountRow, UserRows};
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::reply::Cursor;
use crate::admin::api::schema::{AccountName, After, JidPrefix, NamePart, Password};
use crate::admin::pages::{page, row};
use crate::admin::prefix::Prefix;
use crate::admin::rooms::{Rooms, UserRoomRow};
use crate::admin::{
    AdminContext, AdminError, AdminResult, Audit, Done, Effect, Exported, LIST_MAX, Operation, Page, Query, Reason,
};

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct Checked {
    /// Whether the account exists, has this password and is not suspended
    pub fits: bool,
}

/// The request to check a password.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserPassword {
    /// `romeo` or `romeo@example.org`.
    #[schemars(with = "AccountName")]
    pub name: String,
    /// In plain text. The node stores only the keys derived from it.
    #[schemars(with = "Password")]
    pub password: String,
}

/// Creates an account. It erases a deleted one of that name, because scripts reuse names.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserAdd {
    /// `romeo` or `romeo@example.org`.
    #[schemars(with = "AccountName")]
    pub name: String,
    /// In plain text. The node stores only the keys derived from it.
    #[schemars(with = "Password")]
    pub password: String,
    /// Create a local account even if the LDAP directory has this name, or does not answer
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub local: bool,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserPasswd {
    /// `romeo` or `romeo@example.org`.
    #[schemars(with = "AccountName")]
    pub name: String,
    /// In plain text. The node stores only the keys derived from it.
    #[schemars(with = "Password")]
    pub password: String,
    /// Leave the sessions of the old password open. By default they end, and so do their upload slots and room tokens
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub keep_sessions: bool,
}

impl Operation for UserPasswd {
    fn audit(&self) -> Audit {
        let sessions = if self.keep_sessions { ", and keep its sessions" } else { "" };
        Audit::Always(format!("set the password of the account {:?}{sessions}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        let Node { accounts, hub, .. } = context.node();
        if self.keep_sessions {
            let account = accounts.set_password(&self.name, &self.password, context.actor).await?;
            hub.tell_push(&account, PushRequest::Revoke(account.clone(), None)).await;
            return Ok(Done::of(&account, Effect::default()));
        }

        let account = accounts.reset_password(&self.name, &self.password, context.actor).await?;
        lock_out_devices(hub, &account, None).await;
        Ok(Done::of(&account, Effect::default()))
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UserCheck(pub UserPassword);

impl Query for UserCheck {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Checked> {
        let node = context.node();

        // No brake slows this check down, so it could serve to guess an admin's password.
        let account = node.accounts.account(&self.0.name)?;
        if *context.actor != Actor::Socket && node.accounts.has_admin_flag(&account) {
            return Err(AccountError::Refused(AccountRefusal::ConsoleAdmin(account)).into());
        }

        Ok(Checked { fits: node.accounts.check(&self.0.name, &self.0.password).await? })
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WhichAccount {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserList {
    #[serde(rename = "behind")]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<JidPrefix>")]
    pub prefix: Option<String>,
    /// Also the accounts whose full name contains this text, ignoring case and accents. Requires the permission `names` too
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<NamePart>")]
    pub or_name: Option<String>,
}

row!(String in "accounts");

impl Query for UserList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<String>> {
        Ok(page_of(&self.jids(context.node())))
    }
}

impl UserList {
    /// The accounts of the page, and the next one if there is one.
    pub(super) fn jids(&self, node: &Node) -> Vec<BareJid> {
        let prefix = Prefix::new(self.prefix.as_deref());
        let cursor = BareJid::from_stored(prefix.cursor(self.after.as_deref()));

        let mut jids = node.accounts.after(Some(&cursor), LIST_MAX + 1);
        jids.retain(|jid| prefix.matches(jid.as_str()));

        jids.extend(self.named(node));
        jids.sort_unstable();
        jids.dedup();
        jids.truncate(LIST_MAX + 1);
        jids
    }

    fn named(&self, node: &Node) -> Vec<BareJid> {
        let Some(part) = self.or_name.as_deref().map(searchable) else { return Vec::new() };
        let meta = node.cluster.meta().borrow().clone();

        let records = meta.teams().name_records(Bound::Excluded(BareJid::from_stored(self.after.as_deref().unwrap_or_default())));
        let matches = |name: &FullName| searchable(name.as_str()).contains(&part);
        let found = records.filter(|(_, record)| record.full_name.as_ref().is_some_and(matches));
        found.map(|(jid, _)| jid).filter(|jid| meta.accounts().trashed(jid).is_none()).take(LIST_MAX + 1).cloned().collect()
    }
}

/// Lists the rooms that an account has joined or is affiliated with.
#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserRooms {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
    #[arg(skip)]
    #[serde(rename = "behind")]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl Query for UserRooms {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<UserRoomRow>> {
        let node = context.node();
        let remote = node.domains().account(&self.name).ok().filter(|jid| node.hub.service().domains.is_remote(jid));
        let account = remote.map_or_else(|| node.accounts.find(&self.name), Ok)?;
        let found = in_time(node.search(Search::Of(account))).await?.into_iter();
        let rows = found.map(|found| UserRoomRow { room: found.jid, affiliation: found.affiliation, nicks: found.nicks });
        Ok(page(rows, self.after.as_deref()))
    }
}

/// Reads one page of an account's data, in the format of XEP-0227.
#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserExport {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
    #[arg(skip)]
    #[schemars(with = "Option<After>")]
    pub page: Option<String>,
}

/// A page is asked for again for this long. That outlasts a failover, and unreadable data still fails soon.
const EXPORT_RETRIES_MAX: std::time::Duration = std::time::Duration::from_secs(10);

impl Operation for UserExport {
    fn audit(&self) -> Audit {
        Audit::once(self.page.is_none(), format!("export the account {:?}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Exported> {
        let node = context.node();
        let account = node.accounts.find(&self.name)?;
        let invalid = || AdminError::invalid("`page` must be the `next` of the previous page");
        let generation_now = || node.accounts.get(&account).map(|found| found.generation.to_string());
        let (cursor, generation) = match self.page.as_deref().and_then(|page| page.split_once('.')) {
            Some((cursor, generation)) => (Some(cursor), generation.to_owned()),
            None => (self.page.as_deref(), generation_now().unwrap_or_default()),
        };
        let cursor = cursor.map_or(Some(ExportCursor::Contacts), ExportCursor::parse);
        let cursor = cursor.filter(|cursor| !matches!(cursor, ExportCursor::Reports(_))).ok_or_else(invalid)?;
        let failed = || format!("cannot export {account}: its home is not responding, or cannot read the data; retry");
        let read = tokio::time::timeout(EXPORT_RETRIES_MAX, with_retries(|| node.hub.export(&account, cursor))).await;
        let page = read.map_err(|_| AdminError::unavailable(failed()))??;

        // The empty pages of a deleted account, or those of the next account of its name, must not pass for its data.
        if generation_now().as_ref() != Some(&generation) {
            return Err(AdminError::absent(format!("{account} was deleted during the export")));
        }
        // A command always begins with the first page, and a site has many thousands of accounts.
        if self.page.is_none() || context.call.is_some() {
            info!(name: "account_exported", %account, page = %cursor, "account data exported");
        }
        Ok(Exported { xml: page.xml, next: page.next.map(|next| format!("{next}.{generation}")) })
    }
}

/// Builds a page of at most `LIST_MAX` accounts. If `accounts` is longer, the response says that more follow.
pub(crate) fn page_of(accounts: &[BareJid]) -> Page<String> {
    let more = accounts.len() > LIST_MAX;
    Page { rows: accounts.iter().take(LIST_MAX).map(BareJid::to_string).collect(), more }
}

impl From<AccountError> for AdminError {
    fn from(error: AccountError) -> AdminError {
        let reason = match &error {
            AccountError::Refused(AccountRefusal::Exists(_) | AccountRefusal::InTrash(_) | AccountRefusal::SubjectTaken(_)) => {
                Reason::Exists
            }
            AccountError::Refused(AccountRefusal::ConsoleAdmin(_)) => Reason::Forbidden,
            AccountError::Refused(AccountRefusal::Absent(_) | AccountRefusal::Deleted(_)) => Reason::Absent,
            AccountError::Refused(AccountRefusal::BeingDeleted(_)) | AccountError::Unreachable(_) => Reason::Unavailable,
            AccountError::Name(_)
            | AccountError::Password(_)
            | AccountError::WeakPassword(_)
            | AccountError::LockedOutPassword
            | AccountError::Refused(_) => Reason::Invalid,
        };
        AdminError { reason, text: error.to_string() }
    }
}

#[derive(Serialize, JsonSchema)]
struct AccountPage {
    /// One page of accounts
    accounts: Vec<String>,
    /// The same accounts with their state, in the same order
    details: Vec<AccountRow>,
    #[serde(flatten)]
    cursor: Cursor,
}

impl AccountPage {
    fn of(mut page: Page<AccountRow>, limit: usize) -> AccountPage {
        let next = page.shorten(limit);
        let accounts = page.rows.iter().map(|line| line.account.clone()).collect();
        AccountPage { accounts, details: page.rows, cursor: Cursor { next } }
    }
}

pub(crate) fn calls() -> Vec<Call> {
    let page = json!({
        "accounts": ["romeo@example.org"], "next": null,
        "details": [{"account": "romeo@example.org", "source": "password", "suspended": false, "admin": false, "last_login": 1_800_000_000}],
    });
    vec![
        Call::of::<UserRows>(Verb::Get, "/accounts", ApiRight::Accounts)
            .named("list_accounts", "user list", "List accounts, sorted by JID")
            .gives_as(AccountPage::of, page)
            .restricts("or_name", ApiRight::Names)
            .fails(&[422]),
        Call::of::<UserAdd>(Verb::Post, "/accounts", ApiRight::Accounts)
            .named("add_account", "user add", "Create an account, and erase a deleted one of that name")
            .creates(json!({"account": "romeo@example.org"}), |created| &created.account),
        Call::of::<UserPasswd>(Verb::Put, "/accounts/{account}/password", ApiRight::Accounts)
            .named("set_password", "user passwd", "Change the password of an account, and end its sessions")
            .gives_nothing(),
        Call::of::<UserDel>(Verb::Delete, "/accounts/{account}", ApiRight::Accounts)
            .named("delete_account", "user del", "Delete an account, which waits in the trash, and close its sessions")
            .gives_nothing(),
        // The password check answers `fits: false` for an unknown account. It answers 404 only if `{account}` is empty.
        Call::of::<UserCheck>(Verb::Post, "/accounts/{account}/check", ApiRight::Accounts)
            .named("check_password", "user check", "Check the password of an account")
            .gives(json!({"fits": true})),
        Call::of::<UserExport>(Verb::Get, "/accounts/{account}/export", ApiRight::Accounts)
            .named("export_account", "user export", "Export the data of an account as XEP-0227, page by page")
            .gives(json!({"xml": "</archive></user></host></server-data>", "next": null})),
        Call::of::<UserRooms>(Verb::Get, "/accounts/{account}/rooms", ApiRight::Accounts)
            .named("list_rooms_of_account", "user rooms", "List the rooms that an account has joined or is affiliated with")
            .lists(json!({"room": "garden@conference.example.org", "affiliation": "owner", "nicks": ["Romeo"]})),
    ]
}
