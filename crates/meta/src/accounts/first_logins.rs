//! Creates the accounts of many first logins with one log entry.

use conclave_accounts::{AccountRequest, Source};
use conclave_xmpp::{BareJid, Credentials};

use crate::decide::Decided;
use crate::{Meta, MetaDone, UnixSeconds};

/// A login that an outside source has verified, and whose account is missing, has no subject yet, or had left the source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FirstLogin {
    /// The account to create.
    pub account: BareJid,
    /// Random keys, which no password matches.
    pub credentials: Credentials,
    /// Who has verified the login.
    pub source: Source,
    /// The token's claim `iat`.
    pub issued: Option<UnixSeconds>,
}

impl FirstLogin {
    /// The request for this login alone.
    pub fn request(&self) -> AccountRequest {
        AccountRequest::Admit(self.account.clone(), self.credentials.clone(), self.source.clone())
    }
}

impl Meta {
    pub(crate) fn admit_all(&self, logins: &[FirstLogin], now: UnixSeconds) -> Decided {
        let mut changes = self.expire_used_names(now);

        // Each login sees those before it, because two people may claim one name.
        let mut after = self.clone();
        for login in logins.iter().filter(|login| !self.predates_deletion(login, now)) {
            let Ok((admitted, _)) = after.decide_account(&login.request()) else { continue };
            admitted.iter().for_each(|change| after.apply(change));
            changes.extend(admitted);
        }
        Ok((changes, MetaDone::Done))
    }
}
