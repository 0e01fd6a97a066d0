//! Suspends accounts, and shows which ones are suspended.

use clap::Args;
use conclave_accounts::features::push::PushRequest;
use conclave_accounts::{AccountRefusal, Source};
use conclave_cluster::meta::{Actor, ApiRight};
use conclave_node::Node;
use conclave_node::membership::accounts::AccountError;
use conclave_xmpp::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::accounts::UserList;
use super::logins::SourceKind;
use super::names;
use crate::admin::{AdminRequest, AdminResponse, AdminResult, LIST_MAX};
use crate::http::api::calls::{Call, Verb};
use crate::http::api::schema::{AccountName, SourceName};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct AccountLine {
    /// The bare JID of the account
    pub account: String,
    /// Who verifies its logins
    #[schemars(with = "SourceName")]
    pub source: SourceKind,
    /// Whether its logins are refused
    pub suspended: bool,
    /// Whether it is a console admin
    #[serde(default)]
    pub admin: bool,
    /// Its full name, if it has one. Only with the permission `names`
    #[serde(skip_serializing_if = "Option::is_none")]
    pub full_name: Option<String>,
}

impl AccountLine {
    fn of(node: &Node, jid: &BareJid, actor: &Actor) -> Option<AccountLine> {
        let account = node.accounts.get(jid)?;
        let source = match account.source {
            Source::Password => SourceKind::Password,
            Source::Ldap(_) => SourceKind::Ldap,
            Source::Token(_) => SourceKind::Token,
        };
        let full_name = node.accounts.full_name(jid).filter(|_| names::may_read(node, actor)).map(|name| name.to_string());
        Some(AccountLine {
            account: jid.to_string(),
            source,
            suspended: account.is_suspended,
            admin: account.is_admin,
            full_name,
        })
    }
}

impl UserList {
    pub(crate) fn lines(self, node: &Node, actor: &Actor) -> AdminResponse {
        let jids = self.jids(node);
        let accounts = jids.iter().take(LIST_MAX).filter_map(|jid| AccountLine::of(node, jid, actor)).collect();
        AdminResponse::AccountLines { accounts, more: jids.len() > LIST_MAX }
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserSuspension {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
}

impl UserSuspension {
    pub(crate) async fn set(self, node: &Node, is_suspended: bool, actor: &Actor) -> AdminResult {
        let account = node.accounts.set_suspended(&self.name, is_suspended, actor).await?;
        if is_suspended {
            node.hub.tell_push(&account, PushRequest::Revoke(account.clone(), None)).await;
        }
        Ok(AdminResponse::Done { account: account.to_string() })
    }

    pub(crate) fn show(self, node: &Node, actor: &Actor) -> AdminResult {
        let jid = node.accounts.account(&self.name)?;
        let line = AccountLine::of(node, &jid, actor).ok_or(AccountError::Refused(AccountRefusal::Absent(jid)))?;
        Ok(AdminResponse::AccountLine(line))
    }
}

pub(crate) fn calls() -> Vec<Call> {
    let call = |verb, request: fn(UserSuspension) -> AdminRequest| {
        Call::new(verb, "/accounts/{account}/suspension", ApiRight::Accounts, request).rename("name", "account")
    };
    vec![
        call(Verb::Get, AdminRequest::UserSuspension)
            .named("show_suspension", "user list", "Show whether an account is suspended")
            .gives::<AccountLine>(json!({"account": "romeo@example.org", "source": "password", "suspended": true})),
        call(Verb::Put, AdminRequest::UserSuspend).named(
            "suspend_account",
            "user suspend",
            "Close the sessions of an account and refuse its logins; its data stays",
        ),
        call(Verb::Delete, AdminRequest::UserUnsuspend).named(
            "unsuspend_account",
            "user unsuspend",
            "Let a suspended account log in again",
        ),
    ]
}
