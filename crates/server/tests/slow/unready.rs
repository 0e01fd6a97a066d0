//! `close_when_unready`: a node without its majority sends its clients away.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpStream};

use conclave_testkit::loopback::own_address;
use conclave_testkit::{CLUSTER_LIMIT, Cluster, net, within};
use rustix::process::Signal;

use crate::common::resumption::{enable, resumed};
use crate::common::{CONCLAVE, RawClient, Reach};

fn is_closed(port: SocketAddr) -> bool {
    TcpStream::connect(port).is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
}

fn log_in(port: SocketAddr, steps: usize) -> RawClient {
    within(CLUSTER_LIMIT, "the open port", || TcpStream::connect(port).ok());
    RawClient::after(port, steps, "user", "phone")
}

#[test]
fn a_node_that_waits_for_its_cluster_refuses_connections() {
    let [web, http] = [own_address(), own_address()];
    let mut cluster = Cluster::new(CONCLAVE, 2, "shards = 2\nclose_when_unready = true");
    cluster[2].settings = format!("websocket = ['{web}']\nhttp = ['{http}']");

    cluster.spawn([2]);
    cluster.node(2).await_said("metrics and health on ");
    assert!(net::get(http, "/readyz", None).contains(" 503 "));
    assert!(is_closed(web));

    cluster.start_unbalanced([1]);
    within(CLUSTER_LIMIT, "the open port", || TcpStream::connect(web).ok());
}

#[test]
fn a_node_without_a_majority_closes_its_ports_and_later_its_streams_which_resume() {
    let cluster = CONCLAVE.cluster(3, "shards = 2\nclose_when_unready = true\napi = ['127.0.0.1:0']");
    cluster.run(1, "user add user@localhost").success();
    let addresses = cluster.node(1).status().addresses;
    let port = addresses.c2s[0];

    let mut phone = log_in(port, 4);
    phone.create_room("hall", "Ann");
    let token = enable(&mut phone);

    let signal_others = |signal| [2, 3].map(|node| cluster.node(node).signal(signal));
    signal_others(Signal::STOP);
    within(CLUSTER_LIMIT, "the closed port", || is_closed(port).then_some(()));
    assert!(!is_closed(addresses.api[0]));
    phone.ask("<r xmlns='urn:xmpp:sm:3'/>", "<a ");

    // A client does not resume after a stream error or a closing tag.
    cluster.node(1).await_said("disconnecting all clients");
    let rest = phone.rest();
    assert!(!rest.contains("stream:"), "{rest}");

    signal_others(Signal::CONT);
    cluster.await_balanced();
    let mut phone = log_in(port, 3);
    phone.send(&format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='0'/>"));
    assert_eq!(resumed(&mut phone), 0);
    phone.say("hall", "still here");
}
