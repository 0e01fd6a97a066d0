//! The listeners for components and other servers, at every node of a cluster.

use std::net::SocketAddr;

use conclave_config::Addresses;
use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_testkit::name_server::NameServer;
use conclave_testkit::{WITHOUT_TLS, send_signal, within};
use conclave_xmpp::component::handshake;
use conclave_xmpp::ns;
use rustix::process::Signal;

use crate::common::files::web;
use crate::common::{CONCLAVE, DevServer, LIMIT, RawClient, Reach};

fn header(namespace: &str, to: &str) -> String {
    format!("<stream:stream xmlns='{namespace}' xmlns:stream='{}' to='{to}' version='1.0'>", ns::STREAM)
}

/// Sends a handshake for `bot.localhost`.
fn component(address: SocketAddr, prefix: &str, secret: &str) -> RawClient {
    let opening = prefix.to_owned() + &header(ns::COMPONENT, "bot.localhost");
    let mut bot = RawClient::connect(address);
    bot.ask(&opening, " id='");
    let id = bot.until("'");
    bot.send(&format!("<handshake>{}</handshake>", handshake(id.trim_end_matches('\''), secret)));
    bot
}

/// Three nodes that listen for servers and for `bot.localhost`.
fn start(names: &NameServer) -> DevServer {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("components");
    std::fs::write(&file, "bot.localhost sesame").unwrap();
    let settings = [
        ("CONCLAVE_COMPONENT_LISTEN", "127.0.0.1:0"),
        ("CONCLAVE_COMPONENTS_FILE", file.to_str().unwrap()),
        ("CONCLAVE_S2S", "127.0.0.1:0"),
        ("CONCLAVE_S2S_NAME_SERVERS", &names.address.to_string()),
    ];
    DevServer::start_in(dir, 3, &settings)
}

fn addresses(server: &DevServer, node: usize) -> Addresses {
    AdminClient::connect(&server.dev.node_dir(node)).unwrap().obtain(&GetStatus {}).unwrap().addresses
}

fn gateway(server: &DevServer) -> usize {
    within(LIMIT, "a gateway", || server.dev.status(1)?["gateway"].as_u64()) as usize
}

#[test]
fn a_forwarding_node_that_stops_has_its_streams_closed_and_read_to_the_end() {
    let names = NameServer::start();
    let server = start(&names);
    let mut user = server.bind("user", "desk");
    let forwarder = if gateway(&server) == 2 { 3 } else { 2 };
    let at = addresses(&server, forwarder);

    let mut bot = component(at.component[0], "", "sesame");
    bot.until("urn:xmpp:ping");
    let mut peer = RawClient::connect(at.s2s[0]);
    peer.ask(&header(ns::SERVER, "localhost"), "<starttls");

    send_signal(server.dev.process_of(forwarder - 1), Signal::TERM);
    peer.until("</stream:stream>");
    bot.until("</stream:stream>");
    bot.send("<message to='user@localhost/desk'><body>under way</body></message></stream:stream>");
    user.until("under way");
}

#[test]
fn peers_are_served_at_every_node_and_wait_out_a_takeover() {
    let names = NameServer::start();
    let server = start(&names);
    let (mut user, mut former) = (server.bind("user", "desk"), None);
    let nodes = [1, 2, 3].map(|node| addresses(&server, node));
    for (node, at) in nodes.iter().enumerate() {
        assert!(component(at.component[0], "", "wrong").rest().contains("<not-authorized"));
        let mut bot = component(at.component[0], "", "sesame");
        // Longer than the window of a forwarded connection.
        let body = format!("<body>{}</body>", node.to_string().repeat(100_000));
        bot.ask(&format!("<message to='user@localhost/desk'>{body}</message>"), "<handshake/>");
        user.until(&body);
        user.send(&format!("<message to='bot.localhost'>{body}</message>"));
        bot.until(&body);
        assert!(former.replace(bot).is_none_or(|mut former| former.rest().contains("<conflict")));
        RawClient::connect(at.s2s[0]).ask(&header(ns::SERVER, "localhost"), "<starttls");
    }
    let gateway = gateway(&server);
    send_signal(server.dev.process_of(gateway - 1), Signal::KILL);
    let survivors = (1..).zip(&nodes).filter(|(node, _)| *node != gateway);
    for mut early in survivors.map(|(_, at)| RawClient::connect(at.s2s[0])).collect::<Vec<_>>() {
        early.ask(&header(ns::SERVER, "localhost"), "<starttls");
    }
}

#[test]
fn a_missing_file_stops_the_start_and_a_wrong_secret_is_logged_with_the_address_behind_the_balancer() {
    let dir = tempfile::tempdir().unwrap();
    let settings =
        format!("{WITHOUT_TLS}component_listen = ['127.0.0.1:0']\ncomponents_file = 'bots'\nproxy_protocol_from = ['127.0.0.1']");
    let mut node = CONCLAVE.spawn_serve(dir.path(), &settings, &[]);
    assert!(!node.wait().success() && node.said().contains("bots cannot be read"), "{}", node.said());
    let check = CONCLAVE.run(&node.dir, &["serve", "--check", "--config", dir.path().join("conclave.toml").to_str().unwrap()]);
    assert!(matches!(check.outcome(), (false, said) if said.contains("gateway: `components_file`")));

    std::fs::write(dir.path().join("bots"), "bot.localhost sesame").unwrap();
    let node = CONCLAVE.serve(dir.path(), &settings);
    component(node.status().addresses.component[0], "PROXY TCP4 192.0.2.7 127.0.0.1 1 2\r\n", "wrong").rest();
    assert!(node.await_said("wrong secret for bot.localhost").contains("192.0.2.7"));
}

#[test]
fn only_the_named_listeners_expect_a_proxy_header() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("bots"), "bot.localhost sesame").unwrap();
    let settings = format!(
        "{WITHOUT_TLS}component_listen = ['127.0.0.1:0']\ncomponents_file = 'bots'\n\
         websocket = ['127.0.0.1:0']\nwebsocket_behind_proxy = true\n\
         proxy_protocol_from = ['127.0.0.1']\nproxy_protocol_listeners = ['c2s']"
    );
    let node = CONCLAVE.serve(dir.path(), &settings);
    let addresses = node.status().addresses;

    component(addresses.component[0], "", "sesame").until("<handshake");
    RawClient::connect(web(&node)).ask("GET /.well-known/host-meta HTTP/1.1\r\nHost: localhost\r\n\r\n", "200 OK");

    let proxied = format!("PROXY TCP4 192.0.2.7 127.0.0.1 1 2\r\n{}", header(ns::CLIENT, "localhost"));
    RawClient::connect(addresses.c2s[0]).ask(&proxied, "<stream:features");
}
