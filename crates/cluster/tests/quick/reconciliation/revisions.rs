//! Failovers, old meta, restores, and requests that come before their batch.

use std::collections::BTreeMap;

use conclave_meta::{Team, TeamChange};

use super::{MEMBERS_ONLY, NOBODY, STAFF, Site, jid};
use crate::bench::{admin, checkpoint, configure, item, join};

#[test]
fn only_a_change_of_the_groups_keeps_a_home_from_resting() {
    let mut site = Site::new();
    let index = site.bench.index;
    assert_eq!(site.settle(), 1);
    assert_eq!(site.bench.index, index);

    site.create(site.staff(&["bob", "cat"]));
    assert!(!site.rests());
    site.settle();
    assert_eq!(site.progress(&[]).finished, 1);

    let index = site.bench.index;
    site.bench.begin_again(10);
    site.settle();
    assert_eq!(site.bench.index, index + 1, "the next home logs only its activation");
}

#[test]
fn a_home_with_old_meta_changes_no_mark_until_meta_goes_above_the_shard() {
    let mut site = Site::with_staff(&["bob", "cat"]);
    let old = site.directory.clone();
    site.remove("bob");
    site.add("dan");
    site.settle();

    site.bench.restart();
    site.bench.replica.note_directory(old.clone());
    site.bench.commit_all();
    assert!(site.tick(1).contains("RaiseRevision { logged: 3 }"));
    assert!(!site.rests());
    assert_eq!(site.progress(&[]).finished, 0);

    site.bind("bob");
    site.refuse("bob", join("Bob"), "registration-required");
    site.refuse("ann", admin([item("dan@h", "none")]), "a group");
    assert_eq!(site.marked(), ["cat", "dan"]);
    assert_eq!(site.roster("bob"), NOBODY);

    // The old meta turns out to be a restored one.
    site.directory = old;
    site.change(TeamChange::Revision(3));
    site.settle();
    assert_eq!(site.marked(), ["bob", "cat"]);
    assert_eq!(site.roster("cat"), ["bob"]);
    assert_eq!(site.roster("dan"), NOBODY);
}

#[test]
fn a_home_that_knows_no_group_keeps_a_marked_room_closed() {
    let mut site = Site::with_staff(&["bob"]);
    site.bench.replica.note_directory(Default::default());
    site.bench.begin_again(10);

    site.refuse("ann", configure(MEMBERS_ONLY, "0"), "a group");
}

#[test]
fn the_next_home_finishes_the_deletion_of_a_group_after_any_entry() {
    for committed in 0..4 {
        let mut site = Site::with_staff(&["bob", "cat"]);
        site.change(TeamChange::Delete(STAFF));
        site.tick_without_commit();
        assert_eq!(site.bench.log.len(), 4, "the revision, the room, and two accounts");

        site.bench.log.truncate(committed);
        site.bench.commit_all();
        assert_eq!(site.bench.replica.shard().team_revision(), if committed == 0 { 1 } else { 2 });

        site.bench.begin_again(10);
        site.settle();
        assert_eq!(site.marked(), NOBODY);
        assert!(site.bench.replica.shard().accounts().all_data().all(|(_, data)| !data.has_team_marks()));
    }
}

#[test]
fn checkpoints_keep_the_marks_in_packed_and_in_long_lists() {
    let long: Vec<String> = (0..20).map(|number| format!("{number:01000}")).collect();
    for names in [vec!["bob"], long.iter().map(String::as_str).collect()] {
        let mut site = Site::new();
        let mut store = BTreeMap::new();
        checkpoint(&mut store, site.bench.replica.changes());
        site.create(site.staff(&names));
        site.settle();
        checkpoint(&mut store, site.bench.replica.changes());

        site.bench.replica.restore(Some(site.bench.index), &Vec::from_iter(store)).unwrap();
        assert_eq!(site.marked(), names);
        assert_eq!(site.bench.replica.shard().team_revision(), 1);
    }
}

#[test]
fn a_bind_and_a_join_do_not_wait_for_a_tick() {
    let mut site = Site::with_staff(&["bob", "cat"]);
    site.add("dan");
    site.remove("cat");

    site.bind("dan");
    assert_eq!(site.roster("dan"), ["bob"]);
    site.grant("dan", join("Dan"));
    site.refuse("cat", join("Cat"), "registration-required");
    assert_eq!(site.progress(&[]).finished, 1, "the roster of Bob is still due");
}

#[test]
fn a_deleted_account_is_cleared_only_when_its_marks_are_gone() {
    let mut site = Site::new();
    site.create(Team { rooms: BTreeMap::new(), ..site.staff(&["bob", "cat"]) });
    site.settle();

    // Additions that wait must not keep the name taken.
    site.bench.context.disk_full = true;
    site.add("dan");
    site.remove("bob");
    site.bench.delete(jid("bob"), 1);

    let time = site.bench.context.now;
    site.bench.run(|replica, out| replica.tick(site.now, time, out));
    assert!(!site.bench.commit_all().concat().contains("cleared"));
    assert_eq!(site.roster("cat"), ["bob"], "no batch has run");

    assert!(site.tick(2).contains("cleared: bob@h"));
    assert_eq!(site.roster("cat"), NOBODY);
}
