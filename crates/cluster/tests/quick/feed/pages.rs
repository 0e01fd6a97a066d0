//! Limits of a page, gaps, and a history that goes back.

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::feed::{self, EventsInMemory, FeedContent, FeedQuery, FeedStart, ShardCursor};
use conclave_muc::archive::Archived;
use conclave_muc::events::{Event, EventKinds, EventRecord};
use conclave_xmpp::Timestamp;
use proptest::prelude::*;

use super::{line, now, page, query, read_on, room_with_events};
use crate::bench::{Bench, finds, say};

/// A shard whose events from number 2 on are these messages, each after its pause in milliseconds.
fn history(messages: &[(u64, &str)]) -> Bench {
    let mut bench = room_with_events("message.sent");
    for (pause, text) in messages {
        bench.context.now = bench.context.now.plus(*pause);
        bench.ask_each("ann", [say(text)]);
    }
    bench.kept();
    bench
}

#[test]
fn a_reader_that_has_caught_up_causes_no_read_of_the_archive() {
    let mut bench = history(&[(1, "a")]);
    let poll = RequestKind::Events(query(FeedStart::After(now(&mut bench))));
    assert!(bench.put("reader", poll.clone()).is_empty());

    bench.ask("ann", say("b"));
    assert!(bench.put("reader", poll).is_empty(), "the read waits for the entry in flight");
    assert_eq!(bench.commit_all().last().unwrap(), "read: the feed");
}

#[test]
fn a_poll_without_a_barrier_is_answered_at_once_and_counts_no_entry_in_flight() {
    let mut bench = history(&[(1, "a")]);
    let committed = now(&mut bench);

    bench.ask("ann", say("b"));
    assert_eq!(page(&mut bench, query(FeedStart::Applied)).next, committed);
}

#[test]
fn a_page_ends_at_its_size_but_has_at_least_one_event() {
    let text = "a".repeat(900);
    let mut bench = history(&[(1, text.as_str()); 4]);
    let start = FeedStart::After(page(&mut bench, query(FeedStart::Oldest)).items[0].cursor);

    for (bytes_max, count) in [(0, 1), (2500, 2), (u32::MAX, 4)] {
        assert_eq!(page(&mut bench, FeedQuery { bytes_max, ..query(start) }).items.len(), count);
    }
}

#[test]
fn lost_events_are_reported_at_their_place() {
    finds("gap-unreported", "a gap is silent", || {
        let mut bench = history(&[(1, "a"), (1, "b"), (1, "c")]);
        bench.feed.events.retain(|_, record| record.number == 3);

        let expected = ["lost 1 to 2", "message.sent ann@h b", "lost 4 to 4"];
        assert_eq!(read_on(&mut bench, &mut ShardCursor::default()), expected, "a gap is silent");

        let from_oldest: Vec<String> = page(&mut bench, query(FeedStart::Oldest)).items.iter().map(line).collect();
        assert_eq!(from_oldest, expected[1..]);
    });
}

#[test]
fn a_restore_resets_the_cursors_from_after_the_backup_and_no_others() {
    let before_backup = now(&mut history(&[(1, "a")]));
    let after_backup = now(&mut history(&[(1, "a"), (1, "b"), (1, "gone"), (1, "gone")]));
    let restored = [(1, "a"), (1, "b"), (100, "x"), (1, "y"), (1, "z")];

    // The restored shard has fewer events than the cursor, as many, or more.
    for length in 2..=restored.len() {
        let mut bench = history(&restored[..length]);
        let mut expected: Vec<String> =
            restored[1..length].iter().map(|(_, text)| format!("message.sent ann@h {text}")).collect();
        let mut cursor = before_backup;
        assert_eq!(read_on(&mut bench, &mut cursor), expected);

        expected[0] = "reset".to_owned();
        for is_stored in [true, false] {
            assert_eq!(read_on(&mut bench, &mut ShardCursor { is_stored, ..after_backup }), expected);
        }
    }
}

#[test]
fn a_cursor_whose_record_is_gone_resets_unless_the_older_ones_are_gone_too() {
    for (gone, expected) in [(2..=2, &["reset", "lost 2 to 2", "message.sent ann@h b"][..]), (1..=2, &["message.sent ann@h b"])] {
        let mut cursor = now(&mut history(&[(1, "a")]));
        let mut bench = history(&[(1, "a"), (1, "b")]);
        bench.feed.events.retain(|_, record| !gone.contains(&record.number));
        assert_eq!(read_on(&mut bench, &mut cursor), expected);
    }
}

/// Each entry has three events.
fn record(number: u64) -> EventRecord {
    let index = 1 + number / 3;
    EventRecord { number, index, part: (number % 3) as u32, time: Timestamp(index), event: Event::KindsChanged(EventKinds::ALL) }
}

proptest! {
    #[test]
    fn each_number_comes_once_whatever_each_home_has_evicted(
        stored in prop::collection::btree_set(1..=30_u64, 0..25),
        homes in prop::collection::vec((0..20_u64, 1..6_u32), 30),
    ) {
        let newest = ShardCursor { is_stored: stored.contains(&30), ..ShardCursor::after(&record(30)) };
        let mut cursor = ShardCursor::default();
        let mut numbers = Vec::new();

        for (oldest, events_max) in homes {
            // The archive may be ahead of the newest event that the home has noted.
            let mut archive = EventsInMemory::default();
            stored.range(oldest..).chain(&[31]).for_each(|number| archive.apply(&Archived::Event(Box::new(record(*number)))));

            let Ok(page) = feed::read(&FeedQuery { events_max, ..query(FeedStart::After(cursor)) }, newest, &archive);
            cursor = page.next;
            for item in page.items {
                match item.content {
                    FeedContent::Event(_) => numbers.push(item.cursor.number),
                    FeedContent::Lost { first, last } => {
                        assert!(stored.range(first..=last).all(|number| *number < oldest), "a stored event is skipped");
                        numbers.extend(first..=last);
                    }
                    FeedContent::Reset => panic!("the history has not gone back"),
                }
            }
        }
        assert_eq!(numbers, Vec::from_iter(1..=30));
    }
}
