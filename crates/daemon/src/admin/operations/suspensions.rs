//! Suspends accounts, and shows which ones are suspended.

use clap::Args;
use conclave_accounts::features::push::PushRequest;
use conclave_meta::{AccountNotes, Actor, ApiRight};
use conclave_node::Node;
use conclave_xmpp::{BareJid, Feature};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::accounts::{UserList, WhichAccount};
use super::logins::SourceKind;
use super::new_accounts::{create_for_entry, subject_in_directory};
use super::{former_meta, names};
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{AccountName, SourceName, SuspensionReason};
use crate::admin::pages::row;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Done, Effect, LIST_MAX, Operation, Page, Query};

/// The maximum length of a suspension's reason, in characters. Every node keeps it in memory.
pub(crate) const REASON_CHARS_MAX: usize = 200;

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct AccountRow {
    /// The bare JID of the account
    pub account: String,
    /// Who verifies its logins
    #[schemars(with = "SourceName")]
    pub source: SourceKind,
    /// Whether its logins are refused
    pub suspended: bool,
    /// Whether a round has found its entry in the directory gone or disabled, and nobody has logged in since
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_left: bool,
    /// Whether a lockout has ended its password, and it has no new one yet
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub locked_out: bool,
    /// Whether it is a console admin
    #[serde(default)]
    pub admin: bool,
    /// Its full name, if it has one. Only with the permission `names`
    #[serde(skip_serializing_if = "Option::is_none")]
    pub full_name: Option<String>,
    /// When it has last logged in, to within an hour, in Unix seconds. Absent if no login is known
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_login: Option<u64>,
    /// When it was suspended, in Unix seconds. Absent if that is not known
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspended_since: Option<u64>,
    /// Why it was suspended
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspension_reason: Option<String>,
}

row!(AccountRow.account in "accounts");

impl AccountRow {
    fn of(node: &Node, jid: &BareJid, actor: &Actor) -> Option<AccountRow> {
        let account = node.accounts.get(jid)?;
        let AccountNotes { last_login, suspension } = node.accounts.meta().notes_on(jid);
        let full_name = node.accounts.full_name(jid).filter(|_| names::may_read(node, actor)).map(|name| name.to_string());
        Some(AccountRow {
            account: jid.to_string(),
            source: SourceKind::of(&account.source),
            suspended: account.is_suspended,
            has_left: account.has_left_source,
            locked_out: account.locked_out_keys.is_some() && !account.source.is_outside(),
            admin: account.is_admin,
            full_name,
            last_login: last_login.map(|time| time.0),
            suspended_since: suspension.as_ref().map(|suspension| suspension.since.0),
            suspension_reason: suspension.and_then(|suspension| suspension.reason),
        })
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UserRows(pub UserList);

impl Query for UserRows {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<AccountRow>> {
        let jids = self.0.jids(context.node());
        let rows = jids.iter().take(LIST_MAX).filter_map(|jid| AccountRow::of(context.node(), jid, context.actor)).collect();
        Ok(Page { rows, more: jids.len() > LIST_MAX })
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UserSuspension(pub WhichAccount);

impl Query for UserSuspension {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<AccountRow> {
        let jid = context.node().accounts.account(&self.0.name)?;
        let line = AccountRow::of(context.node(), &jid, context.actor).ok_or_else(|| context.node().accounts.absence(&jid))?;
        Ok(line)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserSuspend {
    /// romeo or romeo@example.org. A person of the LDAP directory needs no account yet
    #[schemars(with = "AccountName")]
    pub name: String,
    /// Why, for the admins. The person does not see it
    #[arg(long, value_name = "TEXT")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<SuspensionReason>")]
    pub reason: Option<String>,
}

impl Operation for UserSuspend {
    fn audit(&self) -> Audit {
        let reason = self.reason.as_ref().map(|reason| format!(", because {reason:?}")).unwrap_or_default();
        Audit::Always(format!("suspend the account {:?}{reason}", self.name))
    }

    fn effect(done: &Done) -> Effect {
        done.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        let node = context.node();
        let account = node.accounts.account(&self.name)?;
        if let Some(reason) = &self.reason {
            check_reason(node, reason)?;
        }

        if node.accounts.holder(&account).is_none()
            && let Some(subject) = subject_in_directory(node, &account).await?
        {
            create_for_entry(context, &account, subject).await?;
        }

        let former_reason = node.accounts.meta().notes_on(&account).suspension.and_then(|suspension| suspension.reason);
        let mut done = set_suspended(context, &account, true).await?;
        if self.reason.is_some() && self.reason != former_reason {
            done.effect = former_reason.map(|reason| Effect::replaced(format!("{reason:?}"))).unwrap_or_default();
        }

        node.hub.tell_push(&account, PushRequest::Revoke(account.clone(), None)).await;
        if !done.effect.unchanged {
            node.accounts.note_suspension(&account, self.reason).await;
        }
        Ok(done)
    }
}

fn check_reason(node: &Node, reason: &str) -> AdminResult<()> {
    node.accounts.meta().check_level(Feature::Identities)?;
    if !(1..=REASON_CHARS_MAX).contains(&reason.chars().count()) {
        return Err(AdminError::invalid(format!("the reason must have 1 to {REASON_CHARS_MAX} characters")));
    }
    Ok(())
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UserUnsuspend(pub WhichAccount);

impl Operation for UserUnsuspend {
    fn audit(&self) -> Audit {
        Audit::Always(format!("reinstate the suspended account {:?}", self.0.name))
    }

    fn effect(done: &Done) -> Effect {
        done.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        let account = context.node().accounts.account(&self.0.name)?;
        let mut done = set_suspended(context, &account, false).await?;

        if context.node().accounts.get(&account).is_some_and(|found| found.has_left_source) {
            done.effect.notes.push(format!("the directory must admit {account} too; see `conclave user source {account}`"));
        }
        Ok(done)
    }
}

async fn set_suspended(context: &AdminContext<'_>, account: &BareJid, is_suspended: bool) -> AdminResult<Done> {
    let former = former_meta(context.node()).await;
    context.node().accounts.set_suspended(account.as_str(), is_suspended, context.actor).await?;

    let was_so = former.is_some_and(|meta| meta.accounts().get(account).is_some_and(|found| found.is_suspended == is_suspended));
    Ok(Done::of(account, Effect::unless(was_so)))
}

pub(crate) fn calls() -> Vec<Call> {
    const PATH: &str = "/accounts/{account}/suspension";
    vec![
        Call::of::<UserSuspension>(Verb::Get, PATH, ApiRight::Accounts)
            .named("show_suspension", "user list", "Show whether an account is suspended")
            .gives(json!({"account": "romeo@example.org", "source": "password", "suspended": true})),
        Call::of::<UserSuspend>(Verb::Put, PATH, ApiRight::Accounts)
            .named("suspend_account", "user suspend", "Close the sessions of an account and refuse its logins; its data stays")
            .gives_nothing(),
        Call::of::<UserUnsuspend>(Verb::Delete, PATH, ApiRight::Accounts)
            .named("unsuspend_account", "user unsuspend", "Let a suspended account log in again")
            .gives_nothing(),
    ]
}
