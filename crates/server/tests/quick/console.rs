//! The console's files on the `api` listener, and its list of sessions.

use conclave_testkit::{STEP_LIMIT, net};

use crate::common::{DevServer, small};

#[test]
fn the_files_need_no_token_and_carry_the_policy() {
    let dev = small::dev(&[]);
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
