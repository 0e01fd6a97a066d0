//! Each kind of error from the CA has its own remedy.

use super::*;

#[test]
fn the_command_outlasts_one_busy_answer() {
    let site = Site::running(1, NINETY_DAYS);
    site.inject("/order-plz", Fault::Busy);

    site.cluster.run(1, "certificate renew").success();
    assert_eq!(site.issued(), 2);
}

#[test]
fn one_more_name_escapes_a_rate_limit() {
    let site = Site::running(1, NINETY_DAYS);
    site.inject("/order-plz", Fault::RateLimit);
    site.cluster.admin(1).fails("certificate renew", "too many certificates");

    site.ca.publish("more.test");
    site.cluster.run(1, "settings set web_url https://more.test").success();
    within(LIMIT, "the new name", || site.connect(1, "more.test"));
}

#[test]
fn a_stuck_order_is_replaced_after_its_second_failure() {
    let site = Site::running(1, NINETY_DAYS);
    for _ in 0..2 {
        site.inject("/finalize-order", Fault::InternalError);
        site.cluster.admin(1).fails("certificate renew", "status 500");
        assert_eq!(site.ca.proxy.state().orders, 2);
    }

    site.cluster.run(1, "certificate renew").success();
    assert_eq!(site.ca.proxy.state().orders, 3);
}

#[test]
fn an_expired_certificate_counts_as_none() {
    let site = Site::running(1, 12);
    let admin = site.cluster.admin(1);
    site.ca.proxy.state().is_down = true;
    within(LIMIT, "the expiry", || site.connect(1, "localhost").is_none().then_some(()));

    admin.fails("certificate renew --if-missing", "status 503");
    admin.succeeds("certificate status", "localhost expired at");

    site.ca.proxy.state().is_down = false;
    admin.succeeds("certificate renew --if-missing", "is valid for");
    site.await_certificate(&[]);
}
