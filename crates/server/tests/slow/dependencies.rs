//! A dependency that fails moves its counter and raises its alarm. The alarm ends without a further request.
//!
//! The tests of the bucket and of push have their own cases.

use std::fs;

use conclave_testkit::authority::Issued;
use conclave_testkit::mock_directory::{Fault, MockDirectory, person};
use conclave_testkit::mock_issuer::{MockIssuer, TokenKey};
use rustix::process::Signal;

use crate::common::files::{serve, uploader, web};
use crate::common::monitor::{Monitor, WITH_METRICS};
use crate::common::outside::{LATER, REFUSED, Site};
use crate::common::peer::Host;
use crate::common::sites::World;

#[test]
fn the_directory_and_the_issuer_raise_alarms_but_a_wrong_password_counts_for_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let key = TokenKey::generate("first");
    let directory = MockDirectory::start(person("romeo", "1"));
    let issuer = MockIssuer::start(&key);
    let site = Site::start(dir.path(), &format!("{WITH_METRICS}{}{}", directory.settings(), issuer.settings()));
    let monitor = Monitor::of(&site.node);

    assert_eq!(site.plain("romeo", "wrong"), REFUSED);
    assert_eq!(site.bearer(&TokenKey::generate("first").sign(&issuer.claims("juliet"))), REFUSED);
    assert_eq!([monitor.failures("ldap"), monitor.failures("issuer")], [0, 0]);

    directory.state().fault = Some(Fault::Closes);
    issuer.set("/keys", "503 Service Unavailable", "");
    assert_eq!(site.plain("romeo", "secret"), LATER);
    assert_eq!(site.bearer(&TokenKey::generate("second").sign(&issuer.claims("juliet"))), LATER);
    monitor.await_outage("ldap");
    monitor.await_outage("issuer");

    directory.state().fault = None;
    issuer.publish(&key);
    monitor.await_recovery("ldap");
    monitor.await_recovery("issuer");
}

#[test]
fn an_unusable_folder_for_uploads_raises_an_alarm() {
    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), WITH_METRICS, &[]);
    let monitor = Monitor::of(&node);

    // Unlike a mode, this also stops root.
    fs::write(node.dir.join("files"), "").unwrap();
    uploader(&node).slot(4, "").unwrap().put(web(&node), b"alas").is(503, "");
    monitor.await_outage("data_directory");

    fs::remove_file(node.dir.join("files")).unwrap();
    monitor.await_recovery("data_directory");
}

#[test]
fn failing_name_servers_raise_an_alarm_but_an_unknown_domain_counts_for_nothing() {
    let world = World::new();
    let site = world.site("a.example", Issued::Valid, WITH_METRICS);
    let monitor = Monitor::of(&site.node);
    let mut user = site.user();
    let mut write_to =
        |domain| user.ask(&format!("<message type='chat' to='x@{domain}'><body>hi</body></message>"), "remote-server-not-found");

    write_to("unknown.example");
    assert_eq!(monitor.failures("dns"), 0);

    world.names.set_failing(true);
    write_to("b.example");
    monitor.await_outage("dns");

    world.names.set_failing(false);
    monitor.await_recovery("dns");
}

#[test]
fn an_expired_or_unreadable_certificate_raises_an_alarm() {
    let world = World::new();
    let site = world.site("a.example", Issued::Expired, WITH_METRICS);
    let monitor = Monitor::of(&site.node);
    monitor.await_outage("certificate");

    world.authority.issue(site.dir.path(), "a.example", Issued::Valid);
    site.node.signal(Signal::HUP);
    monitor.await_recovery("certificate");

    fs::remove_file(site.dir.path().join("key.pem")).unwrap();
    site.node.signal(Signal::HUP);
    monitor.await_outage("certificate");
}

#[test]
fn a_host_that_takes_no_stream_raises_an_alarm() {
    let host = Host::listen();
    let dev = host.start("1", &[]);
    let monitor = Monitor(dev.address(0, "http"));

    std::thread::scope(|scope| {
        let outage = scope.spawn(|| monitor.await_outage("host"));
        loop {
            let mut stream = host.hear_handshake();
            if outage.is_finished() {
                stream.send("<handshake/>");
                return monitor.await_recovery("host");
            }
        }
    });
}
