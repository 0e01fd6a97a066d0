//! A deleted account returns whole.

use conclave_testkit::{CLUSTER_LIMIT, Cluster, within};

use crate::common::account::furnish;
use crate::common::files::{WITH_UPLOADS, web};
use crate::common::{CONCLAVE, Reach};

/// All that the cluster shows of the account.
fn belongings(cluster: &Cluster, machine: usize) -> Vec<String> {
    let commands = ["user export user", "user list --json", "group show Team --json", "room affiliations annals"];
    Vec::from(commands.map(|words| cluster.run(machine, words).success()))
}

#[test]
fn an_undo_gives_back_the_same_export_rooms_groups_and_files_also_after_a_kill() {
    let mut cluster = Cluster::new(CONCLAVE, 3, WITH_UPLOADS);
    cluster.grow(1..=3);

    let mut user = furnish(cluster.node(1));
    let file = user.upload(web(cluster.node(1)), b"minutes");
    user.ask("<message type='chat' to='user@localhost/owner'><body>a note</body></message>", "a note");
    cluster.run(1, "room create annals --owner user@localhost").success();
    cluster.run(1, "group create Team --room lab --member user --member user2").success();

    drop(user);
    let before = belongings(&cluster, 2);
    assert!(before[0].contains("a note"), "{}", before[0]);

    for victim in [None, Some(1)] {
        cluster.run(1, "user del user").success();
        cluster.crash(victim);
        within(CLUSTER_LIMIT, "the deletion", || (!cluster.run(2, "user list").success().contains("user@")).then_some(()));
        cluster.admin(2).fails("user export user", "trash undo");

        within(CLUSTER_LIMIT, "the undo", || cluster.run(2, "trash undo user").outcome().0.then_some(()));
        assert_eq!(belongings(&cluster, 2), before, "{victim:?}");
        file.get(web(cluster.node(2))).has(b"minutes");
        cluster.node(2).bind("user", "back").enter("lab", "User");
    }
}

#[test]
fn its_files_outlast_an_erased_account_unless_the_admin_says_otherwise() {
    for (flag, status) in [("", 200), ("--erase-files", 404)] {
        let mut cluster = Cluster::new(CONCLAVE, 1, WITH_UPLOADS);
        cluster.grow([1]);
        let web = web(cluster.node(1));
        let file = furnish(cluster.node(1)).upload(web, b"minutes");

        cluster.run(1, format!("user del user {flag}").trim_end()).success();
        file.get(web).is(status, "");

        // The name is free only when every shard has cleared the account.
        let add = || cluster.admin(1).command("user add user").env("CONCLAVE_PASSWORD", "password").status().unwrap();
        within(CLUSTER_LIMIT, "the next holder", || add().success().then_some(()));
        file.get(web).is(status, "");
    }
}
