//! Shows and sets the full names of accounts.

use std::ops::Bound;

use clap::Args;
use conclave_meta::{Actor, ApiRight, FullName, Teams};
use conclave_node::Node;
use conclave_xmpp::{BareJid, Nick};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::accounts::WhichAccount;
use super::teams::WhichGroup;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{AccountName, After, GroupId, PersonName};
use crate::admin::pages::row;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, LIST_MAX, Operation, Page, Query};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct NameRow {
    /// The bare JID of the account
    pub account: String,
    /// The name that its groups' members see. Null if it has none
    pub full_name: Option<String>,
    /// The nick for its groups' rooms. A namesake's includes the login name. Null if the client chooses
    pub nick: Option<String>,
}

row!(NameRow.account in "names");

impl NameRow {
    fn of(teams: &Teams, account: &BareJid) -> NameRow {
        NameRow {
            account: account.to_string(),
            full_name: teams.full_name(account).map(FullName::to_string),
            nick: teams.nick(account).map(Nick::to_string),
        }
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UserName(pub WhichAccount);

impl Query for UserName {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<NameRow> {
        let account = context.node().accounts.find(&self.0.name)?;
        Ok(NameRow::of(context.node().cluster.meta().borrow().teams(), &account))
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserSetName {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
    /// Up to 64 characters. If null or omitted, the name is removed
    #[schemars(with = "Option<PersonName>")]
    pub full_name: Option<String>,
}

impl Operation for UserSetName {
    fn audit(&self) -> Audit {
        let removal = if self.full_name.is_none() { " to none" } else { "" };
        Audit::Always(format!("set the full name of the account {:?}{removal}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<NameRow> {
        let account = context.node().accounts.account(&self.name)?;
        context.node().accounts.rename(&account, parse(self.full_name.as_deref())?).await?;
        UserName(WhichAccount { name: self.name }).read(context).await
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserNames {
    /// Only the members of this group, by name or id
    #[arg(long)]
    #[schemars(with = "Option<GroupId>")]
    #[schemars(description = "Only the members of the group with this id. Requires the permission `groups` too")]
    pub group: Option<WhichGroup>,
    #[arg(skip)]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl Query for UserNames {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<NameRow>> {
        let meta = context.node().cluster.meta().borrow().clone();
        let teams = meta.teams();
        let start = self.after.as_deref().map(BareJid::from_stored).map_or(Bound::Unbounded, Bound::Excluded);
        let exists = |account: &&BareJid| meta.accounts().get(account).is_some();

        Ok(match &self.group {
            Some(group) => page_of(teams, group.find(&meta)?.members.range::<BareJid, _>((start, Bound::Unbounded))),
            None => page_of(teams, teams.name_records(start).map(|(account, _)| account).filter(exists)),
        })
    }
}

fn page_of<'a>(teams: &Teams, accounts: impl Iterator<Item = &'a BareJid>) -> Page<NameRow> {
    let mut named = accounts.filter(|account| teams.full_name(account).is_some()).fuse();
    let names = named.by_ref().take(LIST_MAX).map(|account| NameRow::of(teams, account)).collect();
    Page { rows: names, more: named.next().is_some() }
}

pub(super) fn parse(text: Option<&str>) -> Result<Option<FullName>, AdminError> {
    text.map(FullName::parse).transpose().map_err(AdminError::invalid)
}

/// Whether the lists of accounts and invitations show full names to this caller.
pub(super) fn may_read(node: &Node, actor: &Actor) -> bool {
    let Actor::Token(name) = actor else { return true };
    node.cluster.meta().borrow().api_tokens().get(name).is_some_and(|token| token.may.contains(&ApiRight::Names))
}

pub(crate) fn calls() -> Vec<Call> {
    let line = json!({"account": "romeo@example.org", "full_name": "Romeo Montague", "nick": "Romeo Montague"});
    vec![
        Call::of::<UserNames>(Verb::Get, "/names", ApiRight::Names)
            .named("list_names", "user names", "List the accounts that have a full name, sorted by JID")
            .lists(line.clone())
            .restricts("group", ApiRight::Groups),
        Call::of::<UserName>(Verb::Get, "/accounts/{account}/name", ApiRight::Names)
            .named("show_name", "user name", "Show the full name of an account")
            .gives(line.clone()),
        Call::of::<UserSetName>(Verb::Put, "/accounts/{account}/name", ApiRight::Names)
            .named("set_name", "user name", "Set or remove the full name of an account")
            .gives(line),
    ]
}
