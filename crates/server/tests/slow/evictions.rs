//! `archive_bytes_max` deletes no message in silence.

use conclave_testkit::{Cluster, STEP_LIMIT, assert_fails_with, within};
use serde_json::Value;

use crate::archive::{make_room, texts};
use crate::common::{CONCLAVE, plant};

const SETTINGS: &str = "shards = 1\nlimits.room_messages_per_second = 0\nlimits.archive_bytes_max = 400000";

#[test]
fn a_flood_raises_an_alarm_that_names_it_and_its_evictions_get_a_row() {
    fn story(bug: Option<&'static str>) {
        let mut cluster = Cluster::new(CONCLAVE, 1, SETTINGS);
        plant(&mut cluster, bug);
        cluster.start([1]);

        let admin = cluster.admin(1);
        let mut owner = make_room(cluster.node(1));
        owner.say("annals", "minutes");
        admin.run("room create flood").success();
        let flood = |count| (0..count).for_each(|_| _ = admin.run(&format!("room say flood {}", "x".repeat(20_000))).success());

        flood(17);
        admin.await_status_with("the largest are flood@conference.localhost");
        assert_eq!(texts(&mut owner), "minutes");
        assert!(!admin.run("audit").success().contains("evict"));

        flood(5);
        let row = "evict the oldest messages today, because of `archive_bytes_max`; the largest are flood@";
        within(STEP_LIMIT, "the row of the eviction", || admin.run("audit").success().contains(row).then_some(()));

        admin.run("settings set archive_bytes_max 4000000").success();
        admin.await_status("the end of the alarm", |status: &Value| status["health"] == "healthy");
    }

    story(None);
    assert_fails_with(&["the row of the eviction"], || story(Some("eviction-unrecorded")));
}
