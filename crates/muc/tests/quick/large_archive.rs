//! The cost of one archive query is bounded, whatever the archive and the query hold.

use std::cell::Cell;
use std::convert::Infallible;
use std::sync::Arc;

use conclave_muc::archive::{
    self, ArchiveRequest, ArchivedMessage, Extent, InMemory, MessagePage, MessageSource, Query, Retention, Selection, Wanted,
};
use conclave_muc::effect::GroupchatMessage;
use conclave_xmpp::{Head, Iq, IqKind, Jid, Nick};

use crate::stage::Stage;

/// The owner has said this so many times.
pub fn with_messages(count: u64, body: &str) -> Stage {
    let mut stage = Stage::opened();
    stage.service.groupchat_bytes_max = 65_536;
    stage.play(&format!("owner: <message to='r@c' type='groupchat'><body>{body}</body></message>"));
    let first = stage.kept[0].clone();
    let copy = |index: u64| {
        let message =
            GroupchatMessage { stanza_id: format!("{index:016x}00000000").into(), ..GroupchatMessage::clone(&first.message) };
        ArchivedMessage { index, message: Arc::new(message), ..first.clone() }
    };
    stage.kept.extend((first.index + 1..first.index + count).map(copy));
    stage
}

fn ask(stage: &mut Stage, who: &str, queryid: &str, (var, values): (&str, &str), set: &str) -> Vec<String> {
    let query = format!(
        "<iq id='m' type='set' to='r@c'><query xmlns='urn:xmpp:mam:2' queryid=\"{queryid}\"><x xmlns='jabber:x:data' type='submit'>\
         <field var='{var}'><value>{values}</value></field></x><set xmlns='http://jabber.org/protocol/rsm'>{set}</set></query></iq>"
    );
    stage.answers(who, &query)
}

#[test]
fn a_page_is_cut_by_the_bytes_that_the_client_gets() {
    let mut stage = with_messages(250, "a");
    let ids: Vec<&str> = stage.kept.iter().map(|kept| kept.message.stanza_id.as_str()).collect();
    let (ids, quotes) = (ids.join("</value><value>"), "'".repeat(1000));
    for filter in [("start", ""), ("with", "r@c/Owner"), ("ids", &ids)] {
        for (who, queryid) in [("ann".to_owned(), quotes.as_str()), (format!("ann/{quotes}"), "q")] {
            let mut answer = ask(&mut stage, &who, queryid, filter, "<max>250</max>");
            assert!(!answer.pop().unwrap().contains("complete="), "{}", filter.0);
            assert!((250_000..=262_144).contains(&answer.concat().len()), "{}", filter.0);
        }
    }
}

#[test]
fn a_client_pages_through_any_number_of_messages_that_its_filter_does_not_match() {
    let mut stage = with_messages(25_000, "a");
    for place in [0, 24_999] {
        Arc::make_mut(&mut stage.kept[place].message).nick = Nick::parse("Rare").ok();
    }
    for (with, matches) in [("r@c/Silent", &[0, 0, 0][..]), ("r@c/Rare", &[1, 0, 0, 1])] {
        for (direction, end) in [("after", "last"), ("before", "first")] {
            let (mut id, mut pages) = (String::new(), Vec::new());
            while pages.len() < 10 {
                let answer = ask(&mut stage, "ann", "q", ("with", with), &format!("<{direction}>{id}</{direction}>"));
                let fin = answer.last().unwrap();
                assert!(fin.contains("<fin "), "{fin}");
                pages.push(answer.len() - 1);
                if fin.contains("complete='true'") {
                    break;
                }
                id = fin.split_once(&format!("<{end}>")).unwrap().1.split_once('<').unwrap().0.to_owned();
            }
            assert_eq!(pages, matches, "{with} {direction}");
        }
    }
}

/// Counts the messages that are read in pages.
struct Counting<'a>(InMemory<'a, ArchivedMessage>, Cell<usize>);

impl MessageSource for Counting<'_> {
    type Record = ArchivedMessage;
    type Damage = Infallible;

    fn page(&self, wanted: &Wanted) -> Result<MessagePage<ArchivedMessage>, Infallible> {
        self.0.page(wanted).inspect(|page| self.1.set(self.1.get() + page.messages.len()))
    }

    fn at(&self, index: u64) -> Result<Option<ArchivedMessage>, Infallible> {
        self.0.at(index)
    }

    fn indexes_at(&self, time: conclave_xmpp::Timestamp) -> Result<Vec<u64>, Infallible> {
        self.0.indexes_at(time)
    }

    fn imported(&self, _: &[&str]) -> Result<std::collections::BTreeMap<String, u64>, Self::Damage> {
        Ok([].into())
    }

    fn extent(&self, retention: Retention) -> Result<Extent, Infallible> {
        self.0.extent(retention)
    }
}

#[test]
fn a_query_reads_few_messages_if_they_are_long() {
    let stage = with_messages(2000, &"a".repeat(60_000));
    for (with, max, read) in [("r@c", 250, 100), ("r@c/Owner", 250, 100), ("r@c/Silent", 250, 300), ("r@c/Silent", 0, 300)] {
        let query = Query {
            room: stage.room.jid().clone(),
            archive: stage.kept[0].archive,
            iq: Iq { head: Head::default(), kind: IqKind::Set, payloads: Vec::new() },
            asker: "ann".into(),
            sees_jids: false,
            fetched: None,
            history: Vec::new(),
            is_non_anonymous: false,
            retention: Retention::default(),
            trimmed: Default::default(),
            is_merged: false,
            unread_since: None,
            asked: ArchiveRequest::Messages(Box::new(Selection { with: Jid::parse(with).ok(), max, ..Selection::default() })),
        };
        let source = Counting(InMemory(&stage.kept), Cell::new(0));
        let Ok(_) = archive::answer(&query, &source);
        assert_eq!(source.1.get(), read, "{with}, {max}");
    }
}
