//! Outdates the logins of an account whenever its keys change, so that no request can forget to.

use conclave_accounts::{Account, AccountChange};

use crate::{Meta, MetaChange, MetaRequest};

impl Meta {
    /// Sets the versions of each account that `request` puts, and the keys that it keeps from a lockout.
    pub(crate) fn set_login_versions(&self, request: &MetaRequest, changes: &mut [MetaChange]) {
        for change in changes {
            if let MetaChange::Account(AccountChange::Put(jid, after)) = change
                && let Some(before) = self.accounts().get(jid)
            {
                carry_over(before, after, matches!(request, MetaRequest::LockOut(_)));
            }
        }
    }
}

/// A new source always comes with new keys.
fn carry_over(before: &Account, after: &mut Account, is_lockout: bool) {
    let has_new_keys = after.credentials != before.credentials;
    let is_reset = after.resets > before.resets;

    after.login_version = before.login_version + u64::from(has_new_keys || is_reset);
    after.reset_version = if is_reset { after.login_version } else { before.reset_version };

    after.locked_out_keys = if is_lockout {
        // Between two lockouts, the account has random keys.
        before.locked_out_keys.clone().or_else(|| Some(before.credentials.clone()))
    } else if has_new_keys {
        None
    } else {
        before.locked_out_keys.clone()
    };
}
