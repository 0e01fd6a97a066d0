//! The relays of several nodes, and their probes. Each test has a network namespace.

use conclave_testkit::{Cluster, STEP_LIMIT, in_own_network, within};

use super::relay::{TurnServer, add_address, ip, relay_at};
use crate::common::monitor::{Monitor, WITH_METRICS};
use crate::common::{CONCLAVE, RawClient, Reach};

const HOSTS: [&str; 3] = ["203.0.113.1", "203.0.113.2", "203.0.113.3"];

/// One node for each secret, with a relay at its place in `HOSTS`.
fn site(secrets: &[&str]) -> Cluster {
    let mut cluster = Cluster::new(CONCLAVE, secrets.len(), &format!("{WITH_METRICS}shards = 1\n"));
    for (index, secret) in secrets.iter().enumerate() {
        let file = cluster.root().join(secret);
        std::fs::write(&file, secret).unwrap();
        cluster[index + 1].settings = format!("turn_urls = {:?}\nturn_secret_file = {file:?}\n", relay_at(HOSTS[index]).urls());
    }

    cluster.grow(cluster.all());
    crate::common::conversations::add_user(&cluster.admin(1), "ann");
    cluster
}

fn coturn(public: &str, local: &str) -> TurnServer {
    TurnServer::start(&relay_at(public).config("localhost", "shared"), local)
}

fn get(phone: &mut RawClient, query: &str) -> String {
    phone.ask(&format!("<iq type='get' id='1' to='localhost'>{query}</iq>"), "</iq>")
}

#[track_caller]
fn await_listed(phone: &mut RawClient, expected: &[&str]) {
    within(STEP_LIMIT, &format!("the list {expected:?}"), || {
        let services = get(phone, "<services xmlns='urn:xmpp:extdisco:2'/>");
        HOSTS.iter().filter(|host| services.contains(*host)).eq(expected).then_some(())
    });
}

fn has_credentials(phone: &mut RawClient, host: &str) -> bool {
    let query = format!("<credentials xmlns='urn:xmpp:extdisco:2'><service type='turn' host='{host}'/></credentials>");
    get(phone, &query).contains("password=")
}

#[track_caller]
fn await_status(cluster: &Cluster, part: &str) {
    within(STEP_LIMIT, part, || cluster.admin(1).status().ok().filter(|status| status.to_string().contains(part)));
}

#[test]
fn a_node_offers_the_working_relays_of_all_nodes_with_its_secret() {
    in_own_network(|| {
        HOSTS.into_iter().for_each(add_address);
        let _running = [HOSTS[0], HOSTS[2]].map(|host| coturn(host, host));
        let mut cluster = site(&["shared", "shared", "another"]);

        let mut phone = cluster.node(2).bind("ann", "phone");
        await_listed(&mut phone, &HOSTS[..1]);
        await_status(&cluster, "the relay stun:203.0.113.2:3478?transport=udp does not answer");
        assert_eq!(HOSTS.map(|host| has_credentials(&mut phone, host)), [true, true, false]);

        let _started = coturn(HOSTS[1], HOSTS[1]);
        Monitor::of(cluster.node(2)).await_recovery("relay");
        await_listed(&mut phone, &HOSTS[..2]);

        cluster.crash([1]);
        await_listed(&mut phone, &HOSTS[1..2]);
        assert!(has_credentials(&mut phone, HOSTS[0]));
    });
}

#[test]
fn behind_nat_a_node_probes_its_own_address_and_notices_an_open_relay() {
    in_own_network(|| {
        add_address("10.0.0.1");
        ip("route add 203.0.113.0/24 dev lo src 10.0.0.1");

        let open = TurnServer::start("listening-ip=10.0.0.1\nrelay-ip=10.0.0.1\nno-cli\nno-tls\nno-dtls\n", "10.0.0.1");
        let cluster = site(&["shared"]);
        await_status(&cluster, "asks for no password");

        drop(open);
        let _proper = coturn(HOSTS[0], "10.0.0.1");
        Monitor::of(cluster.node(1)).await_recovery("relay");
    });
}
