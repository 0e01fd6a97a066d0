//! Bounds the writes that the homes of one node have admitted, and that no checkpoint has stored yet. Writers so go at the speed of
//! the state store.
//!
//! An account may have as many unsaved bytes as it leaves free. One writer gets half of the limit, two get a third each, and room
//! remains for accounts that write less. Network switches share their buffers by this rule, as "dynamic thresholds".
//!
//! The limit is a size and no age: a few seconds of writes at full speed can take minutes to store.

pub(crate) mod size;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use conclave_xmpp::BareJid;

/// The most unsaved bytes of a node. One account can fill the largest list of affiliations at once.
pub const UNSAVED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Checkpoints begin early at this fraction of the limit. That is half the share of a lone writer, which can so go on meanwhile.
const CHECKPOINT_ONE_IN: usize = 4;

/// A request counts as at most this fraction of the limit, so that even the import of the largest account can pass.
const REQUEST_ONE_IN: usize = 8;

/// The text of the `wait` error. `conclave import` recognises it, also from nodes of other versions, so it must not change.
pub const BUSY_TEXT: &str = "the server is still storing earlier changes; try again in a few seconds";

/// The unsaved writes of all homes of one node.
pub struct UnsavedWrites {
    bytes_max: usize,
    sums: Mutex<Sums>,
}

#[derive(Default)]
struct Sums {
    total: usize,
    /// An account without unsaved bytes has no entry.
    by_account: BTreeMap<BareJid, usize>,
}

/// The bytes of one request. They count until this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    unsaved: Arc<UnsavedWrites>,
    account: BareJid,
    bytes: usize,
}

impl UnsavedWrites {
    /// Uses another limit than [`UNSAVED_BYTES_MAX`].
    pub fn with_limit(bytes_max: usize) -> UnsavedWrites {
        UnsavedWrites { bytes_max, sums: Mutex::default() }
    }

    /// The unsaved bytes of all accounts.
    pub fn bytes(&self) -> usize {
        self.sums().total
    }

    /// Whether writers could be refused if the node waited for its periodic checkpoint.
    pub(crate) fn needs_checkpoint(&self) -> bool {
        self.bytes() >= self.bytes_max / CHECKPOINT_ONE_IN
    }

    /// `None` if the account has to wait.
    pub(crate) fn reserve(self: &Arc<Self>, account: BareJid, bytes: usize) -> Option<Reservation> {
        let bytes = bytes.min(self.bytes_max.div_ceil(REQUEST_ONE_IN));
        let mut sums = self.sums();
        let own = sums.by_account.get(&account).copied().unwrap_or(0) + bytes;
        let free = self.bytes_max.checked_sub(sums.total + bytes)?;
        if own > free {
            return None;
        }

        sums.total += bytes;
        sums.by_account.insert(account.clone(), own);
        Some(Reservation { unsaved: self.clone(), account, bytes })
    }

    fn sums(&self) -> MutexGuard<'_, Sums> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for UnsavedWrites {
    fn default() -> UnsavedWrites {
        UnsavedWrites::with_limit(UNSAVED_BYTES_MAX)
    }
}

impl fmt::Debug for UnsavedWrites {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("UnsavedWrites").field("bytes", &self.bytes()).finish_non_exhaustive()
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut sums = self.unsaved.sums();
        sums.total -= self.bytes;

        if let Some(own) = sums.by_account.get_mut(&self.account) {
            *own -= self.bytes;
            if *own == 0 {
                sums.by_account.remove(&self.account);
            }
        }
        debug_assert_eq!(sums.total == 0, sums.by_account.is_empty(), "each unsaved byte belongs to an account");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(number: usize) -> BareJid {
        BareJid::parse(&format!("u{number}@h")).unwrap()
    }

    #[test]
    fn heavy_writers_get_equal_shares_and_leave_one_for_light_writers() {
        for writers in [1, 2, 8, 89] {
            let unsaved = Arc::new(UnsavedWrites::with_limit(900));
            let admitted: Vec<_> = (0..200).filter_map(|turn| unsaved.reserve(account(turn % writers), 10)).collect();

            let share = 900 / (writers + 1);
            assert_eq!(unsaved.bytes(), writers * share);
            assert!(unsaved.sums().by_account.values().all(|bytes| *bytes == share));
            assert!(unsaved.reserve(account(writers), 5).is_some());

            drop(admitted);
            assert_eq!(unsaved.bytes(), 0);
        }
    }

    #[test]
    fn a_request_above_the_limit_passes_an_idle_node() {
        let unsaved = Arc::new(UnsavedWrites::with_limit(900));
        assert!(unsaved.reserve(account(0), 1000).is_some());
    }
}
