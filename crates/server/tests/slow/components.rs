//! Components that wait for a timeout or a rate limit, and the services of the gateway.

mod answers;
mod services;

use crate::common::components::{bridge_at, chat, connect, start};
use crate::common::peer::last;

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
