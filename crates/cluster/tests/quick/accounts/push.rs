//! Push registrations (XEP-0357): pauses, retries, and what ends them. Ann has the phone.

use std::sync::Arc;

use conclave_accounts::features::push::{PushRequest, SparedSession, WakeRule};
use conclave_accounts::{Content, RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_muc::OwnDomains;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, Encoded, ns};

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
        Arc::make_mut(&mut world.context.service).domains =
            OwnDomains { accounts, rooms, more_rooms: Vec::new(), has_accounts: true, has_gateway: true };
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

    fn bookmark(&mut self, room: &str, autojoin: &str, notify: &str) {
        let extensions = format!("<extensions><notify xmlns='urn:xmpp:notification-settings:1'>{notify}</notify></extensions>");
        let bookmark = format!("<conference xmlns='{}' autojoin='{autojoin}'>{extensions}</conference>", ns::BOOKMARKS);
        self.ask("ann/2", &publish(ns::BOOKMARKS, room, &bookmark, &[]));
    }

    /// Sends a message from Ann's desk, or from another server.
    fn arrive(&mut self, from: &str, to: &str, kind: &str, content: &str) {
        let rest = format!("to='{to}' type='{kind}'>{content}</message>");
        if from == "ann/2" {
            self.send(from, &format!("<message {rest}"));
        } else {
            let remote = RemoteStanza::from_text(format!("<message from='{from}' {rest}").as_bytes()).unwrap();
            self.ask_own(0, RequestKind::Remote(remote.into()));
        }
    }

    /// Whether the phone's node asks for a push because of the last stanza in the queue.
    fn wakes_parked_phone(&mut self) -> bool {
        let stanzas = self.read("ann/1");
        let last = stanzas.lines().last().unwrap().as_bytes();
        let queued =
            Encoded::of_receiver(last, "ann@o/1").map_or_else(|| Outgoing::Whole(last.to_vec().into()), Outgoing::Stanza);

        let profile = self.client("ann/1").profile.borrow().clone();
        let rooms = profile.rooms.unwrap_or_default();
        WakeRule { account: &account("ann"), blocklist: &profile.blocklist, rooms: &rooms, nicks: &Default::default() }
            .has_urgency(&queued, Urgency::Message)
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
            "unavailable marker chat! ok 60 subscribe!",
            "unavailable carbons chat",
            "negative subscribe chat!",
            "7777000 asleep!",
            "close marker block chat unblock subscribe! ok 60 subscribe",
            "close chat! chat ok chat 9 1! ok 60",
            "close chat! 1 call! call 1!",
            "close chat! 14 1! busy 29 1! busy 60 chat!",
            "close chat! 15! 30! 30! 60! 300! 9000",
            "close chat! bad-request 14 1! ok 60",
            "close chat! bad-request 15! bad-request 30! bad-request 600 chat! item-not-found 60 chat",
            "close chat! forbidden 60 chat",
            "close chat! policy-violation 60 chat",
            "close chat! ok chat crash 10! crash ok 60",
            "close chat! crash-among-many 1 1 13!",
            "close chat! crash-among-many ok 1 1 60",
            "close 7775000 chat! ok 1000 chat",
            "close disable chat",
            "own-password asleep! ok 60 other-password asleep",
        ] {
            check_story(story);
        }
    });
}

#[test]
fn a_new_password_ends_pushes_even_if_nobody_tells_the_home() {
    finds("old-login-pushed", "close new-keys chat", || {
        ["close new-keys chat 60 chat", "close chat! new-keys 15 30", "new-keys advance asleep!"]
            .into_iter()
            .for_each(check_story);
    });
}

fn check_story(story: &str) {
    let mut world = World::with_phone();
    for (at, event) in story.split(' ').enumerate() {
        let before = world.pushes().len();
        play(&mut world, event.trim_end_matches('!'));
        assert_eq!(world.pushes().len() - before, usize::from(event.ends_with('!')), "event {at} of: {story}");
    }
}

#[test]
fn silence_and_faults_count_against_a_service_but_the_end_of_a_registration_does_not() {
    for (story, expected) in [
        ("ok", &[false][..]),
        ("15 30 ok", &[true, true, false]),
        ("busy 15", &[true]),
        ("bad-request", &[true]),
        ("bad-request 15 ok", &[true, false]),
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
        "unavailable" => _ = world.send("ann/1", "<presence type='unavailable'/>"),
        "negative" => _ = world.send("ann/1", "<presence><priority>-1</priority></presence>"),
        "carbons" => _ = world.send("ann/1", &set(&format!("<enable xmlns='{}'/>", ns::CARBONS))),
        "asleep" => world.tell(PushRequest::Wake(phone, Urgency::Message)),
        "own-password" => world.tell(PushRequest::Revoke(account("ann"), Some(SparedSession { id: phone.id, login_version: 0 }))),
        "other-password" => {
            world.tell(PushRequest::Revoke(account("ann"), Some(SparedSession { id: phone.id + 1, login_version: 0 })))
        }
        "new-keys" => {
            world.change_password("ann");
            world.settle();
        }
        "advance" => world.tell(PushRequest::Revoke(account("ann"), Some(SparedSession { id: phone.id, login_version: 1 }))),
        "close" => world.close_phone(),
        "lost" => world.log_out("ann/1"),
        "replaced" => world.log_in("ann/1"),
        "crash" => {
            world.checkpoint(0);
            world.crash(0);
        }
        "crash-among-many" => world.add_accounts(0, 1000),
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
        world.bookmark(room, autojoin, notify);
        world.close_phone();
        world.tell(PushRequest::Talk(BareJid::from_stored("r@rooms"), vec![account("ann"), account("cat")], Vec::new()));
        assert_eq!(world.pushes().len(), expected, "{room} {autojoin} {notify}");
    }
}

#[test]
fn the_copy_of_a_remote_room_wakes_a_phone_that_is_not_there_and_still_bounces() {
    for (autojoin, notify, is_in_room, is_woken) in
        [("1", "", false, true), ("0", "", false, false), ("1", "<never/>", false, false), ("1", "", true, false)]
    {
        let mut world = World::with_phone();
        world.bookmark("den@far", autojoin, notify);
        if is_in_room {
            world.enter_abroad("den@far/Ann");
        }

        world.arrive("den@far/Puck", "ann@o", "groupchat", "<body>supper</body>");
        world.settle();

        let outbox = world.homes[0].replica.shard().accounts().outbox();
        let sent = format!("{:?}", Vec::from_iter(outbox.after(remote::LANE, 0)));
        assert_eq!([sent.contains("<notification"), sent.contains("service-unavailable")], [is_woken; 2], "{sent}");
    }
}

#[test]
fn the_same_messages_wake_a_parked_phone_and_an_absent_one() {
    let text = "<body>hi</body>";
    let mention = "<mentions xmlns='urn:xmpp:mmn:0'/><store xmlns='urn:xmpp:hints'/>";

    for (from, to, content, expected) in [
        ("eve@far/1", "ann@o", text, true),
        ("eve@far/1", "ann@o/2", text, true),
        ("eve@far/1", "ann@o", "<encrypted xmlns='urn:xmpp:omemo:2'><payload/></encrypted>", true),
        ("eve@far/1", "ann@o", "<encrypted xmlns='urn:xmpp:omemo:2'><header/></encrypted>", false),
        ("ann/2", "ann@o", text, false),
        ("ann/2", "ann@o/2", text, false),
        ("muted@far", "ann@o", mention, false),
        ("other@far", "ann@o", mention, true),
    ] {
        let mut world = World::with_phone();
        play(&mut world, "carbons");
        world.bookmark("muted@far", "1", "<never/>");
        world.read_all();

        world.arrive(from, to, "chat", content);
        assert_eq!(world.wakes_parked_phone(), expected, "parked: {from} to {to}: {content}");

        world.close_phone();
        world.arrive(from, to, "chat", content);
        assert_eq!(world.pushes().len(), usize::from(expected), "absent: {from} to {to}: {content}");
    }
}

#[test]
fn talk_wakes_a_parked_phone_as_its_bookmark_says() {
    let mut world = World::with_phone();
    let join = |nick: &str| format!("<presence to='r@far/{nick}'><x xmlns='{}'/></presence>", ns::MUC);
    world.ask("ann/1", &join("Nan"));

    for (notify, speaker, content, expected) in [
        ("", "Eve", "<body>hi</body>", true),
        ("", "Nan", "<body>hi</body>", false),
        ("<never/>", "Eve", "<body>Nan!</body>", false),
        ("<on-mention/>", "Eve", "<body>hi</body>", false),
        ("<on-mention/>", "Eve", "<body>bananas</body>", false),
        ("<on-mention/>", "Eve", "<body>hi, NAN!</body>", true),
        ("<on-mention/>", "Eve", "<body>yes</body><reply xmlns='urn:xmpp:reply:0' to='r@far/Nan'/>", true),
        ("<on-mention/>", "Eve", "<body>yes</body><reply xmlns='urn:xmpp:reply:0' to='r@far/Nancy'/>", false),
        ("<on-mention/>", "Eve", "<body>you</body><reference xmlns='urn:xmpp:reference:0' uri='xmpp:ann@o'/>", true),
        ("<on-mention/>", "Eve", "<openpgp xmlns='urn:xmpp:openpgp:0'/>", true),
        ("<always/>", "Eve", "<body>hi</body>", true),
    ] {
        world.bookmark("r@far", "1", notify);
        world.arrive(&format!("r@far/{speaker}"), "ann@o/1", "groupchat", content);
        assert_eq!(world.wakes_parked_phone(), expected, "{notify} {speaker}: {content}");
    }

    world.ask("ann/2", &set(&format!("<block xmlns='{}'><item jid='r@rooms/Eve'/></block>", ns::BLOCKING)));
    for (speaker, expected) in [("Eve", false), ("Bob", true)] {
        let talk = format!("<message to='ann@o/1' from='r@rooms/{speaker}' type='groupchat'><body>hi</body></message>");
        world.client("ann/1").inbox.borrow_mut().push(talk);
        assert_eq!(world.wakes_parked_phone(), expected, "{speaker}");
    }

    world.ask("ann/1", &join("Ann"));
    world.arrive("r@far/Nan", "ann@o/1", "groupchat", "<body>hi</body>");
    assert!(world.wakes_parked_phone(), "the room may have refused the first nick");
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
