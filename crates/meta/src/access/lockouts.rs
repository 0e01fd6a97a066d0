//! A lockout takes an account from all its devices. It is one entry, so a thief has no time between the steps.

use conclave_accounts::{Account, AccountChange, AccountRefusal, Source};
use conclave_xmpp::{BareJid, Credentials};

use crate::decide::Decided;
use crate::{AccountInvitation, InvitationDigest, Issuer, Meta, MetaChange, MetaDone};

/// The request to lock out all devices of an account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lockout {
    /// The account.
    pub account: BareJid,
    /// The account's generation.
    pub generation: u64,
    /// The account's count of resets before the lockout.
    pub resets: u64,
    /// Keys that no password matches.
    pub credentials: Credentials,
    /// The digest of the token of `reset`.
    pub digest: InvitationDigest,
    /// The account's new reset, unless it ends up suspended. Only the admin socket names no issuer.
    pub reset: AccountInvitation,
    /// Whether the suspension of an account with a stored password ends.
    pub reinstates: bool,
}

/// An account whose outside source no longer knows the person. It needs no suspension, because the source refuses its logins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leaver {
    /// The account.
    pub account: BareJid,
    /// The source that was searched, with the account's subject.
    pub source: Source,
    /// The account's generation.
    pub generation: u64,
    /// The account's login version before the search.
    pub login_version: u64,
    /// Keys that no password matches.
    pub credentials: Credentials,
}

impl Meta {
    pub(crate) fn lock_out(&self, lockout: &Lockout) -> Decided {
        let jid = &lockout.account;
        let found = self.accounts().get(jid).filter(|found| found.generation == lockout.generation);
        let found = found.ok_or_else(|| self.accounts().absence(jid))?;

        // The salt is random, so this is the retry of a request whose answer was lost.
        if *found.credentials == lockout.credentials {
            return Ok((Vec::new(), MetaDone::Done));
        }
        // A late duplicate would revive a spent link.
        if found.resets != lockout.resets {
            return Err(AccountRefusal::ResetSinceLogin.into());
        }
        if lockout.reset.issuer.as_ref().is_some_and(|issuer| self.is_revoked(&issuer.actor())) {
            return Err(AccountRefusal::MayNotInvite.into());
        }

        // The device can still log in at an outside source.
        let is_suspended = found.source.is_outside() || (found.is_suspended && !lockout.reinstates);
        let mut changes = self.take_from_devices(jid, Account { is_suspended, ..found.clone() }, &lockout.credentials);
        // No quota applies: an account has at most one reset.
        if !is_suspended {
            changes.push(MetaChange::Invitation(lockout.digest, Some(lockout.reset.clone())));
        }
        Ok((changes, MetaDone::Done))
    }

    /// Changes nothing if the account has changed since the search. That also covers a repeated request.
    pub(crate) fn log_out_leaver(&self, leaver: &Leaver) -> Decided {
        let is_as_searched = |found: &&Account| {
            found.generation == leaver.generation && found.login_version == leaver.login_version && found.source == leaver.source
        };
        let Some(found) = self.accounts().get(&leaver.account).filter(is_as_searched) else {
            return Ok((Vec::new(), MetaDone::Done));
        };

        let marked = Account { has_left_source: true, ..found.clone() };
        Ok((self.take_from_devices(&leaver.account, marked, &leaver.credentials), MetaDone::Done))
    }

    /// Puts the account with new keys and one more reset, and ends its links.
    fn take_from_devices(&self, jid: &BareJid, account: Account, credentials: &Credentials) -> Vec<MetaChange> {
        let taken = Account {
            credentials: credentials.clone().into(),
            resets: account.resets + 1,
            // Otherwise the next import would bring the old password back. A leaver has none here.
            is_imported: account.is_imported && account.has_left_source,
            ..account
        };

        let mut changes = vec![MetaChange::Account(AccountChange::Put(jid.clone(), taken))];
        changes.extend(self.end_invitations_for(jid));
        changes.extend(self.end_invitations_by(jid));
        changes.extend(self.end_links_of(&Issuer::Admin(jid.clone())));
        changes
    }

    /// A thief could have made them, to return under another name.
    fn end_invitations_by(&self, account: &BareJid) -> impl Iterator<Item = MetaChange> {
        self.access.invitations.iter().filter_map(move |(digest, invitation)| {
            let (inviter, _) = invitation.inviter.as_ref()?;
            (inviter == account).then_some(MetaChange::Invitation(*digest, None))
        })
    }
}
