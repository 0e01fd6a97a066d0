//! What administrators find among the rooms and the sessions of a shard.

use conclave_accounts::SessionChange;
use conclave_cluster::Shard;
use conclave_cluster::delivery::request::{Search, WhichSessions};
use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_meta::Incarnation;
use conclave_muc::change::WholeRoom;
use conclave_muc::{Change, RoomConfig};
use conclave_xmpp::{Attachment, FullJid, Jid, Session, Timestamp};

use crate::samples::bare;

const DAY_MS: u64 = 86_400_000;
const HOUR_MS: u64 = 3_600_000;

/// A shard whose log is written here.
#[derive(Default)]
struct Logged {
    shard: Shard,
    index: u64,
    epoch: u64,
    number: u64,
}

impl Logged {
    fn apply(&mut self, day: u64, notes_use: bool, change: ShardChange) {
        self.index += 1;
        self.number += 1;
        if matches!(change, ShardChange::Activate { .. }) {
            (self.epoch, self.number) = (self.index, 0);
        }
        let (time, epoch, number) = (Timestamp(day * DAY_MS), self.epoch, self.number);
        let entry = ShardEntry {
            time,
            clock: Default::default(),
            epoch,
            number,
            acknowledged: 0,
            notes_use,
            archives: notes_use,
            resumes: true,
            tombstone_delay_ms: 0,
            drops_events: false,
            trashes: false,
            trashes_temporary: false,
            forgets_answered: false,
            dates_members: false,
            change,
        };
        assert!(!self.shard.apply(self.index, &entry).void);
    }

    fn activate(&mut self, day: u64, notes_use: bool) {
        self.apply(
            day,
            notes_use,
            ShardChange::Activate { home: Incarnation { node: 1, number: 1 }, rewinds: false, packs: false, activation: day },
        );
    }

    fn create(&mut self, room: &str) {
        let config = RoomConfig { persistent: true, ..RoomConfig::default() };
        let whole = Change::Create(Box::new(WholeRoom {
            config,
            occupant_key: [1; 32],
            items: Vec::new(),
            notes_time: false,
            is_imported: false,
        }));
        self.apply(1, false, ShardChange::Room { room: bare(room), origin: None, change: whole });
    }

    fn idle(&self, day: u64) -> Vec<String> {
        let found = self.shard.found(&Search::IdleFor(30), Timestamp(day * DAY_MS + HOUR_MS), &Default::default());
        found.into_iter().map(|room| room.jid).collect()
    }
}

#[test]
fn a_room_without_a_time_counts_as_used_when_a_home_of_level_3_begins() {
    let mut logged = Logged::default();
    logged.activate(0, false);
    logged.create("r@c");
    logged.shard.changes();
    logged.activate(2, false);
    assert_eq!(logged.idle(1000), Vec::<String>::new(), "nobody knows since when");
    assert!(logged.shard.changes().iter().all(|(key, _)| !key.starts_with(b"room/")), "an old entry changes no record");
    logged.activate(100, true);
    assert!(logged.shard.changes().iter().any(|(key, _)| key.starts_with(b"room/")), "the time is stored");
    assert_eq!((logged.idle(129), logged.idle(130)), (Vec::new(), vec!["r@c".to_owned()]));
    logged.activate(120, true);
    assert_eq!(logged.idle(130), ["r@c"], "that another home begins is no use of the room");
}

#[test]
fn sessions_come_in_pages_by_account_and_resource() {
    let mut logged = Logged::default();
    logged.activate(0, true);
    let jids = ["ann@h/1", "ann@h/2", "ann-b@h/1", "bob@h/1"];
    for (id, jid) in (1..).zip(jids) {
        let (session, attachment) = (Session { jid: FullJid::parse(jid).unwrap(), id }, Attachment(7 << 32 | 1));
        let change = SessionChange::Bound { session, attachment, priority: None, replaces: None };
        logged.apply(1, true, ShardChange::Session { origin: None, change });
    }
    let bound = |of: Option<&str>, after: Option<&str>, max| {
        let of = of.map(|of| Jid::parse(of).unwrap());
        let after = after.map(|after| FullJid::parse(after).unwrap());
        let found = logged.shard.bound(&WhichSessions { of, after, max });
        assert!(found.iter().all(|bound| bound.node == 7));
        found.into_iter().map(|bound| bound.session.jid.to_string()).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(bound(None, None, 2), "ann-b@h/1 ann@h/1");
    assert_eq!(bound(None, Some("ann@h/1"), 9), "ann@h/2 bob@h/1");
    assert_eq!(bound(None, Some("ava@h/1"), 9), "bob@h/1");
    assert_eq!(bound(Some("ann@h"), None, 9), "ann@h/1 ann@h/2");
    assert_eq!(bound(Some("ann@h/2"), None, 9), "ann@h/2");
    assert_eq!(bound(Some("ann@h/3"), None, 9), "");
}

#[test]
fn rooms_come_in_pages_without_gaps() {
    let shards = [["a@c", "c@c", "d@c", "e@c"], ["b@c", "f@c", "g@c", "h@c"]].map(|rooms| {
        let mut logged = Logged::default();
        logged.activate(0, false);
        for room in rooms {
            logged.create(room);
        }
        logged.shard
    });

    for (after, expected, has_more) in [("", "a@c b@c c@c", true), ("c@c", "d@c e@c f@c g@c", true), ("g@c", "h@c", false)] {
        let which = WhichRooms::new(after.to_owned(), 3);
        let (page, more) = which.merge(shards.iter().map(|shard| shard.room_line_page(&which, Timestamp(0))).collect());

        let jids: Vec<_> = page.into_iter().map(|room| room.jid).collect();
        assert_eq!((jids.join(" ").as_str(), more), (expected, has_more));
    }
}
