//! The list of an account's direct chats.

use conclave_accounts::{AccountIq, Payloads, QueryOutcome};
use conclave_cluster::home::Directory;
use conclave_xmpp::archive::{AccountMessage, InMemory, Retention};
use conclave_xmpp::{Element, Fragment, FullJid, Stanza, StanzaName, StanzaWriter, Timestamp, ns, stanza_text};

use super::stanzas::*;
use super::world::{World, account};

/// Ann's account and archive. Message N has the id `cN` and the log index N.
struct Inbox {
    world: World,
    records: Vec<AccountMessage>,
    retention: Retention,
}

struct Page {
    /// Each chat's JID, count, exactness and preview.
    chats: Vec<String>,
    next: Option<String>,
}

impl Inbox {
    fn new() -> Inbox {
        Inbox { world: World::with(&["ann/1"]), records: Vec::new(), retention: Retention::default() }
    }

    fn file(&mut self, from: &str, to: &str, text: &str, payload: &str) {
        let index = self.records.len() as u64 + 1;
        let content = Fragment::from_stored(&format!("<body>{text}</body>{payload}"));
        self.records.push(AccountMessage {
            account: account("ann"),
            archive: 1,
            index,
            time: Timestamp(index),
            stanza_id: format!("{index:016x}"),
            from: account(from).into(),
            to: account(to).into(),
            stanza: StanzaWriter::new(StanzaName::Message).attribute("id", &format!("c{index}")).fragment(&content).finish(),
        });
    }

    fn list(&self, after: Option<&str>) -> Page {
        let after = after.map(|cursor| format!("after='{cursor}'")).unwrap_or_default();
        let xml = iq("get", "ann", &format!("<conversations xmlns='{}' direct='true' {after}/>", ns::UNREAD));
        let Ok(Stanza::Iq(stanza)) = Stanza::from_text(xml.as_bytes()) else { panic!("{xml}") };
        let request = AccountIq::of(&FullJid::parse("ann@o/1").unwrap(), &stanza).unwrap();

        let accounts = self.world.homes[0].replica.shard().accounts();
        let outcome = accounts.query(&request, &Directory::default(), &Payloads::new(&|_| None), Timestamp(0));
        let Ok(QueryOutcome::DirectChats(asked)) = outcome else { panic!("{outcome:?}") };
        let Ok(answer) = asked.answer(&InMemory(&self.records), self.retention);
        assert!(answer.rest.len() < 256 * 1024);

        let result = stanza_text::element(&answer.for_receiver("ann@o/1")).unwrap();
        let list = result.child("conversations", ns::UNREAD).unwrap();
        Page { chats: list.children().map(describe).collect(), next: list.attribute("next").map(str::to_owned) }
    }
}

fn describe(chat: &Element) -> String {
    let attributes = ["jid", "count", "exact"].map(|name| chat.attribute(name).unwrap());
    format!("{} {}", attributes.join(" "), chat.child("last", ns::UNREAD).unwrap().text())
}

fn reference(name: &str, namespace: &str, id: &str) -> String {
    format!("<{name} xmlns='{namespace}' id='{id}'/>")
}

#[test]
fn each_chat_is_read_up_to_its_newer_marker() {
    let mut inbox = Inbox::new();
    for from in ["bob", "cat", "bob", "cat", "bob", "cat", "dan", "ann"] {
        inbox.file(from, "ann", "hi", "");
    }
    inbox.file("ann", "bob", "", &reference("displayed", ns::CHAT_MARKERS, "c1"));
    inbox.file("ann", "cat", "", &reference("displayed", ns::CHAT_MARKERS, "c6"));
    inbox.file("bob", "ann", "", &reference("displayed", ns::CHAT_MARKERS, "c5"));
    inbox.file("ann", "cat", "bye", "");

    for (peer, id) in [("bob@o", "0000000000000003"), ("cat@o", "0000000000000002"), ("dan@o", "undone")] {
        let marker = format!("<displayed xmlns='{}'>{}</displayed>", ns::MDS, reference("stanza-id", ns::STANZA_ID, id));
        has(&inbox.world.ask("ann/1", &publish(ns::MDS, peer, &marker, &[])), RESULT);
    }
    assert_eq!(inbox.list(None).chats, ["ann@o 0 true hi", "bob@o 1 true hi", "cat@o 0 true bye", "dan@o 1 false hi"]);
}

#[test]
fn only_its_sender_corrects_or_retracts_a_message() {
    let mut inbox = Inbox::new();
    inbox.file("bob", "ann", "first", "");
    inbox.file("bob", "ann", "second", "");

    for ([from, to], text, payload, expected) in [
        (["bob", "ann"], "better", reference("replace", ns::CORRECT, "c2"), "bob@o 2 true better"),
        (["bob", "ann"], "best", reference("replace", ns::CORRECT, "c3"), "bob@o 2 true best"),
        (["bob", "ann"], "again", reference("replace", ns::CORRECT, "c2"), "bob@o 2 true again"),
        (["ann", "bob"], "forged", reference("replace", ns::CORRECT, "c2"), "bob@o 2 true again"),
        (["ann", "bob"], "fallback", reference("retract", ns::RETRACT, "c2"), "bob@o 2 true again"),
        (["cat", "ann"], "fallback", reference("retract", ns::RETRACT, "c2"), "bob@o 2 true again"),
        (["bob", "ann"], "fallback", reference("retract", ns::RETRACT, "c3"), "bob@o 1 true first"),
    ] {
        inbox.file(from, to, text, &payload);
        assert_eq!(inbox.list(None).chats, [expected], "{from}: {payload}");
    }
}

#[test]
fn expired_messages_blocked_peers_and_occupants_make_no_chat() {
    let mut inbox = Inbox::new();
    for from in ["dan", "bob", "cat"] {
        inbox.file(from, "ann", "hi", "");
    }
    inbox.file("room", "ann", "psst", &format!("<x xmlns='{}'/>", ns::MUC_USER));
    inbox.retention.since = Some(Timestamp(2));
    inbox.world.ask("ann/1", &blocking("block", "bob"));

    assert_eq!(inbox.list(None).chats, ["cat@o 1 true hi"]);
}

#[test]
fn a_full_page_leads_to_each_other_chat_once() {
    let mut inbox = Inbox::new();
    inbox.file("299", "ann", "earlier", "");
    for number in 0..300 {
        inbox.file(&format!("{number:03}"), "ann", &"&amp;".repeat(200), "");
    }
    inbox.file("ann", "000", "", &reference("displayed", ns::CHAT_MARKERS, "c2"));

    let first = inbox.list(None);
    let second = inbox.list(first.next.as_deref());
    assert_eq!(second.next, None);

    let count = |number| [(0, 0), (299, 2)].into_iter().find(|(of, _)| *of == number).map_or(1, |(_, count)| count);
    let all = (0..300).map(|number| format!("{number:03}@o {} true {}", count(number), "&".repeat(200)));
    assert_eq!([second.chats, first.chats].concat(), Vec::from_iter(all));
}

#[test]
fn the_end_of_a_scan_leads_to_older_chats() {
    let mut inbox = Inbox::new();
    inbox.file("cat", "ann", "long ago", "");
    let chatter = |inbox: &mut Inbox, count| (0..count).for_each(|_| inbox.file("bob", "ann", "hi", ""));
    chatter(&mut inbox, 10_000);

    let first = inbox.list(None);
    assert_eq!(first.chats, ["bob@o 100 false hi"]);

    chatter(&mut inbox, 1);
    assert_eq!(inbox.list(first.next.as_deref()).chats, ["cat@o 1 true long ago"]);
    chatter(&mut inbox, 10_000);
    assert_eq!(inbox.list(first.next.as_deref()).chats, ["cat@o 1 false "]);
}
