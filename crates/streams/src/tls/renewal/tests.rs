use rcgen::{CertificateParams, KeyPair, date_time_ymd};

use super::*;

/// A test certificate: its domain, and the years in which its validity starts and ends.
type Issued = (&'static str, i32, i32);

const GOOD: Issued = ("localhost", 2020, 2040);
const EXPIRED: Issued = ("localhost", 2020, 2025);
const FUTURE: Issued = ("localhost", 2035, 2045);
const OF_ANOTHER: Issued = ("example.org", 2020, 2040);

fn year(year: i32) -> SystemTime {
    date_time_ymd(year, 6, 1).into()
}

fn store(files: &CertificateFiles, (name, start, end): Issued) {
    let (mut params, key) = (CertificateParams::new([name.to_owned()]).unwrap(), KeyPair::generate().unwrap());
    (params.not_before, params.not_after) = (date_time_ymd(start, 1, 1), date_time_ymd(end, 1, 1));
    std::fs::write(&files.certificate, params.self_signed(&key).unwrap().pem()).unwrap();
    std::fs::write(&files.key, key.serialize_pem()).unwrap();
}

/// A node that started with `current`, and has not seen yet that its files hold `new`.
fn replacing(current: Issued, new: Issued) -> (Renewal, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let files = CertificateFiles { certificate: dir.path().join("cert.pem"), key: dir.path().join("key.pem") };
    store(&files, current);
    let renewal = Renewal::begin(&files, "localhost").unwrap();
    store(&files, new);
    (renewal, dir)
}

#[test]
fn a_certificate_is_never_replaced_by_a_worse_one() {
    for (current, new, why) in [
        (GOOD, EXPIRED, "expired on 2025-01-01"),
        (GOOD, FUTURE, "is not valid before 2035-01-01T00:00:00Z"),
        (GOOD, OF_ANOTHER, "is not valid for localhost"),
        (OF_ANOTHER, EXPIRED, "expired on"),
        (FUTURE, EXPIRED, "expired on"),
    ] {
        let (mut renewal, _dir) = replacing(current, new);
        let before = renewal.current.borrow().leaf.clone();
        // The periodic reload may run before the administrator's.
        for asked in [false, true, true] {
            let said = renewal.look(asked, year(2030)).unwrap_err();
            assert!(said.contains(why), "{said}");
        }
        assert_eq!(renewal.current.borrow().leaf, before);
    }
}

#[test]
fn a_bad_certificate_is_replaced_by_one_that_is_no_worse() {
    for (current, new) in [(EXPIRED, GOOD), (EXPIRED, FUTURE), (OF_ANOTHER, OF_ANOTHER)] {
        let said = replacing(current, new).0.look(false, year(2030)).unwrap();
        assert!(said.starts_with("reloaded") && said.contains("no better") == (new != GOOD), "{said}");
    }
}

#[test]
fn a_future_certificate_is_taken_when_its_time_comes() {
    let (mut renewal, _dir) = replacing(GOOD, FUTURE);
    renewal.look(false, year(2034)).unwrap_err();
    assert!(renewal.look(false, year(2035)).unwrap().ends_with("it expires on 2045-01-01"));
}
