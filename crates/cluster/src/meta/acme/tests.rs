use super::*;
use crate::meta::tests::{ask, cluster_of};
use crate::meta::{MetaRequest, for_backup};

const DAY: u64 = 24 * HOUR;

fn target(names: &[&str]) -> AcmeTarget {
    AcmeTarget { directory: "https://ca.test/dir".to_owned(), names: names.iter().map(ToString::to_string).collect() }
}

fn key() -> AcmeKey {
    AcmeKey("a private key".to_owned())
}

fn certificate(start: u64) -> AcmeCertificate {
    let validity = start..start + 90 * DAY;
    AcmeCertificate { target: target(&["a"]), chain: "chain".to_owned(), key: key(), validity, suggested_renewal: None }
}

fn issued() -> Acme {
    let mut acme = Acme::default();
    acme.start(&target(&["a"]), 0);
    acme.install(certificate(0), 0);
    acme
}

fn fail_attempt(acme: &mut Acme, wanted: &AcmeTarget, retry_after: Option<u64>, now: u64) {
    acme.start(wanted, now);
    acme.fail("refused", retry_after, now);
    acme.starts = 0;
}

#[test]
fn meta_accepts_only_the_next_revision_and_its_retry() {
    let step = |revision, starts| MetaRequest::Acme(Arc::new(Acme { revision, starts, ..Acme::default() }));
    let mut meta = cluster_of(1);

    assert_eq!(ask(&mut meta, step(1, 1)), Ok(MetaDone::Done));
    assert_eq!(ask(&mut meta, step(1, 1)), Ok(MetaDone::Done));
    assert_eq!(ask(&mut meta, step(1, 2)), Err(MetaRefusal::AcmeChanged));
    assert_eq!(ask(&mut meta, step(3, 2)), Err(MetaRefusal::AcmeChanged));

    meta.apply(&MetaChange::FeatureLevel(19));
    assert_eq!(ask(&mut meta, step(2, 2)), Err(MetaRefusal::LevelTooLow { is: 19, needs: 20 }));
}

#[test]
fn a_checkpoint_has_the_whole_record_and_a_backup_has_none_of_it() {
    let mut acme = Acme { revision: 1, ..issued() };
    let challenges = [("token".to_owned(), "answer".to_owned())].into();
    acme.request_renewal(true);
    acme.fail("refused", Some(5), 7);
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
    assert_eq!(certificate.renewal(), 60 * DAY);

    for (window, random, renewal) in [
        (DAY..2 * DAY, 5, DAY + 5),
        (DAY..3 * DAY, 9, DAY + 5),
        (9 * DAY..9 * DAY, 9, DAY + 5),
        (99 * DAY..100 * DAY, 0, 72 * DAY),
    ] {
        certificate.follow_window(window, random);
        assert_eq!(certificate.renewal(), renewal);
    }
}

#[test]
fn failures_are_retried_every_quarter_hour_and_after_a_day_hourly_with_an_alarm() {
    let (mut acme, wanted) = (issued(), target(&["a"]));
    let mut attempts = [0; 3];

    for now in (59 * DAY..62 * DAY).step_by(60) {
        if acme.is_attempt_due(&wanted, now) {
            fail_attempt(&mut acme, &wanted, None, now);
            attempts[(now / DAY - 59) as usize] += 1;
        }
        assert_eq!(acme.alarm(now).is_some(), now >= 61 * DAY);
    }
    assert_eq!(attempts, [0, 96, 24]);

    acme.install(certificate(62 * DAY), 62 * DAY);
    assert_eq!(acme.alarm(62 * DAY), None);
}

#[test]
fn the_last_sixth_raises_the_alarm_even_if_no_node_has_tried() {
    assert_eq!(issued().alarm(75 * DAY - 1), None);
    assert!(issued().alarm(75 * DAY).unwrap().contains("acme_directory"));
}

#[test]
fn only_another_ca_shortens_a_retry_after() {
    let (mut acme, wanted) = (Acme::default(), target(&["a"]));
    fail_attempt(&mut acme, &wanted, Some(DAY), 0);
    acme.request_renewal(false);

    assert_eq!(acme.earliest_attempt(&wanted, 1), DAY);
    assert_eq!(acme.earliest_attempt(&target(&["a", "b"]), 1), DAY);
    assert!(acme.is_attempt_due(&AcmeTarget { directory: "https://other.test".to_owned(), ..wanted }, 1));
}

#[test]
fn a_clock_that_was_far_ahead_delays_no_attempt() {
    let (mut acme, wanted) = (Acme::default(), target(&["a"]));
    fail_attempt(&mut acme, &wanted, Some(u64::MAX), 900 * DAY);
    assert!(acme.is_attempt_due(&wanted, DAY));
}

#[test]
fn an_added_name_that_fails_leaves_the_former_names_to_be_renewed_in_time() {
    let (mut acme, wanted) = (issued(), target(&["a", "b"]));
    assert!(acme.is_attempt_due(&wanted, 1));

    fail_attempt(&mut acme, &wanted, None, 1);
    assert_eq!(acme.fallback(&wanted, 1), None);
    assert_eq!(acme.fallback(&wanted, 60 * DAY), Some(target(&["a"])));

    acme.install(certificate(60 * DAY), 60 * DAY);
    assert!(acme.alarm(60 * DAY).unwrap().contains("refused"));
}
