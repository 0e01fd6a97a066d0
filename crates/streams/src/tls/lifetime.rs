//! When a certificate expires, and when the log warns about it.

use std::time::{Duration, SystemTime};

use conclave_xmpp::Timestamp;
use tokio_rustls::rustls::client::verify_server_name;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::server::ParsedCertificate;
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The node logs warnings once a certificate has less than this time left. An automatic renewal should have happened by then, and
/// an operator still has time to renew by hand.
const WARN_BEFORE: Duration = DAY.saturating_mul(14);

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
    end: Option<SystemTime>,
    last: Option<SystemTime>,
}

impl Warnings {
    pub fn of(end: Option<SystemTime>) -> Warnings {
        Warnings { end, last: None }
    }

    /// The warning about the certificate's expiry, if one should be logged now.
    pub fn due(&mut self, now: SystemTime) -> Option<String> {
        let end = self.end.filter(|end| now + WARN_BEFORE >= *end)?;
        // If the clock was set back, the time of the last warning may be in the future. In that case, warn again.
        let said = self.last.and_then(|last| now.duration_since(last).ok()).is_some_and(|since| since < WARN_EVERY);
        if said {
            return None;
        }
        self.last = Some(now);
        Some(match end.duration_since(now) {
            Ok(left) => format!("expires on {}, in {} days", day_of(end), left.as_secs() / DAY.as_secs()),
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
    fn a_certificate_is_warned_of_daily_from_two_weeks_before_its_end() {
        let mut warnings = Warnings::of(Some(at(20_100)));
        let hour = Duration::from_secs(60 * 60);
        assert_eq!(warnings.due(at(20_086) - hour), None);
        assert_eq!(warnings.due(at(20_086)).as_deref(), Some("expires on 2025-01-12, in 14 days"));
        assert_eq!(warnings.due(at(20_087) - hour), None);
        assert_eq!(warnings.due(at(20_087)).as_deref(), Some("expires on 2025-01-12, in 13 days"));
        assert_eq!(warnings.due(at(20_101)).as_deref(), Some("expired on 2025-01-12: clients reject it"));
        assert_eq!(warnings.due(at(20_101) + hour), None);
        assert_eq!(Warnings::of(None).due(at(20_101)), None);
    }
}
