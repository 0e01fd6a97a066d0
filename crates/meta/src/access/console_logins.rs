//! The logins of console admins. Each has a bearer token, of which meta stores only the digest.

use conclave_accounts::{Account, AccountRefusal, Source};
use conclave_xmpp::{BareJid, Credentials};

use crate::{Meta, MetaChange, UnixSeconds};

/// The lifetime of a login: a working day.
const VALID_SECONDS: u64 = 8 * 3600;

/// The lifetime of a login by LDAP. It is short, because the directory does not report that it has locked a person out.
const LDAP_VALID_SECONDS: u64 = 3600;

/// The maximum number of logins of one admin, expired ones included. Every node keeps them in memory.
const PER_ADMIN_MAX: usize = 10;

/// The SHA-256 digest of a login's token.
pub type LoginDigest = [u8; 32];

/// A login as meta stores it, without its token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConsoleLogin {
    /// The admin.
    pub owner: BareJid,
    /// When it expires.
    pub until: UnixSeconds,
}

/// What a node has checked a password against. Meta's leader compares it, so that a lagging node admits no old password.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CheckedLogin {
    /// The digest of the login's token.
    pub digest: LoginDigest,
    /// The admin.
    pub account: BareJid,
    /// The account's keys in the node's replica.
    pub credentials: Credentials,
    /// Its source in that replica.
    pub source: Source,
    /// The node's time.
    pub now: UnixSeconds,
}

impl CheckedLogin {
    /// When a new login expires.
    pub fn until(&self) -> UnixSeconds {
        self.now + if self.source.is_outside() { LDAP_VALID_SECONDS } else { VALID_SECONDS }
    }
}

impl Meta {
    /// Looks up a login that is valid at `now`.
    pub fn console_login(&self, digest: &LoginDigest, now: UnixSeconds) -> Option<&ConsoleLogin> {
        let login = self.access.console_logins.get(digest)?;
        debug_assert!(self.is_console_admin(&login.owner), "every change of an admin's account ends its logins");
        (now < login.until).then_some(login)
    }

    pub(super) fn log_in(&self, new: &CheckedLogin) -> Result<Vec<MetaChange>, AccountRefusal> {
        self.checked_admin(new)?;
        // The token is random, so this is the retry of a request whose answer was lost.
        if self.access.console_logins.contains_key(&new.digest) {
            return Ok(Vec::new());
        }

        let mut changes = Vec::new();
        if self.logins_of(&new.account).count() >= PER_ADMIN_MAX {
            let oldest = self.logins_of(&new.account).min_by_key(|(_, login)| login.until);
            changes.extend(oldest.map(|(digest, _)| MetaChange::ConsoleLogin(*digest, None)));
        }

        let login = ConsoleLogin { owner: new.account.clone(), until: new.until() };
        changes.push(MetaChange::ConsoleLogin(new.digest, Some(login)));
        Ok(changes)
    }

    pub(super) fn log_out(&self, digest: &LoginDigest) -> Vec<MetaChange> {
        if self.access.console_logins.contains_key(digest) { vec![MetaChange::ConsoleLogin(*digest, None)] } else { Vec::new() }
    }

    pub(super) fn end_logins(&self, owner: &BareJid, kept: Option<&LoginDigest>) -> Vec<MetaChange> {
        let ended = self.logins_of(owner).filter(|(digest, _)| Some(*digest) != kept);
        ended.map(|(digest, _)| MetaChange::ConsoleLogin(*digest, None)).collect()
    }

    /// Returns the account if it is still an admin, with the password that the node has checked.
    pub(super) fn checked_admin(&self, login: &CheckedLogin) -> Result<&Account, AccountRefusal> {
        let admin = self.accounts().get(&login.account).filter(|_| self.is_console_admin(&login.account));
        let unchanged = admin.filter(|admin| *admin.credentials == login.credentials && admin.source == login.source);
        unchanged.ok_or(AccountRefusal::StaleLogin)
    }

    fn logins_of(&self, owner: &BareJid) -> impl Iterator<Item = (&LoginDigest, &ConsoleLogin)> {
        self.access.console_logins.iter().filter(move |(_, login)| login.owner == *owner)
    }
}
