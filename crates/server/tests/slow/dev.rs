//! `conclave dev` with several nodes.

use conclave_testkit::{STEP_LIMIT, is_gone, send_signal, within};
use rustix::process::Signal;
use serde_json::Value;

use crate::common::CONCLAVE;

#[test]
fn three_nodes_are_one_cluster_and_one_of_them_may_die() {
    // The nodes must be ready as soon as `conclave dev` says so.
    let dev = CONCLAVE.unbalanced_dev_in(tempfile::tempdir().unwrap(), &["--nodes", "3"], &[]);
    let nodes = dev.nodes();
    assert_eq!(nodes.as_array().unwrap().iter().map(|node| node["node"].as_u64().unwrap()).collect::<Vec<_>>(), [1, 2, 3]);
    for node in 0..3 {
        assert!(dev.watched(node, "/readyz").starts_with("HTTP/1.1 200 OK\r\n"));
    }
    assert_eq!(dev.on(2, &["user", "add", "juliet"]), "juliet@localhost added\n");
    within(STEP_LIMIT, "the account on another node", || {
        dev.on(3, &["user", "list"]).contains("juliet@localhost\n").then_some(())
    });
    // The cluster is still spreading the leaders over the nodes, one after the other.
    let status = within(STEP_LIMIT, "health", || dev.status(3).filter(|status| status["health"] == "healthy"));
    assert_eq!(status["groups"].as_array().unwrap().len(), 17, "{status}");
    for group in status["groups"].as_array().unwrap() {
        assert_eq!(group["voters"], serde_json::json!([1, 2, 3]), "{status}");
    }
    // Every node names the same home for a room that does not exist yet.
    let home =
        |node| serde_json::from_str::<Value>(&dev.on(node, &["room", "show", "garden", "--json"])).unwrap()["home"].clone();
    within(STEP_LIMIT, "one home for all", || {
        let [one, two, three] = [home(1), home(2), home(3)];
        (one.is_u64() && one == two && two == three).then_some(())
    });

    send_signal(dev.process_of(1), Signal::KILL);
    within(STEP_LIMIT, "another word of the dead node", || {
        let status = dev.status(3)?;
        let leaders = status["groups"].as_array().unwrap().iter().map(|group| group["leader"].as_u64());
        (status["health"] == "degraded" && leaders.into_iter().all(|leader| leader.is_some_and(|leader| leader != 2)))
            .then_some(())
    });
    let word = "conclave: node 2 was killed (signal: 9 (SIGKILL)); the other nodes keep serving\n";
    within(STEP_LIMIT, "the word of its end", || dev.said().contains(word).then_some(()));
    let others = [dev.process_of(0), dev.process_of(2)];
    assert!(dev.end(Signal::TERM).status.success());
    assert!(others.into_iter().all(is_gone));
}

#[test]
fn when_all_nodes_have_died_it_ends() {
    let dev = CONCLAVE.dev(&["--nodes", "2"]);
    let nodes = [dev.process_of(0), dev.process_of(1)];
    nodes.iter().for_each(|node| send_signal(*node, Signal::KILL));
    let (status, said) = dev.wait();
    assert_eq!(status.code(), Some(1), "{said}");
}
