//! Accounts that are deleted while nodes die, and new accounts with the same names.

use cluster_tests::traffic::client::{SERVICE, codes, is_presence_of, is_unavailable};
use conclave_daemon::admin::cluster::NodeStands;
use conclave_xmpp::ns;

use super::three;

const ROOM: &str = "departures";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_account_gets_nothing_of_a_deleted_one_though_the_home_dies_half_way() {
    let cluster = three(&[]);
    let home = cluster.home(&format!("{ROOM}@{SERVICE}"));
    let others: Vec<u32> = cluster.nodes().into_iter().filter(|node| *node != home).collect();
    let mut former = cluster.client(others[0], "user2", "former").await;
    former.create(ROOM, "Former", &[("persistentroom", "1")]).await;
    let mut witness = cluster.client(others[1], "user", "witness").await;
    witness.enter(ROOM, "Witness").await;

    cluster.delete_account(others[0], "user2");
    cluster.kill(home);
    witness
        .until("that the deleted one is gone", |stanza| is_presence_of(stanza, ROOM, "Former") && is_unavailable(stanza))
        .await;
    cluster.add_account(others[1], "user2");

    let mut newer = cluster.client(others[0], "user2", "newer").await;
    newer.ask_to_enter(ROOM, "Newer", "").await;
    let own = newer.until("its own presence", |stanza| codes(stanza).contains(&"110")).await;
    let item = own.child("x", ns::MUC_USER).and_then(|x| x.child("item", ns::MUC_USER)).unwrap();
    assert_eq!((item.attribute("affiliation"), item.attribute("role")), (Some("none"), Some("participant")), "{own}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_ends_though_its_node_learns_of_the_deletion_and_the_next_account_at_once() {
    let cluster = three(&[]);
    let mut former = cluster.client(3, "user2", "former").await;
    cluster.freeze(3);
    cluster.await_stands(1, 3, NodeStands::Down);
    cluster.delete_account(1, "user2");
    cluster.add_account(1, "user2");
    cluster.thaw(3);
    former.until_ended_by("not-authorized").await;
    cluster.await_whole();
    cluster.client(3, "user2", "newer").await.enter(ROOM, "Newer").await;
}
