//! The budgets of an account on this node: a byte rate for sending, and memory for queues and replies. The account's sessions
//! share them.

mod lists;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use conclave_accounts::byte_rate::{self, ByteRate, Excess};
use conclave_cluster::ledger::Ledger;
use conclave_muc::Budgets;
use conclave_xmpp::sasl::LoginSource;
use conclave_xmpp::{BareJid, Stanza};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

use super::handle::{EndCause, SessionHandle};
use super::table::SessionTable;
use crate::locks::Locked;
use crate::shards::home_settings::NodeHomeSettings;
use crate::telemetry::metrics::{Metrics, Refused};
use crate::ticks;
use lists::ListLimit;

/// The budget table removes unused budgets only when it has at least this many accounts.
const SWEEP_MIN: usize = 64;

/// The memory reserved for each potentially long reply. Examples are a list of affiliations, or the occupants and history after a
/// join.
const REPLY_BYTES: u64 = 4 * 1024 * 1024;

/// The number of semaphore permits that represent the whole memory limit of an account.
const PERMITS: u64 = 1 << 20;

/// The lowest limit on an account's concurrent requests with long replies, such as joins. It applies even if the account's memory
/// budget would allow fewer.
const REPLIES_MIN: u64 = 4;

/// The budgets of all accounts on this node. After an account's last session ends, its budget is kept until its rate limit has
/// recovered. A client therefore cannot reset the limit by reconnecting.
#[derive(Debug)]
pub(crate) struct BudgetTable {
    node: Arc<OfNode>,
    /// The budgets by account, and the table size that triggers the next sweep of unused budgets.
    accounts: Mutex<(HashMap<BareJid, Arc<Budget>>, usize)>,
}

#[derive(Debug)]
struct OfNode {
    terms: OnceLock<(watch::Receiver<NodeHomeSettings>, Arc<Ledger>)>,
    metrics: Arc<Metrics>,
}

#[derive(Debug)]
pub(crate) struct Budget {
    account: BareJid,
    node: Arc<OfNode>,
    rate: Mutex<ByteRate>,
    /// The account's sessions. A session that has left the `SessionTable` still counts against the budget until its queue is
    /// freed.
    sessions: Mutex<Vec<Weak<SessionHandle>>>,
    replies: Arc<Semaphore>,
    pub lists: ListLimit,
}

impl BudgetTable {
    pub fn new(metrics: Arc<Metrics>) -> BudgetTable {
        BudgetTable { node: Arc::new(OfNode { terms: OnceLock::new(), metrics }), accounts: Mutex::default() }
    }

    /// Makes the budgets take their limits from `terms`. Before this call there are no limits.
    pub fn follow(&self, terms: watch::Receiver<NodeHomeSettings>, ledger: Arc<Ledger>) {
        // `set` cannot fail, because `follow` is called only once, by the node's `Hub`.
        let _ = self.node.terms.set((terms, ledger));
    }

    /// Gives a session the budget of its account. A guest gets one from [`SessionTable::charge_to_address`].
    pub fn add(&self, handle: &Arc<SessionHandle>) {
        let jid = &handle.session.jid;
        if !(jid.has_guest_name() && self.node.terms.get().is_some_and(|(terms, _)| terms.borrow().service.is_guest(jid))) {
            self.add_to(jid.to_bare(), handle);
        }
    }

    fn add_to(&self, account: BareJid, handle: &Arc<SessionHandle>) {
        let (accounts, sweep_at) = &mut *self.accounts.locked();
        if accounts.len() >= *sweep_at {
            accounts.retain(|_, budget| Arc::strong_count(budget) > 1 || !budget.is_rested());
            *sweep_at = (accounts.len() * 2).max(SWEEP_MIN);
        }
        let budget = accounts.entry(account).or_insert_with_key(|account| {
            let (account, node, replies) = (account.clone(), self.node.clone(), Arc::new(Semaphore::new(PERMITS as usize)));
            Arc::new(Budget {
                account,
                node,
                rate: Mutex::default(),
                sessions: Mutex::default(),
                replies,
                lists: ListLimit::default(),
            })
        });
        let mut sessions = budget.sessions.locked();
        sessions.retain(|session| session.strong_count() > 0);
        sessions.push(Arc::downgrade(handle));
        handle.budget.get_or_init(|| budget.clone());
    }
}

impl SessionTable {
    /// Makes a guest share one budget with the other guests of its address. A new name costs a guest nothing, so a budget for
    /// each would limit nothing. Does nothing for a session that has a budget.
    pub fn charge_to_address(&self, handle: &Arc<SessionHandle>, source: LoginSource) {
        if handle.budget.get().is_none() {
            // No account has a space in its name.
            self.budgets.add_to(BareJid::from_stored(&format!("guests of {source}@{}", handle.session.jid.domain())), handle);
        }
    }
}

impl Budget {
    /// Counts a client's stanza against the account's byte rate. Returns the stanza if it is within the limit.
    pub fn count(&self, stanza: Stanza) -> Result<Stanza, Excess> {
        let per_minute = self.limits().bytes_per_minute;
        if per_minute == 0 {
            return Ok(stanza);
        }
        let size = byte_rate::size(&stanza);
        let Err(wait_ms) = self.rate.locked().count(&stanza, size, per_minute, ticks::now()) else { return Ok(stanza) };
        self.node.metrics.refused.count(Refused::Budget);
        Err(Excess::of(stanza, per_minute, wait_ms))
    }

    /// Waits until the account's budget allows one more long reply (`REPLY_BYTES`), and reserves that memory. Returns `None` if
    /// there is no memory limit.
    ///
    /// Call this before sending the request: the reply takes memory at the home long before it reaches the session's queue.
    pub async fn reserve_reply(&self) -> Option<OwnedSemaphorePermit> {
        let permits = (PERMITS * REPLY_BYTES).checked_div(self.limits().memory_bytes_max)?.clamp(1, PERMITS / REPLIES_MIN);
        // The semaphore is never closed.
        self.replies.clone().acquire_many_owned(permits as u32).await.ok()
    }

    /// Ends the session with the longest queue if the account's queues use too much memory. The queues of open sessions may use
    /// up to the limit. Together with the queues of ended sessions, they may use 1.5 times the limit.
    ///
    /// The margin is needed because an ended session's queue takes seconds to be freed. Without it, a quick new login could end
    /// the account's other sessions too.
    pub fn limit_queues(&self) {
        let Some((_, ledger)) = self.node.terms.get() else { return };
        let Some(max) = self.limits().queue_bytes_max(ledger.of(&self.account)) else { return };
        // Hold the lock until the function returns. Otherwise two edges could run this at once, and end two sessions instead of
        // one.
        let sessions = self.sessions.locked();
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
            handle.end(EndCause::SlowReader);
            handle.outbound().shut();
        }
    }

    fn is_rested(&self) -> bool {
        let now = ticks::now();
        self.rate.locked().is_rested(self.limits().bytes_per_minute, now) && self.lists.is_rested(now)
    }

    fn limits(&self) -> Budgets {
        self.node.terms.get().map(|(terms, _)| terms.borrow().service.budgets_of(&self.account)).unwrap_or_default()
    }
}
