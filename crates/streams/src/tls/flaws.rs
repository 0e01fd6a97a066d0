//! Finds the flaws for which clients would reject the node's certificate: wrong dates, or a wrong domain.

use std::fmt;
use std::time::SystemTime;

use super::Tls;
use super::lifetime::{Warnings, day_of, start_of, time_of};

/// The reasons why clients would reject a certificate at a given time. `Display` completes the sentence "The certificate …", for
/// example with "expired on DAY".
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Flaws {
    /// When the certificate expired; `None` if it has not expired.
    expired: Option<SystemTime>,
    /// When the certificate becomes valid; `None` if that time has already come.
    pub(super) starts: Option<SystemTime>,
    /// The server's domain, if the certificate is not valid for it.
    pub(super) lacks: Option<String>,
}

impl Tls {
    /// Checks the certificate as a client of `domain` would, but does not check the issuer.
    pub fn flaws(&self, domain: &str, now: SystemTime) -> Flaws {
        Flaws {
            expired: self.end().filter(|end| *end < now),
            starts: start_of(&self.leaf).filter(|start| *start > now),
            lacks: (!self.is_for(domain)).then(|| domain.to_owned()),
        }
    }

    /// A warning text if the certificate expires soon or has expired; otherwise `None`.
    pub fn expiry_warning(&self, now: SystemTime) -> Option<String> {
        Warnings::of(self.expiry()).due(now)
    }

    /// The text "; it expires on DAY", to append to a message about the certificate; empty if the date cannot be read.
    pub fn until(&self) -> String {
        self.end().map(|end| format!("; it expires on {}", day_of(end))).unwrap_or_default()
    }
}

impl Flaws {
    pub fn is_empty(&self) -> bool {
        *self == Flaws::default()
    }

    pub fn has_wrong_name(&self) -> bool {
        self.lacks.is_some()
    }

    pub fn has_wrong_dates(&self) -> bool {
        self.expired.is_some() || self.starts.is_some()
    }

    /// Whether a new certificate's flaws (`self`) are worse for clients than the `current` certificate's. Shared flaws are
    /// ignored. For example, a renewal is not worse if both certificates name the wrong domain.
    pub(super) fn are_worse_than(&self, current: &Flaws) -> bool {
        // The tuple order ranks an expired certificate as worse than one that is not valid yet.
        let dates = |flaws: &Flaws| (flaws.expired.is_some(), flaws.starts.is_some());
        dates(self) > dates(current) || (self.lacks.is_some() && current.lacks.is_none())
    }
}

impl fmt::Display for Flaws {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flaws = [
            self.expired.map(|end| format!("expired on {}", day_of(end))),
            self.starts.map(|start| format!("is not valid before {}", time_of(start))),
            self.lacks.as_ref().map(|domain| format!("is not valid for {domain}")),
        ];
        f.write_str(&flaws.into_iter().flatten().collect::<Vec<_>>().join(" and "))
    }
}
