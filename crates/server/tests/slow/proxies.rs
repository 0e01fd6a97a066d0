//! The files of `deploy/proxy` in front of three nodes. Needs Debian's packages `haproxy`, `nginx` and `libnginx-mod-stream`.

mod client;
mod proxy;

use conclave_testkit::net::talk;
use conclave_testkit::{Dev, Execute, STEP_LIMIT, send_signal, within};
use rustix::process::Signal;
use serde_json::Value;
use tungstenite::{ClientRequestBuilder, Message};

use self::client::{CLIENT_IP, Occupant, connect, login_steps, secure, start_tls};
use self::proxy::Proxy;
use crate::common::{CONCLAVE, FEW_SHARDS, HEADER};

const NODES: usize = 3;

#[test]
fn haproxy_names_its_clients_and_takes_them_through_a_drain_and_a_crash() {
    let dev = cluster();
    let proxy = Proxy::haproxy(&dev);
    assert_nodes_see_the_address(&dev, &proxy);

    let mut occupant = Occupant::join(&dev, &proxy);
    let drained = drain(&dev);
    // In the state DOWN, HAProxy would cut off the clients of a slow drain, and those without resumption would lose their seats.
    let state = within(STEP_LIMIT, "the health check", || Some(proxy.state_of(drained)).filter(|state| !state.starts_with("UP")));
    assert_eq!(state, "NOLB");
    assert_fails_over(&dev, &proxy, &mut occupant);

    kill_the_holder(&dev);
    assert_fails_over(&dev, &proxy, &mut occupant);
}

/// Like a machine without power, a frozen node closes no connection.
#[test]
fn haproxy_disconnects_the_clients_of_a_silent_node() {
    let dev = cluster();
    let proxy = Proxy::haproxy(&dev);
    let mut occupant = Occupant::join(&dev, &proxy);

    let _frozen = Frozen(signal_the_holder(&dev, Signal::STOP));
    assert_fails_over(&dev, &proxy, &mut occupant);
}

#[test]
fn a_live_drill_passes_behind_haproxy() {
    let (has_passed, printed) = drill(Proxy::haproxy, &[]);
    assert!(has_passed && printed.contains("4 passed, 0 failed") && printed.contains("resumed within"), "{printed}");
}

#[test]
fn a_live_drill_fails_if_haproxy_knows_only_one_node() {
    let (has_passed, printed) = drill(Proxy::haproxy_with_only_node_2, &["--timeout", "8"]);
    let cause = "all clients were at node 2: the load balancer or the DNS may know only this node";
    assert!(!has_passed && printed.contains(cause) && printed.contains("starting node 2"), "{printed}");
}

fn drill(proxy: fn(&Dev) -> Proxy, flags: &[&str]) -> (bool, String) {
    let dev = cluster();
    let (proxy, commands) = (proxy(&dev), dev.node_commands());

    let mut drill = dev.live_drill(&[proxy.c2s.to_string()]);
    drill.args(commands.flags()).args(["--yes", "--for", "1"]).args(flags);
    drill.env("CONCLAVE_PROXY_PROTOCOL_FROM", "127.0.0.1").execute().outcome()
}

#[test]
fn nginx_names_its_clients_and_takes_them_through_a_drain_and_a_crash() {
    let dev = cluster();
    let proxy = Proxy::nginx(&dev);
    assert_nodes_see_the_address(&dev, &proxy);

    let mut occupant = Occupant::join(&dev, &proxy);
    drain(&dev);
    assert_fails_over(&dev, &proxy, &mut occupant);

    kill_the_holder(&dev);
    assert_fails_over(&dev, &proxy, &mut occupant);
}

fn cluster() -> Dev {
    let settings = [("CONCLAVE_PROXY_PROTOCOL_FROM", "127.0.0.1"), ("CONCLAVE_LOG", "info")];
    CONCLAVE.dev_in(tempfile::tempdir().unwrap(), &["--nodes", &NODES.to_string()], &[FEW_SHARDS, &settings].concat())
}

/// Gives a wrong password at each port, because a node logs the address of a failed login.
fn assert_nodes_see_the_address(dev: &Dev, proxy: &Proxy) {
    let [_, auth, ..] = login_steps("wrong");
    for mut stream in [start_tls(dev, proxy.c2s), secure(dev, connect(proxy.c2s_tls))] {
        talk(&mut stream, &HEADER, "</stream:features>");
        talk(&mut stream, &auth.say, "<not-authorized");
    }

    let request = ClientRequestBuilder::new("wss://localhost/xmpp-websocket".parse().unwrap()).with_sub_protocol("xmpp");
    let (mut socket, _) = tungstenite::client(request, secure(dev, connect(proxy.websocket))).unwrap();
    let open = "<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='localhost' version='1.0'/>";
    for (say, hear) in [(open, "PLAIN"), (auth.say.as_str(), "<not-authorized")] {
        socket.send(Message::text(say)).unwrap();
        while !socket.read().unwrap().to_string().contains(hear) {}
    }

    within(STEP_LIMIT, "three failed logins in the log", || (dev.said().matches("login failed").count() == 3).then_some(()));
    for line in dev.said().lines().filter(|line| line.contains("login failed")) {
        assert!(line.contains(&format!("address={CLIENT_IP}")), "{line}");
    }
}

/// The occupant loses its connection and resumes, and no new connection goes to a failed node.
fn assert_fails_over(dev: &Dev, proxy: &Proxy, occupant: &mut Occupant) {
    occupant.await_disconnection();
    occupant.resume(dev, proxy);

    // They stay open, so that the node with the fewest connections is each node in turn.
    let _newcomers = [(); NODES].map(|()| start_tls(dev, proxy.c2s));
}

/// The number of the node that has the only session.
fn holder(dev: &Dev) -> usize {
    let sessions: Value = serde_json::from_str(&dev.on(1, &["session", "list", "--json"])).unwrap();
    sessions[0]["node"].as_u64().unwrap().try_into().unwrap()
}

/// Drains the node of the session, and returns its number.
fn drain(dev: &Dev) -> usize {
    let node = holder(dev);
    dev.on(node, &["cluster", "drain", "--self", "--when-safe", "--wait"]);
    node
}

/// Returns when the process has gone. Until then its port can accept a connection, which no proxy retries at another node.
fn kill_the_holder(dev: &Dev) {
    signal_the_holder(dev, Signal::KILL);
    within(STEP_LIMIT, "the end of the node", || dev.said().contains("was killed").then_some(()));
}

/// Returns the id of the process.
fn signal_the_holder(dev: &Dev, signal: Signal) -> u32 {
    let process = dev.process_of(holder(dev) - 1);
    send_signal(process, signal);
    process
}

/// Kills a frozen process when dropped. It could not notice the end of `conclave dev`.
struct Frozen(u32);

impl Drop for Frozen {
    fn drop(&mut self) {
        send_signal(self.0, Signal::KILL);
    }
}
