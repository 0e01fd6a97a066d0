//! A user invites a person (XEP-0401), and that person creates an account (XEP-0445).

use std::sync::Arc;

use conclave_accounts::AccountRefusal;
use conclave_accounts::features::invitation::{self, InvitationPlan};
use conclave_cluster::delivery::request::{RequestKind, Search};
use conclave_meta::{AccountInvitation, Actor, AuditOutcome, FullName, InvitationKind};
use conclave_xmpp::stream::Enrolment;
use conclave_xmpp::{BareJid, Condition, Element, StanzaError, Timestamp, ns};
use tokio::time::timeout;

use super::{REPLY_DELAY_MAX, Registrar};
use crate::accounts::AccountError;
use crate::accounts::invitations::{InvitationSettings, Redeemed};
use crate::accounts::links::qr_code;
use crate::edge::hub::Hub;
use crate::membership::AuditText;
use crate::sessions::session::handle::SessionHandle;
use crate::sessions::session::proxy_requests::ask_as;
use crate::tasks;

impl Registrar {
    /// Checks an invitation, or uses it. The error is `item-not-found` exactly if the token is not valid.
    pub async fn enrol(&self, enrolment: &Enrolment) -> Result<Option<Element>, StanzaError> {
        let Enrolment { token, account, full_name, wants_details } = enrolment;
        let Some((name, password)) = account else {
            let invitation = self.accounts.check_invitation(&token.0).await.map_err(refusal)?;
            return Ok(wants_details.then(|| self.details(&invitation, &token.0)));
        };

        let account = self.accounts.account(name).map_err(refusal)?;
        let invitation = self.accounts.invitation_for(&token.0, &account).map_err(refusal)?;
        if invitation.account.is_none() {
            self.check_not_in_directory(account.clone()).await?;
            self.check_not_affiliated(account.clone()).await?;
        }

        match invitation.kind {
            InvitationKind::Account => self.create_account(&token.0, name, &password.0, full_name.as_deref()).await?,
            InvitationKind::Reset => self.reset_password(&token.0, &account, &password.0).await.map_err(refusal)?,
        }
        Ok(wants_details.then(|| Element::new("details", ns::INVITATION).with("account", account.as_str())))
    }

    /// What the page behind the link shows. A request by HTTP would put the token into the logs of proxies.
    fn details(&self, invitation: &AccountInvitation, token: &str) -> Element {
        let links = self.accounts.links_of(invitation, token);
        let qr = links.url.as_deref().and_then(qr_code).map(|rows| rows.join(" "));
        let takes_name = invitation.kind == InvitationKind::Account;
        let full_name = invitation.full_name.as_ref().map_or("", FullName::as_str);

        Element::new("details", ns::INVITATION)
            .with("kind", if invitation.kind == InvitationKind::Reset { "reset" } else { "account" })
            .with_some("account", invitation.account.as_ref().map(|account| account.as_str()))
            .with_some("full-name", takes_name.then_some(full_name))
            .with("expire", &Timestamp(links.until * 1000).to_string())
            .with("uri", &links.uri)
            .with_some("qr", qr.as_deref())
    }

    async fn create_account(&self, token: &str, name: &str, password: &str, full_name: Option<&str>) -> Result<(), StanzaError> {
        let invalid = |cause: String| StanzaError::new(Condition::NotAcceptable).text(cause);
        let full_name = full_name.map(FullName::parse).transpose().map_err(invalid)?;

        let Redeemed { account, contact, .. } = self.accounts.redeem(token, name, password, full_name).await.map_err(refusal)?;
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

    /// An owner may have mistyped a name, or granted a membership in advance. An invitee must not pick that up.
    async fn check_not_affiliated(&self, account: BareJid) -> Result<(), StanzaError> {
        match self.hub.search_rooms(&Search::Of(account.clone())).await {
            Ok(rooms) if rooms.is_empty() => Ok(()),
            Ok(_) => Err(refusal(AccountError::Refused(AccountRefusal::Reserved(account)))),
            Err(_) => {
                Err(StanzaError::wait("the server cannot say now whether this name is free; try the invitation again later"))
            }
        }
    }

    pub(super) async fn run_command(&self, asker: &SessionHandle, asked: &Element) -> Result<Element, StanzaError> {
        let (account, id) = (asker.session.jid.to_bare(), self.hub.sessions.next_id().to_string());
        match invitation::plan(asked, account.domain(), self.accounts.may_invite(&account), &id)? {
            InvitationPlan::Reply(payload) => Ok(payload),
            InvitationPlan::Invite { name, subscribes, result } => {
                if let Some(name) = &name {
                    self.check_not_in_directory(self.accounts.account(name).map_err(refusal)?).await?;
                }

                let admin = self.hub.peers.meta.borrow().is_console_admin(&account).then(|| Actor::Admin(account.clone()));
                let arguments = name.as_ref().map(|name| format!("name={:?}", name.as_str())).unwrap_or_default();
                let sentence = name.as_ref().map_or("invite a person".to_owned(), |name| format!("invite {name:?}"));

                let terms = InvitationSettings {
                    inviter: Some((account, asker.generation)),
                    name,
                    subscribes,
                    ..InvitationSettings::default()
                };
                let new = self.accounts.invite(terms).await.map_err(refusal)?;
                if let Some(admin) = admin {
                    let text = AuditText { call: Some("invite_user"), sentence: &sentence, arguments: &arguments };
                    self.accounts.cluster.audit_afterwards(&admin, text).finish(AuditOutcome::Done { link: Some(new.id) });
                }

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
        AccountError::LockedOutPassword | AccountError::WeakPassword(_) => Condition::PolicyViolation,
        AccountError::Refused(MayNotInvite) => Condition::Forbidden,
        AccountError::Refused(TooManyInvitations(_)) => Condition::ResourceConstraint,
        _ => Condition::NotAcceptable,
    };
    StanzaError::new(condition).text(error.to_string())
}
