//! Nodes that may not talk to each other, and say why.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::authority::TrialCa;
use super::proxy::Proxy;
use super::warnings::CapturedWarnings;
use super::{CLUSTER, House, LIMIT, ONE, THREE, TWO, houses, open_both, pair, until};
use crate::transport::peer::Link;

#[tokio::test]
async fn a_node_of_another_cluster_is_refused() {
    let authority = TrialCa::new();
    let (mut one, mut two) = (House::new(&authority, ONE), House::new(&authority, TWO));
    two.identity = authority.identity("other.invalid", TWO);
    let (first, second) = open_both(&mut one, &mut two).await;
    for reason in [first.refused(TWO).await, second.refused(ONE).await] {
        assert!(reason.contains("not valid for name \"node-"), "{reason}");
    }
}

#[tokio::test]
async fn a_node_of_a_foreign_authority_is_refused() {
    let (mut one, mut two) = (House::new(&TrialCa::new(), ONE), House::new(&TrialCa::new(), TWO));
    let heard = CapturedWarnings::begin();
    let (first, second) = open_both(&mut one, &mut two).await;
    for reason in [first.refused(TWO).await, second.refused(ONE).await] {
        assert!(reason.contains("UnknownIssuer"), "{reason}");
    }
    assert!(heard.count("UnknownIssuer") >= 2, "{}", heard.text());
}

#[tokio::test]
async fn a_node_that_is_not_in_the_table_is_refused_and_both_say_so() {
    let (mut one, mut two) = houses();
    let heard = CapturedWarnings::begin();
    let (first, second) = (one.open().await, two.open().await);
    second.meets(&[(ONE, one.address)]);
    let reason = second.refused(ONE).await;
    assert!(reason.starts_with("node 1 rejected this node: node 2 is not a known member yet"), "{reason}");
    // A call fails with that reason, at once.
    let status = second.ask(ONE).await.unwrap_err();
    assert!(status.message().contains("node 2 is not a known member yet"), "{status}");
    assert_eq!(heard.count("rejected a connection: node 2 is not a known member yet"), 1, "{}", heard.text());
    assert_eq!(heard.count("node 1 rejected this node: node 2 is not a known member"), 1, "{}", heard.text());
    assert_eq!(*first.transport.strangers().borrow(), Some(TWO), "for whoever can find out what that is");
    // Nothing is remembered of strangers.
    assert!(one.memory.peers.lock().unwrap().is_empty());
    // Once it is a member it gets in, without being told.
    first.meets(&[(TWO, two.address)]);
    second.connected(ONE).await;
    assert_eq!(second.ask(ONE).await.unwrap(), "2.1");
}

#[tokio::test]
async fn a_wrong_address_is_noticed() {
    let authority = TrialCa::new();
    let (mut one, mut two, mut three) = (House::new(&authority, ONE), House::new(&authority, TWO), House::new(&authority, THREE));
    let (first, _second, _third) = (one.open().await, two.open().await, three.open().await);
    first.meets(&[(TWO, three.address)]);
    let reason = first.refused(TWO).await;
    assert!(reason.contains(&format!("not valid for name \"node-2.{CLUSTER}\"")), "{reason}");
    // A corrected address is used at once, though the pause after failures may have grown.
    _second.meets(&[(ONE, one.address)]);
    first.meets(&[(TWO, two.address)]);
    first.connected(TWO).await;
}

#[tokio::test]
async fn a_new_address_is_used_at_once() {
    let (first, _one, _second, two) = pair().await;
    let elsewhere = Proxy::to(two.address).await;
    first.meets(&[(TWO, elsewhere.address)]);
    until("a connection to the new address", || elsewhere.accepted.load(Ordering::Relaxed) != 0).await;
    assert_eq!(first.ask(TWO).await.unwrap(), "1.1");
    assert_eq!(first.transport.peers()[&TWO], elsewhere.address.to_string());
}

#[tokio::test]
async fn a_suggested_address_replaces_a_stale_name() {
    let (mut one, mut two) = houses();
    let (first, second) = (one.open().await, two.open().await);
    second.meets(&[(ONE, ([127, 0, 0, 1], 1).into())]);
    first.transport.set_peers([(TWO, format!("localhost:{}", two.address.port()))].into(), None);
    first.stands(TWO, "unreachable", |standing| matches!(standing.link, Link::Unreachable(_))).await;
    assert_eq!(first.transport.status()[0].connected_at, None);

    first.transport.suggest_address(TWO, two.address.ip());

    first.connected(TWO).await;
    assert_eq!(first.transport.status()[0].connected_at, Some(two.address.ip()));
}

#[tokio::test]
async fn a_starting_node_is_linking_until_it_has_both_connections_with_each_running_node() {
    let (mut one, mut two) = houses();
    one.limits.linking_max = 2 * LIMIT;
    two.limits.linking_max = Duration::ZERO;
    let (first, second) = (one.open().await, two.open().await);
    second.meets(&[(ONE, ([127, 0, 0, 1], 1).into())]);
    first.meets(&[(TWO, two.address)]);
    first.connected(TWO).await;
    assert!(!first.transport.is_linking(), "no other node runs");

    [&first, &second].iter().for_each(|node| node.transport.set_running([ONE, TWO].into()));
    assert!(first.transport.is_linking(), "the second node cannot call it");
    assert!(!second.transport.is_linking(), "it has waited long enough");

    second.meets(&[(ONE, one.address)]);
    until("both connections", || !first.transport.is_linking()).await;
}

#[tokio::test]
async fn an_address_that_is_none_is_told() {
    let mut one = House::new(&TrialCa::new(), ONE);
    let first = one.open().await;
    first.transport.set_peers([(TWO, "nowhere".to_owned())].into(), None);
    let is_told = |why: &str| why.starts_with("nowhere is not host:port");
    first.stands(TWO, "unreachable", |standing| matches!(&standing.link, Link::Unreachable(why) if is_told(why))).await;
}
