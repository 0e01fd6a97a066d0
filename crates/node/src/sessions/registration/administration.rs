//! A console admin suspends accounts, closes sessions or sends an announcement from a client (XEP-0133).

use conclave_accounts::AccountRefusal;
use conclave_accounts::features::administration::{self, AdminAction, AdminCommand, AdminPlan, note};
use conclave_accounts::features::announcement::Announcement;
use conclave_accounts::features::push::PushRequest;
use conclave_meta::{Actor, AuditOutcome};
use conclave_xmpp::{BareJid, Condition, Element, ErrorKind, FullJid, Jid, StanzaError, ns};
use futures_util::future::join_all;
use tracing::info;

use super::{Registrar, refusal};
use crate::accounts::AccountError;
use crate::edge::hub::announcements::{AnnounceError, Announced};
use crate::membership::AuditText;
use crate::sessions::session::handle::SessionHandle;

impl Registrar {
    /// Lists, describes or runs the ad-hoc commands of the domain.
    pub(super) async fn answer_command(&self, asker: &SessionHandle, asked: &Element) -> Result<Element, StanzaError> {
        let sender = &asker.session.jid;
        let is_admin = self.hub.peers.meta.borrow().is_admin_session(&sender.to_bare(), asker.resets());

        let Some(command) = AdminCommand::of(asked) else {
            let payload = self.run_command(asker, asked).await?;
            let lists_more = is_admin && asked.namespace() == ns::DISCO_ITEMS;
            return Ok(if lists_more { payload.with_children(administration::items(sender.domain())) } else { payload });
        };

        match command.plan(asked, is_admin, &self.hub.sessions.next_id().to_string())? {
            AdminPlan::Reply(payload) => Ok(payload),
            AdminPlan::Act(action, result) => Ok(result.with_child(self.act(sender, action).await?)),
        }
    }

    /// Returns the note for the admin.
    async fn act(&self, admin: &FullJid, action: AdminAction) -> Result<Element, StanzaError> {
        let actor = Actor::Admin(admin.to_bare());
        let text = AuditText { call: Some(name_of(&action)), sentence: &sentence_of(&action), arguments: &arguments_of(&action) };
        let audited = self.accounts.cluster.audit(&actor, text).await;

        let result = match action {
            AdminAction::Suspend(jids) => self.set_suspended(&admin.to_bare(), &jids, true).await,
            AdminAction::Unsuspend(jids) => self.set_suspended(&admin.to_bare(), &jids, false).await,
            AdminAction::EndSessions(jids) => self.close_sessions(admin, &jids).await,
            AdminAction::Announce(announcement) => self.announce(&admin.to_bare(), &announcement).await,
        };

        audited.finish(match &result {
            Ok(_) => AuditOutcome::Done { link: None },
            Err(error) if error.kind == ErrorKind::Wait => AuditOutcome::Unknown,
            Err(_) => AuditOutcome::Refused,
        });
        result
    }

    async fn set_suspended(&self, admin: &BareJid, jids: &[Jid], is_suspended: bool) -> Result<Element, StanzaError> {
        let accounts = self.accounts_of(jids)?;
        if let Some(other) = accounts.iter().find(|jid| self.accounts.get(jid).is_some_and(|account| account.is_admin)) {
            return Err(refusal(AccountError::Refused(AccountRefusal::ConsoleAdmin(other.clone()))));
        }

        let actor = Actor::Admin(admin.clone());
        let verb = if is_suspended { "suspended" } else { "unsuspended" };
        for account in &accounts {
            if let Err(error) = self.accounts.set_suspended(account.as_str(), is_suspended, &actor).await {
                let text = format!("stopped at {account}, and {verb} only the accounts before it: {error}");
                return Err(refusal(error).text(text));
            }
            info!(%admin, %account, "ad-hoc command: account {verb}");

            if is_suspended {
                self.hub.tell_push(account, PushRequest::Revoke(account.clone(), None)).await;
            }
        }
        Ok(note("info", &format!("Accounts {verb}: {}", accounts.len())))
    }

    async fn close_sessions(&self, admin: &FullJid, jids: &[Jid]) -> Result<Element, StanzaError> {
        self.accounts_of(jids)?;
        if jids.iter().any(|jid| *admin == *jid || admin.to_bare() == *jid) {
            return Err(StanzaError::new(Condition::NotAllowed).text("the command cannot close the session that runs it"));
        }

        let mut closings = Vec::new();
        for jid in jids {
            info!(admin = %admin.to_bare(), %jid, "ad-hoc command: closing sessions");
            closings.push(self.hub.close_sessions(jid));
        }

        let closed: Result<u64, String> = join_all(closings).await.into_iter().sum();
        Ok(note("info", &format!("Sessions closed: {}", closed.map_err(StanzaError::wait)?)))
    }

    async fn announce(&self, admin: &BareJid, announcement: &Announcement) -> Result<Element, StanzaError> {
        let id = announcement.id();
        info!(%admin, id, "ad-hoc command: sending an announcement");

        match self.hub.announce(announcement).await {
            Ok(Announced { recipients, taken }) if taken == recipients => Ok(note("info", &format!("Accounts reached: {taken}"))),
            Ok(Announced { recipients, taken }) => {
                let retry = format!("For the rest, run `conclave announce` with the same text and the id {id}");
                Ok(note("warn", &format!("Accounts reached: {taken} of {recipients}. {retry}")))
            }
            Err(error @ (AnnounceError::Busy | AnnounceError::Drained | AnnounceError::OnlineUnknown)) => {
                Err(StanzaError::wait(error.to_string()))
            }
            Err(error) => Err(StanzaError::new(Condition::NotAcceptable).text(error.to_string())),
        }
    }

    /// Looks all accounts up before any is changed, so that a typo leaves nothing half done.
    fn accounts_of(&self, jids: &[Jid]) -> Result<Vec<BareJid>, StanzaError> {
        let find = |jid: &Jid| {
            if jid.local().is_none() {
                let text = format!("{jid} is not the address of an account; write name@domain");
                return Err(StanzaError::new(Condition::ItemNotFound).text(text));
            }

            let absent = || StanzaError::new(Condition::ItemNotFound).text(format!("there is no account {}", jid.to_bare()));
            Some(jid.to_bare()).filter(|account| self.accounts.exists(account)).ok_or_else(absent)
        };
        jids.iter().map(find).collect()
    }
}

/// The name of the same action in the HTTP API, so that one search of the audit trail finds both.
fn name_of(action: &AdminAction) -> &'static str {
    match action {
        AdminAction::Suspend(_) => "suspend_account",
        AdminAction::Unsuspend(_) => "unsuspend_account",
        AdminAction::EndSessions(_) => "end_sessions",
        AdminAction::Announce(_) => "announce",
    }
}

fn sentence_of(action: &AdminAction) -> String {
    let listed = |jids: &[Jid]| Vec::from_iter(jids.iter().map(Jid::to_string)).join(", ");
    match action {
        AdminAction::Suspend(jids) => format!("suspend {}", listed(jids)),
        AdminAction::Unsuspend(jids) => format!("reinstate {}", listed(jids)),
        AdminAction::EndSessions(jids) => format!("close the sessions of {}", listed(jids)),
        AdminAction::Announce(_) => "send an announcement".to_owned(),
    }
}

fn arguments_of(action: &AdminAction) -> String {
    match action {
        AdminAction::Suspend(jids) | AdminAction::Unsuspend(jids) | AdminAction::EndSessions(jids) => {
            format!("jids={:?}", Vec::from_iter(jids.iter().map(Jid::to_string)))
        }
        AdminAction::Announce(_) => String::new(),
    }
}
