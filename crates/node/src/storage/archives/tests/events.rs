//! The feed of events, read from files.

use conclave_cluster::feed::{FeedContent, FeedItem, FeedQuery, FeedStart, ShardCursor};
use conclave_muc::events::{Event, EventData, EventRecord, SentMessage};

use super::*;

fn record(number: u64, index: u64) -> EventRecord {
    let id = message(index, "").stanza_id;
    let sent = SentMessage { id, jid: None, nick: None, archive: Some(3), content_bytes: 20, message: None };
    let event = Event::Room(room(), EventData::MessageSent(sent));
    EventRecord { number, index, part: 1, time: Timestamp(index * DAY_MS), event }
}

/// Three events. The message of the first is retracted, and one without an event follows it.
fn log() -> Vec<Archived> {
    let event = |number, index| Archived::Event(Box::new(record(number, index)));
    vec![kept(3, "a"), event(1, 3), kept(4, "b"), kept(5, "c"), event(2, 5), retracted(6, 3), kept(7, "d"), event(3, 7)]
}

const ALL: &str = "erased <body>c</body> <body>d</body>";

async fn read_after(archives: &Archives, cursor: ShardCursor) -> Option<String> {
    let shown = |item: &FeedItem| match (&item.content, item.sent().and_then(|(_, sent)| sent.message.as_ref())) {
        (_, Some(kept)) => kept.message.content.as_str().to_owned(),
        (FeedContent::Event(_), None) => "erased".to_owned(),
        (notice, None) => format!("{notice:?}"),
    };

    let query = FeedQuery { start: FeedStart::After(cursor), events_max: 10, bytes_max: 1000 };
    let page = archives.read_feed(7, query, ShardCursor::after(&record(3, 7))).await?;
    Some(page.items.iter().map(shown).collect::<Vec<_>>().join(" "))
}

#[tokio::test]
async fn events_have_the_texts_of_the_archive_and_expire_with_it() {
    let (_dir, archives) = start();
    archives.keep(7, &log());
    assert_eq!(read_after(&archives, ShardCursor::default()).await.unwrap(), ALL);

    let cursor = ShardCursor::after(&record(1, 3));
    assert_eq!(read_after(&archives, cursor).await.unwrap(), "<body>c</body> <body>d</body>");
    for (index, part) in [(0, 0), (3, 0), (u64::MAX, u32::MAX)] {
        assert_eq!(read_after(&archives, ShardCursor { index, part, ..cursor }).await.unwrap(), "Reset");
    }

    archives.tend(7, Cutoffs::IMMEDIATE.messages(Some(Timestamp(6 * DAY_MS))));
    assert_eq!(read_after(&archives, cursor).await.unwrap(), "Lost { first: 2, last: 2 } <body>d</body>");
}

#[tokio::test]
async fn a_gap_makes_the_feed_unavailable_until_its_repair() {
    let ((_dir, archives), (_peer, whole)) = (start(), start());
    whole.keep(7, &log());
    archives.begin(7, 6);
    archives.keep(7, &log()[6..]);
    assert_eq!(read_after(&archives, ShardCursor::default()).await, None);

    fetch(&archives, &whole, 0, 6).await;
    assert_eq!(read_after(&archives, ShardCursor::default()).await.unwrap(), ALL);
}

#[tokio::test]
async fn a_damaged_text_is_not_reported_as_erased() {
    let (dir, archives) = start();
    archives.keep(7, &log());
    let segments = archives.ask(|files| files.reader(7).segments()).await.unwrap();

    let path = dir.path().join("7").join(&segments[2].name);
    let mut bytes = std::fs::read(&path).unwrap();
    let at = bytes.windows(7).position(|text| text == b"<body>c").unwrap();
    bytes[at] ^= 1;
    std::fs::write(path, bytes).unwrap();

    assert_eq!(read_after(&archives, ShardCursor::default()).await, None);
}

#[test]
fn events_do_not_count_as_messages() {
    assert_eq!(records_of(&log()).iter().filter(|record| is_message(record)).count(), 4);
}
