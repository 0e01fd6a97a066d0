//! What `conclave dev` prints for the user: the web page's URL, the addresses and accounts, and what to do after a node exits.

use std::fmt::{Display, Write as _};
use std::net::SocketAddr;
use std::path::Path;

use super::prosody::Prosody;
use super::{ACCOUNTS, ADMIN, DOMAIN, DevNodeRow, PASSWORD, ROOM, SERVICE_DOMAIN};

/// The default port of clients (RFC 6120 §14.7).
const CLIENT_PORT: u16 = 5222;

/// The banner that is printed after a successful start. Further details are in `conclave dev --help`.
pub(super) fn of(nodes: &[DevNodeRow], page: &str, web_chat: Option<&str>) -> String {
    let mut text = format!("Serving {DOMAIN}, with rooms at {SERVICE_DOMAIN}\n\n");
    row(&mut text, &"node", &"pid", "clients", "clients, TLS", "metrics and health");
    for node in nodes {
        let http = node.http.map(|http| format!("http://{http}")).unwrap_or_default();
        row(&mut text, &node.node, &node.pid, &or_dash(node.c2s), &or_dash(node.c2s_tls), &http);
    }
    text += &api_lines(nodes);
    if let Some(url) = nodes.iter().find_map(|node| node.websocket.as_ref()) {
        text += &format!("WebSocket: {url}\n");
    }
    if let Some(url) = web_chat {
        text += &format!("Web chat:  {url}\n");
    }
    let address = nodes.iter().find_map(|node| node.c2s);
    text + &invitation(address, &format!("Or chat and kill nodes in your browser:\n\n  {page}"))
}

/// The banner of `--behind prosody`. `dir` is the directory of the cluster.
pub(super) fn behind(nodes: &[DevNodeRow], host: &Prosody, program: &Path, dir: &Path) -> String {
    let mut text = format!("Prosody serves {DOMAIN} on {}; its settings and log are in {}\n", host.c2s, host.dir.display());
    text += &format!("These nodes serve its rooms at {SERVICE_DOMAIN}:\n\n  node  pid       metrics and health\n");
    for node in nodes {
        let _ = writeln!(text, "  {:<6}{:<10}http://{}", node.node, node.pid, or_dash(node.http));
    }
    text += &api_lines(nodes);
    let status = format!("{} cluster status --dir {}", program.display(), dir.join("node1").display());
    let next = format!("Then kill a node by its pid. This names the gateway, which is connected to Prosody:\n\n  {status}");
    text + &invitation(Some(host.c2s), &next)
}

fn api_lines(nodes: &[DevNodeRow]) -> String {
    let lines = |node: &DevNodeRow| Some(format!("\nConsole:   {}\nHTTP API:  http://{}/v1\n", node.console, node.api?));
    nodes.iter().find_map(lines).unwrap_or_default()
}

/// Says how to log in, and what to try `next`.
fn invitation(address: Option<SocketAddr>, next: &str) -> String {
    format!(
        "\naccounts: {}; the password of each is \"{PASSWORD}\", and {ADMIN} is a service admin\n\n\
         Log in with any XMPP client and join {ROOM}@{SERVICE_DOMAIN}:\n\n  {}\n\n{next}\n\n\
         Ctrl-C stops the cluster. See `conclave dev --help` for more.\n",
        ACCOUNTS.join(", "),
        address.map_or_else(String::new, to_log_in),
    )
}

/// Tells the user what still works when only `running` of `all` nodes are up.
pub(super) fn what_is_left(running: usize, all: usize) -> String {
    if running * 2 <= all {
        format!("the cluster has no majority ({running} of {all} nodes running) and is unavailable until you restart nodes")
    } else if running + 1 < all {
        "the other nodes keep serving, except rooms that have lost two of their three replicas".to_owned()
    } else {
        "the other nodes keep serving".to_owned()
    }
}

/// Says how to restart a node. It prints the path `program`, because an executable run by cargo may not be on `PATH`.
pub(super) fn to_restart(node: usize, program: &Path, settings: &Path, has_page: bool) -> String {
    let page = if has_page { "use the page or " } else { "" };
    format!("to restart node {node}, {page}run: {} serve --config {}", program.display(), settings.display())
}

fn row(text: &mut String, node: &dyn Display, process: &dyn Display, clients: &str, tls: &str, http: &str) {
    let _ = writeln!(text, "  {node:<6}{process:<10}{clients:<18}{tls:<18}{http}");
}

fn or_dash(address: Option<SocketAddr>) -> String {
    address.map_or_else(|| "-".to_owned(), |address| address.to_string())
}

fn to_log_in(address: SocketAddr) -> String {
    match address.port() {
        CLIENT_PORT => format!("profanity -a {}@{DOMAIN}", ACCOUNTS[0]),
        port => format!("profanity, then: /connect {}@{DOMAIN} server {} port {port} tls trust", ACCOUNTS[0], address.ip()),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn line(node: usize, port: u16) -> DevNodeRow {
        let at = |offset: u16| Some(SocketAddr::from(([127, 0, 0, 1], port + offset)));
        DevNodeRow {
            node,
            pid: 7,
            c2s: at(0),
            c2s_tls: at(100),
            http: at(200),
            api: at(502),
            console: "http://127.0.0.1:5733/console/".to_owned(),
            websocket: None,
            peer: at(300),
        }
    }

    #[test]
    fn a_newcomer_sees_where_to_log_in() {
        expect![[r#"
            Serving localhost, with rooms at conference.localhost

              node  pid       clients           clients, TLS      metrics and health
              1     7         127.0.0.1:5222    127.0.0.1:5322    http://127.0.0.1:5422
              2     7         127.0.0.1:5223    127.0.0.1:5323    http://127.0.0.1:5423

            Console:   http://127.0.0.1:5733/console/
            HTTP API:  http://127.0.0.1:5724/v1

            accounts: user, user2, user3, admin; the password of each is "password", and admin is a service admin

            Log in with any XMPP client and join garden@conference.localhost:

              profanity -a user@localhost

            Or chat and kill nodes in your browser:

              http://127.0.0.1:5722/#secret

            Ctrl-C stops the cluster. See `conclave dev --help` for more.
        "#]]
        .assert_eq(&of(&[line(1, 5222), line(2, 5223)], "http://127.0.0.1:5722/#secret", None));
        assert!(of(&[], "", Some("URL")).contains("Web chat:  URL\n"));
        assert!(of(&[line(1, 15_222)], "", None).contains("server 127.0.0.1 port 15222 "));
    }

    #[test]
    fn only_a_majority_keeps_serving() {
        for (running, all, serves) in [(2, 3, true), (1, 3, false), (1, 2, false), (3, 5, true), (2, 5, false)] {
            assert_eq!(what_is_left(running, all).starts_with("the other nodes keep serving"), serves, "{running} of {all}");
        }
        assert!(what_is_left(1, 3).contains("(1 of 3 nodes running)"));
        assert!(what_is_left(3, 5).contains("except rooms") && !what_is_left(4, 5).contains("except"));
    }
}
