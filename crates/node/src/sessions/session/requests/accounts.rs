//! A session's vCard requests. The node builds the answers itself, so that they come from the address that was asked.
//!
//! A client that joins a room asks for the vCards of all occupants. Each `get` runs in its own task, so that a shard without a
//! home does not delay the client's messages. The task counts as one unanswered request of the session.

use std::sync::Arc;

use conclave_accounts::vcard::{self, VCardRoute};
use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::crowded;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Encoded, Iq, IqKind, Stanza, StanzaError};

use super::Requests;
use crate::sessions::hub::{HomeDecision, Hub};
use crate::sessions::session::handle::SessionHandle;

impl Requests {
    /// Gets or sets the vCard of an account. A `set` waits for the home, so that the client's next stanza sees the new vCard.
    pub async fn ask_vcard(&self, account: BareJid, iq: Iq) {
        let is_own = account == self.handle.session.jid.to_bare();
        if iq.kind == IqKind::Set {
            let result = self.set_vcard(&account, &iq, is_own).await;
            return answer(&self.handle, iq, result);
        }
        let (turn, handle) = (self.turn().await, self.handle.clone());
        let fetched = fetch(&self.hub, account);
        tokio::spawn(async move {
            show(&handle, iq, fetched, if is_own { VCardRoute::Owner } else { VCardRoute::Other }).await;
            drop(turn);
        });
    }

    /// Asks a room for the account of an occupant, and then the account for its vCard.
    pub(super) async fn ask_vcard_through(&self, room: BareJid, iq: Iq) {
        let (turn, hub, handle) = (self.turn().await, self.hub.clone(), self.handle.clone());
        let judged = hub.ask(&handle, hub.shard_of(&room), RequestKind::Room(room, Stanza::Iq(iq.clone())), Default::default());
        tokio::spawn(async move {
            // On any other verdict, the room or the edge has already sent the client an answer.
            if let Ok(Some(Verdict::AskAccount(account))) = judged.await {
                show(&handle, iq, fetch(&hub, account), VCardRoute::Occupant).await;
            }
            drop(turn);
        });
    }

    async fn set_vcard(&self, account: &BareJid, iq: &Iq, is_own: bool) -> Result<Encoded, StanzaError> {
        let ask = RequestKind::SetVCard(vcard::to_keep(iq, is_own)?);
        match self.ask(self.hub.shard_of(account), ask).await.await {
            Ok(Some(Verdict::Done)) => Ok(iq.result(None)),
            Ok(Some(_)) => Err(StanzaError::wait("the vCard cannot be changed at the moment; try again")),
            _ => Err(StanzaError::wait("the account's nodes cannot be reached; whether the vCard was changed is not known")),
        }
    }
}

fn fetch(hub: &Hub, account: BareJid) -> HomeDecision {
    hub.ask_own(hub.shard_of(&account), RequestKind::VCardOf(account))
}

async fn show(handle: &Arc<SessionHandle>, iq: Iq, fetched: HomeDecision, reader: VCardRoute) {
    let result = match fetched.await {
        Ok(Some(Verdict::VCard(kept))) => vcard::show(&iq, kept.as_ref(), reader),
        _ => Err(StanzaError::wait("the nodes that store this vCard cannot be reached at the moment; try again")),
    };
    // Many pictures at once could overflow the queue of a slow client, and so end its session.
    let fits = |card: &Encoded| handle.outbound().takes_reply(Amount { stanzas: 1, bytes: card.rest.len() });
    answer(handle, iq, result.and_then(|card| if fits(&card) { Ok(card) } else { Err(crowded()) }));
}

fn answer(handle: &Arc<SessionHandle>, iq: Iq, result: Result<Encoded, StanzaError>) {
    if let Some(stanza) = result.map_or_else(|error| Stanza::Iq(iq).error_reply(&error), Some) {
        handle.push(None, Outgoing::Stanza(stanza));
    }
}
