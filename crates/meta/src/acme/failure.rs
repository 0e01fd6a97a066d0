//! What follows from each kind of error: a retry, a new order, or an order of fewer names.

use std::collections::BTreeSet;

use super::{Acme, AcmeNames, AcmeTarget, DAY, HOUR, end_of_pause};
use crate::UnixSeconds;

/// The longest `Retry-After` that counts. The rate limits of Let's Encrypt span a week.
const RETRY_AFTER_SECONDS_MAX: u64 = 7 * DAY;

/// The first pause after a busy CA has sent no `Retry-After`. A rate limit that ends sooner only sheds load.
const BUSY_SECONDS: u64 = 60;

/// After failures for this long, the cause may be our order or one of its names, even if the CA only seems busy.
const OUTAGE_SECONDS_MAX: u64 = HOUR;

/// The maximum number of stored rate limits. That is enough for the fallbacks of two sets of names.
const RATE_LIMITS_MAX: usize = 10;

/// The CA chooses the text of an error, and every node stores and logs it.
const ERROR_CHARS_MAX: usize = 1000;

/// An unbroken series of failed attempts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AcmeFailure {
    /// The time of the first.
    pub since: UnixSeconds,
    /// The error of the latest.
    pub error: String,
    /// The end of a `Retry-After` that holds back the whole attempt; 0 without one.
    pub retry_after: UnixSeconds,
    /// Newest first.
    pub rate_limits: Vec<AcmeRateLimit>,
}

/// A set of names that the CA refuses for a time. It may accept any other set.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcmeRateLimit {
    /// The CA and the names.
    pub target: AcmeTarget,
    /// The end of the `Retry-After`.
    pub until: UnixSeconds,
}

/// The kind of an error.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AcmeCause {
    /// The CA is unreachable, or sheds load. That costs no validation.
    Busy,
    /// The CA has an internal error, or does not finish the order.
    Stuck,
    /// The status 429.
    RateLimited,
    /// The order cannot succeed. Has the names that the CA blames, if any.
    Rejected(BTreeSet<String>),
}

/// An order that has ended without a certificate.
#[derive(Clone, Debug)]
pub struct AcmeFailedOrder {
    /// Its CA and its names.
    pub target: AcmeTarget,
    /// Whether an earlier attempt has failed with the same order.
    pub is_retry: bool,
    /// The kind of the error.
    pub cause: AcmeCause,
    /// The error, for people.
    pub error: String,
    /// The seconds of the CA's `Retry-After`.
    pub retry_after: Option<u64>,
}

impl Acme {
    /// Records an error. Returns what to order next; `None` ends the attempt.
    pub fn fail(&mut self, names: &AcmeNames, mut failed: AcmeFailedOrder, now: UnixSeconds) -> Option<AcmeTarget> {
        if failed.cause == AcmeCause::RateLimited && failed.retry_after.is_some_and(|seconds| seconds <= BUSY_SECONDS) {
            failed.cause = AcmeCause::Busy;
        }
        self.failure.get_or_insert(AcmeFailure { since: now, ..AcmeFailure::default() }).add(&failed, now);

        let rejected = match &failed.cause {
            AcmeCause::Busy | AcmeCause::Stuck => self.fail_without_verdict(&failed, now).then(BTreeSet::new),
            AcmeCause::RateLimited => Some(BTreeSet::new()),
            AcmeCause::Rejected(rejected) => Some(rejected.clone()),
        };
        self.order.take_if(|_| rejected.is_some());

        let next = rejected.and_then(|rejected| self.fallback(names, &failed.target, &rejected, now));
        debug_assert!(next.as_ref().is_none_or(|next| next.names.len() < failed.target.names.len()));
        if next.is_none() {
            self.starts = 0;
        }
        next
    }

    /// Returns whether an order of fewer names is worth a try.
    fn fail_without_verdict(&mut self, failed: &AcmeFailedOrder, now: UnixSeconds) -> bool {
        let is_busy = failed.cause == AcmeCause::Busy;
        let failing_seconds = self.failing_seconds(now);
        let is_outage_long = failing_seconds >= OUTAGE_SECONDS_MAX;

        if is_busy {
            // The pause doubles until it is the usual one. Earlier failures of any kind count, but must not keep a site closed.
            let is_pressing = failed.retry_after.is_some() && self.valid_certificate(now).is_none();
            let backoff = if is_pressing { failing_seconds.min(BUSY_SECONDS) } else { failing_seconds };
            let pause = failed.retry_after.unwrap_or(BUSY_SECONDS).max(backoff).max(1);
            self.next_attempt = self.next_attempt.min(now + pause);
        }

        // With a key, the CA may have issued the certificate already. So the next attempt asks for the same order.
        let is_stuck = failed.is_retry && (!is_busy || is_outage_long);
        self.order.take_if(|order| order.key.is_none() || is_stuck);

        is_outage_long && self.order.is_none() && failed.retry_after.is_none()
    }

    pub(super) fn retry_after(&self, now: UnixSeconds) -> UnixSeconds {
        self.failure.as_ref().map_or(now, |failure| end_of_pause(failure.retry_after, RETRY_AFTER_SECONDS_MAX, now))
    }

    pub(super) fn is_rate_limited(&self, target: &AcmeTarget, now: UnixSeconds) -> bool {
        self.rate_limits().any(|limit| limit.target == *target && limit.applies(now))
    }

    pub(super) fn ends_of_rate_limits(&self) -> impl Iterator<Item = UnixSeconds> {
        self.rate_limits().map(|limit| limit.until)
    }

    fn rate_limits(&self) -> impl Iterator<Item = &AcmeRateLimit> {
        self.failure.iter().flat_map(|failure| &failure.rate_limits)
    }
}

impl AcmeFailure {
    fn add(&mut self, failed: &AcmeFailedOrder, now: UnixSeconds) {
        self.since = self.since.min(now);
        self.error = failed.error.chars().take(ERROR_CHARS_MAX).collect();
        self.retry_after = UnixSeconds(0);
        self.rate_limits.retain(|limit| limit.applies(now));

        let Some(seconds) = failed.retry_after else { return };
        let until = now + seconds.min(RETRY_AFTER_SECONDS_MAX);
        if failed.cause == AcmeCause::RateLimited {
            self.rate_limits.insert(0, AcmeRateLimit { target: failed.target.clone(), until });
            self.rate_limits.truncate(RATE_LIMITS_MAX);
        } else {
            self.retry_after = until;
        }
    }
}

impl AcmeRateLimit {
    fn applies(&self, now: UnixSeconds) -> bool {
        end_of_pause(self.until, RETRY_AFTER_SECONDS_MAX, now) > now
    }
}
