//! What a mistake hides waits for `undo_hours`, and an undo brings it back.

mod accounts;
mod period;

use std::path::Path;

use conclave_testkit::{Admin, CLUSTER_LIMIT, Cluster, Execute, Serving, WITHOUT_TLS, assert_fails_with, within};
use serde_json::{Value, json};

use crate::archive::{files, log_in, make_room, texts};
use crate::common::{CONCLAVE, RawClient, Reach, plant};

fn is_stored(data: &Path, text: &str) -> bool {
    let body = format!("<body>{text}</body>");
    files(data).values().any(|bytes| bytes.windows(body.len()).any(|part| part == body.as_bytes()))
}

fn ids(admin: &Admin) -> Vec<String> {
    let items: Vec<Value> = serde_json::from_str(&admin.run("trash list --json").success()).unwrap();
    items.iter().map(|item| item["id"].as_str().unwrap().to_owned()).collect()
}

fn serve(dir: &Path) -> Serving {
    CONCLAVE.serve(dir, &format!("{WITHOUT_TLS}shards = 1"))
}

#[test]
fn a_destroyed_room_returns_after_a_failover_a_move_and_a_restore() {
    let mut cluster = Cluster::new(CONCLAVE, 4, "shards = 1\nlimits.log_entries_kept = 0");
    cluster.grow(1..=3);
    let mut owner = make_room(cluster.node(1));
    ["night", "rain"].iter().for_each(|text| owner.say("annals", text));
    cluster.run(1, "room affiliate annals tybalt@example.net outcast").success();

    let (is_done, said) = cluster.run(1, "room destroy annals").outcome();
    assert!(is_done && said.contains("`conclave trash undo 0-1`"), "{said}");

    cluster.start_unbalanced([4]);
    cluster.crash([1]);
    cluster.run(4, "cluster remove 1 --wait --timeout 90").success();
    within(CLUSTER_LIMIT, "the new replica", || is_stored(&cluster[4].data, "rain").then_some(()));

    let backup = cluster.root().join("backup");
    cluster.run(4, &format!("backup create {}", backup.display())).success();
    let machine = tempfile::tempdir().unwrap();
    let rows = CONCLAVE.run(&machine.path().join("data"), &["audit", "--backup", backup.to_str().unwrap()]).success();
    assert!(rows.contains("remove node 1"), "{rows}");

    CONCLAVE.run(&machine.path().join("data"), &["backup", "restore", backup.to_str().unwrap()]).success();
    let restored = serve(machine.path());

    for node in [cluster.node(4), &restored] {
        node.admin().succeeds("trash undo annals", "is back");
        node.admin().succeeds("room affiliations annals", "tybalt@example.net: outcast");
        assert_eq!(texts(&mut log_in(node)), "night rain");
        assert_eq!(ids(&node.admin()), [""; 0]);
    }
}

#[test]
fn an_undo_changes_nothing_if_its_item_is_unknown_ambiguous_or_in_the_way_of_another_room() {
    let machine = tempfile::tempdir().unwrap();
    let node = serve(machine.path());
    let admin = node.admin();
    make_room(&node).say("annals", "night");
    admin.run("room destroy annals").success();

    admin.fails("trash undo garden", "the trash has no");
    admin.run("room create annals").success();
    admin.fails("trash undo annals", "another room has the address");

    admin.succeeds("room set annals persistentroom=0", "destroyed, because it is empty");
    admin.fails("trash undo annals", "name one by its id: 0-1");

    admin.run("room create garden").success();
    admin.run("settings set rooms_max 1").success();
    admin.fails("trash undo 0-1", "raise `rooms_max`");
    assert_eq!(ids(&admin), ["0-1", "0-2"]);

    admin.run("settings set rooms_max 2").success();
    admin.succeeds("trash undo 0-1", "is back");
    assert_eq!(texts(&mut log_in(&node)), "night");
}

#[test]
fn the_list_names_a_silent_node_and_has_all_items() {
    let mut cluster = CONCLAVE.cluster(3, "shards = 1");
    let admin = cluster.admin(1);
    make_room(cluster.node(1)).say("annals", "night");
    admin.run("room destroy annals").success();
    admin.run("settings set files_days 30").success();
    admin.run("settings set files_days 1").success();

    cluster.crash([3]);
    let items: Vec<Value> = serde_json::from_str(&admin.run("trash list --json").success()).unwrap();
    assert_eq!(Vec::from_iter(items.iter().map(|item| &item["id"])), ["files_days", "0-1"]);
    assert!(items.iter().all(|item| item["silent_nodes"] == json!([3])), "{items:?}");

    admin.succeeds("trash list", "(no answer from node 3), erased in");
    admin.succeeds("trash undo files_days", "`files_days` is 30 again");
    admin.succeeds("trash undo annals", "is back");
}

#[test]
fn an_erased_room_leaves_no_bytes_on_any_node() {
    let cluster = CONCLAVE.cluster(3, "shards = 1");
    let admin = cluster.admin(1);
    admin.run("user add user").success();

    for (room, erasure) in [("annals", "trash erase annals"), ("garden", "room destroy garden --now")] {
        admin.run(&format!("room create {room}")).success();
        admin.run(&format!("room say {room} of-{room}")).success();
        let is_kept = |machine| is_stored(&cluster[machine].data, &format!("of-{room}"));
        within(CLUSTER_LIMIT, "the message", || cluster.all().all(is_kept).then_some(()));

        if erasure.starts_with("trash") {
            admin.run(&format!("room destroy {room}")).success();
        }
        admin.run(erasure).success();
        within(CLUSTER_LIMIT, "the erasure", || (!cluster.all().any(is_kept)).then_some(()));
    }
    assert_eq!(ids(&admin), [""; 0]);
}

#[test]
fn a_lowered_limit_waits_until_it_is_undone_or_forced() {
    let machine = tempfile::tempdir().unwrap();
    let node = serve(machine.path());
    let admin = node.admin();
    let mut owner = make_room(&node);
    ["night", "rain"].iter().for_each(|text| owner.say("annals", text));

    admin.run("settings set archive_bytes_max 0").success();
    let (is_set, said) = admin.run("settings set archive_days 1").outcome();
    assert!(is_set && said.contains("archive_days"), "{said}");
    within(CLUSTER_LIMIT, "the item", || ids(&admin).contains(&"archive_days".to_owned()).then_some(()));

    admin.succeeds("trash undo archive_days", "again; it was 1");
    within(CLUSTER_LIMIT, "the end of the item", || ids(&admin).is_empty().then_some(()));
    assert_eq!(texts(&mut owner), "night rain");

    admin.run("settings set archive_days 1 --now").success();
    assert_eq!(ids(&admin), [""; 0]);
    admin.fails("settings set undo_hours 721", "720");
}

#[test]
fn a_lowered_size_evicts_nothing_yet() {
    fn story(bug: Option<&'static str>) {
        let mut cluster = Cluster::new(CONCLAVE, 1, "shards = 1\nlimits.room_messages_per_second = 0");
        plant(&mut cluster, bug);
        cluster.start([1]);

        let mut owner = make_room(cluster.node(1));
        (0..10).for_each(|number| owner.say("annals", &format!("{number} {}", "x".repeat(20_000))));
        cluster.run(1, "settings set archive_bytes_max 100000").success();

        // The node raises the alarm after it has passed the limit to the archives.
        let has_evicted = || cluster.node(1).said().contains("deleting the oldest messages");
        cluster
            .admin(1)
            .await_status("the alarm", |status: &Value| status.to_string().contains("erasure_pending") || has_evicted());
        assert!(owner.archive("annals").len() == 10 && !has_evicted(), "the messages wait");

        cluster.run(1, "trash erase archive_bytes_max").success();
        within(CLUSTER_LIMIT, "the eviction", || (owner.archive("annals").len() < 6).then_some(()));
    }

    story(None);
    assert_fails_with(&["the messages wait"], || story(Some("evicts-at-once")));
}

#[test]
fn a_merge_gives_a_used_room_its_past_once() {
    let machine = tempfile::tempdir().unwrap();
    let node = serve(machine.path());
    let admin = node.admin();
    let (backup, folder) = (machine.path().join("backup"), machine.path().join("rescued"));
    let mut owner = make_room(&node);
    ["night", "rain"].iter().for_each(|text| owner.say("annals", text));

    admin.run("room destroy annals").success();
    admin.run("room create annals roomname=Second --owner user@localhost").success();
    owner.enter("annals", "Ada");
    ["door", "key"].iter().for_each(|text| owner.say("annals", text));
    owner.retract("annals", &log_in_again(&node).archive("annals")[1].0);

    admin.run(&format!("backup create {}", backup.display())).success();
    let paths = [backup.to_str().unwrap(), folder.to_str().unwrap()];
    CONCLAVE.command(&["backup", "extract", paths[0], paths[1], "annals", "--from-trash"]).execute().success();
    admin.fails(&format!("import {}", paths[1]), "use `--merge`");

    admin.succeeds(&format!("import {} --merge --dry-run", paths[1]), "messages: 2 new");
    admin.succeeds(&format!("import {} --merge", paths[1]), "can read the added messages too");
    admin.succeeds(&format!("import {} --merge", paths[1]), "rooms: 1 unchanged");

    let said = texts(&mut log_in_again(&node));
    assert_eq!(said.trim_end(), "night rain door");
    admin.succeeds("room set annals", "roomname=Second");
}

fn log_in_again(node: &Serving) -> RawClient {
    node.bind("user", "reader")
}
