//! Handles the vCard IQs to occupants.
//!
//! After a join, a client asks for the vCards of all occupants, and these requests go to many shards. One shard without a home
//! must not delay the client's messages, so each `get` runs in its own task. The task counts as one unanswered request of the
//! session.

use std::sync::Arc;

use conclave_accounts::{AccountIq, vcard};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::pairs::VCardOf;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::crowded;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Encoded, Iq, Stanza, StanzaError};

use super::Requests;
use crate::edge::hub::Hub;
use crate::sessions::session::handle::SessionHandle;
use crate::tasks;

impl Requests {
    /// Handles an IQ `get` that is addressed to an occupant but answered by the occupant's account. Asks the room for that
    /// account, and then queries the account's home.
    pub(super) async fn ask_account_through(&self, room: BareJid, iq: Iq) {
        let (turn, hub, handle) = (self.turn().await, self.hub.clone(), self.handle.clone());
        let judged =
            hub.ask(&handle, hub.shard_of(&room), RequestKind::Room(room, Stanza::Iq(iq.clone()).into()), Default::default());
        tasks::spawn(async move {
            // Only `AskAccount` needs more work. In all other cases, the room or the edge has already answered the client.
            if let Ok(Some(HomeReply::AskAccount(account))) = judged.await {
                answer_get(&hub, &handle, AccountIq { account, sender: handle.session.jid.clone(), iq }).await;
            }
            drop(turn);
        });
    }
}

/// The home only returns the stored vCard, and this node filters it. Filtering means parsing a possibly large vCard, which would
/// delay the shard if the home did it.
async fn answer_get(hub: &Hub, handle: &Arc<SessionHandle>, request: AccountIq) {
    let account = &request.account;
    let result = match hub.ask_home(hub.shard_of(account), VCardOf(account.clone())).await {
        Some(vcard) => vcard::show(vcard.as_ref(), &request),
        None => Err(StanzaError::wait("the account's nodes cannot be reached at the moment; try again")),
    };
    answer_if_it_fits(handle, request.iq, result);
}

/// Sends an error in place of a reply that does not fit into the client's queue. Otherwise many long replies could overflow a slow
/// client's queue and end its session.
pub(super) fn answer_if_it_fits(handle: &Arc<SessionHandle>, iq: Iq, result: Result<Encoded, StanzaError>) {
    let fits = |reply: &Encoded| handle.outbound().takes_reply(Amount { stanzas: 1, bytes: reply.rest.len() });
    let result = result.and_then(|reply| Some(reply).filter(fits).ok_or_else(crowded));

    if let Some(stanza) = result.map_or_else(|error| Stanza::Iq(iq).error_reply(&error), Some) {
        handle.push(None, Outgoing::Stanza(stanza));
    }
}
