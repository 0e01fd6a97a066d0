//! What `backup create` replaces, and what a cluster without a backup says.

use std::fs;

use conclave_testkit::WITHOUT_TLS;

use crate::common::CONCLAVE;
use crate::common::monitor::{Monitor, WITH_METRICS};

#[test]
fn a_backup_replaces_only_a_backup_or_an_empty_file() {
    let dir = tempfile::tempdir().unwrap();
    let node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}shards = 1"));
    let [key, link] = ["key.pem", "link"].map(|name| dir.path().join(name));
    std::os::unix::fs::symlink(&key, &link).unwrap();

    for content in ["-----BEGIN PRIVATE KEY-----", "x"] {
        fs::write(&key, content).unwrap();
        for path in [&key, &link] {
            node.admin().fails(&format!("backup create {}", path.display()), "it exists, and is not a backup");
        }
        assert_eq!(fs::read_to_string(&key).unwrap(), content);
    }

    for content in ["", "conclave backup\ncut short"] {
        fs::write(&key, content).unwrap();
        node.admin().succeeds(&format!("backup create {}", key.display()), "contains 0 accounts");
    }
}

#[test]
fn a_cluster_without_a_backup_warns_but_is_healthy() {
    let dir = tempfile::tempdir().unwrap();
    let node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}{WITH_METRICS}shards = 1"));
    let admin = node.admin();

    admin.run("cluster wait").success();
    assert!(admin.succeeds("cluster status", "the cluster has no backup").contains("healthy"));
    assert_eq!(Monitor::of(&node).value("conclave_backup_timestamp_seconds "), 0);

    admin.run("backup create /dev/null").success();
    assert!(!admin.run("cluster status").success().contains("no backup"));
    assert_ne!(Monitor::of(&node).value("conclave_backup_timestamp_seconds "), 0);
}
