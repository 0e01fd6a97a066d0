//! When a certificate expires, and when the log warns about it.

use std::time::{Duration, SystemTime};

use conclave_node::telemetry::about::CertificateExpiry;
use conclave_xmpp::Timestamp;
use tokio_rustls::rustls::client::verify_server_name;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::server::ParsedCertificate;
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

const HOUR: Duration = Duration::from_secs(60 * 60);
const DAY: Duration = HOUR.saturating_mul(24);

/// Warnings begin when a sixth of a certificate's lifetime is left. ACME clients renew with a third left, so they are overdue then.
const LIFETIME_DIVISOR: u32 = 6;

/// Warnings begin at most this long before the expiry, which is enough to renew by hand.
const WARN_BEFORE_MAX: Duration = DAY.saturating_mul(14);

/// How often the expiry warning is repeated.
const WARN_EVERY: Duration = DAY;

pub(super) fn is_for(certificate: &CertificateDer<'_>, domain: &str) -> bool {
    // A certificate has an internationalised name in Punycode (RFC 5280 §7.2).
    let Ok(domain) = idna::domain_to_ascii(domain) else { return false };
    match (ParsedCertificate::try_from(certificate), ServerName::try_from(domain)) {
        (Ok(certificate), Ok(name)) => verify_server_name(&certificate, &name).is_ok(),
        _ => false,
    }
}

/// The certificate's `notAfter`.
pub(super) fn end_of(certificate: &CertificateDer<'_>) -> Option<SystemTime> {
    let (_, parsed) = parse_x509_certificate(certificate).ok()?;
    system_time(parsed.validity().not_after)
}

/// The certificate's `notBefore`.
pub(super) fn start_of(certificate: &CertificateDer<'_>) -> Option<SystemTime> {
    let (_, parsed) = parse_x509_certificate(certificate).ok()?;
    system_time(parsed.validity().not_before)
}

pub(super) fn expiry(start: SystemTime, end: SystemTime) -> CertificateExpiry {
    let lifetime = end.duration_since(start).unwrap_or_default();
    CertificateExpiry { end, warn_before: WARN_BEFORE_MAX.min(lifetime / LIFETIME_DIVISOR) }
}

/// Formats the time that a certificate has left.
pub fn days_or_hours(left: Duration) -> String {
    let (unit, name) = if left < DAY { (HOUR, "hours") } else { (DAY, "days") };
    format!("{} {name}", left.as_secs() / unit.as_secs())
}

fn system_time(time: ASN1Time) -> Option<SystemTime> {
    let seconds = u64::try_from(time.timestamp()).ok()?;
    SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds))
}

/// Formats a time in UTC, to the second.
pub(super) fn time_of(moment: SystemTime) -> String {
    let since = moment.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Timestamp(since.as_secs().saturating_mul(1000)).to_string().replace(".000", "")
}

/// Formats the UTC date of a time.
pub(super) fn day_of(moment: SystemTime) -> String {
    time_of(moment).split('T').next().unwrap_or_default().to_owned()
}

#[derive(Debug)]
pub(super) struct Warnings {
    expiry: Option<CertificateExpiry>,
    last: Option<SystemTime>,
}

impl Warnings {
    pub fn of(expiry: Option<CertificateExpiry>) -> Warnings {
        Warnings { expiry, last: None }
    }

    /// The warning about the certificate's expiry, if one should be logged now.
    pub fn due(&mut self, now: SystemTime) -> Option<String> {
        let end = self.expiry.filter(|expiry| now + expiry.warn_before >= expiry.end)?.end;
        // If the clock was set back, the time of the last warning may be in the future. In that case, warn again.
        let said = self.last.and_then(|last| now.duration_since(last).ok()).is_some_and(|since| since < WARN_EVERY);
        if said {
            return None;
        }
        self.last = Some(now);
        Some(match end.duration_since(now) {
            Ok(left) => format!("expires on {}, in {}", day_of(end), days_or_hours(left)),
            Err(_) => format!("expired on {}: clients reject it", day_of(end)),
        })
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    fn at(days: u32) -> SystemTime {
        SystemTime::UNIX_EPOCH + DAY * days
    }

    #[test]
    fn the_end_is_read_from_the_certificate() {
        for end in [at(1), at(20_000), at(60_000)] {
            let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
            params.not_before = SystemTime::UNIX_EPOCH.into();
            params.not_after = end.into();
            let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
            assert_eq!(end_of(certificate.der()), Some(end));
        }
        assert_eq!(end_of(&CertificateDer::from(vec![0; 4])), None);
    }

    #[test]
    fn a_short_certificate_is_warned_of_in_the_last_sixth_of_its_lifetime() {
        let due = |days: u32, left| Warnings::of(Some(expiry(at(20_100 - days), at(20_100)))).due(at(20_100) - left);
        assert_eq!(due(6, HOUR * 25), None);
        assert_eq!(due(6, HOUR * 23).as_deref(), Some("expires on 2025-01-12, in 23 hours"));
        assert_eq!(due(45, DAY * 8), None);
        assert_eq!(due(45, DAY * 7).as_deref(), Some("expires on 2025-01-12, in 7 days"));
    }

    #[test]
    fn a_certificate_is_warned_of_daily_from_two_weeks_before_its_end() {
        let mut warnings = Warnings::of(Some(expiry(at(20_010), at(20_100))));
        assert_eq!(warnings.due(at(20_086) - HOUR), None);
        assert_eq!(warnings.due(at(20_086)).as_deref(), Some("expires on 2025-01-12, in 14 days"));
        assert_eq!(warnings.due(at(20_087) - HOUR), None);
        assert_eq!(warnings.due(at(20_087)).as_deref(), Some("expires on 2025-01-12, in 13 days"));
        assert_eq!(warnings.due(at(20_101)).as_deref(), Some("expired on 2025-01-12: clients reject it"));
        assert_eq!(warnings.due(at(20_101) + HOUR), None);
        assert_eq!(Warnings::of(None).due(at(20_101)), None);
    }
}
