//! Why clients would reject a certificate that the node can serve.

use std::fmt;
use std::time::SystemTime;

use super::Tls;
use super::lifetime::{Warnings, day_of, start_of, time_of};

/// The flaws of one certificate at one moment. They read as the rest of a sentence that begins with the certificate.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Flaws {
    /// Its end, if that has passed.
    expired: Option<SystemTime>,
    /// Its start, if that is yet to come.
    pub(super) starts: Option<SystemTime>,
    /// The domain, if the certificate is not for it.
    pub(super) lacks: Option<String>,
}

impl Tls {
    /// Judges the certificate as a client of this domain would, but for its issuer.
    pub fn flaws(&self, domain: &str, now: SystemTime) -> Flaws {
        Flaws {
            expired: self.end().filter(|end| *end < now),
            starts: start_of(&self.leaf).filter(|start| *start > now),
            // A certificate has an internationalised name in Punycode, so such a domain cannot be compared.
            lacks: (domain.is_ascii() && !self.is_for(domain)).then(|| domain.to_owned()),
        }
    }

    /// Says when the certificate expires, if that is soon.
    pub fn expiry_warning(&self, now: SystemTime) -> Option<String> {
        Warnings::of(self.end()).due(now)
    }

    /// The day on which the certificate expires, as the end of a sentence.
    pub fn until(&self) -> String {
        self.end().map(|end| format!("; it expires on {}", day_of(end))).unwrap_or_default()
    }
}

impl Flaws {
    /// Whether there is no flaw.
    pub fn is_empty(&self) -> bool {
        *self == Flaws::default()
    }

    /// Whether clients would lose by a change from `current` to this. A flaw that both share is no loss: a node whose certificate
    /// has always been for another name still needs its renewals.
    pub(super) fn are_worse_than(&self, current: &Flaws) -> bool {
        // A certificate that is yet to start is better than one that has expired.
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
