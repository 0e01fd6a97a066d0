//! A user invites a person (XEP-0401), and that person creates an account (XEP-0445).

use std::sync::Arc;

use conclave_accounts::AccountRefusal;
use conclave_accounts::features::invitation::{self, InvitationPlan};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::stream::Enrolment;
use conclave_xmpp::{BareJid, Condition, Element, StanzaError, Timestamp};
use tokio::time::timeout;

use super::{REPLY_DELAY_MAX, Registrar};
use crate::membership::account_invitations::{InvitationTerms, Redeemed};
use crate::membership::accounts::AccountError;
use crate::sessions::hub::Hub;
use crate::sessions::session::handle::SessionHandle;
use crate::sessions::session::proxy_requests::ask_as;
use crate::tasks;

impl Registrar {
    /// Checks an invitation, or uses it. The error is `item-not-found` exactly if the token is not valid.
    pub async fn enrol(&self, Enrolment { token, account }: &Enrolment) -> Result<(), StanzaError> {
        let Some((name, password)) = account else { return self.accounts.check_invitation(&token.0).await.map_err(refusal) };
        if let Some(chosen) = self.accounts.chosen_by_invitee(&token.0, name).map_err(refusal)? {
            self.check_not_in_directory(chosen).await?;
        }

        let Redeemed { account, contact, .. } = self.accounts.redeem(&token.0, name, &password.0).await.map_err(refusal)?;
        if let Some(inviter) = contact {
            _ = timeout(REPLY_DELAY_MAX, tasks::spawn(introduce(self.hub.clone(), account, inviter))).await;
        }
        Ok(())
    }

    /// A person of the directory has no account before the first login, but may already have affiliations.
    async fn check_not_in_directory(&self, account: BareJid) -> Result<(), StanzaError> {
        match self.outside.is_in_directory(&account).await {
            Ok(false) => Ok(()),
            Ok(true) => Err(refusal(AccountError::Refused(AccountRefusal::Reserved(account)))),
            // The log has the cause. It names servers that a stranger need not know.
            Err(_) => {
                Err(StanzaError::wait("the directory cannot say now whether this name is free; try the invitation again later"))
            }
        }
    }

    pub(super) async fn run_command(&self, asker: &SessionHandle, asked: &Element) -> Result<Element, StanzaError> {
        let (account, id) = (asker.session.jid.to_bare(), self.hub.sessions.next_id().to_string());
        match invitation::plan(asked, account.domain(), self.accounts.may_invite(&account), &id)? {
            InvitationPlan::Reply(payload) => Ok(payload),
            InvitationPlan::Invite { name, subscribes, result } => {
                let terms = InvitationTerms {
                    inviter: Some((account, asker.generation)),
                    name,
                    subscribes,
                    ..InvitationTerms::default()
                };
                let new = self.accounts.invite(terms).await.map_err(refusal)?;
                Ok(result.with_child(invitation::result_form(&new.uri, new.url.as_deref(), Timestamp(new.until * 1000))))
            }
        }
    }
}

/// Tries once to make the two accounts contacts. If that fails, the users can still add each other.
async fn introduce(hub: Arc<Hub>, newcomer: BareJid, (inviter, generation): (BareJid, u64)) {
    for (sender, presence) in invitation::introductions(&newcomer, &inviter) {
        if hub.generation_of(&inviter) == generation {
            _ = ask_as(&hub, sender, hub.shard_of(sender), RequestKind::AccountStanza(presence)).await;
        }
    }
}

fn refusal(error: AccountError) -> StanzaError {
    use AccountRefusal::{BadInvitation, BeingDeleted, Exists, MayNotInvite, Reserved, TooManyInvitations};
    let condition = match &error {
        AccountError::Unreachable(_) => return StanzaError::wait("the other nodes cannot be reached; the outcome is not known"),
        AccountError::Refused(Exists(name) | BeingDeleted(name) | Reserved(name)) => {
            return StanzaError::new(Condition::Conflict).text(format!("{name} is taken; choose another name"));
        }
        AccountError::Refused(BadInvitation) => Condition::ItemNotFound,
        AccountError::Refused(MayNotInvite) => Condition::Forbidden,
        AccountError::Refused(TooManyInvitations(_)) => Condition::ResourceConstraint,
        _ => Condition::NotAcceptable,
    };
    StanzaError::new(condition).text(error.to_string())
}
