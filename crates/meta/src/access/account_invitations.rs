//! Invitations to create an account (XEP-0401, XEP-0445). Meta stores only the digests of their tokens. One entry removes an
//! invitation and creates its account, so no token creates two.

use std::fmt;

use conclave_accounts::{Account, AccountRefusal, AccountRequest, FullName};
use conclave_xmpp::{BareJid, Credentials};

use crate::decide::Decided;
use crate::planted::{self, Bug};
use crate::{Issuer, Meta, MetaChange, MetaDone, TeamId, UnixSeconds};

/// The lifetime of an invitation: a week, so that a forgotten link does not stay open.
const VALID_SECONDS: u64 = 7 * 24 * 3600;

/// The lifetime of a reset: only a day, because it opens an account with its messages.
const RESET_VALID_SECONDS: u64 = 24 * 3600;

/// A client that has shown its token in time may still register after the expiry (XEP-0445). No stream stays open longer than this
/// without a login.
const GRACE_SECONDS: u64 = 3600;

/// The maximum number of open invitations. Every node keeps them in memory, and a new one scans them.
const OPEN_MAX: u32 = 5_000;

/// Users get no invitation while this many are open, so that the rest is left to admins.
const OPEN_FOR_USERS_MAX: u32 = 4_000;

/// The maximum number of open invitations of one user: enough for a family.
const PER_USER_MAX: u32 = 10;

/// The maximum number of ended invitations that a new one removes. This keeps its entry short.
const REMOVED_MAX: usize = 100;

/// The SHA-256 digest of an invitation's token.
pub type InvitationDigest = [u8; 32];

/// Names an invitation to operators. It is the start of the digest, and so reveals no token.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct InvitationId(pub(crate) u64);

/// What the use of an invitation does.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum InvitationKind {
    /// It creates an account.
    #[default]
    Account,
    /// It sets the password of an existing account.
    Reset,
}

/// An invitation as meta stores it, without its token.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccountInvitation {
    /// When it was created.
    pub created: UnixSeconds,
    /// The inviter's account and its generation; `None` for an operator.
    pub inviter: Option<(BareJid, u64)>,
    /// The only account that it creates or resets; `None` if the invitee chooses the name.
    pub account: Option<BareJid>,
    /// Whether the inviter and the new account become contacts.
    pub subscribes: bool,
    /// What its use does. Since feature level 19, like the next fields.
    pub kind: InvitationKind,
    /// The admin or the token with whose access it ends.
    pub issuer: Option<Issuer>,
    /// The ids of the groups that the new account joins.
    pub teams: Vec<TeamId>,
    /// The full name of the new account; `None` if the invitee may give one. Since feature level 20.
    pub full_name: Option<FullName>,
}

/// A client's request with the token of an invitation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InvitationUse {
    /// The digest of the token.
    pub digest: InvitationDigest,
    /// The asking node's time.
    pub now: UnixSeconds,
    /// The account to create; `None` only checks the token.
    pub account: Option<(BareJid, Credentials)>,
    /// The full name that the invitee gave. A reset ignores it, and so does an invitation that has one.
    pub full_name: Option<FullName>,
}

/// An invitation that may yet create an account.
pub struct PendingInvitation {
    /// Its name for a withdrawal.
    pub id: InvitationId,
    /// What meta stores of it.
    pub invitation: AccountInvitation,
    /// Whether a client can present its token now.
    pub is_open: bool,
}

impl InvitationId {
    /// The id of the invitation with this digest.
    pub fn of(digest: &InvitationDigest) -> InvitationId {
        InvitationId(u64::from_be_bytes(std::array::from_fn(|index| digest[index])))
    }

    /// Reads what `Display` writes.
    pub fn parse(text: &str) -> Option<InvitationId> {
        u64::from_str_radix(text, 16).ok().map(InvitationId)
    }
}

impl fmt::Display for InvitationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl AccountInvitation {
    /// When it expires.
    pub fn until(&self) -> UnixSeconds {
        let lifetime = match self.kind {
            InvitationKind::Account => VALID_SECONDS,
            InvitationKind::Reset => RESET_VALID_SECONDS,
        };
        self.created + lifetime
    }
}

impl Meta {
    /// Whether the settings `admins` and `who_invites` let this account create invitations.
    pub fn may_invite(&self, account: &BareJid) -> bool {
        let users_invite = self.service.get("who_invites").is_some_and(|who| who == "users");
        users_invite || self.is_admin(account)
    }

    /// Returns the invitation if it can create or reset `account` now.
    pub fn invitation_for(
        &self,
        digest: &InvitationDigest,
        account: &BareJid,
        now: UnixSeconds,
    ) -> Result<&AccountInvitation, AccountRefusal> {
        let invitation = self.open_invitation(digest, now - GRACE_SECONDS)?;
        let is_held = || self.all_open(now).any(|other| other.account.as_ref() == Some(account));
        match &invitation.account {
            Some(fixed) if fixed != account => Err(AccountRefusal::InvitedAs(fixed.clone())),
            None if self.is_admin(account) || self.gets_reports(account) || account.has_drill_name() || is_held() => {
                Err(AccountRefusal::Reserved(account.clone()))
            }
            // The invitee must learn neither of the trash nor of deletions.
            None if self.used_name(account).is_some() => Err(AccountRefusal::Exists(account.clone())),
            _ if self.accounts().trashed(account).is_some() => Err(AccountRefusal::Exists(account.clone())),
            _ => self.check_target(account, invitation).map(|()| invitation),
        }
    }

    /// Includes the invitations of a suspended inviter, which work again after the suspension, and those within `GRACE_SECONDS`.
    pub fn pending_invitations(&self, now: UnixSeconds) -> impl Iterator<Item = PendingInvitation> {
        let pending = self.access.invitations.iter().filter(move |(_, invitation)| {
            let has_lost_inviter = invitation.inviter.is_some() && self.inviter_of(invitation).is_none();
            !has_lost_inviter && now - GRACE_SECONDS < invitation.until()
        });
        pending.map(move |(digest, invitation)| PendingInvitation {
            id: InvitationId::of(digest),
            invitation: invitation.clone(),
            is_open: self.is_open(invitation, now),
        })
    }

    pub(crate) fn withdraw_invitation(&self, id: InvitationId) -> Decided {
        let digest =
            self.access.invitations.keys().find(|digest| InvitationId::of(digest) == id).ok_or(AccountRefusal::BadInvitation)?;
        Ok((vec![MetaChange::Invitation(*digest, None)], MetaDone::Done))
    }

    pub(crate) fn add_invitation(&self, digest: &InvitationDigest, new: &AccountInvitation) -> Decided {
        // The token is random, so this is the retry of a request whose answer was lost.
        if self.access.invitations.contains_key(digest) {
            return Ok((Vec::new(), MetaDone::Done));
        }
        if !self.is_authorized(new) || new.issuer.as_ref().is_some_and(|issuer| self.is_revoked(&issuer.actor())) {
            return Err(AccountRefusal::MayNotInvite.into());
        }
        new.account.iter().try_for_each(|account| self.check_target(account, new))?;
        self.check_quotas(new)?;
        let ended = self.access.invitations.iter().filter(|(_, old)| !self.is_open(old, new.created - GRACE_SECONDS));
        let replaced = new.account.iter().flat_map(|account| self.end_invitations_for(account));
        let removed = ended.take(REMOVED_MAX).map(|(digest, _)| MetaChange::Invitation(*digest, None)).chain(replaced);
        Ok((removed.chain([MetaChange::Invitation(*digest, Some(new.clone()))]).collect(), MetaDone::Done))
    }

    pub(crate) fn use_invitation(&self, InvitationUse { digest, now, account, full_name }: &InvitationUse) -> Decided {
        let Some((jid, credentials)) = account else {
            self.open_invitation(digest, *now)?;
            return Ok((Vec::new(), MetaDone::Done));
        };
        // The salt is random, so this is the retry of the request that set these credentials.
        if self.accounts().get(jid).is_some_and(|account| *account.credentials == *credentials) {
            return Ok((Vec::new(), MetaDone::Account(jid.clone())));
        }
        let invitation = self.invitation_for(digest, jid, *now)?;
        if invitation.kind == InvitationKind::Reset {
            return self.use_reset(jid, credentials);
        }

        let (mut changes, done) = self.decide_account(&AccountRequest::Add(jid.clone(), credentials.clone()))?;
        let full_name = invitation.full_name.as_ref().or(full_name.as_ref());
        changes.extend(self.name_change(&self.teams, jid, full_name).map(MetaChange::Team));
        changes.extend(self.teams.add_new_account(jid, &invitation.teams));
        // An invitation for this name has already ended with the creation of the account.
        if invitation.account.is_none() && !planted::is(Bug::InvitationStays) {
            changes.push(MetaChange::Invitation(*digest, None));
        }
        Ok((changes, done))
    }

    /// Removes the invitations for this name. Otherwise their holder could create the account again after its deletion.
    pub(crate) fn end_invitations_for(&self, account: &BareJid) -> impl Iterator<Item = MetaChange> {
        let named = self.access.invitations.iter().filter(move |(_, invitation)| invitation.account.as_ref() == Some(account));
        named.map(|(digest, _)| MetaChange::Invitation(*digest, None))
    }

    fn check_target(&self, account: &BareJid, invitation: &AccountInvitation) -> Result<(), AccountRefusal> {
        match invitation.kind {
            InvitationKind::Account => self.check_free(account),
            InvitationKind::Reset if invitation.account.is_none() => Err(AccountRefusal::BadInvitation),
            InvitationKind::Reset => self.check_resettable(account, invitation),
        }
    }

    fn check_quotas(&self, new: &AccountInvitation) -> Result<(), AccountRefusal> {
        // A token that fills the quota must not keep an admin from the console. An account has at most one reset.
        if new.account.as_ref().is_some_and(|account| self.is_console_admin(account)) {
            return Ok(());
        }

        let below =
            |count: usize, max: u32| if count < max as usize { Ok(()) } else { Err(AccountRefusal::TooManyInvitations(max)) };
        let open: Vec<_> = self.all_open(new.created).collect();
        if new.inviter.as_ref().is_none_or(|(inviter, _)| self.is_admin(inviter)) {
            return below(open.len(), OPEN_MAX);
        }
        below(open.iter().filter(|old| old.inviter == new.inviter).count(), PER_USER_MAX)?;
        below(open.len(), OPEN_FOR_USERS_MAX)
    }

    /// Returns the invitation if a client can present its token now.
    pub fn open_invitation(&self, digest: &InvitationDigest, now: UnixSeconds) -> Result<&AccountInvitation, AccountRefusal> {
        self.access.invitations.get(digest).filter(|found| self.is_open(found, now)).ok_or(AccountRefusal::BadInvitation)
    }

    fn all_open(&self, now: UnixSeconds) -> impl Iterator<Item = &AccountInvitation> {
        self.access.invitations.values().filter(move |invitation| self.is_open(invitation, now))
    }

    fn is_open(&self, invitation: &AccountInvitation, now: UnixSeconds) -> bool {
        now < invitation.until() && self.is_authorized(invitation)
    }

    /// Whether the inviter exists and could create this invitation now. Only admins may choose the invitee's name: it could be
    /// listed in `admins`.
    fn is_authorized(&self, invitation: &AccountInvitation) -> bool {
        let Some((inviter, _)) = &invitation.inviter else { return true };
        let is_active = self.inviter_of(invitation).is_some_and(|account| !account.is_suspended);
        is_active && if invitation.account.is_some() { self.is_admin(inviter) } else { self.may_invite(inviter) }
    }

    /// The inviter's account, and not a later one of the same name.
    fn inviter_of(&self, invitation: &AccountInvitation) -> Option<&Account> {
        let (inviter, generation) = invitation.inviter.as_ref()?;
        self.accounts().get(inviter).filter(|account| account.generation == *generation)
    }
}
