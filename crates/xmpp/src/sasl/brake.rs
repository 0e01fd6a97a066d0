//! The brake on password guessing: it decides when a client learns whether its password was right.
//!
//! Within the rate of failures, for the address and for the account, the client learns it at once. Above the rate it waits, and
//! then either learns it or is told to try later. Neither depends on the password or on whether the account exists, and nothing
//! is counted before the client is told. So a guesser gains nothing by hanging up early, or by watching from another connection.
//!
//! A guesser at the owner's address cannot be told from the owner. So where owners are likely, attempts are only delayed.

use std::time::Duration;

use super::{Buckets, Source};
use crate::jid::BareJid;

/// A minute's worth of failures may come at once.
const MINUTE: Duration = Duration::from_secs(60);

/// The highest level of an address or an account, and so the longest time that the brake outlasts the guessing.
const LEVEL_MAX: Duration = Duration::from_secs(10 * 60);

/// Failures that an address may have for an account, however many others there are: the owner mistypes, or a colleague does.
const SPARE_TRIES: u32 = 3;

/// The time after which one of those tries comes back. It is long because each address of a botnet has them.
const SPARE_TRY_EVERY: Duration = Duration::from_secs(5 * 60);

/// The longest delay of a spare try. Other attempts wait [`DELAY_FACTOR`] times as long, which the timeouts of clients still allow.
const DELAY_MAX: Duration = Duration::from_secs(5);
const DELAY_FACTOR: u32 = 3;

/// How long an address counts as familiar after a successful login.
const FAMILIAR_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// A password that was checked. The client does not know the result yet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Attempt {
    /// The account may not exist. `None`: no account can have the name.
    pub account: Option<BareJid>,
    /// Whether the account exists and has this password.
    pub is_right: bool,
}

/// The recent failures at one node. `now` is the time since any fixed moment. A source is `None` if a proxy hides it.
#[derive(Default)]
pub struct Brake {
    /// The time that one failure needs to drain; zero if there is no limit.
    interval: Duration,
    by_source: Buckets,
    by_account: Buckets,
    by_both: Buckets,
    /// By source alone. By account, too, it would tell a guesser at that source which accounts exist.
    familiar: Buckets,
}

impl Brake {
    /// A brake for so many failures a minute; 0 for any number.
    pub fn new(failures_per_minute: u32) -> Brake {
        Brake { interval: MINUTE.checked_div(failures_per_minute).unwrap_or_default(), ..Brake::default() }
    }

    /// `Ok`: the attempt is counted, and the client may be told. Otherwise ask [`Brake::admit_delayed`] after this time.
    pub fn admit(&mut self, source: Option<Source>, attempt: &Attempt, now: Duration) -> Result<(), Duration> {
        let account = attempt.account.as_ref();
        let has_spare_try = self.has_spare_try(source, account, now);
        // Guessing elsewhere does not even delay owners at their usual addresses.
        let is_usual = has_spare_try && self.is_familiar(source, now);
        if self.source_is_below(MINUTE, source, now) && (is_usual || self.account_is_within_rate(account, now)) {
            self.count(source, attempt, now);
            return Ok(());
        }
        Err(self.interval.min(DELAY_MAX) * if has_spare_try { 1 } else { DELAY_FACTOR })
    }

    /// Whether the client may be told after its delay. If so, the attempt is counted.
    pub fn admit_delayed(&mut self, source: Option<Source>, attempt: &Attempt, now: Duration) -> bool {
        let account = attempt.account.as_ref();
        let is_admitted = source.is_none_or(Source::is_private)
            || self.is_familiar(source, now)
            || (self.has_spare_try(source, account, now) && self.source_is_below(LEVEL_MAX, source, now))
            || (self.source_is_below(MINUTE, source, now) && self.account_is_within_rate(account, now));
        if is_admitted {
            self.count(source, attempt, now);
        }
        is_admitted
    }

    fn source_is_below(&self, level: Duration, source: Option<Source>, now: Duration) -> bool {
        source.is_none_or(|source| self.by_source.level(source, now) + self.interval <= level)
    }

    fn account_is_within_rate(&self, account: Option<&BareJid>, now: Duration) -> bool {
        self.by_account.level(account, now) + self.interval <= MINUTE
    }

    fn has_spare_try(&self, source: Option<Source>, account: Option<&BareJid>, now: Duration) -> bool {
        self.by_both.level((source, account), now) <= SPARE_TRY_EVERY * (SPARE_TRIES - 1)
    }

    fn is_familiar(&self, source: Option<Source>, now: Duration) -> bool {
        !self.familiar.level(source, now).is_zero()
    }

    /// A success forgives no failure, or a guesser would log in to an account of its own between guesses.
    fn count(&mut self, source: Option<Source>, attempt: &Attempt, now: Duration) {
        if self.interval.is_zero() {
            return;
        }
        if attempt.is_right {
            return self.familiar.add(source, FAMILIAR_FOR, FAMILIAR_FOR, now);
        }
        let account = attempt.account.as_ref();
        if let Some(source) = source {
            self.by_source.add(source, self.interval, LEVEL_MAX, now);
        }
        self.by_account.add(account, self.interval, LEVEL_MAX, now);
        self.by_both.add((source, account), SPARE_TRY_EVERY, SPARE_TRY_EVERY * SPARE_TRIES, now);
    }
}

#[cfg(test)]
mod tests;
