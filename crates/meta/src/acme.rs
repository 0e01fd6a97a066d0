//! The cluster's certificate from an ACME CA (RFC 8555), and when to order the next one. Times are in seconds since 1970.
//!
//! Meta's leader commits each step of an order before the CA can act on it, so a successor resumes the same order.

mod failure;
mod names;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use conclave_xmpp::Timestamp;

use super::decide::Decided;
use super::part::{MetaHead, Part, Records, Table};
use super::{Meta, MetaChange, MetaDone, MetaRefusal, NewCluster, UnixSeconds};

pub use failure::{AcmeCause, AcmeFailedOrder, AcmeFailure, AcmeRateLimit};
pub use names::{ACME_NAMES_MAX, AcmeNames};

const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;

/// The pause after a failure. Let's Encrypt allows five failed validations of a name per hour.
const RETRY_SECONDS: u64 = HOUR / 4;

/// After failures for this long, the nodes raise an alarm, and the pause becomes an hour.
const FAILING_SECONDS_MAX: u64 = 24 * HOUR;

/// The longest pause while only optional names are missing. Let's Encrypt blocks a name that keeps failing more often.
const OPTIONAL_RETRY_SECONDS_MAX: u64 = DAY;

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
    pub next_attempt: UnixSeconds,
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
    pub validity: Range<UnixSeconds>,
    /// The time chosen from the CA's renewal window (RFC 9773).
    pub suggested_renewal: Option<UnixSeconds>,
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

impl Meta {
    /// The record of ACME; empty if the cluster never used ACME.
    pub fn acme(&self) -> &Arc<Acme> {
        &self.acme
    }

    pub(super) fn decide_acme(&self, next: &Arc<Acme>) -> Decided {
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
    pub fn needs_renewal(&self, now: UnixSeconds) -> bool {
        self.is_renewal_requested || self.certificate.as_ref().is_none_or(|certificate| now >= certificate.renewal())
    }

    /// Whether the cluster needs another certificate to serve `wanted`.
    pub fn needs_order(&self, wanted: &AcmeTarget, now: UnixSeconds) -> bool {
        self.needs_renewal(now) || self.certificate.as_ref().is_some_and(|certificate| !certificate.target.covers(wanted))
    }

    /// The certificate, unless it has expired.
    pub fn valid_certificate(&self, now: UnixSeconds) -> Option<&AcmeCertificate> {
        self.certificate.as_ref().filter(|certificate| now < certificate.validity.end)
    }

    /// Those of `names` for which the cluster has no valid certificate.
    pub fn missing(&self, names: &BTreeSet<String>, now: UnixSeconds) -> BTreeSet<String> {
        self.valid_certificate(now).map_or_else(|| names.clone(), |certificate| names - &certificate.target.names)
    }

    /// Whether an attempt is in progress, or should begin now.
    pub fn is_attempt_due(&self, names: &AcmeNames, now: UnixSeconds) -> bool {
        self.starts > 0 || self.needs_order(&names.wanted, now) && self.earliest_attempt(names, now) == now
    }

    /// The first time from `now` on at which an attempt for `names` may begin.
    pub fn earliest_attempt(&self, names: &AcmeNames, now: UnixSeconds) -> UnixSeconds {
        let mut earliest = now;
        if self.attempted == names.wanted {
            let pause_max = if self.is_urgent(names, now) { HOUR } else { OPTIONAL_RETRY_SECONDS_MAX };
            earliest = end_of_pause(self.next_attempt, pause_max, now).max(self.retry_after(now));
        }

        // Under a rate limit, the cluster waits for its end, or until it may order fewer names.
        let changes = self.ends_of_rate_limits().chain(self.deadlines()).filter(|time| *time > earliest);
        changes.chain([earliest]).filter(|time| self.first_order(names, *time).is_some()).min().unwrap_or(earliest)
    }

    /// Ends our own pause if a name lacks a valid certificate. That does not order the present names again.
    pub fn request_missing(&mut self, wanted: &AcmeTarget, now: UnixSeconds) {
        if self.starts == 0 && !self.missing(&wanted.names, now).is_empty() {
            self.next_attempt = UnixSeconds(0);
        }
    }

    /// Ends our own pause between attempts. The CA's `Retry-After` still applies.
    pub fn request_renewal(&mut self, needs_new_keys: bool) {
        self.is_renewal_requested = true;
        self.next_attempt = UnixSeconds(0);

        if needs_new_keys {
            self.is_new_account_requested = true;
            self.order = None;
        }
    }

    /// Begins or resumes an attempt. Returns what to order first; `None` ends the attempt.
    pub fn start(&mut self, names: &AcmeNames, now: UnixSeconds) -> Option<AcmeTarget> {
        let wanted = &names.wanted;
        debug_assert!(names.required.contains(&names.domain) && names.required.is_subset(&wanted.names));

        self.attempted = wanted.clone();
        self.pause(self.retry_seconds(names, now), now);
        self.account.take_if(|account| account.directory != wanted.directory);
        self.order.take_if(|order| !wanted.covers(&order.target));

        let first = self.first_order(names, now);
        self.starts = if first.is_some() { self.starts + 1 } else { 0 };
        first
    }

    /// Ends the attempt with a certificate. After a fallback, the failure of the missing names remains.
    pub fn install(&mut self, certificate: AcmeCertificate, now: UnixSeconds) {
        let pause = if certificate.target.covers(&self.attempted) {
            self.failure = None;
            // A pause remains, because a CA could ask for the renewal of every new certificate.
            (certificate.lifetime() / 100).clamp(1, HOUR)
        } else if let Some(failure) = &mut self.failure {
            failure.since = now;
            RETRY_SECONDS
        } else {
            // A name was added during the order, and has not been tried yet.
            0
        };

        self.certificate = Some(certificate);
        self.pause(pause, now);
        self.order = None;
        self.starts = 0;
        self.is_renewal_requested = false;
    }

    /// The text of the alarm that every node raises.
    pub fn alarm(&self, now: UnixSeconds) -> Option<String> {
        let ending = self.certificate.as_ref().filter(|certificate| now >= certificate.optional_deadline());
        let time = |seconds: UnixSeconds| Timestamp(seconds.0.saturating_mul(1000));
        let missing = Vec::from_iter(self.missing(&self.attempted.names, now)).join(", ");
        let lacks_names = self.certificate.is_some() && self.failure.is_some() && !missing.is_empty();

        let what = match ending.map(|certificate| certificate.validity.end) {
            Some(end) if now >= end => format!("the certificate expired at {}", time(end)),
            Some(end) => format!("the certificate is valid only until {}", time(end)),
            None if lacks_names => format!("the certificate lacks {missing}"),
            None => format!("orders of a certificate have failed since {}", time(self.lasting_failure(now)?.since)),
        };

        let flag = if lacks_names { " --if-missing" } else { "" };
        Some(match &self.failure {
            Some(failure) => format!("{what}: {}; fix that, and run `conclave certificate renew{flag}`", failure.error),
            None => format!("{what}; check that every node has `acme_directory`"),
        })
    }

    /// Whether more is at stake than optional names.
    fn is_urgent(&self, names: &AcmeNames, now: UnixSeconds) -> bool {
        self.needs_order(&names.wanted.with(names.required.clone()), now)
    }

    fn retry_seconds(&self, names: &AcmeNames, now: UnixSeconds) -> u64 {
        if !self.is_urgent(names, now) {
            // Each pause is as long as all before it.
            return self.failing_seconds(now).clamp(RETRY_SECONDS, OPTIONAL_RETRY_SECONDS_MAX);
        }
        if self.lasting_failure(now).is_some() { HOUR } else { RETRY_SECONDS }
    }

    /// No pause lasts beyond a deadline.
    fn pause(&mut self, seconds: u64, now: UnixSeconds) {
        self.next_attempt = self.deadlines().filter(|time| *time > now).fold(now + seconds, UnixSeconds::min);
    }

    /// The times from which an attempt settles for fewer names than before.
    fn deadlines(&self) -> impl Iterator<Item = UnixSeconds> {
        self.certificate.iter().flat_map(|present| [present.renewal(), present.optional_deadline(), present.required_deadline()])
    }

    fn failing_seconds(&self, now: UnixSeconds) -> u64 {
        self.failure.as_ref().map_or(0, |failure| now.since(failure.since))
    }

    fn lasting_failure(&self, now: UnixSeconds) -> Option<&AcmeFailure> {
        self.failure.as_ref().filter(|failure| now >= failure.since + FAILING_SECONDS_MAX)
    }
}

/// A time far beyond its limit was written by a wrong clock, and must not let the certificate expire.
fn end_of_pause(time: UnixSeconds, seconds_max: u64, now: UnixSeconds) -> UnixSeconds {
    if time > now + 2 * seconds_max { now } else { time.max(now) }
}

impl AcmeTarget {
    fn with(&self, names: BTreeSet<String>) -> AcmeTarget {
        AcmeTarget { directory: self.directory.clone(), names }
    }

    fn covers(&self, other: &AcmeTarget) -> bool {
        self.directory == other.directory && self.names.is_superset(&other.names)
    }
}

impl AcmeCertificate {
    /// When to renew: as the CA suggests, but before the alarm; otherwise with a third of the lifetime left.
    pub fn renewal(&self) -> UnixSeconds {
        self.suggested_renewal.map_or(self.time_with_left(3), |suggested| suggested.min(self.time_with_left(5)))
    }

    /// Chooses a time in the CA's renewal window (RFC 9773 §4.2). An earlier choice stays while it fits.
    pub fn follow_window(&mut self, window: Range<UnixSeconds>, random: u64) {
        if !window.is_empty() && !self.suggested_renewal.is_some_and(|time| window.contains(&time)) {
            self.suggested_renewal = Some(window.start + random % window.end.since(window.start));
        }
    }

    /// From then on, the nodes raise the alarm, and a renewal may drop optional names. That leaves 15 of 90 days.
    fn optional_deadline(&self) -> UnixSeconds {
        self.time_with_left(6)
    }

    /// From then on, a renewal may drop all names but the domain. That leaves 3 of 90 days.
    fn required_deadline(&self) -> UnixSeconds {
        self.time_with_left(30)
    }

    fn lifetime(&self) -> u64 {
        self.validity.end.since(self.validity.start)
    }

    /// The time at which 1/`divisor` of the lifetime is left.
    fn time_with_left(&self, divisor: u64) -> UnixSeconds {
        self.validity.end - self.lifetime() / divisor
    }
}

impl fmt::Debug for AcmeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AcmeKey")
    }
}

impl Part for Arc<Acme> {
    fn tables(&self) -> &'static [Table] {
        &[]
    }

    fn store(&self, out: &mut Records<'_>) {
        out.head.acme = self.clone();
    }

    fn load(&mut self, head: &MetaHead) {
        *self = head.acme.clone();
    }

    /// There is nothing to drop: [`for_backup`](super::for_backup) has omitted the record.
    fn restore(&mut self, _new: &NewCluster) {}
}

#[cfg(test)]
mod tests;
