//! The gateway and safe stops, while the link between two nodes is cut and the third node reaches both.

use cluster_tests::ProcessCluster;
use cluster_tests::arena::passage::Passage;
use cluster_tests::arena::wait::{awaited, awaited_while};
use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::cluster::NodeRow;
use conclave_daemon::admin::safe_stop::DrainWhenSafe;

use super::three;

#[test]
fn the_gateway_leaves_a_cut_link_and_only_one_end_may_stop() {
    let components = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&components, "bridge.localhost a-secret-of-the-component\n").unwrap();
    let path = components.path().to_str().unwrap();
    let cluster = &three(&[
        ("CONCLAVE_COMPONENT_LISTEN", "127.0.0.1:0"),
        ("CONCLAVE_COMPONENTS_FILE", path),
        ("CONCLAVE_SITE_ONLY_ROOMS", "false"),
    ]);

    let has_score = |line: &NodeRow| line.figures.as_ref().is_some_and(|figures| figures.score.is_some());
    let status =
        cluster.await_status(1, "a gateway and scores", |status| status.gateway.is_some() && status.nodes.iter().all(has_score));
    let gateway = status.gateway.unwrap();
    let ends = [gateway, gateway % 3 + 1];
    let third = ends[1] % 3 + 1;

    cluster.cut(ends[0], ends[1], Passage::held());
    awaited_while("the consent of can-stop", || cluster.tell(gateway, &["cluster", "can-stop", &gateway.to_string()]));
    cluster.await_status(third, "the gateway at the third node", |status| {
        status.gateway == Some(third) && status.may_stop.len() == 2
    });

    let refusal = cluster.tell(gateway, &["cluster", "can-stop", &third.to_string()]).unwrap_err();
    assert!(refusal.contains("no quorum with working disks and links"), "{refusal}");

    let granted = awaited("the drain of one end", || {
        let granted = std::thread::scope(|scope| {
            let requests = ends.map(|end| scope.spawn(move || may_drain_itself(cluster, end)));
            requests.map(|request| request.join().unwrap())
        });
        assert_ne!(granted, [true, true]);
        granted.iter().position(|is_granted| *is_granted)
    });

    let said = cluster.tell(ends[granted], &["cluster", "drain", "--self", "--when-safe", "--wait"]).unwrap();
    assert!(said.ends_with("is drained; it can be stopped"), "{said}");
    assert!(!may_drain_itself(cluster, ends[1 - granted]));
}

fn may_drain_itself(cluster: &ProcessCluster, node: u32) -> bool {
    let mut client = AdminClient::connect(&cluster.node_dir(node)).unwrap();
    client.obtain(&DrainWhenSafe { node }).unwrap().waits.is_empty()
}
