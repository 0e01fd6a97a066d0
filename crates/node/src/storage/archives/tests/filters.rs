//! The index and the sieve skip records. A query must get the same as if it had decoded them all.

use conclave_accounts::AccountIq;
use conclave_accounts::features::archive::OwnArchiveQuery;
use conclave_archive::take_reads;
use conclave_muc::archive::{Sender, Wanted};
use conclave_preload::Dice;
use conclave_xmpp::archive::{self, AccountMessage, ArchiveQuery, ArchiveRecord, Joined};
use conclave_xmpp::{FullJid, StanzaName};

use super::*;

const SHARD: u16 = 7;
const ROOM: u64 = 3;
const ACCOUNT: u64 = 4;

const NICKS: [&str; 4] = ["Ann", "ann", "a@b/c", "Jürgen"];
const PEOPLE: [&str; 7] = ["ann@x", "ann@y", "me@x", "me@y", "bo@bücher.example", "bo@xn--bcher-kva.example", "gate.x"];
const TEXTS: [&str; 5] = ["tea", "green Tea", "TÉA", "milk", "cake &amp; milk"];

/// Writes a random log for one room, with an older part, and for one account.
struct Writer {
    dice: Dice,
    time_ms: u64,
    log: Vec<Archived>,
}

impl Writer {
    fn step(&mut self, index: u64) {
        // Many messages share a millisecond, and a new day closes the segment.
        self.time_ms += if self.dice.below(90) == 0 { DAY_MS } else { self.dice.below(2_u64) };

        let change = match self.dice.below(20) {
            0 => self.wipe(index),
            1..3 => Some(Archived::Imported(self.of_room(older_part(ROOM), index))),
            3..12 => Some(Archived::Kept(self.of_room(ROOM, index))),
            _ => Some(Archived::OfAccount(self.of_account(index))),
        };
        self.log.extend(change);
    }

    fn wipe(&mut self, index: u64) -> Option<Archived> {
        let time = Timestamp(self.time_ms);
        match self.log.get(self.dice.below(self.log.len().max(1)))?.clone() {
            Archived::Kept(kept) => {
                let message = GroupchatMessage { time, stanza_id: kept.message.stanza_id.clone(), ..self.said(index) };
                Some(Archived::Retracted(Tombstone { archive: ROOM, index, of: kept.index, message: Arc::new(message) }))
            }
            Archived::OfAccount(wiped) => Some(Archived::WipedOfAccount { index, time, tombstone: self.of_account(wiped.index) }),
            _ => None,
        }
    }

    fn session(&mut self) -> FullJid {
        FullJid::from_stored(&format!("{}/{}", self.dice.pick(&PEOPLE), self.dice.pick(&["desk", "ann@x"]))).unwrap()
    }

    /// So few ids that senders repeat them.
    fn client_id(&mut self) -> String {
        format!("m{}", self.dice.below(12))
    }

    fn content(&mut self) -> String {
        let edit = match self.dice.below(12) {
            0 => format!("<replace xmlns='urn:xmpp:message-correct:0' id='{}'/>", self.client_id()),
            1 => format!("<retract xmlns='urn:xmpp:message-retract:1' id='{}'/>", self.client_id()),
            _ => String::new(),
        };
        format!("<body>{}</body>{edit}", self.dice.pick(&TEXTS))
    }

    fn said(&mut self, index: u64) -> GroupchatMessage {
        GroupchatMessage {
            nick: (self.dice.below(9) > 0).then(|| Nick::from_stored(self.dice.pick(&NICKS))),
            id: Some(self.client_id().into()),
            content: Fragment::from_stored(&self.content()),
            time: Timestamp(self.time_ms),
            ..message(index, "")
        }
    }

    fn of_room(&mut self, archive: u64, index: u64) -> ArchivedMessage {
        let session = self.session();
        // An import may name any session.
        let jid = if self.dice.below(20) == 0 { self.session().to_bare() } else { session.to_bare() };
        let session = (self.dice.below(4) > 0).then_some(session);

        let sender = Sender { session, shown: true, ..Sender::of_account(jid) };
        ArchivedMessage {
            archive,
            index,
            message: Arc::new(self.said(index)),
            sender: (self.dice.below(9) > 0).then_some(sender),
        }
    }

    fn of_account(&mut self, index: u64) -> Box<AccountMessage> {
        let (own, peer) = (Jid::from_stored("me@x/desk"), Jid::from_stored(self.session().as_str()));
        let (from, to) = if self.dice.below(2) == 0 { (own, peer.to_bare().into()) } else { (peer, own) };
        let rest = format!("' id='{}'>{}</message>", self.client_id(), self.content());

        Box::new(AccountMessage {
            account: account(),
            archive: ACCOUNT,
            index,
            time: Timestamp(self.time_ms),
            stanza_id: format!("{index:016x}"),
            from,
            to,
            stanza: Encoded { name: StanzaName::Message, rest: rest.into_bytes().into() },
        })
    }
}

fn account() -> BareJid {
    BareJid::from_stored("me@x")
}

fn selection(dice: &mut Dice) -> Selection {
    let with = match dice.below(8) {
        0 => None,
        1 => Some((*dice.pick(&["new@x", "r@c", "x"])).to_owned()),
        2 | 3 => Some(format!("r@c/{}", dice.pick(&NICKS))),
        4 => Some(format!("{}/desk", dice.pick(&PEOPLE))),
        _ => Some((*dice.pick(&PEOPLE)).to_owned()),
    };
    Selection {
        with: with.as_deref().map(Jid::from_stored),
        words: Words::parse(dice.pick(&["", "", "tea", "milk &", "nothing"])).unwrap(),
        page: dice.pick(&[PagePosition::First, PagePosition::Last]).clone(),
        max: *dice.pick(&[0, 1, 7, 250, 250]),
        ..Selection::default()
    }
}

fn answer_from<Q: ArchiveQuery, S: MessageSource<Record = Q::Record>>(
    query: &Q,
    selection: &Selection,
    live: &S,
    older: Option<&S>,
) -> Vec<Encoded> {
    let asked = ArchiveRequest::Messages(Box::new(selection.clone()));
    let reply = Joined::of(live, older, Retention::default()).and_then(|joined| archive::answer(query, &asked, &joined));
    reply.ok().unwrap()
}

fn unfiltered<S: MessageSource>(source: &S) -> Vec<S::Record> {
    source.page(&Wanted { max: usize::MAX, ..Wanted::default() }).ok().unwrap().messages
}

/// Compares random queries on disk with the same on the decoded records. Returns the number of results.
fn compare<Q: ArchiveQuery, S: MessageSource<Record = Q::Record>>(query: &Q, source: &S, dice: &mut Dice) -> usize {
    let older = source.older();
    let decoded_live = unfiltered(source);
    let decoded_older = older.as_ref().map(unfiltered);
    let older_in_memory = decoded_older.as_deref().map(InMemory);

    let mut results = 0;
    for _ in 0..40 {
        let selection = selection(dice);
        let expected = answer_from(query, &selection, &InMemory(&decoded_live), older_in_memory.as_ref());
        assert_eq!(answer_from(query, &selection, source, older.as_ref()), expected, "{selection:?}");
        results += expected.len() - 1;
    }
    results
}

fn keep(files: &mut Files, log: &[Archived]) {
    files.keep(SHARD, &records_of(log), Vec::new());
    files.finish_wiping();
}

fn room_source<'a>(files: &mut Files, jid: &'a BareJid) -> Source<Room<'a>> {
    Source { reader: files.reader(SHARD), owner: Room { jid, trimmed: PartEnds::default() }, archive: ROOM, is_merged: false }
}

#[test]
fn a_filter_finds_what_it_finds_among_the_unfiltered_records() {
    let (room, account) = (room(), account());
    let of_room = Query { sees_jids: true, ..query(Selection::default()) };
    let request =
        AccountIq { account: account.clone(), sender: FullJid::from_stored("me@x/desk").unwrap(), iq: of_room.iq.clone() };
    let of_account = OwnArchiveQuery { request: &request, archive: ACCOUNT };

    for seed in 0..8 {
        println!("seed {seed}");
        let mut writer = Writer { dice: Dice::new(seed), time_ms: DAY_MS, log: Vec::new() };
        (5..400).for_each(|index| writer.step(index));

        let dir = tempfile::tempdir().unwrap();
        let mut files = Files::new(dir.path().to_owned());
        keep(&mut files, &writer.log);
        if seed % 2 == 0 {
            drop(files);
            files = Files::new(dir.path().to_owned());
        }

        assert!(compare(&of_room, &room_source(&mut files, &room), &mut writer.dice) > 50);
        let source = Source { reader: files.reader(SHARD), owner: Account(&account), archive: ACCOUNT, is_merged: false };
        assert!(compare(&of_account, &source, &mut writer.dice) > 50);
    }
}

/// 30,000 messages in a closed segment, three to each millisecond. Only the one at index 10 is Rare's, about a zeppelin.
fn long_archive() -> (tempfile::TempDir, Files) {
    let line = |index: u64| {
        let (nick, text) = if index == 10 { ("Rare", "zeppelin") } else { ("Ann", "tea") };
        let message =
            GroupchatMessage { nick: Some(Nick::from_stored(nick)), time: Timestamp(index / 3), ..message(index, text) };
        Archived::Kept(ArchivedMessage { archive: ROOM, index, message: Arc::new(message), sender: None })
    };
    let dir = tempfile::tempdir().unwrap();
    let mut files = Files::new(dir.path().to_owned());
    keep(&mut files, &Vec::from_iter((ROOM..30_000).map(line).chain([kept(30_000, "tomorrow")])));
    (dir, files)
}

#[test]
fn one_page_finds_a_rare_sender_or_word_with_few_reads_and_with_the_stamp_of_an_unfiltered_page() {
    let (_dir, mut files) = long_archive();
    let room = room();
    let source = room_source(&mut files, &room);
    let ask = |selection: Selection| answer_from(&query(Selection::default()), &selection, &source, None);
    let rare = ask(Selection { max: 10, ..Selection::default() }).remove(7);
    assert_eq!(unfiltered(&source)[7].index(), 10);

    let last_page = Selection { page: PagePosition::Last, max: 50, ..Selection::default() };
    let by_sender = Selection { with: Jid::parse("r@c/Rare").ok(), ..last_page.clone() };
    let by_word = Selection { words: Words::parse("zeppelin").unwrap(), ..last_page };

    for (selection, reads_max) in [(by_sender, 60), (by_word, 500)] {
        take_reads();
        let [found, fin] = &ask(selection)[..] else { panic!("not one result") };
        let reads = take_reads();

        assert_eq!(*found, rare);
        assert!(str::from_utf8(&fin.rest).unwrap().contains("complete='true'"));
        assert!(reads <= reads_max, "{reads} reads");
    }
}

#[test]
fn the_cursor_of_an_empty_page_reveals_no_hidden_sender() {
    let line = |index: u64| {
        let jid = BareJid::from_stored(if index.is_multiple_of(2) { "ann@x" } else { "bo@x" });
        let sender = Sender::of_account(jid);
        let message = GroupchatMessage { nick: Some(Nick::from_stored("Anon")), occupant_id: None, ..message(index, "tea") };
        Archived::Kept(ArchivedMessage { archive: ROOM, index, message: Arc::new(message), sender: Some(sender) })
    };
    let dir = tempfile::tempdir().unwrap();
    let mut files = Files::new(dir.path().to_owned());
    keep(&mut files, &Vec::from_iter((ROOM..21_000).map(line)));

    let room = room();
    let source = room_source(&mut files, &room);
    let ask = |with: &str| {
        let selection = Selection { with: Jid::parse(with).ok(), max: 10, ..Selection::default() };
        answer_from(&query(Selection::default()), &selection, &source, None)
    };

    assert_eq!(ask("ann@x"), ask("nobody@x"));
    assert_eq!(ask("r@c/ann"), ask("r@c/nobody"));
}

#[test]
fn a_search_finds_the_lines_of_the_history_and_those_of_the_archive_once_each() {
    let (_dir, mut files) = long_archive();
    let room = room();
    let source = room_source(&mut files, &room);
    let recent = |index| ArchivedMessage { archive: ROOM, index, message: Arc::new(message(index, "zeppelin")), sender: None };

    for page in [PagePosition::First, PagePosition::Last] {
        let selection = Selection { words: Words::parse("zeppelin").unwrap(), page, max: 10, ..Selection::default() };
        let query = Query { history: vec![recent(30_001), recent(30_002)], ..query(selection) };
        let reply = conclave_muc::archive::answer(&query, &source).ok().unwrap();

        assert_eq!(reply.len(), 4, "three hits and the result: {reply:?}");
    }
}
