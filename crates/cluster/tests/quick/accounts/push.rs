//! Push registrations (XEP-0357): pauses, retries, and what ends them. Ann has the phone.

use std::sync::Arc;

use conclave_accounts::features::push::PushRequest;
use conclave_accounts::{Content, RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_muc::OwnDomains;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, ns};

use super::stanzas::{between, blocking, chat, has, presence, publish, set};
use super::world::{World, account};
use crate::bench::finds;

fn enable(node: impl std::fmt::Display) -> String {
    set(&format!("<enable xmlns='{}' jid='push' node='{node}'/>", ns::PUSH))
}

impl World {
    fn with_phone() -> World {
        let mut world = World::with(&["ann/1", "ann/2", "bob/1"]);
        has(&world.ask("ann/1", &enable("n")), "cannot reach push services");
        let [accounts, rooms] = ["o", "rooms"].map(BareJid::from_stored);
        Arc::make_mut(&mut world.context.service).domains = OwnDomains { accounts, rooms, has_accounts: true, has_gateway: true };
        world.crash(0);
        has(&world.ask("ann/1", &enable("n")), "type='result'");
        world
    }

    fn tell(&mut self, request: PushRequest) {
        self.ask_own(0, RequestKind::Push(request));
        self.settle();
    }

    fn close_phone(&mut self) {
        self.tell(PushRequest::Closed(self.client("ann/1").session.clone()));
        self.log_out("ann/1");
    }

    /// The ids of all pushes so far.
    fn pushes(&mut self) -> Vec<String> {
        self.settle();
        let envelopes = self.homes[0].replica.shard().accounts().outbox().after(remote::LANE, 0);
        envelopes
            .flat_map(|envelope| {
                let Content::Stanza(iq) = &envelope.content else { panic!("{envelope:?}") };
                between(str::from_utf8(&iq.rest).unwrap(), " id='", '\'')
            })
            .collect()
    }

    fn answer_push(&mut self, error: Option<(&str, &str)>) {
        let error = error.map(|(kind, name)| {
            format!("'error'><error type='{kind}'><{name} xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>")
        });
        let iq = format!(
            "<iq from='push' to='o' id='{}' type={}</iq>",
            self.pushes().pop().unwrap(),
            error.as_deref().unwrap_or("'result'>")
        );
        self.ask_own(0, RequestKind::Remote(RemoteStanza::from_text(iq.as_bytes()).unwrap().into()));
    }

    fn push_nodes(&mut self) -> Vec<String> {
        self.settle();
        self.data("ann").pushes.entries().iter().map(|((_, node), _)| node.to_string()).collect()
    }
}

/// A number in a story is a wait in seconds, and `!` marks the events that cause a push.
#[test]
fn pushes_pause_and_are_retried_until_the_service_answers() {
    finds("parked-phones-get-no-push", "chat call asleep!", || {
        for story in [
            "chat call asleep! ok 60",
            "lost! ok 60 chat!",
            "replaced 60 chat asleep!",
            "7777000 asleep!",
            "close marker block chat unblock subscribe! ok 60 subscribe",
            "close chat! chat ok chat 9 1! ok 60",
            "close chat! 1 call! call 1!",
            "close chat! 14 1! busy 29 1! busy 60 chat!",
            "close chat! 15! 30! 30! 60! 300! 9000",
            "close chat! bad-request 60 chat! item-not-found 60 chat",
            "close chat! forbidden 60 chat",
            "close chat! policy-violation 60 chat",
            "close chat! ok chat crash 10! crash ok 60",
            "close 7775000 chat! ok 1000 chat",
            "close disable chat",
            "own-password asleep! ok 60 other-password asleep",
        ] {
            let mut world = World::with_phone();
            for (at, event) in story.split(' ').enumerate() {
                let before = world.pushes().len();
                play(&mut world, event.trim_end_matches('!'));
                assert_eq!(world.pushes().len() - before, usize::from(event.ends_with('!')), "event {at} of: {story}");
            }
        }
    });
}

#[test]
fn silence_and_faults_count_against_a_service_but_the_end_of_a_registration_does_not() {
    for (story, expected) in [
        ("ok", &[false][..]),
        ("15 30 ok", &[true, true, false]),
        ("busy 15", &[true]),
        ("bad-request", &[true]),
        ("item-not-found", &[false]),
    ] {
        let mut world = World::with_phone();
        for event in ["close", "chat"].into_iter().chain(story.split(' ')) {
            play(&mut world, event);
            world.settle();
        }

        let outcomes = world.homes[0].replica.take_push_outcomes();
        assert_eq!(Vec::from_iter(outcomes.iter().map(|outcome| outcome.has_failed)), expected, "{story}");
    }
}

fn play(world: &mut World, event: &str) {
    let message = |payload: &str| format!("<message to='ann@o' type='chat'>{payload}</message>");
    let phone = world.client("ann/1").session.clone();
    match event {
        "chat" => _ = world.send("bob/1", &chat("ann", "hi")),
        "call" => _ = world.send("bob/1", &message(&format!("<propose xmlns='{}'/>", ns::CALLS))),
        "marker" => _ = world.send("bob/1", &message("<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>")),
        "subscribe" => _ = world.send("bob/1", &presence("ann", event)),
        "block" | "unblock" => _ = world.send("ann/2", &blocking(event, "bob")),
        "disable" => _ = world.send("ann/2", &set(&format!("<disable xmlns='{}' jid='push'/>", ns::PUSH))),
        "asleep" => world.tell(PushRequest::Wake(phone, Urgency::Message)),
        "own-password" => world.tell(PushRequest::Revoke(account("ann"), Some(phone.id))),
        "other-password" => world.tell(PushRequest::Revoke(account("ann"), Some(phone.id + 1))),
        "close" => world.close_phone(),
        "lost" => world.log_out("ann/1"),
        "replaced" => world.log_in("ann/1"),
        "crash" => {
            world.checkpoint(0);
            world.crash(0);
        }
        "ok" => world.answer_push(None),
        "busy" => world.answer_push(Some(("wait", "policy-violation"))),
        "bad-request" | "item-not-found" | "forbidden" | "policy-violation" => world.answer_push(Some(("cancel", event))),
        seconds => world.tick(seconds.parse::<u64>().unwrap() * 1000),
    }
}

#[test]
fn a_room_wakes_only_a_member_whose_bookmark_asks_for_all_talk() {
    for (room, autojoin, notify, expected) in [
        ("r@rooms", "1", "", 1),
        ("other@rooms", "1", "", 0),
        ("r@rooms", "0", "", 0),
        ("r@rooms", "1", "<never/>", 0),
        ("r@rooms", "1", "<never identity-category='client' identity-type='pc'/>", 1),
        ("r@rooms", "1", "<on-mention identity-category='client' identity-type='phone'/><always/>", 0),
    ] {
        let mut world = World::with_phone();
        let extensions = format!("<extensions><notify xmlns='urn:xmpp:notification-settings:1'>{notify}</notify></extensions>");
        let bookmark = format!("<conference xmlns='{}' autojoin='{autojoin}'>{extensions}</conference>", ns::BOOKMARKS);
        world.ask("ann/1", &publish(ns::BOOKMARKS, room, &bookmark, &[]));
        world.close_phone();
        world.tell(PushRequest::Talk(BareJid::from_stored("r@rooms"), vec![account("ann"), account("cat")], Vec::new()));
        assert_eq!(world.pushes().len(), expected, "{room}: {bookmark}");
    }
}

#[test]
fn registrations_are_limited_in_size_number_and_rate() {
    let mut world = World::with_phone();
    for (request, error) in [
        (enable("n".repeat(1025)), "1024"),
        (enable("m").replace("/>", &format!("><x xmlns='jabber:x:data'>{}</x></enable>", "x".repeat(2048))), "2048"),
        (enable("m").replace("'push'", "'bob@o'"), "<not-acceptable"),
        (enable("m").replace("jid='push'", ""), "<bad-request"),
        (enable("m").replace("<iq", "<iq to='bob@o'"), "<forbidden"),
    ] {
        has(&world.ask("ann/1", &request), error);
    }
    world.tick(60_000);
    world.send_all("ann/1", (10..30).map(enable));
    has(&world.ask("ann/1", &enable(30)), "at most 20 push registrations a minute");
    has(&world.ask("ann/1", &enable(29)), "type='result'");
    assert_eq!(world.push_nodes(), Vec::from_iter((20..30).map(|node| node.to_string())));
}
