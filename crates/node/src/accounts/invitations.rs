//! Creates, checks, uses and withdraws the invitations with which people create their own accounts. Meta has the rules.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use conclave_meta::{
    AccountInvitation, Actor, ApiToken, FullName, InvitationId, InvitationKind, InvitationUse, Issuer, MetaRequest,
    PendingInvitation, TeamId,
};
use conclave_xmpp::BareJid;
use tokio::sync::SemaphorePermit;
use tokio::time::timeout;
use tracing::info;

use super::links;
use super::{AccountError, AccountStore};
use crate::{seed, ticks};

/// The random bytes in a token. They cannot be guessed, and fit a small QR code.
const TOKEN_BYTES: usize = 18;

/// How long a request waits for those before it. This outlasts an election of meta's leader.
const TURN_MAX: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct InvitationSettings {
    /// The inviter's account and its generation; `None` for an operator.
    pub inviter: Option<(BareJid, u64)>,
    /// The name of the new account; `None` if the invitee chooses it.
    pub name: Option<String>,
    /// Whether the inviter and the new account become contacts.
    pub subscribes: bool,
    /// The caller of the HTTP API.
    pub issuer: Option<Issuer>,
    /// The ids of the groups that the new account joins.
    pub teams: Vec<TeamId>,
    /// The full name of the new account; `None` if the invitee may give one.
    pub full_name: Option<FullName>,
}

pub struct NewInvitation {
    pub id: InvitationId,
    pub token: String,
    /// The link that clients open (XEP-0401).
    pub uri: String,
    /// The link that browsers open; `None` without `web_url`.
    pub url: Option<String>,
    /// When the invitation expires, in seconds since 1970.
    pub until: u64,
}

/// An account that an invitation has created.
#[derive(Debug)]
pub struct Redeemed {
    pub account: BareJid,
    /// The inviter and its generation, if the two are to become contacts.
    pub contact: Option<(BareJid, u64)>,
}

impl AccountStore {
    pub fn may_invite(&self, inviter: &BareJid) -> bool {
        self.meta().may_invite(inviter)
    }

    pub async fn invite(
        &self,
        InvitationSettings { inviter, name, subscribes, issuer, teams, full_name }: InvitationSettings,
    ) -> Result<NewInvitation, AccountError> {
        let account = name.map(|name| self.account(&name)).transpose()?;
        if let Some(account) = &account {
            self.wait_until_forgotten(account).await;
        }

        // A token's plain invitation outlives it, so that a program can rotate its tokens.
        let issuer = issuer.filter(|issuer| matches!(issuer, Issuer::Admin(_)) || !teams.is_empty());
        let kind = InvitationKind::Account;
        self.add_invitation(AccountInvitation {
            created: ticks::unix_seconds(),
            inviter,
            account,
            subscribes,
            kind,
            issuer,
            teams,
            full_name,
        })
        .await
    }

    /// Creates the link that sets a new password, in place of the account's last one. The old password works until its use.
    pub async fn offer_reset(&self, name: &str, actor: &Actor) -> Result<NewInvitation, AccountError> {
        self.add_invitation(new_reset(self.account(name)?, actor)).await
    }

    async fn add_invitation(&self, invitation: AccountInvitation) -> Result<NewInvitation, AccountError> {
        let _turn = self.turn().await?;
        let token = new_token();
        let digest = ApiToken::digest_of(&token);
        self.ask(MetaRequest::AddInvitation(digest, invitation.clone())).await?;

        let id = InvitationId::of(&digest);
        let account = invitation.account.as_ref().map(|account| account.as_str());
        let issuer = invitation.issuer.as_ref().map(Issuer::to_string);
        match invitation.kind {
            InvitationKind::Account => {
                info!(name: "account_invited", inviter = inviter_of(&invitation), issuer, account, %id, "invitation created");
            }
            InvitationKind::Reset => info!(name: "reset_created", issuer, account, %id, "link for a new password created"),
        }
        Ok(self.links_of(&invitation, &token))
    }

    /// The links of the invitation that has this token.
    pub fn links_of(&self, invitation: &AccountInvitation, token: &str) -> NewInvitation {
        NewInvitation {
            id: InvitationId::of(&ApiToken::digest_of(token)),
            token: token.to_owned(),
            uri: links::uri(invitation, &self.domain, token),
            url: links::landing_url(&self.meta(), token),
            until: invitation.until().0,
        }
    }

    pub fn pending_invitations(&self) -> Vec<PendingInvitation> {
        self.meta().pending_invitations(ticks::unix_seconds()).collect()
    }

    /// Takes no turn, so that clients cannot keep an operator waiting.
    pub async fn withdraw_invitation(&self, id: InvitationId) -> Result<(), AccountError> {
        self.ask(MetaRequest::WithdrawInvitation(id)).await?;
        info!(name: "account_uninvited", %id, "invitation withdrawn");
        Ok(())
    }

    /// Asks meta's leader, because this node may not know yet that the token was created or used.
    pub async fn check_invitation(&self, token: &str) -> Result<AccountInvitation, AccountError> {
        let _turn = self.turn().await?;
        let (digest, now) = (ApiToken::digest_of(token), ticks::unix_seconds());
        self.ask(MetaRequest::UseInvitation(InvitationUse { digest, now, account: None, full_name: None })).await?;
        self.meta().open_invitation(&digest, now).cloned().map_err(AccountError::Refused)
    }

    /// Fails unless the token can create or reset the account, by this node's replica.
    pub fn invitation_for(&self, token: &str, account: &BareJid) -> Result<AccountInvitation, AccountError> {
        self.meta()
            .invitation_for(&ApiToken::digest_of(token), account, ticks::unix_seconds())
            .cloned()
            .map_err(AccountError::Refused)
    }

    /// Uses a token that has passed `check_invitation`, and creates the account or sets its password.
    pub async fn redeem(
        &self,
        token: &str,
        name: &str,
        password: &str,
        full_name: Option<FullName>,
    ) -> Result<Redeemed, AccountError> {
        let (account, digest, now) = (self.account(name)?, ApiToken::digest_of(token), ticks::unix_seconds());
        let turn = self.turn().await?;
        // The leader checks this again. A refusal here saves the derivation of the keys.
        let invitation = self.meta().invitation_for(&digest, &account, now).map_err(AccountError::Refused)?.clone();
        self.check_not_locked_out(&account, password).await?;

        let new = Some((account.clone(), self.derive_chosen(&account, password).await?));
        self.ask(MetaRequest::UseInvitation(InvitationUse { digest, now, account: new, full_name })).await?;
        match invitation.kind {
            InvitationKind::Account => {
                info!(name: "account_added", %account, inviter = inviter_of(&invitation), "account added by invitation");
                self.warn_of_skipped_teams(&account, &invitation.teams);
            }
            InvitationKind::Reset => info!(name: "password_changed", %account, "password reset by a link"),
        }
        drop(turn);

        self.cluster.wait_for_peers().await;
        Ok(Redeemed { account, contact: invitation.inviter.filter(|_| invitation.subscribes) })
    }

    async fn turn(&self) -> Result<SemaphorePermit<'_>, AccountError> {
        let turn = timeout(TURN_MAX, self.invitation_turn.acquire()).await.ok().and_then(Result::ok);
        turn.ok_or_else(|| AccountError::Unreachable("timed out behind other requests about invitations; retry".to_owned()))
    }
}

pub(super) fn new_token() -> String {
    URL_SAFE_NO_PAD.encode(&seed::fresh()[..TOKEN_BYTES])
}

pub(super) fn new_reset(account: BareJid, actor: &Actor) -> AccountInvitation {
    AccountInvitation {
        created: ticks::unix_seconds(),
        account: Some(account),
        kind: InvitationKind::Reset,
        issuer: Issuer::of(actor),
        ..AccountInvitation::default()
    }
}

fn inviter_of(invitation: &AccountInvitation) -> Option<&str> {
    invitation.inviter.as_ref().map(|(inviter, _)| inviter.as_str())
}
