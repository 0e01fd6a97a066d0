//! Creates, checks, uses and withdraws the invitations with which people create their own accounts. Meta has the rules.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use conclave_cluster::meta::{AccountInvitation, ApiToken, InvitationId, InvitationUse, MetaRequest, PendingInvitation};
use conclave_xmpp::BareJid;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::sync::SemaphorePermit;
use tokio::time::timeout;
use tracing::info;

use super::accounts::{AccountError, AccountStore};
use crate::{seed, ticks};

/// The random bytes in a token. They cannot be guessed, and fit a small QR code.
const TOKEN_BYTES: usize = 18;

/// How long a request waits for those before it. This outlasts an election of meta's leader.
const TURN_MAX: Duration = Duration::from_secs(5);

/// What a URI escapes in a bare JID (RFC 5122 §2.2).
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'@').remove(b'.').remove(b'-').remove(b'_');

#[derive(Default)]
pub struct InvitationTerms {
    /// The inviter's account and its generation; `None` for an operator.
    pub inviter: Option<(BareJid, u64)>,
    /// The name of the new account; `None` if the invitee chooses it.
    pub name: Option<String>,
    /// Whether the inviter and the new account become contacts.
    pub subscribes: bool,
}

pub struct NewInvitation {
    pub id: InvitationId,
    pub token: String,
    /// The link that clients open (XEP-0401).
    pub uri: String,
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
        InvitationTerms { inviter, name, subscribes }: InvitationTerms,
    ) -> Result<NewInvitation, AccountError> {
        let account = name.map(|name| self.account(&name)).transpose()?;
        if let Some(account) = &account {
            self.wait_until_forgotten(account).await;
        }
        let _turn = self.turn().await?;
        let token = URL_SAFE_NO_PAD.encode(&seed::fresh()[..TOKEN_BYTES]);
        let invitation = AccountInvitation { created: now(), inviter, account, subscribes };
        let digest = ApiToken::digest_of(&token);
        self.ask(MetaRequest::AddInvitation(digest, invitation.clone())).await?;

        let id = InvitationId::of(&digest);
        let account = invitation.account.as_ref().map(|account| account.as_str());
        info!(name: "account_invited", inviter = inviter_of(&invitation), account, %id, "invitation created");
        Ok(NewInvitation { id, uri: uri(&invitation, &self.domain, &token), until: invitation.until(), token })
    }

    pub fn pending_invitations(&self) -> Vec<PendingInvitation> {
        self.meta().pending_invitations(now()).collect()
    }

    /// Takes no turn, so that clients cannot keep an operator waiting.
    pub async fn withdraw_invitation(&self, id: InvitationId) -> Result<(), AccountError> {
        // An older leader could not decode the request.
        self.meta().check_level_of_withdrawal().map_err(|refusal| AccountError::Unreachable(refusal.to_string()))?;
        self.ask(MetaRequest::WithdrawInvitation(id)).await?;
        info!(name: "account_uninvited", %id, "invitation withdrawn");
        Ok(())
    }

    /// Asks meta's leader, because this node may not know yet that the token was created or used.
    pub async fn check_invitation(&self, token: &str) -> Result<(), AccountError> {
        let _turn = self.turn().await?;
        self.ask(MetaRequest::UseInvitation(InvitationUse { digest: ApiToken::digest_of(token), now: now(), account: None }))
            .await
    }

    /// Returns the account if the invitee has chosen its name, and `None` if an admin has. Fails unless the token can create it.
    pub fn chosen_by_invitee(&self, token: &str, name: &str) -> Result<Option<BareJid>, AccountError> {
        let account = self.account(name)?;
        let meta = self.meta();
        let invitation = meta.invitation_for(&ApiToken::digest_of(token), &account, now()).map_err(AccountError::Refused)?;
        Ok(invitation.account.is_none().then_some(account))
    }

    /// Uses a token that has passed `check_invitation`, and creates the account.
    pub async fn redeem(&self, token: &str, name: &str, password: &str) -> Result<Redeemed, AccountError> {
        let (account, digest, now) = (self.account(name)?, ApiToken::digest_of(token), now());
        let turn = self.turn().await?;
        // The leader checks this again. A refusal here saves the derivation of the keys.
        let invitation = self.meta().invitation_for(&digest, &account, now).map_err(AccountError::Refused)?.clone();
        let new = Some((account.clone(), self.derive(password).await?));
        self.ask(MetaRequest::UseInvitation(InvitationUse { digest, now, account: new })).await?;
        info!(name: "account_added", %account, inviter = inviter_of(&invitation), "account added by invitation");
        drop(turn);

        self.cluster.wait_for_peers().await;
        Ok(Redeemed { account, contact: invitation.inviter.filter(|_| invitation.subscribes) })
    }

    async fn turn(&self) -> Result<SemaphorePermit<'_>, AccountError> {
        self.check_level()?;
        let turn = timeout(TURN_MAX, self.invitation_turn.acquire()).await.ok().and_then(Result::ok);
        turn.ok_or_else(|| AccountError::Unreachable("timed out behind other requests about invitations; retry".to_owned()))
    }
}

fn uri(invitation: &AccountInvitation, domain: &BareJid, token: &str) -> String {
    let (target, query) = match (&invitation.account, &invitation.inviter) {
        (None, Some((inviter, _))) if invitation.subscribes => (inviter, format!("roster;preauth={token};ibr=y")),
        (account, _) => (account.as_ref().unwrap_or(domain), format!("register;preauth={token}")),
    };
    format!("xmpp:{}?{query}", utf8_percent_encode(target.as_str(), ESCAPED))
}

fn inviter_of(invitation: &AccountInvitation) -> Option<&str> {
    invitation.inviter.as_ref().map(|(inviter, _)| inviter.as_str())
}

/// The time in seconds since 1970.
pub(super) fn now() -> u64 {
    ticks::wall_clock().0 / 1000
}
