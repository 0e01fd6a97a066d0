//! What the sessions of one account share on this node: the bytes that they send, and the memory of their queues and replies.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

use conclave_accounts::byte_rate::{self, ByteRate, Excess};
use conclave_cluster::ledger::Ledger;
use conclave_muc::Budgets;
use conclave_xmpp::{BareJid, Stanza};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use super::handle::{End, SessionHandle};
use crate::home_terms::HomeTerms;
use crate::metrics::{Metrics, Refused};
use crate::ticks;

/// Up to this many accounts are kept without a sweep.
const SWEEP_MIN: usize = 64;

/// The bytes that a long reply of a room may have: the occupants and the history for a newcomer, or a list of affiliations.
const REPLY_BYTES: u64 = 4 * 1024 * 1024;

/// The permits that stand for the whole memory of an account.
const PERMITS: u64 = 1 << 20;

/// So many long replies may be under way with any limit.
const REPLIES_MIN: u64 = 4;

/// The budgets of all accounts. One outlasts the account's sessions until its bytes are paid for, so reconnecting gains nothing.
#[derive(Debug)]
pub(crate) struct BudgetTable {
    node: Arc<OfNode>,
    /// With the number of accounts at which the next sweep takes place.
    accounts: Mutex<(HashMap<BareJid, Arc<Budget>>, usize)>,
}

#[derive(Debug)]
struct OfNode {
    terms: OnceLock<(watch::Receiver<HomeTerms>, Arc<Ledger>)>,
    metrics: Arc<Metrics>,
}

/// The budget of one account.
#[derive(Debug)]
pub(crate) struct Budget {
    account: BareJid,
    node: Arc<OfNode>,
    rate: Mutex<ByteRate>,
    /// A session that has left the table of sessions still counts, until its queue is freed.
    sessions: Mutex<Vec<Weak<SessionHandle>>>,
    replies: Arc<Semaphore>,
}

impl BudgetTable {
    pub fn new(metrics: Arc<Metrics>) -> BudgetTable {
        BudgetTable { node: Arc::new(OfNode { terms: OnceLock::new(), metrics }), accounts: Mutex::default() }
    }

    /// Takes the limits from these settings. Until then there are none.
    pub fn follow(&self, terms: watch::Receiver<HomeTerms>, ledger: Arc<Ledger>) {
        // A node has one hub.
        let _ = self.node.terms.set((terms, ledger));
    }

    /// Has a new session share the budget of its account.
    pub fn add(&self, handle: &Arc<SessionHandle>) {
        let (accounts, sweep_at) = &mut *lock(&self.accounts);
        if accounts.len() >= *sweep_at {
            accounts.retain(|_, budget| Arc::strong_count(budget) > 1 || !budget.is_rested());
            *sweep_at = (accounts.len() * 2).max(SWEEP_MIN);
        }
        let budget = accounts.entry(handle.session.jid.to_bare()).or_insert_with_key(|account| {
            let (account, node, replies) = (account.clone(), self.node.clone(), Arc::new(Semaphore::new(PERMITS as usize)));
            Arc::new(Budget { account, node, rate: Mutex::default(), sessions: Mutex::default(), replies })
        });
        let mut sessions = lock(&budget.sessions);
        sessions.retain(|session| session.strong_count() > 0);
        sessions.push(Arc::downgrade(handle));
        handle.budget.get_or_init(|| budget.clone());
    }
}

impl Budget {
    /// Counts a stanza of a client. Returns it if it is within the limit.
    pub fn count(&self, stanza: Stanza) -> Result<Stanza, Excess> {
        let per_minute = self.limits().bytes_per_minute;
        if per_minute == 0 {
            return Ok(stanza);
        }
        let size = byte_rate::size(&stanza);
        let Err(wait_ms) = lock(&self.rate).count(&stanza, size, per_minute, ticks::now()) else { return Ok(stanza) };
        self.node.metrics.refused.count(Refused::Budget);
        Err(Excess::of(stanza, per_minute, wait_ms))
    }

    /// Waits until the account may ask for one more long reply. A reply takes memory at its home long before it is in a queue.
    pub async fn reserve_reply(&self) -> Option<OwnedSemaphorePermit> {
        let permits = (PERMITS * REPLY_BYTES).checked_div(self.limits().memory_bytes_max)?.clamp(1, PERMITS / REPLIES_MIN);
        // The semaphore is never closed.
        self.replies.clone().acquire_many_owned(permits as u32).await.ok()
    }

    /// Ends the session with the longest queue if all queues together are too long.
    ///
    /// The queue of such a session takes seconds to be freed, and its client may log in again meanwhile. If it counted in full, it
    /// would end the other sessions, too. So closed queues may take half the limit on top.
    pub fn limit_queues(&self) {
        let Some((_, ledger)) = self.node.terms.get() else { return };
        let Some(max) = self.limits().queue_bytes_max(ledger.of(&self.account)) else { return };
        // The lock is held to the end, so that two edges do not end two sessions for one excess.
        let sessions = lock(&self.sessions);
        let (mut open, mut all, mut longest) = (0, 0, (0, None));
        for handle in sessions.iter().filter_map(Weak::upgrade) {
            let (bytes, is_open) = handle.outbound().memory();
            all += bytes;
            open += if is_open { bytes } else { 0 };
            if is_open && bytes > longest.0 {
                longest = (bytes, Some(handle));
            }
        }
        if let (_, Some(handle)) = longest
            && (open > max || all > max + max / 2)
        {
            self.node.metrics.refused.count(Refused::Budget);
            handle.end(End::SlowReader);
            handle.outbound().shut();
        }
    }

    fn is_rested(&self) -> bool {
        lock(&self.rate).is_rested(self.limits().bytes_per_minute, ticks::now())
    }

    fn limits(&self) -> Budgets {
        self.node.terms.get().map(|(terms, _)| terms.borrow().service.budgets_of(&self.account)).unwrap_or_default()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
