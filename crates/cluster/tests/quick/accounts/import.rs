//! Imports that take several log entries.

use conclave_accounts::features::import::archive::ImportedMessage;
use conclave_accounts::features::import::messages::{MessageBatch, MessageImport};
use conclave_accounts::features::import::offline::OfflineMessages;
use conclave_accounts::features::import::{AccountPlan, ImportRequest};
use conclave_cluster::delivery::request::RequestKind;
use conclave_meta::FEATURE_LEVEL;
use conclave_xmpp::{Timestamp, ns, stanza_text};

use super::stanzas::{bodies, chat};
use super::world::{World, account, after_each_step};

fn import(world: &mut World, ids: [&str; 2]) {
    let items = ids.map(|id| format!("<item id='{id}'><x xmlns='x'>{}</x></item>", id.repeat(33_000))).concat();
    let user = format!("<user><pubsub xmlns='{}'><items node='n'>{items}</items></pubsub></user>", ns::PUBSUB);
    let steps = Some(
        AccountPlan::of(account("ann"), &stanza_text::element(user.as_bytes()).unwrap(), Timestamp(1), FEATURE_LEVEL).steps(),
    );
    let request = ImportRequest { account: account("ann"), generation: 0, replaces: false, can_wait: false, steps };
    world.ask_own(0, RequestKind::Import(Box::new(request)));
}

#[test]
fn an_account_equals_its_file_whenever_its_home_crashes() {
    let begin = || {
        let mut world = World::with(&[]);
        import(&mut world, ["a", "b"]);
        world.settle();
        import(&mut world, ["c", "b"]);
        world
    };
    let fault = |world: &mut World| {
        world.checkpoint(0);
        world.crash(0);
    };
    after_each_step(begin, fault, |world| {
        world.log_in("ann/1");
        // The account is in use now.
        import(world, ["d", "e"]);
        world.settle();
        assert!(world.data("ann").newest_items("n").iter().map(|(id, _)| &***id).eq(["b", "c"]));
        let said =
            world.ask("ann/1", &format!("<iq type='get' id='i'><pubsub xmlns='{}'><items node='n'/></pubsub></iq>", ns::PUBSUB));
        assert!(["b", "c"].iter().all(|id| said.contains(&id.repeat(33_000))));
    });
}

fn from_cat(text: &str) -> String {
    format!("<message xmlns='jabber:client' from='cat@far/1' to='bob@o' type='chat'><body>{text}</body></message>")
}

fn send(world: &mut World, batch: MessageBatch) {
    world.ask_own(1, RequestKind::ImportMessages(Box::new(MessageImport { account: account("bob"), generation: 0, batch })));
}

/// Each message has its id as its text, and its second since 1970 as its time.
fn archive(world: &mut World, after: &str, messages: &[(&str, u64)]) {
    let read = |(id, second): &(&str, u64)| {
        let delay = format!("<delay xmlns='{}' stamp='{}'/>", ns::DELAY, Timestamp(second * 1000));
        let xml = format!(
            "<result xmlns='{}' id='{id}'><forwarded xmlns='{}'>{delay}{}</forwarded></result>",
            ns::MAM,
            ns::FORWARD,
            from_cat(id)
        );
        ImportedMessage::of_result(&account("bob"), stanza_text::element(xml.as_bytes()).unwrap()).unwrap()
    };
    send(world, MessageBatch::Archive { after: after.to_owned(), messages: messages.iter().map(read).collect() });
}

fn offline(world: &mut World, texts: &[&str]) {
    let mut all = OfflineMessages::default();
    for text in texts {
        all.push(&account("bob"), stanza_text::element(from_cat(text).as_bytes()).unwrap(), Timestamp(1)).unwrap();
    }
    send(world, MessageBatch::Offline(all.into_messages()));
}

fn crash_bobs_home(world: &mut World) {
    world.checkpoint(1);
    world.crash(1);
}

#[test]
fn an_archive_has_each_imported_message_once_whenever_its_home_crashes() {
    let begin = || {
        let mut world = World::with(&[]);
        archive(&mut world, "", &[("a", 2)]);
        world.settle();
        archive(&mut world, "a", &[("b", 1), ("c", 3), ("d", 3)]);
        world
    };
    after_each_step(begin, crash_bobs_home, |world| {
        archive(world, "a", &[("b", 1), ("c", 3), ("d", 3)]);
        world.settle();

        let stored: Vec<_> =
            world.archive("bob").iter().map(|message| format!("{} {}", message.stanza_id, message.time.0)).collect();
        assert_eq!(stored, ["a 2000", "b 2000", "c 3000", "d 3000"]);
        assert_eq!(world.data("bob").pending.entries(), [], "an archived message waits for a client");
    });
}

#[test]
fn a_live_message_ends_the_import_of_an_archive() {
    let mut world = World::with(&["ann/1"]);
    archive(&mut world, "", &[("a", 1)]);
    world.settle();
    world.ask("ann/1", &chat("bob", "live"));
    crash_bobs_home(&mut world);

    archive(&mut world, "a", &[("b", 2)]);
    world.settle();
    assert_eq!(world.archived("bob"), ["a", "live"]);
}

#[test]
fn a_second_file_replaces_the_imported_offline_messages_whenever_the_home_crashes() {
    let begin = || {
        let mut world = World::with(&["ann/1"]);
        offline(&mut world, &["read since", "unread"]);
        world.settle();
        world.ask("ann/1", &chat("bob", "live"));
        offline(&mut world, &["unread", "new"]);
        world
    };
    after_each_step(begin, crash_bobs_home, |world| {
        world.log_in("bob/2");
        world.settle();
        assert_eq!(bodies(&world.read("bob/2")), ["live", "unread", "new"]);

        // The account is in use now.
        let before = world.data("bob").pending.clone();
        offline(world, &["unread", "new"]);
        world.settle();
        assert_eq!(world.data("bob").pending.entries(), before.entries());
    });
}
