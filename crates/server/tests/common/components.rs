//! A node that listens for a component, and the streams of that component.

use std::net::SocketAddr;

use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_testkit::{STEP_LIMIT, within};

use super::peer::SECRET;
use super::{DevServer, RawClient};

pub fn start(settings: &[(&str, &str)]) -> (DevServer, SocketAddr) {
    start_for(&["bridge.localhost"], settings)
}

pub fn start_for(domains: &[&str], settings: &[(&str, &str)]) -> (DevServer, SocketAddr) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("components");
    let lines: String = domains.iter().map(|domain| format!("{domain} {SECRET}\n")).collect();
    std::fs::write(&file, lines).unwrap();
    let own = [
        ("CONCLAVE_SITE_ONLY_ROOMS", "false"),
        ("CONCLAVE_COMPONENT_LISTEN", "127.0.0.1:0"),
        ("CONCLAVE_COMPONENTS_FILE", file.to_str().unwrap()),
    ];
    let server = DevServer::start_in(dir, 1, &[&own, settings].concat());
    within(STEP_LIMIT, "a gateway", || {
        (server.dev.status(1)?["nodes"][0]["figures"]["gateway"]["is_taking_over"] == false).then_some(())
    });
    let status = AdminClient::connect(&server.dev.node_dir(1)).unwrap().obtain(&GetStatus {}).unwrap();
    (server, status.addresses.component[0])
}

pub fn connect(address: SocketAddr) -> RawClient {
    let mut bridge = RawClient::component(address, "bridge.localhost", SECRET);
    bridge.until("<handshake/>");
    bridge
}

/// A bridge that the gateway writes to, and that answers no ping.
pub fn bridge_at(address: SocketAddr) -> RawClient {
    let mut bridge = connect(address);
    bridge.until("urn:xmpp:ping");
    bridge
}

pub fn chat(to: &str, text: &str) -> String {
    format!("<message type='chat' id='c' to='{to}'><body>{text}</body></message>")
}
