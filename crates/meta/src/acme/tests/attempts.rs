//! Whole attempts against a CA that fails in one way.

use super::*;

#[derive(Clone, Copy, Debug)]
enum Refusal {
    Named,
    Unnamed,
    LimitOfAWeek,
    InternalError,
}

#[derive(Default)]
struct History {
    /// The day and the names of each certificate.
    issued: Vec<String>,
    refusals: usize,
}

/// Runs for 100 days, in which the CA refuses every order with the name `bad`.
fn play(present: &str, wanted: &str, bad: &str, refusal: Refusal) -> History {
    let [present, wanted] = [present, wanted].map(|list| Vec::from_iter(list.split_whitespace()));
    let names = names(&wanted);
    let present = (!present.is_empty()).then(|| AcmeCertificate { target: target(&present), ..certificate(0) });
    let mut acme = Acme { certificate: present, ..Acme::default() };
    let mut history = History::default();

    for now in (0..100 * DAY).step_by(RETRY_SECONDS as usize) {
        let mut next = if acme.is_attempt_due(&names, UnixSeconds(now)) { acme.start(&names, UnixSeconds(now)) } else { None };
        while let Some(target) = next.take_if(|target| target.names.contains(bad)) {
            let failed = match refusal {
                Refusal::Named => failed(&target, AcmeCause::Rejected([bad.to_owned()].into()), None),
                Refusal::Unnamed => failed(&target, AcmeCause::Rejected([].into()), None),
                Refusal::LimitOfAWeek => failed(&target, AcmeCause::RateLimited, Some(7 * DAY)),
                Refusal::InternalError => failed(&target, AcmeCause::Stuck, None),
            };
            history.refusals += 1;
            next = acme.fail(&names, failed, UnixSeconds(now));
        }

        if let Some(target) = next {
            history.issued.push(format!("{}: {}", now / DAY, Vec::from_iter(target.names.clone()).join(" ")));
            acme.install(AcmeCertificate { target, ..certificate(now) }, UnixSeconds(now));
            assert!(acme.alarm(UnixSeconds(now)).unwrap().starts_with(&format!("the certificate lacks {bad}")));
        }
    }
    history
}

#[test]
fn a_failing_name_leaves_the_certificate_late_but_before_the_others_expire() {
    use Refusal::*;

    for (present, wanted, bad, refusal, issued) in [
        ("", "a opt opt2", "opt", Named, "0: a opt2, 60: a opt2"),
        ("", "a opt", "opt", Unnamed, "0: a, 60: a"),
        ("", "a opt", "opt", LimitOfAWeek, "0: a, 60: a"),
        ("", "a opt", "opt", InternalError, "0: a, 60: a"),
        ("", "a files", "files", Named, ""),
        ("a opt", "a opt", "opt", Named, "61: a"),
        ("a opt", "a opt", "opt", Unnamed, "75: a"),
        ("a opt", "a opt", "opt", LimitOfAWeek, "75: a"),
        ("a opt", "a opt", "a", Named, ""),
        ("a opt", "a files opt", "opt", Named, "0: a files, 60: a files"),
        ("a opt", "a files opt", "files", Named, "60: a opt"),
        ("a opt", "a files opt", "files", LimitOfAWeek, "60: a opt"),
        ("a files opt", "a files opt", "files", Named, "87: a opt"),
    ] {
        assert_eq!(play(present, wanted, bad, refusal).issued.join(", "), issued, "{present} to {wanted}: {bad}, {refusal:?}");
    }
}

#[test]
fn a_missing_optional_name_is_retried_about_daily_and_never_under_its_rate_limit() {
    assert!((100..120).contains(&play("", "a opt", "opt", Refusal::Named).refusals));
    assert_eq!(play("", "a opt", "opt", Refusal::LimitOfAWeek).refusals, 15);
}

#[test]
fn the_pause_after_a_busy_answer_doubles_up_to_a_quarter_hour() {
    for (cause, retry_after, pauses) in [
        (AcmeCause::Busy, Some(2), [2, 2, 4, 8, 16, 32]),
        (AcmeCause::RateLimited, Some(2), [2, 2, 4, 8, 16, 32]),
        (AcmeCause::Busy, None, [60, 60, 120, 240, 480, 900]),
        (AcmeCause::Busy, Some(DAY), [DAY; 6]),
    ] {
        let names = names(&["a", "opt"]);
        let mut acme = Acme::default();
        let mut now = 0;

        for pause in pauses {
            acme.start(&names, UnixSeconds(now));
            assert_eq!(acme.fail(&names, failed(&names.wanted, cause.clone(), retry_after), UnixSeconds(now)), None);
            assert_eq!(acme.earliest_attempt(&names, UnixSeconds(now)).0, now + pause);
            now += pause;
        }
    }
}

#[test]
fn after_days_of_failures_only_a_closed_site_retries_a_busy_ca_within_a_minute() {
    for (now, pause) in [(70 * DAY, HOUR), (91 * DAY, 60)] {
        let names = names(&["a"]);
        let mut acme = issued();
        fail_attempt(&mut acme, &names, None, 60 * DAY);

        acme.start(&names, UnixSeconds(now));
        acme.fail(&names, failed(&names.wanted, AcmeCause::Busy, Some(2)), UnixSeconds(now));
        assert_eq!(acme.earliest_attempt(&names, UnixSeconds(now)).0, now + pause);
    }
}

#[test]
fn a_finalized_order_is_abandoned_at_its_second_failure_unless_the_ca_is_briefly_busy() {
    for (cause, later, stays) in [(AcmeCause::Stuck, 1, false), (AcmeCause::Busy, 1, true), (AcmeCause::Busy, HOUR, false)] {
        let names = names(&["a"]);
        let order = AcmeOrder { target: target(&["a"]), url: String::new(), challenges: [].into(), key: Some(key()) };
        let mut acme = Acme { order: Some(order), ..Acme::default() };
        let first = failed(&names.wanted, cause, None);

        acme.fail(&names, first.clone(), UnixSeconds(0));
        assert!(acme.order.is_some());

        acme.fail(&names, AcmeFailedOrder { is_retry: true, ..first }, UnixSeconds(later));
        assert_eq!(acme.order.is_some(), stays);
    }
}
