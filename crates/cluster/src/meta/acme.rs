//! The cluster's certificate from an ACME CA (RFC 8555), and when to order the next one. Times are in seconds since 1970.
//!
//! Meta's leader commits each step of an order before the CA can act on it, so a successor resumes the same order.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use conclave_xmpp::{Feature, Timestamp};

use super::decide::Decided;
use super::{Meta, MetaChange, MetaDone, MetaRefusal};

const HOUR: u64 = 3600;

/// The pause after a failure. Let's Encrypt allows five failed validations of a name per hour.
const RETRY_SECONDS: u64 = HOUR / 4;

/// After failures for this long, the nodes raise an alarm, and the pause becomes an hour.
const FAILING_SECONDS_MAX: u64 = 24 * HOUR;

/// The longest `Retry-After` that counts. The rate limits of Let's Encrypt span a week.
const RETRY_AFTER_SECONDS_MAX: u64 = 7 * 24 * HOUR;

/// The CA chooses the text of an error, and every node stores and logs it.
const ERROR_CHARS_MAX: usize = 1000;

/// Meta's record of ACME. Backups omit it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Acme {
    /// Counts the changes. Meta accepts only the next revision, so it refuses the steps of a former leader.
    pub revision: u64,
    /// The account at the CA.
    pub account: Option<AcmeAccount>,
    /// The certificate that the nodes serve.
    pub certificate: Option<AcmeCertificate>,
    /// The open order.
    pub order: Option<AcmeOrder>,
    /// What the latest attempt was for.
    pub attempted: AcmeTarget,
    /// How often a leader has begun or resumed the attempt in progress; 0 between attempts.
    pub starts: u32,
    /// The earliest time of another attempt for the same target.
    pub next_attempt: u64,
    /// Why the latest attempt failed.
    pub failure: Option<AcmeFailure>,
    /// Whether an operator has asked for a renewal.
    pub is_renewal_requested: bool,
    /// Whether an operator has asked to replace the account, and with it its key.
    pub is_new_account_requested: bool,
}

/// A CA, and the names that it certifies.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AcmeTarget {
    /// The URL of the CA's directory.
    pub directory: String,
    /// DNS names, in ASCII.
    pub names: BTreeSet<String>,
}

/// A private key in PEM. `Debug` does not print it.
#[derive(Clone, PartialEq, Eq)]
pub struct AcmeKey(pub String);

/// An account at a CA.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcmeAccount {
    /// The URL of the CA's directory.
    pub directory: String,
    /// The account's URL.
    pub url: String,
    /// Signs the requests.
    pub key: AcmeKey,
}

/// An issued certificate with its key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcmeCertificate {
    /// Its CA and its names.
    pub target: AcmeTarget,
    /// The chain in PEM.
    pub chain: String,
    /// The certificate's key.
    pub key: AcmeKey,
    /// From `notBefore` to `notAfter`.
    pub validity: Range<u64>,
    /// The time chosen from the CA's renewal window (RFC 9773).
    pub suggested_renewal: Option<u64>,
}

/// An order that the CA has accepted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcmeOrder {
    /// Its CA and its names.
    pub target: AcmeTarget,
    /// The order's URL.
    pub url: String,
    /// The key authorizations for HTTP-01, by token.
    pub challenges: BTreeMap<String, String>,
    /// The key of the new certificate; `None` until the names are validated.
    pub key: Option<AcmeKey>,
}

/// An unbroken series of failed attempts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcmeFailure {
    /// The time of the first.
    pub since: u64,
    /// The error of the latest.
    pub error: String,
    /// The end of the CA's `Retry-After`; 0 without one.
    pub retry_after: u64,
}

impl Meta {
    /// The record of ACME; empty if the cluster never used ACME.
    pub fn acme(&self) -> &Arc<Acme> {
        &self.acme
    }

    pub(super) fn decide_acme(&self, next: &Arc<Acme>) -> Decided {
        self.check_level(Feature::Acme)?;
        if *next == self.acme {
            return Ok((Vec::new(), MetaDone::Done));
        }
        if next.revision != self.acme.revision + 1 {
            return Err(MetaRefusal::AcmeChanged);
        }
        Ok((vec![MetaChange::Acme(next.clone())], MetaDone::Done))
    }
}

impl Acme {
    /// Whether the certificate must be replaced even if the names stay the same.
    pub fn needs_renewal(&self, now: u64) -> bool {
        self.is_renewal_requested || self.certificate.as_ref().is_none_or(|certificate| now >= certificate.renewal())
    }

    /// Whether the cluster needs another certificate to serve `wanted`.
    pub fn needs_order(&self, wanted: &AcmeTarget, now: u64) -> bool {
        self.needs_renewal(now) || self.certificate.as_ref().is_some_and(|certificate| !certificate.target.covers(wanted))
    }

    /// Whether an attempt is in progress, or should begin now.
    pub fn is_attempt_due(&self, wanted: &AcmeTarget, now: u64) -> bool {
        self.starts > 0 || self.needs_order(wanted, now) && self.earliest_attempt(wanted, now) == now
    }

    /// The first time from `now` on at which an attempt for `wanted` may begin.
    pub fn earliest_attempt(&self, wanted: &AcmeTarget, now: u64) -> u64 {
        // A time far beyond its limit was written by a wrong clock, and must not let the certificate expire.
        let plausible = |time: u64, limit: u64| if time > now + 2 * limit { now } else { time };
        let mut earliest = now;

        if self.attempted == *wanted {
            earliest = earliest.max(plausible(self.next_attempt, HOUR));
        }
        if let Some(failure) = self.failure.as_ref().filter(|_| self.attempted.directory == wanted.directory) {
            earliest = earliest.max(plausible(failure.retry_after, RETRY_AFTER_SECONDS_MAX));
        }
        earliest
    }

    /// What to order after `wanted` has failed, so that an added name does not let the other names expire.
    pub fn fallback(&self, wanted: &AcmeTarget, now: u64) -> Option<AcmeTarget> {
        let names = &self.certificate.as_ref()?.target.names & &wanted.names;
        let is_useful = names != wanted.names && self.needs_renewal(now) && self.order.is_none();
        is_useful.then(|| AcmeTarget { directory: wanted.directory.clone(), names })
    }

    /// Ends our own pause between attempts. The CA's `Retry-After` still applies.
    pub fn request_renewal(&mut self, needs_new_keys: bool) {
        self.is_renewal_requested = true;
        self.next_attempt = 0;

        if needs_new_keys {
            self.is_new_account_requested = true;
            self.order = None;
        }
    }

    /// Begins or resumes an attempt.
    pub fn start(&mut self, wanted: &AcmeTarget, now: u64) {
        self.starts += 1;
        self.attempted = wanted.clone();
        self.next_attempt = now + if self.lasting_failure(now).is_some() { HOUR } else { RETRY_SECONDS };

        self.account.take_if(|account| account.directory != wanted.directory);
        self.order.take_if(|order| !wanted.covers(&order.target));
    }

    /// Records an error, with the seconds of the CA's `Retry-After`.
    pub fn fail(&mut self, error: &str, retry_after: Option<u64>, now: u64) {
        self.failure = Some(AcmeFailure {
            since: self.failure.as_ref().map_or(now, |failure| failure.since.min(now)),
            error: error.chars().take(ERROR_CHARS_MAX).collect(),
            retry_after: retry_after.map_or(0, |seconds| now + seconds.min(RETRY_AFTER_SECONDS_MAX)),
        });
    }

    /// Ends the attempt with a certificate. After a fallback, the failure of the added names remains.
    pub fn install(&mut self, certificate: AcmeCertificate, now: u64) {
        if certificate.target.covers(&self.attempted) {
            self.failure = None;
            // A pause remains, because a CA could ask for the renewal of every new certificate.
            self.next_attempt = now + (certificate.lifetime() / 100).clamp(1, HOUR);
        } else if self.failure.is_none() {
            // A name was added during the order, and has not been tried yet.
            self.next_attempt = now;
        }

        self.certificate = Some(certificate);
        self.order = None;
        self.starts = 0;
        self.is_renewal_requested = false;
    }

    /// The text of the alarm that every node raises.
    pub fn alarm(&self, now: u64) -> Option<String> {
        let ending = self.certificate.as_ref().filter(|certificate| now >= certificate.time_with_left(6));
        let time = |seconds: u64| Timestamp(seconds.saturating_mul(1000));
        let what = match ending {
            Some(certificate) => format!("the certificate is valid only until {}", time(certificate.validity.end)),
            None => format!("orders of a certificate have failed since {}", time(self.lasting_failure(now)?.since)),
        };

        Some(match &self.failure {
            Some(failure) => format!("{what}: {}; fix that, and run `conclave certificate renew`", failure.error),
            None => format!("{what}; check that every node has `acme_directory`"),
        })
    }

    fn lasting_failure(&self, now: u64) -> Option<&AcmeFailure> {
        self.failure.as_ref().filter(|failure| now >= failure.since + FAILING_SECONDS_MAX)
    }
}

impl AcmeTarget {
    fn covers(&self, other: &AcmeTarget) -> bool {
        self.directory == other.directory && self.names.is_superset(&other.names)
    }
}

impl AcmeCertificate {
    /// When to renew: as the CA suggests, but before the alarm; otherwise with a third of the lifetime left.
    pub fn renewal(&self) -> u64 {
        self.suggested_renewal.map_or(self.time_with_left(3), |suggested| suggested.min(self.time_with_left(5)))
    }

    /// Chooses a time in the CA's renewal window (RFC 9773 §4.2). An earlier choice stays while it fits.
    pub fn follow_window(&mut self, window: Range<u64>, random: u64) {
        if !window.is_empty() && !self.suggested_renewal.is_some_and(|time| window.contains(&time)) {
            self.suggested_renewal = Some(window.start + random % (window.end - window.start));
        }
    }

    fn lifetime(&self) -> u64 {
        self.validity.end.saturating_sub(self.validity.start)
    }

    /// The time at which 1/`divisor` of the lifetime is left.
    fn time_with_left(&self, divisor: u64) -> u64 {
        self.validity.end - self.lifetime() / divisor
    }
}

impl fmt::Debug for AcmeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AcmeKey")
    }
}

#[cfg(test)]
mod tests;
