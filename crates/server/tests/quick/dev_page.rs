//! The routes behind the page of `conclave dev`, and their guards. `../slow/page.rs` drives the page itself.

use std::net::TcpStream;
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use conclave_testkit::{STEP_LIMIT, is_gone, send_signal, within};
use rustix::process::Signal;

use crate::common::trial_page::Page;
use crate::common::{CONCLAVE, small};

#[test]
fn the_buttons_need_the_secret_and_the_printed_host() {
    let dev = small::dev(&[]);
    let page = Page::of(&dev);
    let (host, secret) = (page.address.as_str(), page.secret.as_str());
    let port = host.strip_prefix("127.0.0.1:").unwrap();

    let document = page.send("GET /", host, None);
    assert_eq!(status(&document), 200);
    assert!(document.contains("content-security-policy: default-src 'none'; ") && !document.contains("unsafe-"));
    assert!(!document.contains(secret));
    assert_eq!(status(&page.send("GET /cluster", &format!("localhost:{port}"), Some(secret))), 200);

    for route in ["GET /cluster", "POST /nodes/1/kill", "POST /nodes/1/start"] {
        for wrong in [None, Some(""), Some(&secret[1..]), Some(&format!("{secret}x")), Some(&"x".repeat(secret.len()))] {
            assert_eq!(status(&page.send(route, host, wrong)), 401, "{route} with {wrong:?}");
        }
    }
    for route in ["GET /", "GET /cluster", "POST /nodes/1/kill"] {
        for wrong in ["", "127.0.0.1", "127.0.0.1:1", &format!("example.org:{port}"), &format!("localhost.example.org:{port}")] {
            assert_eq!(status(&page.send(route, wrong, Some(secret))), 403, "{route} at {wrong:?}");
        }
    }
    for (route, expected) in [
        ("GET /nodes/1/kill", 405),
        ("OPTIONS /nodes/1/kill", 405),
        ("POST /cluster", 405),
        ("POST /nodes/0/kill", 404),
        ("POST /nodes/2/kill", 404),
        ("POST /nodes/2/start", 404),
        ("POST /nodes/99999999999999999999999/kill", 404),
        ("POST /nodes/1/pause", 404),
        ("POST /nodes/1/start", 409),
    ] {
        assert_eq!(status(&page.call(route)), expected, "{route}");
    }
    assert!(!is_gone(dev.node()));
    assert!(dev.watched(0, "/cluster").starts_with("HTTP/1.1 404 "), "a node must not serve these routes");

    let dev = CONCLAVE.dev_in(dev.end(Signal::TERM).dir, &[], &[]);
    assert_ne!(Page::of(&dev).secret, secret);
}

#[test]
fn the_page_kills_and_restarts_even_the_last_node() {
    let dev = small::dev(&[]);
    let page = Page::of(&dev);
    within(STEP_LIMIT, "the room's home", || (page.cluster()["home"] == 1).then_some(()));
    let first = dev.node();

    assert_eq!(status(&page.call("POST /nodes/1/kill")), 204);
    assert!(is_gone(first));
    let cluster = page.cluster();
    assert!(cluster["nodes"][0]["state"] == "down" && cluster["home"].is_null(), "{cluster}");
    assert_eq!(status(&page.call("POST /nodes/1/kill")), 409);

    assert_eq!(status(&page.call("POST /nodes/1/start")), 204);
    assert_eq!(status(&page.call("POST /nodes/1/start")), 409);
    let node = page.await_state("up");
    let (second, line) = (dev.node(), dev.nodes()[0].clone());
    assert!(second != first && !is_gone(second), "{line}");
    assert_eq!(node["websocket"], line["websocket"]);
    TcpStream::connect(line["c2s"].as_str().unwrap()).unwrap();

    assert!(dev.end(Signal::TERM).status.success());
    assert!(is_gone(second));
}

#[test]
fn a_failed_restart_is_shown_and_can_be_retried() {
    let dev = small::dev(&[]);
    let page = Page::of(&dev);
    let path = dev.dir.path().join("node1/conclave.toml");
    let settings = std::fs::read(&path).unwrap();
    page.call("POST /nodes/1/kill");
    std::fs::write(&path, "nonsense").unwrap();
    page.call("POST /nodes/1/start");
    assert_eq!(page.await_state("down")["detail"], "failed: see the terminal");

    std::fs::write(&path, settings).unwrap();
    page.call("POST /nodes/1/start");
    page.await_state("up");
    // A kill that does not come from the page still stops the command.
    send_signal(dev.node(), Signal::KILL);
    assert_eq!(dev.wait().0.code(), Some(1));
}

#[test]
fn a_node_that_is_restarted_from_a_terminal_is_tracked() {
    let dev = small::dev(&[]);
    let page = Page::of(&dev);
    let restart = || {
        let mut command = CONCLAVE.command(&["serve", "--end-with-stdin", "--config"]);
        command.arg(dev.dir.path().join("node1/conclave.toml"));
        let node = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        page.await_state("up");
        assert_eq!(dev.node(), node.id());
        node
    };
    page.call("POST /nodes/1/kill");
    let mut node = restart();
    assert_eq!(status(&page.call("POST /nodes/1/start")), 409);
    assert_eq!(status(&page.call("POST /nodes/1/kill")), 204);
    assert_eq!(within(STEP_LIMIT, "the node's exit", || node.try_wait().unwrap()).signal(), Some(9));

    let mut node = restart();
    node.kill().unwrap();
    node.wait().unwrap();
    let (exit, said) = dev.wait();
    assert!(exit.code() == Some(1) && said.ends_with("conclave: node 1 has exited\n"), "{exit}: {said}");
}

fn status(response: &str) -> u16 {
    response.split(' ').nth(1).unwrap().parse().unwrap()
}
