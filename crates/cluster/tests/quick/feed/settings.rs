//! How the backend's settings get from meta into a shard.

use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::home::JobResult;
use conclave_cluster::shard::restore::with_archive;
use conclave_muc::{BackendSettings, RoomPrefixes};
use conclave_xmpp::BareJid;

use super::{now, read_on, room_with_events, verdict, with_events};
use crate::bench::{Bench, HERE, finds, say};

const QUESTION: [&str; 1] = ["confirm the settings"];

fn note(bench: &mut Bench, settings: BackendSettings) -> Vec<String> {
    bench.run(|replica, out| replica.note_backend_settings(settings, out))
}

fn confirm(bench: &mut Bench, epoch: u64, settings: Option<BackendSettings>) {
    bench.finish(JobResult::ConfirmSettings { epoch, settings, entry_rules: None });
    bench.commit_all();
}

#[test]
fn nothing_is_logged_without_a_backend() {
    for (kinds, entries) in [("", 0), ("*", 1)] {
        let mut bench = Bench::new();
        assert!(note(&mut bench, with_events(kinds)).is_empty());
        assert_eq!(bench.log.len(), entries);
    }
}

#[test]
fn a_change_is_logged_once_the_leader_of_meta_has_confirmed_it() {
    let mut bench = room_with_events("*");
    let epoch = bench.replica.shard().epoch();
    let mut cursor = now(&mut bench);
    let new = BackendSettings { guarded_joins: RoomPrefixes::from_stored(vec!["live-".to_owned()]), ..with_events("") };

    assert_eq!(note(&mut bench, new.clone()), QUESTION);
    assert!(note(&mut bench, new.clone()).is_empty(), "one question at a time");
    assert_eq!(verdict(&mut bench, RequestKind::BackendSettings), HomeReply::Declined);

    confirm(&mut bench, epoch, None);
    let time = bench.context.now;
    assert_eq!(bench.run(|replica, out| replica.tick(100, time, out)), QUESTION);

    confirm(&mut bench, epoch, Some(new.clone()));
    bench.restart();
    bench.commit_all();
    bench.ask_each("ann", [say("unseen")]);
    assert_eq!(verdict(&mut bench, RequestKind::BackendSettings), HomeReply::BackendSettings(Box::new(new)));
    assert_eq!(read_on(&mut bench, &mut cursor), ["changed to 0 kinds"]);
}

#[test]
fn a_new_home_whose_meta_lags_serves_by_the_settings_of_the_shard() {
    finds("old-settings-logged", "old settings are in force", || {
        let mut bench = room_with_events("*");
        let former_epoch = bench.replica.shard().epoch();
        let mut cursor = now(&mut bench);

        bench.restart();
        note(&mut bench, with_events(""));
        bench.commit_all();
        confirm(&mut bench, former_epoch, Some(with_events("")));

        bench.ask_each("ann", [say("hello")]);
        assert_eq!(read_on(&mut bench, &mut cursor), ["message.sent ann@h hello"], "old settings are in force");
    });
}

#[test]
fn a_restored_shard_takes_the_settings_of_meta_before_its_first_request() {
    let mut bench = room_with_events("room.created");
    let mut cursor = now(&mut bench);

    let index = Some(bench.index);
    let restored = |(key, value): (Vec<u8>, Vec<u8>)| (key.clone(), with_archive(&key, &value, index).unwrap());
    let records: Vec<_> = bench.replica.shard().freeze().map(restored).collect();
    bench.replica.restore(index, &records).unwrap();

    let time = bench.context.now;
    note(&mut bench, with_events("*"));
    bench.run(|replica, out| replica.begin(HERE, time, out));
    bench.commit();

    bench.ask_each("ann", [say("first")]);
    assert_eq!(read_on(&mut bench, &mut cursor), ["changed to 11 kinds", "message.sent ann@h first"]);
}

#[test]
fn a_prefix_covers_the_rooms_whose_names_begin_with_it_in_any_case() {
    let room = BareJid::parse("live-1@c").unwrap();
    for (prefix, covers) in [("*", true), ("LIVE-", true), ("live-1", true), ("live-12", false), ("ive", false)] {
        assert_eq!(RoomPrefixes::parse(&[prefix.to_owned()]).unwrap().covers(&room), covers, "{prefix}");
    }
}
