//! Components that wait for a timeout or a rate limit, and the services of the gateway.

mod answers;
mod services;

use conclave_testkit::{STEP_LIMIT, within};

use crate::common::components::{bridge_at, chat, connect, start};
use crate::common::hall::UNLOCKED;
use crate::common::peer::{MUC, ROOM, last};

#[test]
fn a_write_confirms_until_the_component_has_answered_a_ping() {
    let (server, address) = start(&[("CONCLAVE_REMOTE_PATIENCE_SECONDS", "5")]);
    let (mut desk, mut silent) = (server.bind("user", "desk"), bridge_at(address));
    desk.send(&chat("bot@bridge.localhost", "once"));
    silent.until("once</body>");
    let mut answering = connect(address);
    answering.confirm();
    desk.send(&chat("bot@bridge.localhost", "unconfirmed"));
    assert!(!answering.until("unconfirmed</body>").contains("once"));
    assert_eq!(last(&desk.until("<remote-server-timeout"), "from"), "bot@bridge.localhost");
}

#[test]
fn the_occupants_of_a_component_that_stays_away_leave_a_quiet_room() {
    let (server, address) = start(&[("CONCLAVE_REMOTE_PATIENCE_SECONDS", "5"), ("CONCLAVE_LOG", "info"), UNLOCKED]);
    let mut desk = server.bind("user", "desk");
    desk.ask(&format!("<presence to='{ROOM}/Ann'>{MUC}</presence>"), "<subject");

    let mut bridge = bridge_at(address);
    bridge.ask(&format!("<presence from='bot@bridge.localhost/r' to='{ROOM}/Bot'>{MUC}</presence>"), "<subject");
    bridge.send("</stream:stream>");

    desk.until("/Bot' type='unavailable'");
    within(STEP_LIMIT, "the log line", || server.dev.said().contains("whose sessions no longer exist").then_some(()));
}
