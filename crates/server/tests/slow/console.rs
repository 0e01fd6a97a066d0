//! The ports by which `conclave dev` reaches a living node.

use conclave_testkit::{STEP_LIMIT, net, send_signal, within};
use rustix::process::Signal;

use crate::common::small;

#[test]
fn the_console_and_invitation_links_outlive_the_first_node() {
    let dev = small::dev(&["--nodes", "2"]);
    let console = dev.nodes()[0]["console"].as_str().unwrap().to_owned();
    let printed = dev.user(&["invite", "--web"]);
    let link = printed.split_whitespace().find(|word| word.starts_with("http://localhost:")).unwrap();

    send_signal(dev.process_of(0), Signal::KILL);
    within(STEP_LIMIT, "the report of the kill", || dev.said().contains("node 1 was killed").then_some(()));

    for url in [console.as_str(), link.split_once('#').unwrap().0] {
        let (address, path) = url.strip_prefix("http://").unwrap().split_once('/').unwrap();
        assert!(net::get(address, &format!("/{path}"), Some(STEP_LIMIT)).starts_with("HTTP/1.1 200 "), "{url}");
    }
}

#[test]
fn the_console_leaves_a_drained_node() {
    let dev = small::dev(&["--nodes", "3"]);
    let console = dev.nodes()[0]["console"].as_str().unwrap().to_owned();
    let address = console.split('/').nth(2).unwrap();
    let token = dev.on(1, &["token", "add", "reader", "--may", "rooms"]);
    let request =
        format!("GET /v1/rooms HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization: Bearer {}\r\n", token.trim());

    dev.on(1, &["cluster", "drain", "1", "--when-safe", "--wait"]);

    within(STEP_LIMIT, "a list of rooms", || {
        net::request(address, &request, Some(STEP_LIMIT)).starts_with("HTTP/1.1 200 ").then_some(())
    });
}
