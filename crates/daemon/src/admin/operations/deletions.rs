//! Deletes accounts, and creates accounts whose names a deleted one may hold.

use clap::Args;
use conclave_accounts::{Account, Source};
use conclave_meta::DeleteOptions;
use conclave_node::Node;
use conclave_xmpp::timestamp::HOUR_MS;
use conclave_xmpp::{BareJid, Feature};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::accounts::UserAdd;
use super::new_accounts::{check_local, note_on_predecessor};
use crate::admin::api::schema::AccountName;
use crate::admin::{AdminContext, AdminResult, Audit, Done, Effect, Operation};

/// The account was added or deleted.
#[derive(Serialize, Deserialize, JsonSchema, Debug)]
pub struct AccountChanged {
    /// The bare JID of the account
    pub account: String,
    /// What else the caller must know, such as that a deleted account of this name was erased
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserDel {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
    /// Erase the account at once. By default, it waits in the trash for `undo_hours`
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub now: bool,
    /// Erase the files that it has uploaded too. By default, their links keep working
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub erase_files: bool,
}

impl Operation for UserDel {
    fn audit(&self) -> Audit {
        let verb = if self.now { "delete and erase" } else { "delete" };
        let files = if self.erase_files { " with its files" } else { "" };
        Audit::Always(format!("{verb} the account {:?}{files}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<AccountChanged> {
        let node = context.node();
        let former = node.accounts.holder(&node.accounts.account(&self.name)?);
        let may_return = former.filter(|_| !node.accounts.meta().has(Feature::Identities));

        let options = DeleteOptions { is_final: self.now || node.erasure.period().is_zero(), erases_files: self.erase_files };
        let account = node.accounts.delete(&self.name, options, context.actor).await?;

        let notes = self.fate(node, &account).into_iter().chain(may_return.as_ref().and_then(warning_of_return)).collect();
        Ok(AccountChanged { account: account.to_string(), notes })
    }
}

impl UserDel {
    /// Says how to undo the deletion, or that nothing can.
    fn fate(&self, node: &Node, account: &BareJid) -> Option<String> {
        let meta = node.cluster.meta().borrow().clone();
        if !meta.has(Feature::AccountTrash) {
            let level = Feature::AccountTrash.level();
            return Some(format!(
                "below feature level {level}, the trash takes no accounts, so the account and its files are erased"
            ));
        }

        let Some(trashed) = meta.accounts().trashed(account) else {
            return (!self.now).then(|| "`undo_hours` is 0, so the account is erased".to_owned());
        };
        let hours = node.erasure.trash_calendar().left_ms(trashed.since).div_ceil(HOUR_MS);
        let files = if trashed.erases_files { "with its files" } else { "and its files stay" };
        Some(format!("the account waits in the trash for {hours} h, {files}: `conclave trash undo {account}`"))
    }
}

fn warning_of_return(account: &Account) -> Option<String> {
    let source = match account.source {
        Source::Password => return None,
        Source::Ldap(_) => "the directory",
        Source::Token(_) => "the issuer of tokens",
    };
    Some(format!("after the erasure, a login creates the account again, unless you remove the person from {source}"))
}

impl Operation for UserAdd {
    fn audit(&self) -> Audit {
        Audit::Always(format!("add the account {:?}", self.name))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        node.accounts.holder(&node.accounts.account(&self.name).ok()?)?.trashed?;
        Some(format!("{} and erase the deleted one of that name", self.audit().into_sentence()?))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<AccountChanged> {
        let node = context.node();
        let account = node.accounts.account(&self.name)?;
        check_local(node, &account, self.local).await?;

        let used = note_on_predecessor(node, &account, &Source::Password);
        let has_erased = node.accounts.add_over_trash(&account, &self.password, context.actor).await?;

        let erased =
            has_erased.then(|| format!("the deleted account {account} was erased from the trash, and its bans are gone"));
        Ok(AccountChanged { account: account.to_string(), notes: Vec::from_iter(erased.or(used)) })
    }
}

/// Like [`UserAdd`], but refuses the name of an account in the trash.
#[derive(Serialize, Deserialize)]
pub struct UserAddNew(pub UserAdd);

impl Operation for UserAddNew {
    fn audit(&self) -> Audit {
        Audit::Batch(format!("add the account {:?}", self.0.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        let node = context.node();
        let account = node.accounts.account(&self.0.name)?;
        check_local(node, &account, self.0.local).await?;

        let note = note_on_predecessor(node, &account, &Source::Password);
        node.accounts.add(account.as_str(), &self.0.password).await?;
        Ok(Done::of(&account, Effect::default().with_notes(note)))
    }
}
