//! Large groups take many ticks, and additions wait for the disk.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use conclave_cluster::ShardMap;
use conclave_cluster::unsaved::UnsavedWrites;
use conclave_meta::Team;
use conclave_muc::steps;
use conclave_xmpp::BareJid;

use super::{NOBODY, Site, jid};
use crate::bench::{join, say};

fn users(numbers: Range<u64>) -> BTreeSet<BareJid> {
    numbers.map(|number| jid(&format!("u{number}"))).collect()
}

impl Site {
    /// Makes this the one of `shards` that has `jid`.
    fn become_shard_of(&mut self, jid: &BareJid, shards: u16) {
        self.directory.map = ShardMap::new(shards);
        self.directory.shard = self.directory.map.shard_of(jid);
    }
}

#[test]
fn one_shard_completes_a_group_of_200_in_50_ticks_while_talk_goes_on() {
    let mut site = Site::new();
    site.create(Team { members: users(0..200), ..site.staff(&[]) });

    for _ in 0..50 {
        site.tick_without_commit();
        let in_flight = site.bench.log.len();
        site.tick_without_commit();
        assert_eq!(site.bench.log.len(), in_flight, "a batch waits for the last one");
        assert!(site.bench.replica.has_capacity());
        site.grant("ann", say("hello"));
    }

    assert_eq!(site.progress(&[]).finished, 1);
    assert_eq!(site.marked().len(), 200);
    assert!((0..200).all(|number| site.roster(&format!("u{number}")).len() == 199));
}

#[test]
fn among_a_million_items_a_tick_and_a_change_cost_little() {
    let mut site = Site::new();
    site.become_shard_of(&jid("u200"), 48);
    for id in 1..=25 {
        let members = users(id * 200..(id + 1) * 200);
        site.create(Team { id, name: id.to_string(), has_contacts: true, members, ..Team::default() });
    }
    site.settle();

    site.bench.begin_again(10);
    let mut all = 0;
    for _ in 0..10 {
        steps::take();
        site.tick(1);
        let batch = steps::take();
        assert!(batch < 11_000, "{batch}");
        all += batch;
    }
    assert!(all > 15_000 && site.rests(), "a new home compares everything: {all}");

    site.remove("u200");
    assert_eq!(site.settle(), 1);
    assert!(steps::take() < all / 8, "a change concerns only its group");
    assert_eq!(site.roster("u200"), NOBODY);
}

#[test]
fn a_removal_from_a_room_overtakes_earlier_additions() {
    let mut site = Site::with_staff(&["bob"]);
    site.create(Team { id: 2, name: "All".to_owned(), has_contacts: true, members: users(0..200), ..Team::default() });
    site.tick(1);

    site.remove("bob");
    site.tick(1);
    assert_eq!(site.marked(), NOBODY);
    assert_eq!(site.progress(&[]).finished, 1);
}

#[test]
fn at_a_full_disk_only_additions_wait() {
    let mut site = Site::with_staff(&["bob", "cat"]);
    site.bench.context.disk_full = true;
    site.add("dan");
    site.add("eve");
    site.remove("cat");
    site.tick(20);
    assert_eq!(site.marked(), ["bob"]);
    assert_eq!(site.roster("bob"), NOBODY);
    assert_eq!(site.progress(&[]).finished, 1);

    site.bind("dan");
    site.grant("dan", join("Dan"));

    site.bench.context.disk_full = false;
    site.settle();
    assert_eq!(site.marked(), ["bob", "dan", "eve"]);
    assert_eq!(site.roster("bob"), ["dan", "eve"]);
    assert_eq!(site.progress(&[]).finished, 4);
}

#[test]
fn additions_wait_for_a_checkpoint_except_before_a_bind() {
    let mut site = Site::new();
    site.bench.replica.count_writes_in(Arc::new(UnsavedWrites::with_limit(160 * 1024)));
    site.create(Team { members: users(0..10), ..site.staff(&[]) });
    site.tick(20);
    assert_eq!(site.roster("u9"), NOBODY);
    assert!(site.bench.replica.needs_checkpoint());

    site.bind("u9");
    assert_eq!(site.roster("u9").len(), 9);

    site.bench.replica.release_writes(site.bench.index);
    site.tick(20);
    assert_eq!(site.progress(&[]).finished, 1);
}

#[test]
fn a_full_roster_counts_the_unfit() {
    let mut site = Site::new();
    site.become_shard_of(&jid("bob"), u16::MAX);
    let members = (0..1500).map(|number| jid(&format!("{number:01000}"))).chain([jid("bob")]).collect();
    site.create(Team { members, ..site.staff(&[]) });
    site.settle();

    let progress = site.progress(&[]);
    assert_eq!(progress.finished, 1);
    assert!(progress.unfit.contacts > 0);
    assert_eq!(progress.unfit.contacts + site.roster("bob").len() as u64, 1500);
}
