//! A home keeps the rooms that have ended, and erases them only when they are due or exceed the bounds.

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::delivery::trash::TrashRequest;
use conclave_cluster::erasure::UndoWindow;
use conclave_meta::{Authority, Limit, Meta, MetaChange, MetaRequest};
use conclave_muc::{ClockGaps, ClockTime, Service};
use conclave_xmpp::{BareJid, Element, Feature, Timestamp, ns};

use crate::bench::{Bench, HERE, admin, configure, finds, iq, item, join, open, say};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The beginning of the bench's calendar, in milliseconds.
const BEGIN_MS: u64 = 1_000_000;

/// A bench, and the samples that its node takes.
pub struct Site {
    pub bench: Bench,
    window: UndoWindow,
    running_ms: u64,
}

fn usual(limit: Limit) -> u64 {
    match limit {
        Limit::UndoHours => 72,
        Limit::ArchiveDays => 90,
        Limit::RoomsMax => 10,
        Limit::ArchiveBytesMax | Limit::FilesDays | Limit::AccountMemoryBytesMax => 0,
    }
}

impl Site {
    fn new() -> Site {
        Site::of(Bench::new())
    }

    pub fn of(bench: Bench) -> Site {
        let mut site = Site { bench, window: UndoWindow::default(), running_ms: 0 };
        site.run(0);
        site
    }

    pub fn run(&mut self, hours: u64) {
        self.running_ms += hours * HOUR_MS;
        let (running_ms, now) = (self.running_ms, Timestamp(BEGIN_MS + self.running_ms));
        self.bench.context.now = now;

        self.window.sample(running_ms, usual, now, &ClockGaps::default());
        self.window.sample_shard(0, self.bench.replica.clock(running_ms));
        self.bench.replica.set_cutoffs(self.window.cutoffs(0, 1));

        self.bench.run(|replica, out| replica.tick(running_ms, now, out));
        self.bench.commit_all();
    }

    /// `who` creates a persistent room with a member and a message, and destroys it.
    fn end_room(&mut self, who: &str, room: &str) {
        self.end_room_with(who, room, []);
    }

    fn end_room_with(&mut self, who: &str, room: &str, options: impl IntoIterator<Item = Element>) {
        let destroy = iq("set", "d", Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER)));
        let entry = join("Owner").with("to", &format!("{room}/Owner"));
        let options = [configure("muc#roomconfig_persistentroom", "1")].into_iter().chain(options);
        let rest = options.chain([admin([item("bob@h", "member")]), say("night"), destroy]);

        for stanza in [entry].into_iter().chain(rest.map(|stanza| stanza.with("to", room))) {
            self.bench.ask_by(HERE, who, room, stanza);
            self.bench.commit_all();
        }
    }

    /// `who` creates a room with the defaults, says a line, and leaves.
    fn visit(&mut self, who: &str, room: &str) {
        for stanza in [join("Owner").with("to", &format!("{room}/Owner")), open().with("to", room), say("noon").with("to", room)]
        {
            self.bench.ask_by(HERE, who, room, stanza);
        }
        self.bench.leave(who);
    }

    /// Leaves a tombstone that alone has the room's archive.
    fn leave_kept_archive(&mut self, who: &str, room: &str) {
        self.end_room_with(who, room, [configure("muc#roomconfig_keeparchive", "1")]);

        let (id, _) = self.bench.replica.shard().trash().after(0).next_back().unwrap();
        self.ask(TrashRequest::Erase(id));
    }

    /// A tombstone ends with the next entry of its shard.
    fn run_past_tombstones(&mut self) {
        (0..32).for_each(|_| self.run(24));
        self.bench.begin_again(0);
    }

    pub fn ask(&mut self, request: TrashRequest) {
        self.bench.put("admin", RequestKind::Trash(Box::new(request)));
        self.bench.commit_all();
    }

    fn trashed(&self) -> Vec<String> {
        self.bench.replica.shard().trash().after(0).map(|(_, trashed)| trashed.room.jid().to_string()).collect()
    }

    /// The affiliations of the bench's room.
    fn items(&self) -> String {
        let room = self.bench.replica.shard().room(&self.bench.room);
        room.and_then(|room| room.head()).map(|head| head.to_element().to_string()).unwrap_or_default()
    }
}

#[test]
fn a_room_and_its_archive_wait_through_a_restart_and_go_when_they_are_due() {
    finds("trashed-archive-wiped", "the archive waits", || {
        let mut site = Site::new();
        site.end_room("ann", "r@c");
        site.bench.restart();
        site.bench.commit_all();

        site.run(71);
        assert_eq!(site.trashed(), ["r@c"]);
        assert_eq!(site.bench.kept().len(), 1, "the archive waits");

        site.run(2);
        assert_eq!((site.trashed().len(), site.bench.kept().len()), (0, 0));
    });
}

#[test]
fn an_undone_room_has_its_rights_but_not_those_of_a_deleted_account() {
    finds("trash-keeps-rights", "the deleted member", || {
        let mut site = Site::new();
        site.end_room("ann", "r@c");

        site.bench.delete(BareJid::parse("bob@h").unwrap(), 1);
        (0..3).for_each(|_| site.run(1));

        for _ in 0..2 {
            site.ask(TrashRequest::Restore(1));
        }
        assert!(site.items().contains("ann@h") && site.trashed().is_empty(), "{}", site.items());
        assert!(!site.items().contains("bob@h"), "the deleted member is back");
        assert_eq!(site.bench.kept().len(), 1);
    });
}

#[test]
fn a_kept_archive_waits_after_the_end_of_its_tombstone() {
    finds("kept-archive-erased", "the archive waits", || {
        for is_undone in [false, true] {
            let mut site = Site::new();
            site.leave_kept_archive("ann", "r@c");
            site.run_past_tombstones();

            site.run(71);
            assert_eq!((site.trashed().len(), site.bench.kept().len()), (1, 1), "the archive waits");

            if is_undone {
                site.ask(TrashRequest::Restore(2));
                assert!(site.bench.ask("eve", join("Eve"))[0].contains("registration-required"));
            }
            site.run(2);
            assert_eq!((site.trashed().len(), site.bench.kept().len()), (0, usize::from(is_undone)));
        }
    });
}

#[test]
fn too_many_tombstones_pass_the_archives_of_their_main_creator_to_the_trash() {
    const TOMBSTONES_MAX: usize = 2000;

    let mut site = Site::new();
    site.leave_kept_archive("ann", "r@c");
    for number in 0..TOMBSTONES_MAX {
        site.leave_kept_archive("eve", &format!("churn{number:04}@c"));
    }

    assert_eq!(site.trashed(), ["churn0000@c"]);
    assert_eq!(site.bench.kept().len(), TOMBSTONES_MAX + 1);
}

#[test]
fn endless_churn_stays_bounded_and_displaces_no_other_creator() {
    let mut site = Site::new();
    site.end_room("ann", "r@c");

    for number in 0..200 {
        site.end_room("eve", &format!("churn{number}@c"));
        site.run(0);
    }

    let trashed = site.trashed();
    assert_eq!((trashed.len(), trashed[0].as_str(), trashed[63].as_str()), (64, "r@c", "churn199@c"));
    assert_eq!(site.bench.kept().len(), 64);
}

#[test]
fn a_temporary_room_waits_with_its_archive_and_frees_its_address() {
    finds("temporary-room-erased", "the archive waits", || {
        let mut site = Site::new();
        site.visit("ann", "r@c");
        site.bench.commit_all();
        site.bench.restart();
        site.bench.commit_all();
        assert_eq!(site.bench.kept().len(), 1, "the archive waits");

        // A room without a message leaves nothing.
        assert!(site.bench.ask_together([("bob", join("Bob"))]).concat().contains("201"));
        site.bench.leave("bob");
        site.bench.commit_all();
        assert_eq!(site.trashed(), ["r@c"]);

        site.ask(TrashRequest::Restore(1));
        site.run(100);
        assert!(site.items().contains("ann@h"));
        assert_eq!(site.bench.kept().len(), 1);
    });
}

#[test]
fn temporary_rooms_stay_bounded_and_displace_no_persistent_one() {
    let mut site = Site::new();
    site.end_room("ann", "r@c");

    for number in 0..300 {
        site.visit("ann", &format!("churn{number}@c"));
        site.bench.commit_all();
        site.run(0);
        assert!(site.trashed().len() <= 1 + 64 * 11 / 10, "{}", site.trashed().len());
    }

    let trashed = site.trashed();
    assert_eq!((trashed[0].as_str(), trashed.last().unwrap().as_str()), ("r@c", "churn299@c"));
    assert!(trashed.len() > 64 && site.bench.kept().len() == trashed.len());
}

#[test]
fn rooms_that_keep_ending_do_not_delay_a_deletion() {
    let mut site = Site::new();
    site.bench.delete(BareJid::parse("bob@h").unwrap(), 1);

    let mut said = Vec::new();
    for number in 0..4 {
        site.visit("ann", &format!("churn{number}@c"));
        said.extend(site.bench.run(|replica, out| replica.tick(0, Timestamp(BEGIN_MS), out)));
        said.extend(site.bench.commit_all());
    }
    assert!(said.contains(&"cleared: bob@h".to_owned()));
}

#[test]
fn the_trash_names_who_has_destroyed_a_room_and_can_erase_its_kept_archive() {
    let mut site = Site::new();
    site.end_room_with("ann", "r@c", [configure("muc#roomconfig_keeparchive", "1")]);
    site.bench.restart();
    site.bench.commit_all();

    let trashed = site.bench.replica.shard().trash().get(1).unwrap().clone();
    assert_eq!(trashed.end.actor, Some(BareJid::parse("ann@h").unwrap()));
    site.ask(TrashRequest::Erase(1));

    for (archive, left) in [(Some(1), 1), (trashed.room.archive(), 0)] {
        site.ask(TrashRequest::EraseKept { room: site.bench.room.clone(), archive });
        assert_eq!(site.bench.kept().len(), left);
    }
}

/// The days of messages that a node keeps one hour after a mistake, if it has kept 90 days for long.
fn days_kept_after(days: u64, jump_ms: u64) -> u64 {
    let mut window = UndoWindow::default();
    let start_ms = 1000 * DAY_MS;
    for hours in [0, 72] {
        window.sample(hours * HOUR_MS, usual, Timestamp(start_ms + hours * HOUR_MS), &ClockGaps::default());
        window.sample_shard(0, ClockTime(hours * HOUR_MS));
    }

    let true_now_ms = start_ms + 73 * HOUR_MS;
    let mistyped = |limit| if limit == Limit::ArchiveDays { days } else { usual(limit) };
    window.sample(73 * HOUR_MS, mistyped, Timestamp(true_now_ms + jump_ms), &ClockGaps::default());

    true_now_ms.saturating_sub(window.cutoffs(0, 1).messages_kept_since().0) / DAY_MS
}

#[test]
fn a_hidden_history_waits_while_an_earlier_limit_keeps_it() {
    finds("hidden-history-trimmed", "the history", || {
        let mut site = Site::new();
        site.bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_persistentroom", "1"), say("night")]);

        // The node's samples have 90 days.
        for (days, left) in [(10, 1), (81, 0)] {
            (0..days).for_each(|_| site.run(24));
            site.bench.begin_again(0);

            let mistyped = Service { archive_days: 1, ..Service::default() };
            site.bench.run(|replica, out| {
                let (home, shard) = replica.home_mut().unwrap();
                home.trim_histories(shard, &mistyped, site.running_ms, out);
            });
            site.bench.commit_all();

            let room = site.bench.replica.shard().room(&site.bench.room).unwrap();
            assert_eq!(room.state().unwrap().history.len(), left, "the history");
        }
    });
}

#[test]
fn a_mistyped_limit_erases_nothing_yet() {
    finds("limit-erases-at-once", "the days kept", || assert_eq!(days_kept_after(1, 0), 90, "the days kept"));
}

#[test]
fn a_wrong_clock_erases_nothing_yet() {
    finds("jump-erases-at-once", "the days kept", || assert_eq!(days_kept_after(90, 365 * DAY_MS), 90, "the days kept"));
}

#[test]
fn an_upgrade_opens_the_trash_once_and_keeps_a_chosen_period() {
    finds("upgrade-without-trash", "the hours", || {
        let level = Feature::KeepingDefaults.level();
        let hours = |hours: &str| MetaChange::Service([("undo_hours".to_owned(), hours.to_owned())].into());
        let upgrade = |meta: &mut Meta| {
            let (changes, _) =
                meta.decide(&MetaRequest::RaiseFeatureLevel { to: level, undo_hours: 48, closes_rooms: false }).unwrap();
            changes.iter().for_each(|change| meta.apply(change));
            Limit::UndoHours.value_in(meta.service())
        };

        for (stored, expected) in [(None, 48), (Some("0"), 48), (Some("5"), 5)] {
            let authority = Authority { certificate: String::new(), key: String::new() };
            let mut meta = Meta::default();
            meta.apply(&MetaChange::Begin { cluster: "c".to_owned(), shards: 1, wait_for: 1, authority });
            meta.apply(&MetaChange::FeatureLevel(level - 1));
            stored.map(hours).inspect(|change| meta.apply(change));
            assert_eq!(upgrade(&mut meta), Some(expected), "the hours");

            meta.apply(&hours("0"));
            assert_eq!(upgrade(&mut meta), Some(0));
        }
    });
}
