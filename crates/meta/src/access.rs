//! Who may administer or join the service: API tokens, console logins, and invitations.

mod account_invitations;
mod actor;
mod api_tokens;
mod console_admins;
mod console_logins;
mod issuers;
mod lockouts;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::part::{Part, Records, Table};
use super::{MetaChange, NewCluster};
use crate::wire::records::{API_TOKENS, CONSOLE_LOGINS, INVITATIONS};

pub use account_invitations::{
    AccountInvitation, InvitationDigest, InvitationId, InvitationKind, InvitationUse, PendingInvitation,
};
pub use actor::Actor;
pub use api_tokens::{ApiRight, ApiToken, TOKENS_MAX};
pub use console_admins::ConsoleRequest;
pub use console_logins::{CheckedLogin, ConsoleLogin, LoginDigest};
pub use issuers::Issuer;
pub use lockouts::{Leaver, Lockout};

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Access {
    api_tokens: Arc<BTreeMap<String, ApiToken>>,
    console_logins: Arc<BTreeMap<LoginDigest, ConsoleLogin>>,
    invitations: Arc<BTreeMap<InvitationDigest, AccountInvitation>>,
}

impl Access {
    pub fn set_api_token(&mut self, name: &str, token: Option<&ApiToken>) {
        set(&mut self.api_tokens, name.to_owned(), token);
    }

    pub fn set_console_login(&mut self, digest: &LoginDigest, login: Option<&ConsoleLogin>) {
        set(&mut self.console_logins, *digest, login);
    }

    pub fn set_invitation(&mut self, digest: &InvitationDigest, invitation: Option<&AccountInvitation>) {
        set(&mut self.invitations, *digest, invitation);
    }
}

impl Part for Access {
    fn tables(&self) -> &'static [Table] {
        &[API_TOKENS, CONSOLE_LOGINS, INVITATIONS]
    }

    fn store(&self, out: &mut Records<'_>) {
        let Access { api_tokens, console_logins, invitations } = self;

        for (name, token) in api_tokens.iter() {
            out.put(&API_TOKENS, name, &MetaChange::ApiToken(name.clone(), Some(token.clone())));
        }
        for (digest, login) in console_logins.iter() {
            out.put(&CONSOLE_LOGINS, digest, &MetaChange::ConsoleLogin(*digest, Some(login.clone())));
        }
        for (digest, invitation) in invitations.iter() {
            out.put(&INVITATIONS, digest, &MetaChange::Invitation(*digest, Some(invitation.clone())));
        }
    }

    /// Logins and invitations may have been ended, used or withdrawn since the backup. Applications keep their tokens.
    fn restore(&mut self, _new: &NewCluster) {
        *self = Access { api_tokens: self.api_tokens.clone(), console_logins: Arc::default(), invitations: Arc::default() };
    }
}

fn set<K: Ord + Clone, V: Clone>(table: &mut Arc<BTreeMap<K, V>>, key: K, value: Option<&V>) {
    match value {
        Some(value) => Arc::make_mut(table).insert(key, value.clone()),
        None => Arc::make_mut(table).remove(&key),
    };
}
