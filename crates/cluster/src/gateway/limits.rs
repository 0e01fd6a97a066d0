//! What remote addresses may use at the gateway. A domain makes addresses and subdomains for free, so it has limits as a whole.

use std::collections::BTreeMap;

use conclave_accounts::byte_rate::ByteRate;
pub use conclave_muc::registered_domain;
use conclave_xmpp::{Jid, Stanza};

/// All foreign domains together have this many times the budgets of one.
pub const ALL_DOMAINS_FACTOR: u64 = 5;

/// Whose limit applies.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Payer {
    /// A bare JID.
    Address(Jid),
    /// A registered domain.
    Domain(String),
    /// All domains together.
    All,
}

/// The bytes that remote addresses have recently sent to rooms and archives.
#[derive(Debug, Default)]
pub struct ByteRates(BTreeMap<Payer, (ByteRate, u64)>);

impl ByteRates {
    /// Counts a stanza of `size` bytes against each payer's bytes a minute, from the narrowest to the widest. So an address above
    /// its limit uses up nothing of its domain's. `Err` has the exceeded limit, and the milliseconds to wait.
    pub fn count(&mut self, payers: Vec<(Payer, u64)>, stanza: &Stanza, size: u64, now: u64) -> Result<(), (u64, u64)> {
        for (payer, per_minute) in payers.into_iter().filter(|(_, per_minute)| *per_minute > 0) {
            let (rate, limit) = self.0.entry(payer).or_default();
            *limit = per_minute;
            rate.count(stanza, size, per_minute, now).map_err(|wait_ms| (per_minute, wait_ms))?;
        }
        Ok(())
    }

    /// Frees the memory of the payers that have their whole budget again.
    pub fn forget_rested(&mut self, now: u64) {
        self.0.retain(|_, (rate, per_minute)| !rate.is_rested(*per_minute, now));
    }
}

/// Removes the longest of `queues` until the others have at most `max` bytes, and returns their sessions.
pub fn take_longest<S>(queues: &mut Vec<(usize, S)>, max: usize) -> Vec<S> {
    queues.sort_by_key(|(bytes, _)| *bytes);
    let mut sum = 0;
    let first = queues.iter().position(|(bytes, _)| {
        sum += bytes;
        sum > max
    });
    queues.drain(first.unwrap_or(queues.len())..).map(|(_, session)| session).collect()
}
