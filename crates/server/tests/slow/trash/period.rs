//! Hidden data stays on all disks and in the bucket for `undo_hours`, and then leaves them.

use std::collections::BTreeMap;
use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use conclave_cluster::erasure::UndoWindow;
use conclave_meta::Limit;
use conclave_muc::{ClockGaps, ClockTime};
use conclave_preload::Clock;
use conclave_testkit::mock_bucket::MockBucket;
use conclave_testkit::{CLUSTER_LIMIT, Cluster, assert_fails_with, within};
use conclave_xmpp::Timestamp;

use super::is_stored;
use crate::archive::{log_in, make_room, texts};
use crate::common::account::ARCHIVE;
use crate::common::files::{Slot, WITH_UPLOADS, on_disk, web};
use crate::common::{CONCLAVE, Reach, plant};
use crate::faulty_disk;

const HOUR_MS: u64 = 3_600_000;

/// Longer than the period, so that the nodes no longer count as new.
const AGE_HOURS: u64 = 5 * 24;

const LOWERED: [&str; 2] = ["archive_days", "files_days"];

/// A cluster whose days pass in a moment.
struct Site {
    cluster: Cluster,
    bucket: Option<MockBucket>,
    clock: Clock,
    ahead_ms: u64,
}

impl Site {
    fn start(nodes: usize, bucket: Option<MockBucket>, bug: Option<&'static str>) -> Site {
        let mut cluster = Cluster::new(CONCLAVE, nodes, WITH_UPLOADS);
        plant(&mut cluster, bug);

        let clock = Clock::new(&cluster.root().join("clock")).unwrap();
        for machine in cluster.all() {
            let machine = &mut cluster[machine];
            let clock = clock.clone();
            machine.on_start(move |command| clock.preload(command));
            machine.settings.extend(bucket.as_ref().map(|bucket| bucket.settings(&machine.home)));
        }

        cluster.grow(cluster.all());
        Site { cluster, bucket, clock, ahead_ms: 0 }
    }

    /// Restarts the nodes with the calendar and the samples that they would have after running for `hours`.
    fn run_for(&mut self, hours: u64) {
        let limits = self.limits();
        self.cluster.crash(self.cluster.all());
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64 + self.ahead_ms;

        for machine in self.cluster.all() {
            let path = self.cluster[machine].data.join("raft/undo-window");
            let mut window = UndoWindow::from_text(&fs::read_to_string(&path).unwrap()).unwrap();

            for hour in 1..=hours {
                let now = Timestamp(now_ms + hour * HOUR_MS);
                window.sample(window.running_ms() + HOUR_MS, |limit| limits[&limit], now, &ClockGaps::default());
                // A sample that is behind counts as one of a steady clock.
                window.sample_shard(0, ClockTime(0));
            }
            fs::write(path, window.to_text()).unwrap();

            // Otherwise the node would take the hours for downtime, in which nothing ages.
            fs::write(self.cluster[machine].data.join("time"), Timestamp(now_ms + hours * HOUR_MS).to_string()).unwrap();
        }

        self.ahead_ms += hours * HOUR_MS;
        self.clock.set(self.ahead_ms as i64, 0).unwrap();
        self.cluster.start(self.cluster.all());
    }

    fn limits(&self) -> BTreeMap<Limit, u64> {
        let list = self.run("settings list");
        let lines = list.lines().filter_map(|line| line.split_once(' '));
        let settings = lines.map(|(key, value)| (key.to_owned(), value.trim().to_owned())).collect();

        Limit::ALL.into_iter().map(|limit| (limit, limit.value_in(&settings).unwrap())).collect()
    }

    #[track_caller]
    fn run(&self, words: &str) -> String {
        self.cluster.run(1, words).success()
    }

    /// Stores a message and a file that are called `name`.
    fn fill(&self, name: &str) -> Slot {
        self.run(&format!("room say annals {name}"));
        let slot = log_in(self.cluster.node(1)).upload(web(self.cluster.node(1)), name.as_bytes());

        self.await_copies(name, self.all_copies());
        slot
    }

    /// How many disks or buckets have the message called `name`, and how many the file.
    fn copies(&self, name: &str) -> Copies {
        let disks = || self.cluster.all().map(|machine| &self.cluster[machine].data);
        let on_disks = disks().flat_map(|data| on_disk(data)).filter_map(|path| fs::read(path).ok());
        let in_bucket = self.bucket.iter().flat_map(|bucket| bucket.state().objects.clone().into_values());

        Copies {
            messages: disks().filter(|data| is_stored(data, name)).count(),
            files: on_disks.chain(in_bucket).filter(|bytes| bytes == name.as_bytes()).count(),
        }
    }

    fn all_copies(&self) -> Copies {
        let nodes = self.cluster.all().count();
        Copies { messages: nodes, files: if self.bucket.is_some() { 1 } else { nodes } }
    }

    #[track_caller]
    fn await_copies(&self, name: &str, wanted: Copies) {
        within(CLUSTER_LIMIT, &format!("{wanted:?} of {name}"), || (self.copies(name) == wanted).then_some(()));
    }

    /// Nodes delete expired segments hourly, and whenever they release a limit. Returns when the first node has done so.
    fn expire_segments(&self) {
        self.run("trash erase archive_bytes_max");
        // A query waits for the earlier jobs of the archives.
        texts(&mut log_in(self.cluster.node(1)));
    }

    fn lower_limits(&self, flags: &str) {
        LOWERED.iter().for_each(|key| drop(self.run(&format!("settings set {key} 1{flags}"))));
    }

    /// A setting reaches the shard after the command has returned.
    fn await_personal_archive(&self, shows_old: bool) {
        let mut reader = self.cluster.node(1).bind("sender", "archive");
        within(CLUSTER_LIMIT, "the new limit", || {
            let page = reader.ask(&format!("<iq type='set' id='m'>{ARCHIVE}</iq>"), "</fin></iq>");
            (page.contains("<body>old<") == shows_old).then_some(())
        });
    }

    /// Asserts what a reader gets: the room's messages, and the status of a download.
    #[track_caller]
    fn assert_shows(&self, messages: &str, slot: &Slot, status: u16) {
        let node = self.cluster.node(1);
        within(CLUSTER_LIMIT, messages, || (texts(&mut log_in(node)) == messages).then_some(()));
        within(CLUSTER_LIMIT, "the status", || slot.get(web(node)).head.starts_with(&format!("HTTP/1.1 {status}")).then_some(()));
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Copies {
    messages: usize,
    files: usize,
}

/// Returns the slot of the old file.
fn age(site: &mut Site) -> Slot {
    make_room(site.cluster.node(1));

    let old = site.fill("old");
    site.run_for(AGE_HOURS);
    old
}

fn hides_and_erases_after_the_period(mut site: Site) {
    let old = age(&mut site);

    site.lower_limits("");
    site.run_for(71);
    site.fill("late");
    site.expire_segments();
    site.assert_shows("late", &old, 404);
    assert_eq!(site.copies("old"), site.all_copies(), "the bytes wait");

    LOWERED.iter().for_each(|key| drop(site.run(&format!("trash undo {key}"))));
    site.assert_shows("old late", &old, 200);

    site.lower_limits("");
    site.run_for(73);
    site.fill("new");
    site.expire_segments();
    site.await_copies("old", Copies::default());
    assert_eq!(site.copies("new"), site.all_copies());
}

fn erases_at_once_on_request(mut site: Site) {
    age(&mut site);
    site.fill("new");

    site.lower_limits(" --now");
    site.await_copies("old", Copies::default());
    assert_eq!(site.copies("new"), site.all_copies());
}

#[test]
fn no_disk_has_the_bytes_after_the_period() {
    hides_and_erases_after_the_period(Site::start(3, None, None));
}

#[test]
fn no_bucket_has_the_bytes_after_the_period() {
    hides_and_erases_after_the_period(Site::start(1, Some(MockBucket::start()), None));
}

#[test]
fn no_disk_has_the_bytes_after_now() {
    erases_at_once_on_request(Site::start(3, None, None));
}

#[test]
fn no_bucket_has_the_bytes_after_now() {
    erases_at_once_on_request(Site::start(1, Some(MockBucket::start()), None));
}

#[test]
fn an_early_deletion_of_segments_is_found() {
    let site = || Site::start(1, None, Some("hidden-segments-deleted"));
    assert_fails_with(&["the bytes wait"], || hides_and_erases_after_the_period(site()));
}

#[test]
fn one_low_disk_ends_the_wait_for_its_messages_and_for_all_copies_of_its_files() {
    let mut site = Site::start(3, None, None);
    let [_, _, disk] = [1, 2, 3].map(|machine| faulty_disk::attach(&mut site.cluster[machine], faulty_disk::spacious()));
    age(&mut site);
    site.fill("new");
    site.lower_limits("");

    disk.order(&faulty_disk::nearly_full()).unwrap();
    site.await_copies("old", Copies { messages: 2, files: 0 });
    assert_eq!(site.copies("new"), site.all_copies());

    for key in LOWERED {
        let row = format!("erase early what `{key}` hides, because a disk is low");
        within(CLUSTER_LIMIT, &row, || site.run("audit").contains(&row).then_some(()));
    }
}

/// Sends the user a message, and returns all that the user's next login gets until that one.
fn offline_messages_until(site: &Site, text: &str) -> String {
    send_offline(site, text);

    let mut receiver = log_in(site.cluster.node(1));
    let received = receiver.ask("<presence/>", &format!("<body>{text}</body>"));
    receiver.send("</stream:stream>");
    receiver.rest();
    received
}

fn send_offline(site: &Site, text: &str) {
    let mut sender = site.cluster.node(1).bind("sender", "desk");
    sender.send(&format!("<message type='chat' to='user@localhost'><body>{text}</body></message>"));
    within(CLUSTER_LIMIT, "the stored message", || is_stored(&site.cluster[1].data, text).then_some(()));
}

#[test]
fn a_shorter_period_hides_no_offline_message() {
    let mut site = Site::start(1, None, None);
    site.run("user add user");
    site.run("user add sender");
    send_offline(&site, "old");

    site.run_for(AGE_HOURS);
    site.run("settings set archive_days 1");
    site.await_personal_archive(false);

    let received = offline_messages_until(&site, "late");
    assert_eq!(received.matches("<body>old<").count(), 1, "{received}");
}
