use conclave_xmpp::external_services::IceServer;

use super::*;

fn servers(description: &str) -> Vec<IceServer> {
    let hosts = description.chars().filter(char::is_ascii_lowercase);
    hosts.map(|host| IceServer::parse(&format!("turn:{host}")).unwrap()).collect()
}

fn report(node: u32, description: &str) -> MetaRequest {
    let relays = NodeRelays {
        servers: servers(description),
        secret_hash: description.contains('$').into(),
        is_failing: description.contains('!'),
    };
    MetaRequest::ReportRelays { node, relays: (!description.contains('?')).then_some(relays) }
}

/// A word describes a node, and its letters are relays. `!`: they fail. `$`: another secret. `?`: no report. `+`: the node is dead.
fn site(nodes: &[&str]) -> Meta {
    let mut meta = Meta::default();
    ask(&mut meta, begin(1, nodes.len() as u32)).unwrap();

    for (node, description) in (1..).zip(nodes) {
        ask(&mut meta, register(node)).unwrap();
        ask(&mut meta, report(node, description)).unwrap();
        if description.contains('+') {
            ask(&mut meta, end(node, 1)).unwrap();
        }
    }
    meta
}

#[test]
fn the_second_node_lists_working_relays_and_knows_all_with_its_secret() {
    for (nodes, listed, known) in [
        ("a b c", "bca", "bca"),
        ("ab ab ab", "ab", "ab"),
        ("a - -", "a", "a"),
        ("a+ b c", "bc", "bca"),
        ("a b! c", "ca", "bca"),
        ("a b c!", "ba", "bca"),
        ("a! b! c+", "bca", "bca"),
        ("a$ b c?", "b", "b"),
        ("a b? c", "b", "b"),
        ("a b - d e", "bde", "bdea"),
    ] {
        let nodes: Vec<&str> = nodes.split(' ').collect();
        let offered = site(&nodes).topology().offered_relays(2, &servers(nodes[1]));
        assert_eq!(offered, OfferedRelays { listed: servers(listed), known: servers(known) }, "{nodes:?}");
    }
}

#[test]
fn relays_outlast_a_restart_of_their_node() {
    let mut meta = site(&["a+", "b"]);
    ask(&mut meta, register(1)).unwrap();
    assert_eq!(meta.topology().offered_relays(2, &servers("b")).listed, servers("ba"));
}
