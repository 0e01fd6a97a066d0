//! Handles the vCard IQs to occupants, and all vCard IQs of a session without the account features.
//!
//! After a join, a client asks for the vCards of all occupants, and these requests go to many shards. One shard without a home
//! must not delay the client's messages, so each `get` runs in its own task. The task counts as one unanswered request of the
//! session.

use std::sync::Arc;

use conclave_accounts::{AccountIq, vcard};
use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::crowded;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Encoded, Feature, Iq, IqKind, Stanza, StanzaError};

use super::Requests;
use crate::sessions::hub::{HomeDecision, Hub};
use crate::sessions::session::handle::SessionHandle;
use crate::tasks;

impl Requests {
    /// Sends an IQ to the account's home. For a `set`, this waits for the home's answer, so that the change takes effect before
    /// the client's next stanza. A `get` runs in the background.
    pub async fn ask_account(&self, request: AccountIq) {
        if request.iq.kind == IqKind::Set {
            let result = self.set(&request).await;
            return answer(&self.handle, request.iq, result);
        }
        let (turn, handle, decision) = (self.turn().await, self.handle.clone(), get(&self.hub, &request));
        tasks::spawn(async move {
            answer_get(&handle, request, decision).await;
            drop(turn);
        });
    }

    /// Handles an IQ `get` that is addressed to an occupant but answered by the occupant's account. Asks the room for that
    /// account, and then queries the account's home.
    pub(super) async fn ask_account_through(&self, room: BareJid, iq: Iq) {
        let (turn, hub, handle) = (self.turn().await, self.hub.clone(), self.handle.clone());
        let judged =
            hub.ask(&handle, hub.shard_of(&room), RequestKind::Room(room, Stanza::Iq(iq.clone()).into()), Default::default());
        tasks::spawn(async move {
            // Only `AskAccount` needs more work. In all other cases, the room or the edge has already answered the client.
            if let Ok(Some(Verdict::AskAccount(account))) = judged.await {
                let request = AccountIq { account, sender: handle.session.jid.clone(), iq };
                let decision = get(&hub, &request);
                answer_get(&handle, request, decision).await;
            }
            drop(turn);
        });
    }

    async fn set(&self, request: &AccountIq) -> Result<Encoded, StanzaError> {
        let kind = if homes_decide(&self.hub) {
            RequestKind::AccountIq(Box::new(request.clone()))
        } else {
            RequestKind::SetVCard(vcard::validate(request)?)
        };
        match self.ask(self.hub.shard_of(&request.account), kind).await.await {
            Ok(Some(Verdict::Done)) => Ok(request.iq.result(None)),
            Ok(Some(Verdict::AccountReply(reply))) => Ok(reply),
            Ok(Some(_)) => Err(StanzaError::wait("the account's data cannot be changed at the moment; try again")),
            _ => Err(StanzaError::wait("the account's nodes cannot be reached; whether its data was changed is not known")),
        }
    }
}

/// Whether an IQ to an account is decided by the account's home. Below feature level 8, this node decides the IQ itself, and the
/// home only stores and returns vCards.
fn homes_decide(hub: &Hub) -> bool {
    hub.service().has(Feature::AccountIqs)
}

/// Sends an IQ `get` to the account's home. For an IQ to a room occupant, the home only returns the stored vCard, and this node
/// filters it. Filtering means parsing a possibly large vCard, which would delay the shard if the home did it.
fn get(hub: &Hub, request: &AccountIq) -> HomeDecision {
    let account = &request.account;
    let kind = if homes_decide(hub) && !request.is_through_room() {
        RequestKind::AccountIq(Box::new(request.clone()))
    } else {
        RequestKind::VCardOf(account.clone())
    };
    hub.ask_own(hub.shard_of(account), kind)
}

async fn answer_get(handle: &Arc<SessionHandle>, request: AccountIq, decision: HomeDecision) {
    let result = match decision.await {
        Ok(Some(Verdict::AccountReply(reply))) => Ok(reply),
        Ok(Some(Verdict::VCard(vcard))) => vcard::show(vcard.as_ref(), &request),
        _ => Err(StanzaError::wait("the account's nodes cannot be reached at the moment; try again")),
    };
    answer_if_it_fits(handle, request.iq, result);
}

/// Sends an error in place of a reply that does not fit into the client's queue. Otherwise many long replies could overflow a slow
/// client's queue and end its session.
pub(super) fn answer_if_it_fits(handle: &Arc<SessionHandle>, iq: Iq, result: Result<Encoded, StanzaError>) {
    let fits = |reply: &Encoded| handle.outbound().takes_reply(Amount { stanzas: 1, bytes: reply.rest.len() });
    answer(handle, iq, result.and_then(|reply| Some(reply).filter(fits).ok_or_else(crowded)));
}

fn answer(handle: &Arc<SessionHandle>, iq: Iq, result: Result<Encoded, StanzaError>) {
    if let Some(stanza) = result.map_or_else(|error| Stanza::Iq(iq).error_reply(&error), Some) {
        handle.push(None, Outgoing::Stanza(stanza));
    }
}
