//! Sends the requests about console admins to meta's leader.

use conclave_accounts::AccountRequest;
use conclave_meta::{Actor, CheckedLogin, ConsoleRequest};
use conclave_xmpp::BareJid;

use super::{AccountError, AccountStore};

/// What becomes of the stored password of a new admin. It has no `Debug`, because it may hold a password.
#[derive(Clone, Copy)]
pub enum AdminPassword<'a> {
    Kept,
    /// No password matches until a reset.
    Removed,
    New(&'a str),
}

impl AccountStore {
    /// Whether the account has the flag of a console admin, even if it is suspended.
    pub fn has_admin_flag(&self, account: &BareJid) -> bool {
        self.get(account).is_some_and(|found| found.is_admin)
    }

    /// Makes an account a console admin, and creates it if needed. Only the admin socket may call this.
    pub async fn grant_admin(&self, account: &BareJid, password: AdminPassword<'_>) -> Result<(), AccountError> {
        let credentials = match password {
            AdminPassword::New(password) => self.derive(password).await?,
            AdminPassword::Kept | AdminPassword::Removed => self.without_password(account),
        };
        let replaces = !matches!(password, AdminPassword::Kept);

        self.wait_until_forgotten(account).await;
        self.ask_console(ConsoleRequest::Grant { account: account.clone(), credentials, replaces }).await
    }

    /// Changes the password of the admin who owns `login`.
    pub async fn set_admin_password(&self, login: CheckedLogin, password: &str) -> Result<(), AccountError> {
        let credentials = self.derive_chosen(&login.account, password).await?;
        self.ask_console(ConsoleRequest::SetPassword(login, credentials)).await
    }

    /// Also waits for the other nodes, because a load balancer may send the admin's next call to any of them.
    pub async fn ask_console(&self, request: ConsoleRequest) -> Result<(), AccountError> {
        self.ask(request.into()).await?;
        self.cluster.wait_for_peers().await;
        Ok(())
    }

    /// Meta refuses the change of a console admin, unless `actor` is the admin socket.
    pub(super) async fn change_as(&self, request: AccountRequest, actor: &Actor) -> Result<(), AccountError> {
        if *actor == Actor::Socket {
            return self.ask_console(ConsoleRequest::Change(request)).await;
        }
        self.change(request).await
    }
}
