//! The guard, and the order of a domain's addresses. These tests connect nowhere: their connector only notes addresses.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::time::Duration;

use conclave_config::Network;
use conclave_testkit::ignore_stalls;
use conclave_testkit::name_server::{A, AAAA, Flaw, NameServer};
use conclave_xmpp::peer::End;
use hickory_resolver::proto::rr::Name;
use hickory_resolver::proto::rr::rdata::SRV;

use crate::peers::guard::refusal;
use crate::peers::names::{Names, ordered};

#[test]
fn the_guard_permits_only_public_addresses_however_they_are_wrapped() {
    for (kind, addresses) in [
        (Some("unspecified"), "0.0.0.0 0.1.2.3 ::"),
        (Some("loopback"), "127.0.0.1 127.255.0.9 ::1 ::ffff:127.0.0.1 64:ff9b::7f00:1 2002:7f00:1::1"),
        (Some("link-local"), "169.254.0.1 fe80::1 febf::1 ::ffff:169.254.0.1"),
        (Some("private"), "10.0.0.1 172.16.0.0 172.31.255.255 192.168.1.1 fc00::1 fdff::1 2002:a00:1::"),
        (Some("shared"), "100.64.0.0 100.127.255.255"),
        (Some("multicast"), "224.0.0.1 239.255.255.255 ff02::1"),
        (Some("reserved"), "192.0.0.1 192.0.2.1 198.19.0.1 240.0.0.1 255.255.255.255"),
        (Some("reserved"), "::127.0.0.1 64:ff9b:1::1 100::1 2001::1 2001:db8::1 fec0::1"),
        (None, "11.0.0.0 100.63.255.255 100.128.0.0 172.15.255.255 172.32.0.0 223.0.0.1 2001:200::1 64:ff9b::b00:0"),
    ] {
        addresses.split(' ').for_each(|address| assert_eq!(refusal(address.parse().unwrap(), &[]), kind, "{address}"));
    }
    let allowed = ["10.1.0.0/16", "64:ff9b::/96", "fd00::/64"].map(|network| network.parse().unwrap());
    let judged = ["10.1.0.1", "::ffff:10.1.0.1", "fd00::1", "10.2.0.1", "64:ff9b::a02:1"];
    assert_eq!(judged.map(|address| refusal(address.parse().unwrap(), &allowed).is_none()), [true, true, true, false, false]);
}

/// The addresses that the connector is given, if it fails each time. Only ranges for documentation are allowed.
async fn noted(servers: &[SocketAddr], domain: &str) -> Vec<String> {
    let noted = RefCell::new(Vec::new());
    let allowed: [Network; 2] = ["192.0.2.0/24", "2001:db8::/32"].map(|network| network.parse().unwrap());
    let note = |address, is_direct_tls| {
        noted.borrow_mut().push(format!("{address}{}", if is_direct_tls { " TLS" } else { "" }));
        async { Err::<(), _>(End::Closed) }
    };
    Names::new(servers).unwrap().reach(domain, &allowed, note).await.unwrap_err();
    noted.into_inner()
}

#[tokio::test]
async fn the_connector_gets_only_permitted_addresses_in_the_order_of_both_kinds_of_records() {
    ignore_stalls();
    let server = NameServer::start();
    for name in ["plain.example", "srv.example", "none.example", "xn--bcher-kva.example"] {
        ["10.0.0.1", "192.0.2.1", "::1"].iter().for_each(|ip| server.add_address(name, ip.parse().unwrap()));
    }
    for (service, priority) in [("xmpp-server", 3), ("xmpps-server", 2), ("xmpp-server", 1)] {
        server.add_srv(service, "srv.example", priority, "plain.example", priority);
    }
    server.add_srv("xmpp-server", "none.example", 0, ".", 0);
    (1..20).for_each(|last| server.add_address("many.example", [192, 0, 2, last].into()));
    assert_eq!(noted(&[server.address], "srv.example").await, ["192.0.2.1:1", "192.0.2.1:2 TLS", "192.0.2.1:3"]);
    assert_eq!(noted(&[server.address], "many.example").await.len(), 8);
    for domain in ["plain.example", "bücher.example", "192.0.2.1"] {
        assert_eq!(noted(&[server.address], domain).await, ["192.0.2.1:5269"], "{domain}");
    }
    for domain in ["none.example", "unknown.example", "localhost", "127.0.0.1", "[::ffff:10.0.0.1]", "2130706433"] {
        assert_eq!(noted(&[server.address], domain).await, [""; 0], "{domain}");
    }
}

#[tokio::test]
async fn a_refusal_or_a_dropped_query_does_not_hide_the_other_answers() {
    ignore_stalls();
    let [v4, v6] = ["192.0.2.1:1", "[2001:db8::1]:1"];
    let slow = Flaw::Delays(Duration::from_millis(30));

    for (flaws, expected) in [
        (vec![slow, Flaw::Refuses], vec![v4, v6]),
        (vec![Flaw::Refuses, Flaw::Refuses, slow], vec![v4, v6]),
        (vec![Flaw::Drops(AAAA)], vec![v4]),
        (vec![Flaw::Drops(A)], vec![v6]),
        (vec![Flaw::Refuses], vec![]),
    ] {
        let servers: Vec<_> = flaws.iter().map(|flaw| NameServer::start_with(Some(*flaw))).collect();
        for server in &servers {
            server.point("xmpp-server", "b.example", v4.parse().unwrap());
            server.add_address("port1.b.example", "2001:db8::1".parse().unwrap());
        }

        let addresses: Vec<_> = servers.iter().map(|server| server.address).collect();
        assert_eq!(noted(&addresses, "b.example").await, expected, "{flaws:?}");
    }
}

#[tokio::test]
async fn a_quick_spare_server_does_not_hide_an_internal_name() {
    ignore_stalls();
    let internal = NameServer::start_with(Some(Flaw::Delays(Duration::from_millis(10))));
    internal.point("xmpp-server", "b.example", "192.0.2.1:1".parse().unwrap());
    let spare = NameServer::start();

    assert_eq!(noted(&[internal.address, spare.address], "b.example").await, ["192.0.2.1:1"]);
}

#[test]
fn records_of_one_priority_come_first_as_often_as_their_weights_say() {
    let targets = [(1, 500), (0, 63), (0, 191)].map(|(priority, weight)| (SRV::new(priority, weight, 0, Name::root()), false));
    let orders: Vec<Vec<u16>> =
        (0..=255).map(|random| ordered(targets.to_vec(), [random; 32]).iter().map(|target| target.0.weight).collect()).collect();
    assert_eq!([[63, 191, 500], [191, 63, 500]].map(|order| orders.iter().filter(|drawn| **drawn == order).count()), [64, 192]);
}
