//! Ends a parked session early, for an account that is at its limit of sessions.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::BareJid;

use super::Parking;
use crate::locks::Locked;

impl Parking {
    /// Ends one parked session of `account`, here or else at another node. Returns false if there is none.
    pub async fn evict(self: &Arc<Self>, account: &BareJid) -> bool {
        if self.evict_here(account).await {
            return true;
        }

        let bound = self.hub.sessions_of(account.clone().into()).await.unwrap_or_default();
        let me = self.hub.peers.me.borrow().node;
        let resumable = bound.iter().filter(|at| at.moves.is_some() && !at.is_detached && at.node != me);
        let holders: BTreeSet<u32> = resumable.map(|at| at.node).collect();

        for node in holders {
            if self.hub.peers.evict(node, account).await {
                return true;
            }
        }
        false
    }

    /// Ends the session of `account` that has been parked here the longest, and waits until it is unbound.
    pub(crate) async fn evict_here(self: &Arc<Self>, account: &BareJid) -> bool {
        let Some(oldest) = self.oldest_parked(account) else { return false };
        let Some(parked) = self.take(oldest).await.1 else { return false };
        parked.end().give_way().await;
        true
    }

    fn oldest_parked(&self, account: &BareJid) -> Option<u64> {
        let sessions = self.hub.sessions.of(account);
        let holders = self.holders.locked();
        let parked = sessions.iter().filter_map(|handle| holders.get(&handle.session.id)?.parked.as_ref());
        parked.min_by_key(|parked| parked.since).map(|parked| parked.handle.session.id)
    }
}
