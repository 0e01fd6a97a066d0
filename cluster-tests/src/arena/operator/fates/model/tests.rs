use super::{Details, Fate, File, HolderId, Message, Model, Role, Room, Source};
use crate::arena::operator::fates::steps::{RoomLimit, Setting};
use crate::arena::operator::ledger::ItemId;

const ROMEO: HolderId = 0;
const JULIET: HolderId = 1;
const HALL: HolderId = 2;

fn site() -> Model {
    let mut model = Model::default();
    model.add_account("romeo");
    model.add_account("juliet");
    model.add_holder("hall", Details::Room(Room::default()));
    model
}

fn item(number: u32) -> ItemId {
    ItemId { number, padding: 0 }
}

fn send(model: &mut Model, number: u32, author: HolderId, to: HolderId, link: Option<HolderId>) {
    model.add_message(item(number), Message { author, to, reference: number.to_string(), link });
}

fn upload(model: &mut Model, number: u32, uploader: HolderId) -> HolderId {
    let file = model.add_holder("url", Details::File(File { slot: None, uploader, born: model.hour, has_counted_links: true }));
    model.add_copy(item(number), file, Role::Content);
    file
}

/// The first letters of an item's fates for a reader, in an export and in a backup.
fn fates(model: &Model, number: u32) -> String {
    let letter = |source| match model.expected_in(source).iter().find(|expected| expected.id == item(number)).unwrap().fate {
        Fate::Kept => 'K',
        Fate::Unknown => 'U',
        Fate::Waiting(_) => 'W',
        Fate::Erased(_) => 'E',
    };
    [Source::Reader, Source::Export, Source::Backup].map(letter).iter().collect()
}

#[test]
fn without_a_decision_an_item_is_kept_at_any_age() {
    let mut model = site();
    send(&mut model, 1, ROMEO, HALL, None);
    upload(&mut model, 2, ROMEO);

    model.age_until(100_000);
    assert_eq!([fates(&model, 1), fates(&model, 2)], ["KKK", "KUK"]);
}

#[test]
fn a_deleted_holder_waits_for_undo_hours_and_anew_after_a_restore() {
    let mut model = site();
    send(&mut model, 1, ROMEO, HALL, None);
    model.delete(HALL, "a test");

    model.age_until(71);
    assert_eq!((fates(&model, 1).as_str(), model.promises_undo(HALL)), ("WWK", true));
    let mut restored = model.restored_at(200);

    model.age_until(72);
    assert_eq!((fates(&model, 1).as_str(), model.promises_undo(HALL)), ("WWU", false));
    model.age_until(73);
    assert_eq!(fates(&model, 1), "EEE");

    restored.age_until(271);
    assert_eq!(fates(&restored, 1), "WWK");
}

#[test]
fn a_direct_message_is_erased_with_the_last_of_its_two_accounts() {
    let mut model = site();
    send(&mut model, 1, ROMEO, JULIET, None);

    model.erase(JULIET, "a test");
    assert_eq!(fates(&model, 1), "KKK");
    model.erase(ROMEO, "a test");
    assert_eq!(fates(&model, 1), "EEE");
}

#[test]
fn a_line_beyond_a_rooms_limit_stays_in_exports_until_its_wait_is_over() {
    let mut model = site();
    send(&mut model, 1, ROMEO, HALL, None);
    send(&mut model, 2, ROMEO, HALL, None);

    model.limit_room(HALL, RoomLimit::OneMessage);
    assert_eq!([fates(&model, 1), fates(&model, 2)], ["WKK", "KKK"]);

    for (hour, expected) in [(40, "WKK"), (80, "WUU"), (120, "EEE")] {
        model.age_until(hour);
        assert_eq!(fates(&model, 1), expected, "hour {hour}");
    }

    model.limit_room(HALL, RoomLimit::None);
    assert_eq!(fates(&model, 1), "EEE");
}

#[test]
fn a_lowered_retention_erases_after_undo_hours_and_spares_undelivered_messages() {
    let mut model = site();
    send(&mut model, 1, ROMEO, HALL, None);
    send(&mut model, 2, ROMEO, JULIET, None);
    model.age_until(100);

    model.limit_service(Setting::ArchiveDays, 2, false);
    assert_eq!(fates(&model, 1), "WUK");
    assert_eq!(model.next_stop(1000), 160);

    model.age_until(173);
    assert_eq!([fates(&model, 1), fates(&model, 2)], ["EEE", "KKK"]);
    model.deliver(JULIET);
    assert_eq!(fates(&model, 2), "EEE");
}

#[test]
fn a_file_ends_only_with_the_last_link_of_its_uploader_in_its_hour() {
    let mut model = site();
    let old = upload(&mut model, 1, ROMEO);
    model.age_until(2);
    let new = upload(&mut model, 2, ROMEO);

    for (number, author, file) in [(3, ROMEO, old), (4, JULIET, new), (5, ROMEO, new), (6, ROMEO, new)] {
        send(&mut model, number, author, HALL, Some(file));
    }

    ["3", "4", "5"].into_iter().for_each(|reference| model.retract(reference));
    assert_eq!([fates(&model, 1), fates(&model, 2)], ["KUK", "KUK"]);
    model.retract("6");
    assert_eq!([fates(&model, 1), fates(&model, 2)], ["KUK", "WUK"]);
}

#[test]
fn a_purge_reaches_the_trash_and_spares_delivered_messages() {
    let mut model = site();
    send(&mut model, 1, ROMEO, JULIET, None);
    model.deliver(JULIET);
    send(&mut model, 2, ROMEO, HALL, None);
    send(&mut model, 3, JULIET, HALL, None);
    model.delete(HALL, "a test");

    model.purge("romeo");
    model.undo(HALL);
    assert_eq!([1, 2, 3].map(|number| fates(&model, number)), ["KKK", "EEE", "KKK"]);
}
