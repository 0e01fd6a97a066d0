//! Sets and removes the flag of console admins. The HTTP API does not have these requests.

use conclave_accounts::features::push::PushRequest;
use conclave_accounts::{Account, AccountRefusal, Source};
use conclave_meta::{Actor, ConsoleRequest};
use conclave_node::Node;
use conclave_node::accounts::AccountError;
use conclave_node::accounts::console_admins::AdminPassword;
use conclave_node::accounts::links::web_url;
use conclave_xmpp::BareJid;
use serde::{Deserialize, Serialize};
use tracing::info;

use super::former_meta;
use super::new_accounts::{create_for_entry, note_on_predecessor, subject_in_directory, without_directory};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Done, Effect, Operation};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GrantAdmin {
    pub name: String,
    /// The new password, in plain text.
    pub password: Option<String>,
    pub keeps_password: bool,
    /// Whether a new account is local even if the directory has its name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub local: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum Grant {
    AdminGranted {
        account: String,
        /// The link at which the admin chooses a password.
        url: Option<String>,
        /// The id of that link.
        link_id: Option<String>,
        #[serde(default, skip_serializing_if = "Effect::is_empty")]
        effect: Effect,
    },
    /// Nothing has changed: no link can set the password, so the request must have one.
    PasswordNeeded,
}

impl Operation for GrantAdmin {
    fn audit(&self) -> Audit {
        Audit::Always(format!("make the account {:?} a console admin", self.name))
    }

    fn link(grant: &Grant) -> Option<&str> {
        if let Grant::AdminGranted { link_id, .. } = grant { link_id.as_deref() } else { None }
    }

    fn effect(grant: &Grant) -> Effect {
        if let Grant::AdminGranted { effect, .. } = grant { effect.clone() } else { Effect::unchanged() }
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Grant> {
        let node = context.node();
        let account = node.accounts.account(&self.name)?;
        let notes = self.create_from_directory(context, &account).await?;
        let found = node.accounts.get(&account);
        let is_outside = found.as_ref().is_some_and(|found| found.source.is_outside());
        let refused = |refusal| Err(AdminError::from(AccountError::Refused(refusal)));
        match &found {
            None if node.accounts.holder(&account).is_some() => return refused(AccountRefusal::InTrash(account)),
            None if self.keeps_password => return refused(AccountRefusal::Absent(account)),
            Some(found) if found.is_suspended => return refused(AccountRefusal::Suspended(account)),
            Some(_) if is_outside && self.password.is_some() => return refused(AccountRefusal::OtherSource(account)),
            _ => {}
        }

        let needs_link = self.password.is_none() && !self.keeps_password && !is_outside;
        if needs_link && !has_reset_page(node) {
            return Ok(Grant::PasswordNeeded);
        }

        let password = self.password_for(found.as_ref());
        let was_so = matches!(password, AdminPassword::Kept) && !needs_link && was_admin(node, &account).await == Some(true);
        node.accounts.grant_admin(&account, password).await?;
        info!(name: "admin_granted", %account, "console admin added");

        // A thief with the old password may have registered a device.
        if found.is_some() && !matches!(password, AdminPassword::Kept) {
            node.hub.tell_push(&account, PushRequest::Revoke(account.clone(), None)).await;
        }

        let link = if needs_link { Some(node.accounts.offer_reset(account.as_str(), &Actor::Socket).await?) } else { None };
        let link_id = link.as_ref().map(|link| link.id.to_string());
        let url = link.and_then(|link| link.url);
        Ok(Grant::AdminGranted { account: account.to_string(), url, link_id, effect: Effect::unless(was_so).with_notes(notes) })
    }
}

impl GrantAdmin {
    /// A local admin would outlive the person's entry. Returns the notes on a new account of either kind.
    async fn create_from_directory(&self, context: &AdminContext<'_>, account: &BareJid) -> AdminResult<Vec<String>> {
        let node = context.node();
        let is_asked = !self.local && node.accounts.holder(account).is_none();
        let subject = if is_asked { subject_in_directory(node, account).await.map_err(without_directory)? } else { None };

        match subject {
            None => Ok(Vec::from_iter(note_on_predecessor(node, account, &Source::Password))),
            Some(_) if self.password.is_some() => Err(AdminError::conflict(format!(
                "{account} is a person in LDAP, and needs no password here; for a local admin of that name, add --local"
            ))),
            Some(subject) => {
                let mut notes = create_for_entry(context, account, subject).await?;
                notes.push(format!("{account} logs in with the password of the directory"));
                Ok(notes)
            }
        }
    }

    fn password_for(&self, found: Option<&Account>) -> AdminPassword<'_> {
        match &self.password {
            Some(password) => AdminPassword::New(password),
            None if self.keeps_password || found.is_some_and(|found| found.is_admin) => AdminPassword::Kept,
            // A token may have set it, or an invitee may have taken the name.
            None => AdminPassword::Removed,
        }
    }
}

async fn was_admin(node: &Node, account: &BareJid) -> Option<bool> {
    Some(former_meta(node).await?.accounts().get(account)?.is_admin)
}

fn has_reset_page(node: &Node) -> bool {
    let has_url = web_url(&node.cluster.meta().borrow()).is_some();
    has_url && node.hub.service().domains.has_accounts
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeAdmin {
    pub name: String,
}

impl Operation for RevokeAdmin {
    fn audit(&self) -> Audit {
        Audit::Always(format!("revoke the console admin {:?}", self.name))
    }

    fn effect(done: &Done) -> Effect {
        done.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        let account = context.node().accounts.account(&self.name)?;
        let was_so = was_admin(context.node(), &account).await == Some(false);

        context.node().accounts.ask_console(ConsoleRequest::Revoke(account.clone())).await?;
        info!(name: "admin_revoked", %account, "console admin removed");
        Ok(Done::of(&account, Effect::unless(was_so)))
    }
}
