mod events;
mod feed_only;
mod filters;
mod replicas;
mod searches;
mod wipes;

use std::sync::Arc;

use conclave_muc::Service;
use conclave_muc::archive::{ArchiveRequest, ArchivedMessage, Retention, Selection, Tombstone};
use conclave_muc::effect::GroupchatMessage;
use conclave_xmpp::archive::joined::older_part;
use conclave_xmpp::archive::{InMemory, PagePosition, Words};
use conclave_xmpp::{BareJid, Fragment, Head, Iq, IqKind, Jid, Nick, Timestamp};

use super::*;

/// Consecutive entries are a day apart, so each gets a segment of its own.
const DAY_MS: u64 = 86_400_000;

fn message(index: u64, text: &str) -> GroupchatMessage {
    GroupchatMessage {
        room: room(),
        nick: None,
        occupant_id: None,
        id: None,
        stanza_id: format!("{index:016x}").into(),
        lang: None,
        content: Fragment::from_stored(&format!("<body>{text}</body>")),
        time: Timestamp(index * DAY_MS),
        dated: false,
    }
}

pub(crate) fn kept(index: u64, text: &str) -> Archived {
    Archived::Kept(ArchivedMessage { archive: 3, index, message: Arc::new(message(index, text)), sender: None })
}

/// A tombstone with the text `+`.
fn tombstone(index: u64, of: u64, id: &str) -> Tombstone {
    Tombstone { archive: 3, index, of, message: Arc::new(GroupchatMessage { stanza_id: id.into(), ..message(index, "+") }) }
}

pub(crate) fn retracted(index: u64, of: u64) -> Archived {
    Archived::Retracted(tombstone(index, of, &format!("{of:016x}")))
}

/// Closes the gap up to an entry with the segments from `first` on.
async fn fetch(archives: &Archives, whole: &Archives, first: u64, upto: u64) {
    let reader = whole.ask(|files| files.reader(7)).await.unwrap();
    for segment in reader.segments().into_iter().rev().filter(|segment| segment.first >= first) {
        let (name, file) = (segment.name, archives.dir.join("fetched"));
        std::fs::write(&file, reader.read_segment(&name, 0, 1 << 20).unwrap()).unwrap();
        archives.ask(move |files| files.adopt(7, &name, &file)).await.unwrap().unwrap();
    }
    archives.ask(move |files| files.narrow_gap(7, upto, None, 0)).await.unwrap();
}

async fn lacks_of(archives: &Archives) -> Vec<(u16, Lack)> {
    let lack = archives.ask(|files| Lack::of(&files.reader(7))).await.unwrap();
    Vec::from_iter((!lack.is_empty()).then_some((7, lack)))
}

fn start() -> (tempfile::TempDir, Archives) {
    let dir = tempfile::tempdir().unwrap();
    let archives = Archives::start(dir.path().to_owned()).unwrap();
    (dir, archives)
}

fn room() -> BareJid {
    BareJid::parse("r@c").unwrap()
}

async fn said(archives: &Archives) -> Result<String, StanzaError> {
    let text = reply(archives, Selection::default()).await?;
    Ok(text.split("<body>").skip(1).filter_map(|rest| rest.split("</body>").next()).collect())
}

async fn reply(archives: &Archives, selection: Selection) -> Result<String, StanzaError> {
    let stanzas = archives.answer(7, query(selection), &Requester::local(room())).await?;
    Ok(stanzas.iter().map(|stanza| format!("{stanza:?}")).collect())
}

fn query(selection: Selection) -> Query {
    Query {
        room: room(),
        archive: 3,
        iq: Iq { head: Head { id: Some("1".into()), ..Head::default() }, kind: IqKind::Set, payloads: Vec::new() },
        asker: "a".into(),
        is_non_anonymous: false,
        sees_jids: false,
        fetched: None,
        history: Vec::new(),
        retention: Retention::default(),
        trimmed: Default::default(),
        is_merged: false,
        unread_since: None,
        asked: ArchiveRequest::Messages(Box::new(Selection { max: 10, ..selection })),
    }
}

#[tokio::test]
async fn what_the_log_repeats_after_a_start_is_there_once() {
    let (dir, archives) = start();
    archives.begin(7, 0);
    archives.keep(7, &[kept(4, "a"), kept(5, "b")]);
    let (synced, done) = oneshot::channel();
    archives.synced(7, || synced.send(()).unwrap());
    done.await.unwrap();
    assert_eq!(said(&archives).await.unwrap(), "ab");
    drop(archives);
    let archives = Archives::start(dir.path().to_owned()).unwrap();
    archives.begin(7, 4);
    archives.keep(7, &[kept(5, "b"), kept(6, "c")]);
    assert_eq!(said(&archives).await.unwrap(), "abc");
}

#[tokio::test]
async fn an_archive_with_a_gap_says_so_until_it_has_the_rest() {
    let ((_dir, archives), (_peer, whole)) = (start(), start());
    whole.begin(7, 0);
    whole.keep(7, &[kept(4, "a"), kept(5, "b"), kept(9, "c")]);
    // The replica starts from a state whose last archived message is in entry 5.
    archives.begin(7, 5);
    archives.keep(7, &[kept(9, "c")]);
    assert!(said(&archives).await.unwrap_err().text.unwrap().contains("is missing here"));
    let lacks = lacks_of(&archives).await;
    assert_eq!(lacks, [(7, Lack { upto: Some(5), damaged: Vec::new() })]);
    fetch(&archives, &whole, 0, 5).await;
    assert_eq!(said(&archives).await.unwrap(), "abc");
    assert_eq!(lacks_of(&archives).await, []);
}

#[tokio::test]
async fn only_the_message_that_is_meant_is_wiped() {
    let (_dir, archives) = start();
    archives.begin(7, 0);
    archives.keep(7, &[kept(4, "a"), kept(5, "b"), kept(6, "c")]);
    let of_another_room = Tombstone { archive: 2, ..tombstone(8, 5, "0000000000000005") };
    archives.keep(7, &[tombstone(7, 4, "0000000000000004ffffffff"), of_another_room].map(Archived::Retracted));
    archives.keep(7, &[retracted(9, 6), retracted(10, 6), retracted(11, 99)]);
    assert_eq!(said(&archives).await.unwrap(), "ab+");
}

#[tokio::test]
async fn a_replica_wipes_what_was_retracted_or_destroyed_while_it_was_away() {
    let ended = Archived::Ended { archive: 3, index: 7, time: Timestamp(7 * DAY_MS) };
    for (last, left) in [(kept(7, "c"), "+bc"), (ended, "")] {
        let ((_dir, archives), (_peer, whole)) = (start(), start());
        let log = [kept(4, "a"), kept(5, "b"), retracted(6, 4), last];
        whole.keep(7, &log);
        archives.keep(7, &log[..2]);
        archives.begin(7, 7);
        assert!(said(&archives).await.is_err());
        fetch(&archives, &whole, 6, 7).await;
        assert_eq!(said(&archives).await.unwrap(), left);
    }
}

#[tokio::test]
async fn damage_is_found_and_named_and_old_messages_go() {
    let (dir, archives) = start();
    archives.begin(7, 0);
    archives.keep(7, &[kept(4, "a"), kept(5, "b")]);
    archives.tend(7, Cutoffs::IMMEDIATE.messages(Some(Timestamp(5 * DAY_MS))));
    assert_eq!(said(&archives).await.unwrap(), "b", "the last one is not old");
    let (synced, done) = oneshot::channel();
    archives.synced(7, || synced.send(()).unwrap());
    done.await.unwrap();
    let file = std::fs::read_dir(dir.path().join("7")).unwrap().map(|file| file.unwrap().path());
    let file = file.into_iter().find(|file| file.extension().is_some_and(|end| end == "seg")).unwrap();
    let mut bytes = std::fs::read(&file).unwrap();
    let at = bytes.windows(6).position(|part| part == b"<body>").unwrap();
    bytes[at] ^= 1;
    std::fs::write(&file, &bytes).unwrap();
    archives.check(7, |_| async {}).await.unwrap();
    let lacks = lacks_of(&archives).await;
    let name = file.file_name().unwrap().to_str().unwrap().to_owned();
    assert_eq!(lacks, [(7, Lack { upto: None, damaged: vec![name] })]);
    assert!(said(&archives).await.is_err());
}

#[tokio::test]
async fn a_search_on_disk_gives_the_bytes_of_one_in_memory() {
    let line = |index: u64| {
        let text = ["tea", "Milk", "TÉA", "cake", "milk &amp; honey", "water", "bread"][(index * index % 41 % 7) as usize];
        let nick = Some(Nick::from_stored(["Ann", "Annie", "Bo"][(index % 11 % 3) as usize]));
        let message = GroupchatMessage { nick, time: Timestamp(DAY_MS + index / 3), ..message(index, text) };
        ArchivedMessage { archive: 3, index, message: Arc::new(message), sender: None }
    };
    let lines = Vec::from_iter((3..350).map(line));
    let (_dir, archives) = start();
    archives.begin(7, 0);
    archives.keep(7, &Vec::from_iter(lines.iter().cloned().map(Archived::Kept)));

    for (words, with) in [("tea", None), ("milk &", None), ("nothing", None), ("", Some("r@c/Annie")), ("cake", Some("r@c/Ann"))]
    {
        for (page, max) in
            [(PagePosition::First, 7), (PagePosition::Last, 7), (PagePosition::First, 200), (PagePosition::Last, 200)]
        {
            let with = with.map(|jid| Jid::parse(jid).unwrap());
            let selection = Selection { words: Words::parse(words).unwrap(), with, page, max, ..Selection::default() };
            let asked = Query { asked: ArchiveRequest::Messages(Box::new(selection)), ..query(Selection::default()) };

            let Ok(expected) = answer(&asked, &InMemory(&lines));
            assert_eq!(archives.answer(7, asked, &Requester::local(room())).await.unwrap(), expected, "{words}, {max}");
        }
    }
}

#[tokio::test]
async fn a_query_fails_if_a_lost_segment_has_the_older_part() {
    let (dir, archives) = start();
    let older = ArchivedMessage { archive: older_part(3), index: 9, message: Arc::new(message(9, "old")), sender: None };
    archives.begin(7, 0);
    archives.keep(7, &[kept(4, "a"), kept(5, "b"), Archived::Imported(older), kept(12, "c")]);
    let (synced, done) = oneshot::channel();
    archives.synced(7, || synced.send(()).unwrap());
    done.await.unwrap();
    drop(archives);

    let segment = dir.path().join("7/00000000000000000009.seg");
    let mut bytes = std::fs::read(&segment).unwrap();
    let text = bytes.windows(6).position(|part| part == b"<body>").unwrap();
    bytes[text] ^= 1;
    std::fs::write(&segment, bytes).unwrap();
    std::fs::remove_file(segment.with_extension("idx")).unwrap();

    let archives = Archives::start(dir.path().to_owned()).unwrap();
    archives.begin(7, 12);
    let first_message = |is_merged| Query {
        is_merged,
        asked: ArchiveRequest::Messages(Box::new(Selection { max: 1, ..Selection::default() })),
        ..query(Selection::default())
    };
    let requester = Requester::local(room());
    assert!(archives.answer(7, first_message(false), &requester).await.is_ok(), "this page does not touch the damage");
    assert!(archives.answer(7, first_message(true), &requester).await.is_err());
}

#[tokio::test]
async fn a_gap_of_messages_that_are_too_old_stays_closed() {
    let (_dir, archives) = start();
    archives.begin(7, 5);
    archives.ask(move |files| files.narrow_gap(7, 5, None, 0)).await.unwrap();
    archives.begin(7, 5);
    assert_eq!(lacks_of(&archives).await, []);
}

#[test]
fn the_wipe_of_an_ended_room_lets_other_jobs_pass_but_no_checkpoint() {
    let dir = tempfile::tempdir().unwrap();
    let mut files = Files::new(dir.path().to_owned());
    let messages = (3..5000).map(|index| Record { index, owner: 3, body: vec![b'x'; 100], ..Record::default() });
    files.keep(7, &messages.collect::<Vec<_>>(), Vec::new());
    files.keep(7, &records_of(&[Archived::Ended { archive: 3, index: 5000, time: Timestamp(0) }]), Vec::new());
    files.finish_wiping();
    let (synced, done) = channel();
    for shard in [7, 8] {
        let synced = synced.clone();
        files.sync_then(shard, Box::new(move || synced.send(shard).unwrap()));
    }
    let body = |files: &mut Files| files.reader(7).get(3, 4999, 0).unwrap().unwrap().body.len();
    assert!(files.free_some());
    assert_eq!((done.try_iter().collect::<Vec<_>>(), body(&mut files)), (vec![8], 100));
    while files.free_some() {}
    assert_eq!((done.try_iter().collect::<Vec<_>>(), body(&mut files)), (vec![7], 0));
    assert!(files.freeing.total.load(Ordering::Relaxed) < 32 * 1024);
}

#[tokio::test]
async fn fewer_days_delete_files_at_once_but_a_clock_that_is_ahead_deletes_none() {
    let (_dir, archives) = start();
    archives.keep(7, &[kept(4, "a"), kept(5, "b"), kept(6, "c")]);
    archives.expire(Service { archive_days: 2, ..Service::default() }, Cutoffs::IMMEDIATE, Timestamp(400 * DAY_MS));
    assert_eq!(said(&archives).await.unwrap(), "abc");
    archives.expire(Service { archive_days: 1, ..Service::default() }, Cutoffs::IMMEDIATE, Timestamp(6 * DAY_MS));
    assert_eq!(said(&archives).await.unwrap(), "bc");
    assert_eq!(archives.ask(|files| files.reader(7)).await.unwrap().floor(), 4, "it is not fetched again");
}
