//! Locks all devices out of an account, as after the loss of a phone.

use clap::Args;
use conclave_meta::ApiRight;
use conclave_node::sessions::registration::lock_out_devices;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::resets::{self, ResetMade};
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::AccountName;
use crate::admin::{AdminContext, AdminResult, Audit, Operation};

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

impl Operation for UserLockout {
    fn audit(&self) -> Audit {
        let reinstate = if self.reinstate { ", and reinstate it" } else { "" };
        Audit::Always(format!("lock out the devices of the account {:?}{reinstate}", self.name))
    }

    fn link(locked: &LockedOut) -> Option<&str> {
        Some(&locked.reset.as_ref()?.id)
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<LockedOut> {
        let node = context.node();
        resets::check_has_accounts(node)?;
        let account = node.accounts.account(&self.name)?;

        let link = node.accounts.lock_out(&account, self.reinstate, context.actor).await?;
        lock_out_devices(&node.hub, &account, None).await;

        Ok(LockedOut {
            account: account.to_string(),
            suspended: node.accounts.get(&account).is_some_and(|found| found.is_suspended),
            reset: link.map(ResetMade::from),
        })
    }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<UserLockout>(Verb::Post, "/accounts/{account}/lockout", ApiRight::Accounts)
            .named("lock_out_devices", "user lockout", "End an account's password, sessions and pushes, and create a reset link")
            .gives(json!({"account": "romeo@example.org", "suspended": false, "reset": resets::example()})),
    ]
}
