//! Conclave as the room service of a host, through failovers and timeouts.

use conclave_testkit::{STEP_LIMIT, send_signal, within};
use rustix::process::Signal;

use crate::common::RawClient;
use crate::common::hall::{ANN, hall};
use crate::common::peer::{ROOM, join, last, talk};

#[test]
fn remote_occupants_keep_their_seats_when_the_gateway_is_drained_or_killed() {
    let (host, dev, mut stream) = hall("3", &[]);
    let gateway = || within(STEP_LIMIT, "a gateway", || dev.status(1)?["gateway"].as_u64()) as usize;
    let drained = gateway();
    let drain = || drop(dev.on(drained, &["cluster", "drain", &drained.to_string()]));
    let kill = || {
        dev.on(drained, &["cluster", "undrain", &drained.to_string()]);
        within(STEP_LIMIT, "a healthy cluster", || (dev.status(drained)?["health"] == "healthy").then_some(()));
        send_signal(dev.process_of(gateway() - 1), Signal::KILL);
    };
    for (name, fault) in [("drain", &drain as &(dyn Fn() + Sync)), ("kill", &kill)] {
        stream.ask(&talk(ANN, name), &format!("{name}</body>"));
        stream = std::thread::scope(|scope| {
            scope.spawn(fault);
            host.accept()
        });
        let heard = stream.ask(&talk(ANN, "still here"), "still here</body>");
        assert!(heard.contains(&format!("{name}</body>")) && !heard.contains("unavailable"), "{name}: {heard}");
        stream.confirm();
    }
}

#[test]
fn a_ban_of_a_host_s_user_outlasts_the_gateway() {
    let (host, dev, mut stream) = hall("3", &[]);
    stream.seat("eve@localhost/pc", "Eve");
    within(STEP_LIMIT, "a healthy cluster", || (dev.status(1)?["health"] == "healthy").then_some(()));
    let gateway = within(STEP_LIMIT, "a gateway", || dev.status(1)?["gateway"].as_u64()) as usize;
    let survivor = gateway % 3 + 1;

    dev.on(survivor, &["ban", "add", "eve@localhost"]);
    send_signal(dev.process_of(gateway - 1), Signal::KILL);
    let mut stream = host.accept();
    stream.ask(&join("eve@localhost/phone", "Eva"), "banned from this server");
    stream.ask(&talk(ANN, "still here"), "still here</body>");

    let occupants = || dev.on(survivor, &["room", "occupants", "hall"]);
    within(STEP_LIMIT, "the end of Eve's seat", || (!occupants().contains("eve@")).then_some(()));
    assert!(occupants().contains("ann@"));
}

#[test]
fn the_lists_of_domains_hold_behind_a_host_and_spare_its_users() {
    for (key, value) in [("s2s_deny", "spam.example"), ("s2s_allow", "partner.example")] {
        let (_host, dev, mut stream) = hall("1", &[]);
        stream.seat("eve@spam.example/pc", "Eve");
        stream.seat("bob@partner.example/pc", "Bob");

        dev.on(1, &["settings", "set", key, value]);
        let occupants = || dev.on(1, &["room", "occupants", "hall"]);
        within(STEP_LIMIT, "the end of Eve's seat", || (!occupants().contains("eve@")).then_some(()));

        stream.ask(&join("eve@spam.example/pc", "Eve"), "banned from this server");
        stream.ask(&talk(ANN, "still here"), "still here</body>");
        assert!(occupants().contains("ann@") && occupants().contains("bob@"), "{key}: {}", occupants());
    }
}

#[test]
fn a_seat_is_never_lost_in_silence() {
    let (host, dev, mut stream) = hall("1", &[("CONCLAVE_REMOTE_PATIENCE_SECONDS", "3")]);
    let hears = |stream: &mut RawClient, code: &str| {
        let removal = stream.until(&format!("code='{code}'"));
        assert_eq!((last(&removal, "to"), last(&removal, "from")), (ANN, &*format!("{ROOM}/Ann")));
    };
    dev.on(1, &["session", "end", ANN]);
    hears(&mut stream, "333");

    stream.seat(ANN, "Ann");
    assert!(stream.rest().contains("connection-timeout"), "the host confirms nothing");
    let mut stream = host.accept();
    hears(&mut stream, "333");
    // The notice outlives the session that holds it.
    stream.rest();
    let mut stream = host.accept();
    hears(&mut stream, "333");

    stream.seat(ANN, "Ann");
    let dir = dev.end(Signal::TERM).dir;
    hears(&mut stream, "332");

    let _dev = host.start_in(dir, "1", &[]);
    let mut stream = host.accept();
    // No standby had the session. The notice must not follow a new join.
    assert!(stream.ask(&join(ANN, "Ann"), "<subject").contains("code='333'"));
}
