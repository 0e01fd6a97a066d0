//! The text for a user who has just started a cluster: where to log in, with which account, and one thing to try.

use std::fmt::{Display, Write as _};
use std::net::SocketAddr;
use std::path::Path;

use super::{ACCOUNTS, ADMIN, DOMAIN, Line, PASSWORD, SERVICE_DOMAIN};

/// The port that clients try by themselves (RFC 6120 §14.7).
const CLIENT_PORT: u16 = 5222;

/// The whole text. The help of `conclave dev` has the rest.
pub(super) fn of(nodes: &[Line]) -> String {
    let mut text = format!("{DOMAIN} is served; its rooms are at {SERVICE_DOMAIN}\n\n");
    row(&mut text, &"node", &"process", "clients", "clients, TLS", "metrics and health");
    for node in nodes {
        let http = node.http.map(|http| format!("http://{http}")).unwrap_or_default();
        row(&mut text, &node.node, &node.pid, &told(node.c2s), &told(node.c2s_tls), &http);
    }
    if let Some(url) = nodes.iter().find_map(|node| node.websocket.as_ref()) {
        text += &format!("\nweb clients: {url}\n");
    }
    let door = nodes.iter().find_map(|node| node.c2s);
    // Writing to a string does not fail.
    let _ = write!(
        text,
        "\naccounts: {}; the password of each is \"{PASSWORD}\", and {ADMIN} runs the service\n\n\
         Log in with any client, and enter garden@{SERVICE_DOMAIN}:\n\n  {}\n\n\
         `conclave dev --help` says more. Ctrl-C ends it.\n",
        ACCOUNTS.join(", "),
        door.map_or_else(String::new, to_log_in),
    );
    text
}

/// Says what so many nodes of a cluster can still do. Nodes that the user has started again are not among them.
pub(super) fn what_is_left(running: usize, all: usize) -> String {
    if running * 2 > all {
        return "the others go on".to_owned();
    }
    format!(
        "now {running} of {all} nodes run{}, unless you have started others again. That is no majority, so nothing is served until \
         more of them run",
        if running == 1 { "s" } else { "" }
    )
}

/// Says how to start a node that has ended. The node does not start again by itself.
pub(super) fn to_restart(node: usize, dir: &Path) -> String {
    // The program may have been started by cargo, and not be installed.
    let program = std::env::current_exe().map_or_else(|_| "conclave".to_owned(), |path| path.display().to_string());
    format!("to start node {node} again: {program} serve --config {}", dir.join(format!("node{node}/conclave.toml")).display())
}

fn row(text: &mut String, node: &dyn Display, process: &dyn Display, clients: &str, tls: &str, http: &str) {
    let _ = writeln!(text, "  {node:<6}{process:<10}{clients:<18}{tls:<18}{http}");
}

fn told(address: Option<SocketAddr>) -> String {
    address.map_or_else(|| "-".to_owned(), |address| address.to_string())
}

fn to_log_in(door: SocketAddr) -> String {
    match door.port() {
        CLIENT_PORT => format!("profanity -a {}@{DOMAIN}", ACCOUNTS[0]),
        port => format!("profanity, and there: /connect {}@{DOMAIN} server {} port {port} tls trust", ACCOUNTS[0], door.ip()),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn line(node: usize, port: u16) -> Line {
        let at = |behind: u16| Some(SocketAddr::from(([127, 0, 0, 1], port + behind)));
        Line { node, pid: 7, c2s: at(0), c2s_tls: at(100), http: at(200), websocket: None, peer: at(300) }
    }

    #[test]
    fn a_newcomer_sees_where_to_log_in() {
        expect![[r#"
            localhost is served; its rooms are at conference.localhost

              node  process   clients           clients, TLS      metrics and health
              1     7         127.0.0.1:5222    127.0.0.1:5322    http://127.0.0.1:5422
              2     7         127.0.0.1:5223    127.0.0.1:5323    http://127.0.0.1:5423

            accounts: user, user2, user3, admin; the password of each is "password", and admin runs the service

            Log in with any client, and enter garden@conference.localhost:

              profanity -a user@localhost

            `conclave dev --help` says more. Ctrl-C ends it.
        "#]]
        .assert_eq(&of(&[line(1, 5222), line(2, 5223)]));
        assert!(of(&[line(1, 15_222)]).contains("server 127.0.0.1 port 15222 "));
    }

    #[test]
    fn only_a_majority_goes_on() {
        for (running, all, goes_on) in [(2, 3, true), (1, 3, false), (1, 2, false), (3, 5, true), (2, 5, false)] {
            assert_eq!(what_is_left(running, all) == "the others go on", goes_on, "{running} of {all}");
        }
        assert!(what_is_left(1, 3).starts_with("now 1 of 3 nodes runs, "));
    }
}
