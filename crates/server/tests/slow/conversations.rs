//! Unread counts agree with a model through kills, an import and a restore.

use std::collections::BTreeMap;

use conclave_testkit::{CLUSTER_LIMIT, Cluster, Execute, poll};

use crate::common::conversations::{add_user, address, summary};
use crate::common::{CONCLAVE, RawClient, Reach};

/// The number of messages that Ann has not read, by room.
struct Model(BTreeMap<String, usize>);

impl Model {
    fn create(cluster: &Cluster, rooms: usize) -> Model {
        add_user(&cluster.admin(1), "ann");
        let mut ann = cluster.node(1).bind("ann", "desk");
        let model = Model((0..rooms).map(|number| (format!("room{number}"), 0)).collect());
        for room in model.0.keys() {
            cluster.run(1, &format!("room create {room}")).success();
            ann.add_bookmark(&address(room));
        }
        model
    }

    fn post_everywhere(&mut self, cluster: &Cluster, machine: usize) {
        for (room, unread) in &mut self.0 {
            cluster.run(machine, &format!("room say {room} hello --nick Bot")).success();
            *unread += 1;
        }
    }

    /// Returns the id of the room's last message.
    fn read(&mut self, ann: &mut RawClient, room: &str) -> String {
        let (id, _) = ann.archive(room).pop().unwrap();
        ann.mark_read(room, &id);
        self.0.insert(room.to_owned(), 0);
        id
    }

    /// A list may say that it lacks a count, but it never has a wrong one.
    #[track_caller]
    fn check(&self, ann: &mut RawClient) {
        let expected: Vec<String> = self.0.iter().map(|(room, unread)| format!("{room} {unread}")).collect();
        poll(CLUSTER_LIMIT, std::time::Duration::from_millis(500), || {
            let list = ann.conversations("", "").inspect_err(|said| assert!(said.contains("type='wait'"), "{said}"))?;
            let rows = summary(&list);

            assert_eq!(rows.len(), expected.len());
            for (row, expected) in rows.iter().zip(&expected) {
                assert!(row == expected || row.ends_with(" unavailable"), "{row}, but the model has {expected}");
            }
            if rows == expected { Ok(()) } else { Err(rows.join(", ")) }
        });
    }
}

#[test]
fn counts_survive_the_kill_of_each_node_and_an_outage_is_no_zero() {
    let mut cluster = CONCLAVE.cluster(3, "shards = 3\n");
    let mut model = Model::create(&cluster, 6);

    for victim in cluster.all() {
        let mut phone = cluster.node(victim % 3 + 1).bind("ann", "phone");
        model.post_everywhere(&cluster, victim);
        model.read(&mut cluster.node(victim).bind("ann", "desk"), &format!("room{victim}"));

        cluster.crash([victim]);
        model.check(&mut phone);
        cluster.start([victim]);
    }

    let mut ann = cluster.node(1).bind("ann", "desk");
    cluster.crash([2, 3]);
    match ann.conversations("", "") {
        Ok(list) => assert!(summary(&list).iter().all(|row| row.ends_with(" unavailable")), "{list:?}"),
        Err(said) => assert!(said.contains("type='wait'"), "{said}"),
    }
}

#[test]
fn a_marker_holds_after_an_export_and_an_import() {
    let old = CONCLAVE.cluster(1, "shards = 1\n");
    let mut model = Model::create(&old, 2);
    model.post_everywhere(&old, 1);
    model.read(&mut old.node(1).bind("ann", "desk"), "room0");
    model.post_everywhere(&old, 1);
    let folder = old.root().join("export");
    old.admin(1).command("export").arg(&folder).execute().success();

    let new = CONCLAVE.cluster(1, "shards = 2\n");
    new.admin(1).command("import").arg(&folder).execute().success();

    // Without a marker, imported messages count as read.
    model.0.insert("room1".to_owned(), 0);
    model.post_everywhere(&new, 1);
    model.check(&mut new.node(1).bind("ann", "desk"));
}

#[test]
fn the_id_of_a_message_that_a_restore_has_undone_marks_nothing_as_read() {
    let mut cluster = CONCLAVE.cluster(1, "shards = 1\n");
    let mut model = Model::create(&cluster, 1);
    model.post_everywhere(&cluster, 1);
    model.read(&mut cluster.node(1).bind("ann", "desk"), "room0");
    let backup = cluster.root().join("backup");
    cluster.admin(1).command("backup create").arg(&backup).execute().success();

    (0..20).for_each(|_| model.post_everywhere(&cluster, 1));
    let undone = model.read(&mut cluster.node(1).bind("ann", "desk"), "room0");
    cluster[1].lose_disk();
    cluster.admin(1).command("backup restore").arg(&backup).execute().success();
    cluster.start([1]);

    let mut ann = cluster.node(1).bind("ann", "desk");
    model.post_everywhere(&cluster, 1);
    model.check(&mut ann);
    ann.mark_read("room0", &undone);
    assert_eq!(ann.unread_counts(), ["room0 2+"]);
}
