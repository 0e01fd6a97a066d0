//! The login rate limiter, which slows down password guessing. It decides when a client learns whether its password was right.
//!
//! While the IP address and the account are within the allowed failure rate, the client gets the result at once. Otherwise the
//! client waits, and then gets either the result or a "try later" error. Neither the password nor the account's existence affects
//! which one it gets. An attempt is counted only when the client gets its result. So an attacker gains nothing by disconnecting
//! early, or by watching from another connection.
//!
//! Three kinds of address are only delayed, never refused: private ones, those hidden by a proxy, and those with a recent
//! successful login. An attacker may share such an address with the account's owner, so a refusal would lock out both.

use std::time::Duration;

use super::{Buckets, LoginSource};
use crate::jid::BareJid;

/// The capacity of a leaky bucket, as the time it takes to drain. So one minute's allowance of failed logins may come in one
/// burst.
const MINUTE: Duration = Duration::from_secs(60);

/// The maximum level of a leaky bucket, as the time it takes to drain. So throttling ends at most `LEVEL_MAX` after the last
/// failed login.
const LEVEL_MAX: Duration = Duration::from_secs(10 * 60);

/// Extra login attempts beyond the rate limit, for each pair of IP address and account. Without them, a few typos could lock out
/// a legitimate user.
const SPARE_TRIES: u32 = 3;

/// How long an IP address waits to regain one of its `SPARE_TRIES`. Each address has its own tries, and a botnet has many
/// addresses. So the wait must be long.
const SPARE_TRY_EVERY: Duration = Duration::from_secs(5 * 60);

/// The longest delay of a throttled login while its IP address has `SPARE_TRIES` left. With none left, the delay is
/// [`DELAY_FACTOR`] times as long, which is still within clients' timeouts.
const DELAY_MAX: Duration = Duration::from_secs(5);
const DELAY_FACTOR: u32 = 3;

/// How long after a successful login an address is throttled less strictly.
const FAMILIAR_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// A login attempt whose password was checked. The client does not know the result yet.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Attempt {
    /// The account that the client tries to log in to. It need not exist. `None` if the user name is invalid or missing.
    pub account: Option<BareJid>,
    /// Whether the account exists and the client's password is correct.
    pub is_right: bool,
}

/// The recent login failures at one node. In all methods, `now` is monotonic time, and `source` is `None` if a proxy hides the
/// client's address.
#[derive(Default)]
pub struct Brake {
    /// How long one failed login takes to drain from a leaky bucket; zero if logins are not rate-limited.
    interval: Duration,
    by_source: Buckets,
    by_account: Buckets,
    by_both: Buckets,
    /// IP addresses with a recent successful login to any account. These addresses are throttled less. The list is not per
    /// account, because differing delays would then reveal which accounts exist.
    familiar: Buckets,
}

impl Brake {
    /// A rate limiter that allows this many failed logins a minute; 0 means no limit.
    pub fn new(failures_per_minute: u32) -> Brake {
        Brake { interval: MINUTE.checked_div(failures_per_minute).unwrap_or_default(), ..Brake::default() }
    }

    /// Decides whether the client may learn the result of its login now. If so, counts the attempt and returns `Ok`. Otherwise
    /// returns a delay: wait that long, then call [`Brake::admit_delayed`].
    pub fn admit(&mut self, source: Option<LoginSource>, attempt: &Attempt, now: Duration) -> Result<(), Duration> {
        self.check(source, attempt.account.as_ref(), now).map(|()| self.count(source, attempt, now))
    }

    /// Whether a client that has waited out its delay may learn the result of its login. If so, the attempt is counted.
    pub fn admit_delayed(&mut self, source: Option<LoginSource>, attempt: &Attempt, now: Duration) -> bool {
        self.allows_delayed(source, attempt.account.as_ref(), now).then(|| self.count(source, attempt, now)).is_some()
    }

    /// Like [`Brake::admit`], for a login that a directory or an issuer has yet to check. The login counts as failed until
    /// [`Brake::release`], so that parallel guesses do not all get through.
    pub fn reserve(&mut self, source: Option<LoginSource>, account: Option<&BareJid>, now: Duration) -> Result<(), Duration> {
        self.check(source, account, now).map(|()| self.change_held(source, account, Duration::saturating_add))
    }

    /// Like [`Brake::reserve`], for a client that has waited out its delay.
    pub fn reserve_delayed(&mut self, source: Option<LoginSource>, account: Option<&BareJid>, now: Duration) -> bool {
        self.allows_delayed(source, account, now).then(|| self.change_held(source, account, Duration::saturating_add)).is_some()
    }

    /// Ends a reservation. Call [`Brake::count`] first if the login has a result.
    pub fn release(&mut self, source: Option<LoginSource>, account: Option<&BareJid>) {
        self.change_held(source, account, Duration::saturating_sub);
    }

    fn change_held(&mut self, source: Option<LoginSource>, account: Option<&BareJid>, by: fn(Duration, Duration) -> Duration) {
        if let Some(source) = source {
            self.by_source.change_held(source, |held| by(held, self.interval));
        }
        self.by_account.change_held(account, |held| by(held, self.interval));
        self.by_both.change_held((source, account), |held| by(held, SPARE_TRY_EVERY));
    }

    fn check(&self, source: Option<LoginSource>, account: Option<&BareJid>, now: Duration) -> Result<(), Duration> {
        let has_spare_try = self.has_spare_try(source, account, now);
        // An attack from other addresses must not delay a user who logs in from their usual address.
        let is_usual = has_spare_try && self.is_familiar(source, now);
        if self.source_is_below(MINUTE, source, now) && (is_usual || self.account_is_within_rate(account, now)) {
            return Ok(());
        }
        Err(self.interval.min(DELAY_MAX) * if has_spare_try { 1 } else { DELAY_FACTOR })
    }

    fn allows_delayed(&self, source: Option<LoginSource>, account: Option<&BareJid>, now: Duration) -> bool {
        source.is_none_or(LoginSource::is_private)
            || self.is_familiar(source, now)
            || (self.has_spare_try(source, account, now) && self.source_is_below(LEVEL_MAX, source, now))
            || (self.source_is_below(MINUTE, source, now) && self.account_is_within_rate(account, now))
    }

    fn source_is_below(&self, level: Duration, source: Option<LoginSource>, now: Duration) -> bool {
        source.is_none_or(|source| self.by_source.level(source, now) + self.interval <= level)
    }

    fn account_is_within_rate(&self, account: Option<&BareJid>, now: Duration) -> bool {
        // Tokens come without a name. One client's bad tokens must not delay those of all others.
        account.is_none() || self.by_account.level(account, now) + self.interval <= MINUTE
    }

    fn has_spare_try(&self, source: Option<LoginSource>, account: Option<&BareJid>, now: Duration) -> bool {
        self.by_both.level((source, account), now) <= SPARE_TRY_EVERY * (SPARE_TRIES - 1)
    }

    fn is_familiar(&self, source: Option<LoginSource>, now: Duration) -> bool {
        !self.familiar.level(source, now).is_zero()
    }

    /// Records a login attempt. A success does not clear earlier failures. Otherwise an attacker could reset the rate limit by
    /// logging in to their own account between guesses.
    pub fn count(&mut self, source: Option<LoginSource>, attempt: &Attempt, now: Duration) {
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
