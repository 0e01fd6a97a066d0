//! `conclave serve` as a service manager starts it.

use std::process::Stdio;
use std::time::Duration;

use conclave_daemon::admin::client::AdminClient as Admin;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_testkit::{Execute, Finished, WITHOUT_TLS, net, poll, send_signal};
use rustix::process::Signal;

use crate::common::{CONCLAVE, LIMIT};

/// The node is one of three, and the others do not run. A liveness probe must not kill it, a load balancer must not use it, and a
/// playbook must go on to the next machine. Its console says why nobody can log in.
#[test]
fn a_node_that_waits_for_others_has_started_and_lives_and_is_not_ready() {
    let dir = tempfile::tempdir().unwrap();
    // Nothing listens at these addresses.
    let places = [("one", "127.0.0.1:1"), ("data", "127.0.0.1:2"), ("three", "127.0.0.1:3")];
    let nodes = places.map(|(name, address)| (dir.path().join(name), address.to_owned()));
    conclave_node::membership::prepare(&nodes, None).unwrap();
    let settings = format!("{WITHOUT_TLS}http = [\"127.0.0.1:0\"]\napi = [\"127.0.0.1:0\"]\npeer_listen = \"127.0.0.1:0\"\n");
    let mut node = CONCLAVE.spawn_serve(dir.path(), &settings, &[]);
    // The node's name may follow.
    let said = node.await_said("metrics and health on http://");
    let http = said.split_whitespace().next().unwrap();
    let get = |path: &str| net::get(http, path, Some(LIMIT));
    assert!(get("/healthz").starts_with("HTTP/1.1 200 "));
    node.await_word("READY=1");
    let waits = "waits for a majority of the cluster's nodes; not reached so far: node 1 at 127.0.0.1:1, node 3 at 127.0.0.1:3";
    let told = node.await_word("STATUS=");
    assert_eq!(told, format!("STATUS={waits}\n"));
    let ready = get("/readyz");
    assert!(ready.starts_with("HTTP/1.1 503 ") && ready.ends_with(&format!("this node {waits}\n")), "{ready}");
    assert!(get("/healthz").starts_with("HTTP/1.1 200 "));

    let said = node.await_said("it serves only the console on http://");
    let call = |path: &str| net::get(said.split('/').next().unwrap(), path, Some(LIMIT));
    assert!(call("/").contains("location: /console/\r\n"));
    assert!(call("/console/").starts_with("HTTP/1.1 200 "));
    let refusal = call("/v1/login");
    assert!(refusal.starts_with("HTTP/1.1 503 ") && refusal.contains("waits for the other nodes"), "{refusal}");

    node.signal(Signal::TERM);
    node.await_word("STOPPING=1");
    assert!(node.wait().success());
}

/// The reader of the log may go away, like a terminal that is closed.
#[test]
fn a_node_goes_on_when_nobody_reads_its_log() {
    let dir = tempfile::tempdir().unwrap();
    let words = ["serve", "--domain", "localhost", "--c2s", "127.0.0.1:0", "--plain-without-tls", "loopback"];
    let mut node = CONCLAVE.at(dir.path(), &words).stdin(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    drop(node.stderr.take());
    poll(Duration::from_secs(90), Duration::from_millis(10), || {
        assert!(node.try_wait().unwrap().is_none(), "it has ended");
        match Admin::connect(dir.path()).and_then(|mut node| node.ask(&GetStatus {})) {
            Ok(Ok(_)) => Ok(()),
            _ => Err("it does not serve"),
        }
    });
    send_signal(node.id(), Signal::TERM);
    assert!(node.wait().unwrap().success());
}

#[test]
fn settings_that_are_wrong_stop_the_start() {
    let mut command = CONCLAVE.command(&["serve", "--domain", "localhost", "--depth-max", "many"]);
    let Finished { status, stderr: said, .. } = command.env("CONCLAVE_PLAIN", "yes").execute();
    assert_eq!(status.code(), Some(1));
    for part in
        ["CONCLAVE_PLAIN: unknown setting", "--depth-max: `depth_max` cannot be \"many\"", "`certificate` and `key` must be set"]
    {
        assert!(said.contains(part), "{said}");
    }
}

/// The data directory is empty when its disk is not mounted.
#[test]
fn cluster_and_enter_keep_an_empty_directory_from_founding_a_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let (named, never) = ("cluster = \"conclave-3f\"\n", "enter = \"never\"\n");
    for (setting, why) in [(named, "`cluster` is \"conclave-3f\""), (never, "`enter` is \"never\"")] {
        let mut node = CONCLAVE.spawn_serve(dir.path(), &format!("{WITHOUT_TLS}{setting}"), &[]);
        let said = node.await_said("/data ");
        assert!(said.starts_with(&format!("is empty, and {why}")), "{said}");
        assert_eq!(node.wait().code(), Some(1));
        assert!(!node.dir.exists());
    }
    conclave_node::membership::init(&dir.path().join("data"), Some(1), None, None).unwrap();
    let node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}{named}{never}"));
    assert!(node.said().contains(" [event=node_serves node=1 cluster=conclave-"), "{}", node.said());
}
