//! The console's files on the `api` listener, and the ports by which `conclave dev` reaches a living node.

use conclave_testkit::{STEP_LIMIT, net, send_signal, within};
use rustix::process::Signal;

use crate::common::{CONCLAVE, DevServer};

#[test]
fn the_files_need_no_token_and_carry_the_policy() {
    let dev = CONCLAVE.dev(&[]);
    let get = |path: &str| net::get(dev.address(0, "api"), path, Some(STEP_LIMIT));

    for (file, media_type) in [("", "text/html"), ("ui/dom.js", "text/javascript"), ("styles/layout.css", "text/css")] {
        let response = get(&format!("/console/{file}"));
        let (head, _) = response.split_once("\r\n\r\n").unwrap();
        let policy =
            ["default-src 'none';", "script-src 'self';", "frame-ancestors 'none';", "require-trusted-types-for 'script'"];

        for wanted in ["HTTP/1.1 200 ", media_type, "nosniff", "no-store"].into_iter().chain(policy) {
            assert!(head.contains(wanted), "{file:?} lacks {wanted}: {head}");
        }
        for refused in ["unsafe-", "set-cookie", "access-control-"] {
            assert!(!head.contains(refused), "{file:?} has {refused}: {head}");
        }
    }

    assert!(get("/console").contains("location: /console/\r\n"));
    for path in ["/console/absent.js", "/console/ui/", "/console/../console.rs"] {
        assert!(get(path).starts_with("HTTP/1.1 404 "), "{path}");
    }
    assert!(dev.watched(0, "/console/").starts_with("HTTP/1.1 404 "));
}

#[test]
fn the_console_and_invitation_links_outlive_the_first_node() {
    let dev = CONCLAVE.dev(&["--nodes", "2"]);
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
    let dev = CONCLAVE.dev(&["--nodes", "3"]);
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

#[test]
fn sessions_are_listed_for_one_account() {
    let server = DevServer::start();
    let _clients = [server.bind("user", "phone"), server.bind("user2", "desk")];
    assert_eq!(server.dev.on(1, &["session", "list", "--account", "user"]), "user@localhost/phone on node 1\n");

    let token = server.dev.on(1, &["token", "add", "reader", "--may", "accounts"]);
    let headers = format!("Host: localhost\r\nConnection: close\r\nAuthorization: Bearer {}\r\n", token.trim());
    let request = format!("GET /v1/sessions?account=user2 HTTP/1.1\r\n{headers}");
    let response = net::request(server.dev.address(0, "api"), &request, Some(STEP_LIMIT));
    assert!(response.contains("user2@localhost/desk") && !response.contains("/phone"), "{response}");
}
