//! Ends parked sessions early: for an account that is at its limit of sessions, and when their queues exceed `parked_bytes_max`.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::BareJid;
use tracing::warn;

use super::Parking;
use crate::locks::Locked;
use crate::sessions::session::handle::{EndCause, SessionHandle};

/// By default, parked sessions take at most one of this many parts of a node's memory. The allocator and a failover need the rest.
const MEMORY_PARTS: u64 = 4;

/// The operator's value, or else the default as far as the memory allows it.
pub(super) fn parked_bytes_max(setting: u64, is_given: bool, memory_bytes: u64) -> u64 {
    if is_given { setting } else { setting.min(memory_bytes / MEMORY_PARTS) }
}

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

    /// Ends the sessions with the most bytes in their queues. Ending the oldest would let a few accounts end all others.
    pub(super) fn limit_memory(&self) {
        let mut parked: Vec<_> = self.all_parked().into_iter().map(|handle| (handle.outbound().memory().0, handle)).collect();
        let mut excess = parked.iter().map(|(bytes, _)| bytes).sum::<u64>().saturating_sub(self.bytes_max);
        if excess == 0 {
            return;
        }

        warn!("the parked sessions exceed `parked_bytes_max`; ending those with the longest queues");
        parked.sort_unstable_by_key(|(bytes, _)| *bytes);
        while excess > 0
            && let Some((bytes, handle)) = parked.pop()
        {
            handle.end(EndCause::SlowReader);
            excess = excess.saturating_sub(bytes);
        }
    }

    fn oldest_parked(&self, account: &BareJid) -> Option<u64> {
        let sessions = self.hub.sessions.of(account);
        let holders = self.holders.locked();
        let parked = sessions.iter().filter_map(|handle| holders.get(&handle.session.id)?.parked.as_ref());
        parked.min_by_key(|parked| parked.since).map(|parked| parked.handle.session.id)
    }

    fn all_parked(&self) -> Vec<Arc<SessionHandle>> {
        let holders = self.holders.locked();
        let parked = holders.values().filter_map(|holder| holder.parked.as_ref());
        parked.filter(|parked| !parked.handle.is_ended()).map(|parked| parked.handle.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn only_the_default_shrinks_with_the_memory() {
        for (is_given, memory_bytes, bytes_max) in [(false, GIB, GIB / 4), (false, 64 * GIB, GIB), (true, GIB, GIB)] {
            assert_eq!(parked_bytes_max(GIB, is_given, memory_bytes), bytes_max);
        }
    }
}
