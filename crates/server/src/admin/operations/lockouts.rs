//! Locks all devices out of an account, as after the loss of a phone.

use clap::Args;
use conclave_cluster::meta::{Actor, ApiRight};
use conclave_node::Node;
use conclave_node::sessions::registration::lock_out_devices;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::resets::{self, ResetMade};
use crate::admin::{AdminRequest, AdminResponse, AdminResult};
use crate::http::api::calls::{Call, Verb};
use crate::http::api::schema::AccountName;

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct LockedOut {
    /// The bare JID of the account
    pub account: String,
    /// Whether it is suspended now. An outside account always is, because the device can still log in at the source
    pub suspended: bool,
    /// The link with which the person chooses a new password. Null if the account is suspended
    pub reset: Option<ResetMade>,
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserLockout {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
    /// End the suspension of an account with a stored password, so that it gets a link
    #[arg(long)]
    #[serde(default)]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub reinstate: bool,
}

impl UserLockout {
    pub(crate) async fn run(self, node: &Node, actor: &Actor) -> AdminResult {
        resets::check_has_accounts(node)?;
        let account = node.accounts.account(&self.name)?;

        let link = node.accounts.lock_out(&account, self.reinstate, actor).await?;
        lock_out_devices(&node.hub, &account, None).await;

        Ok(AdminResponse::LockedOut(LockedOut {
            account: account.to_string(),
            suspended: node.accounts.get(&account).is_some_and(|found| found.is_suspended),
            reset: link.map(ResetMade::from),
        }))
    }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::new(Verb::Post, "/accounts/{account}/lockout", ApiRight::Accounts, AdminRequest::UserLockout)
            .named("lock_out_devices", "user lockout", "End an account's password, sessions and pushes, and create a reset link")
            .rename("name", "account")
            .gives::<LockedOut>(json!({"account": "romeo@example.org", "suspended": false, "reset": resets::example()})),
    ]
}
