mod attempts;

use super::*;
use crate::tests::{ask, cluster_of};
use crate::{MetaRequest, for_backup};

fn target(names: &[&str]) -> AcmeTarget {
    AcmeTarget { directory: "https://ca.test/dir".to_owned(), names: names.iter().map(ToString::to_string).collect() }
}

/// The domain is "a". Names that begin with "opt" are optional.
fn names(all: &[&str]) -> AcmeNames {
    let required = all.iter().filter(|name| !name.starts_with("opt")).map(ToString::to_string).collect();
    AcmeNames { wanted: target(all), required, domain: "a".to_owned() }
}

fn key() -> AcmeKey {
    AcmeKey("a private key".to_owned())
}

fn certificate(start: u64) -> AcmeCertificate {
    let validity = UnixSeconds(start)..UnixSeconds(start + 90 * DAY);
    AcmeCertificate { target: target(&["a"]), chain: "chain".to_owned(), key: key(), validity, suggested_renewal: None }
}

fn issued() -> Acme {
    let mut acme = Acme::default();
    acme.start(&names(&["a"]), UnixSeconds(0));
    acme.install(certificate(0), UnixSeconds(0));
    acme
}

fn failed(target: &AcmeTarget, cause: AcmeCause, retry_after: Option<u64>) -> AcmeFailedOrder {
    AcmeFailedOrder { target: target.clone(), is_retry: false, cause, error: "refused".to_owned(), retry_after }
}

/// Returns the fallback.
fn fail_attempt(acme: &mut Acme, names: &AcmeNames, retry_after: Option<u64>, now: u64) -> Option<AcmeTarget> {
    acme.start(names, UnixSeconds(now));
    let cause = if retry_after.is_some() { AcmeCause::RateLimited } else { AcmeCause::Rejected([].into()) };
    acme.fail(names, failed(&names.wanted, cause, retry_after), UnixSeconds(now))
}

#[test]
fn meta_accepts_only_the_next_revision_and_its_retry() {
    let step = |revision, starts| MetaRequest::Acme(Arc::new(Acme { revision, starts, ..Acme::default() }));
    let mut meta = cluster_of(1);

    assert_eq!(ask(&mut meta, step(1, 1)), Ok(MetaDone::Done));
    assert_eq!(ask(&mut meta, step(1, 1)), Ok(MetaDone::Done));
    assert_eq!(ask(&mut meta, step(1, 2)), Err(MetaRefusal::AcmeChanged));
    assert_eq!(ask(&mut meta, step(3, 2)), Err(MetaRefusal::AcmeChanged));
}

#[test]
fn a_checkpoint_has_the_whole_record_and_a_backup_has_none_of_it() {
    let mut acme = Acme { revision: 1, ..issued() };
    let challenges = [("token".to_owned(), "answer".to_owned())].into();
    acme.request_renewal(true);
    fail_attempt(&mut acme, &names(&["a"]), Some(DAY), 7);
    fail_attempt(&mut acme, &names(&["a"]), Some(5), 7);
    acme.account = Some(AcmeAccount { directory: "directory".to_owned(), url: "account".to_owned(), key: key() });
    acme.order = Some(AcmeOrder { target: target(&["b"]), url: "order".to_owned(), challenges, key: Some(key()) });
    assert!(!format!("{acme:?}").contains(&key().0));

    let mut meta = cluster_of(1);
    ask(&mut meta, MetaRequest::Acme(Arc::new(acme.clone()))).unwrap();
    let records = meta.records();
    assert_eq!(**Meta::read(&records).unwrap().acme(), acme);

    let kept: Vec<_> = records.iter().map(|(key, value)| (key, for_backup(key, value).unwrap())).collect();
    assert_eq!(**Meta::read(&kept).unwrap().acme(), Acme::default());
}

#[test]
fn renewal_follows_the_ca_s_window_or_two_thirds_of_the_lifetime() {
    let mut certificate = certificate(0);
    assert_eq!(certificate.renewal().0, 60 * DAY);

    for (window, random, renewal) in [
        (DAY..2 * DAY, 5, DAY + 5),
        (DAY..3 * DAY, 9, DAY + 5),
        (9 * DAY..9 * DAY, 9, DAY + 5),
        (99 * DAY..100 * DAY, 0, 72 * DAY),
    ] {
        certificate.follow_window(UnixSeconds(window.start)..UnixSeconds(window.end), random);
        assert_eq!(certificate.renewal().0, renewal);
    }
}

#[test]
fn failures_are_retried_every_quarter_hour_and_after_a_day_hourly_with_an_alarm() {
    let (mut acme, wanted) = (issued(), names(&["a"]));
    let mut attempts = [0; 3];

    for now in (59 * DAY..62 * DAY).step_by(60) {
        if acme.is_attempt_due(&wanted, UnixSeconds(now)) {
            fail_attempt(&mut acme, &wanted, None, now);
            attempts[(now / DAY - 59) as usize] += 1;
        }
        assert_eq!(acme.alarm(UnixSeconds(now)).is_some(), now >= 61 * DAY);
    }
    assert_eq!(attempts, [0, 96, 24]);

    acme.install(certificate(62 * DAY), UnixSeconds(62 * DAY));
    assert_eq!(acme.alarm(UnixSeconds(62 * DAY)), None);
}

#[test]
fn the_last_sixth_raises_the_alarm_even_if_no_node_has_tried() {
    assert_eq!(issued().alarm(UnixSeconds(75 * DAY - 1)), None);
    assert!(issued().alarm(UnixSeconds(75 * DAY)).unwrap().contains("acme_directory"));
}

#[test]
fn a_rate_limit_holds_back_only_the_same_names_at_the_same_ca() {
    let mut wanted = names(&["a"]);
    let mut acme = Acme { revision: 1, ..Acme::default() };
    fail_attempt(&mut acme, &wanted, Some(DAY), 0);
    acme.request_renewal(false);

    let mut meta = cluster_of(1);
    ask(&mut meta, MetaRequest::Acme(Arc::new(acme))).unwrap();
    let acme = meta.acme();
    assert!(!acme.failure.as_ref().unwrap().rate_limits.is_empty());

    assert_eq!(acme.earliest_attempt(&wanted, UnixSeconds(1)).0, DAY);
    assert!(acme.is_attempt_due(&names(&["a", "b"]), UnixSeconds(1)));
    wanted.wanted.directory = "https://other.test".to_owned();
    assert!(acme.is_attempt_due(&wanted, UnixSeconds(1)));
}

/// Feature level 20 stored a rate limit in this way.
#[test]
fn an_old_record_s_retry_after_holds_back_the_same_attempt() {
    let wanted = names(&["a"]);
    let failure = AcmeFailure { retry_after: UnixSeconds(DAY), ..AcmeFailure::default() };
    let acme = Acme { attempted: wanted.wanted.clone(), failure: Some(failure), ..Acme::default() };

    assert_eq!(acme.earliest_attempt(&wanted, UnixSeconds(1)).0, DAY);
    assert!(acme.is_attempt_due(&names(&["a", "b"]), UnixSeconds(1)));
}

#[test]
fn a_former_host_of_files_stays_if_the_certificate_has_it() {
    for (old, new, names) in [
        ("https://A:8443/files", "https://b/files", "x a"),
        ("https://a:8443/files", "https://a/files", "x"),
        ("https://typo/files", "https://b/files", "x"),
    ] {
        let settings = [("files_url", old), ("acme_names", "x")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        let mut meta = cluster_of(1);
        meta.apply(&MetaChange::Acme(Arc::new(issued())));
        meta.apply(&MetaChange::Service(settings.into()));

        for change in meta.set("files_url", new).unwrap().0 {
            meta.apply(&change);
        }
        assert_eq!(meta.service()["acme_names"], names, "{old}");
        assert_eq!(meta.extra_acme_names().join(" "), names, "{old}");
    }
}

#[test]
fn a_clock_that_was_far_ahead_delays_no_attempt() {
    let (mut acme, wanted) = (Acme::default(), names(&["a"]));
    fail_attempt(&mut acme, &wanted, Some(u64::MAX), 900 * DAY);
    assert!(acme.is_attempt_due(&wanted, UnixSeconds(DAY)));
}

#[test]
fn an_added_name_that_fails_leaves_the_former_names_to_be_renewed_in_time() {
    let (mut acme, wanted) = (issued(), names(&["a", "b"]));
    assert!(acme.is_attempt_due(&wanted, UnixSeconds(1)));

    assert_eq!(fail_attempt(&mut acme, &wanted, None, 1), None);
    assert_eq!(fail_attempt(&mut acme, &wanted, None, 60 * DAY), Some(target(&["a"])));

    acme.install(certificate(60 * DAY), UnixSeconds(60 * DAY));
    assert!(acme.alarm(UnixSeconds(60 * DAY)).unwrap().contains("refused"));
}
