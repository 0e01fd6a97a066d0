//! A stanza to one person whose node has died, or whose session was replaced, arrives, or goes back to its sender.

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::routing::bounce;
use conclave_meta::Incarnation;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Element, Jid, Session, Stanza, ns};

use crate::bench::{Bench, HERE, join, open, say, session, to_room};

const THERE: Incarnation = Incarnation { node: 2, number: 1 };

/// Ann is at home, and Bob at another node. Both are in a room, and both are bound.
fn both() -> Bench {
    let mut bench = Bench::new();
    bench.living(&[(1, 1), (2, 1)]);
    bench.ask("ann", join("Ann"));
    bench.ask("ann", open());
    bench.ask_by(THERE, "bob", "r@c", join("Bob"));
    for (edge, who) in [(HERE, "ann"), (THERE, "bob")] {
        let bind = SessionRequest::Bind { session: session(who), attachment: edge.attachment(), options: None };
        bench.put_by(edge, session(who), RequestKind::Session(bind));
    }
    bench.commit_all();
    bench
}

fn message(to: &str) -> Element {
    let body = Element::new("body", ns::CLIENT).with_text("psst");
    Element::new("message", ns::CLIENT).with("to", to).with("type", "chat").with("id", "w").with_child(body)
}

fn whisper(bench: &mut Bench) -> Vec<String> {
    bench.ask("ann", message("r@c/Bob"))
}

fn write(bench: &mut Bench) {
    let ask = RequestKind::DirectStanza(Jid::parse("bob@h/1").unwrap(), Stanza::from_element(message("bob@h/1")).unwrap());
    bench.put("ann", ask);
}

/// Bob's node dies. Returns the stanzas that the home sends then.
fn his_node_dies(bench: &mut Bench) -> Vec<String> {
    bench.living(&[(1, 1)]);
    bench.commit_all()
}

#[test]
fn a_private_message_that_a_dead_node_did_not_acknowledge_goes_back() {
    let mut bench = both();
    whisper(&mut bench);
    assert_eq!(bench.commit_all().len(), 1);
    let back = his_node_dies(&mut bench);
    assert_eq!(back.len(), 1, "{back:?}");
    assert!(back[0].contains("from='r@c/Bob' id='w' type='error'") && back[0].contains("<error type='wait'>"), "{back:?}");
}

#[test]
fn a_message_between_users_that_a_dead_node_did_not_acknowledge_goes_back() {
    let mut bench = both();
    write(&mut bench);
    bench.commit_all();
    let back = his_node_dies(&mut bench);
    assert_eq!(back.len(), 1, "{back:?}");
    assert!(back[0].starts_with("returned: <message to='bob@h/1'"), "{back:?}");
}

#[test]
fn a_message_that_a_node_acknowledged_before_its_crash_counts_as_delivered() {
    let mut bench = both();
    whisper(&mut bench);
    write(&mut bench);
    bench.commit_all();
    bench.replica.acknowledged(2, bench.index);
    assert_eq!(his_node_dies(&mut bench), Vec::<String>::new());
}

#[test]
fn a_message_of_long_ago_is_not_given_back_by_a_home_that_does_not_know_who_acknowledged_it() {
    let mut bench = both();
    whisper(&mut bench);
    bench.commit_all();
    bench.begin_again(60_000);
    assert_eq!(his_node_dies(&mut bench), Vec::<String>::new());
}

#[test]
fn a_message_of_this_very_moment_is() {
    let mut bench = both();
    whisper(&mut bench);
    bench.commit_all();
    // A silent home is replaced after some 1300 ms.
    bench.begin_again(1_500);
    assert_eq!(his_node_dies(&mut bench).len(), 1);
}

#[test]
fn a_detached_occupant_gets_no_private_message() {
    let mut bench = both();
    his_node_dies(&mut bench);
    let refused = whisper(&mut bench);
    assert!(refused[0].contains("<recipient-unavailable") && refused[0].contains("type='wait'"), "{refused:?}");
    assert!(bench.log.is_empty());
}

/// Bob logs in anew at the home's node, and takes his seat over.
fn he_rejoins(bench: &mut Bench) {
    let former = session("bob");
    bench.put_by(HERE, Session { id: former.id + 1, ..former }, to_room(join("Bob")));
}

/// Bob's former session bounces Ann's message. Returns the errors that the home sends then.
fn his_former_session_bounces(bench: &mut Bench) -> Vec<String> {
    let unread = Stanza::from_element(message("bob@h/1")).unwrap().relayed_from("r@c/Ann");
    let domains = conclave_muc::OwnDomains { rooms: BareJid::parse("c").unwrap(), ..Default::default() };
    let (room, error) = bounce::whispers(&session("bob"), &domains, vec![Outgoing::Stanza(unread)]).remove(0);

    let mut sent = bench.put_by(THERE, session("bob"), RequestKind::Room(room, error.into()));
    sent.extend(bench.commit_all());
    sent.retain(|stanza| stanza.contains("type='error'"));
    sent
}

#[test]
fn a_private_message_that_crosses_a_rejoin_goes_back_once() {
    for is_rejoin_committed in [false, true] {
        let mut bench = both();
        whisper(&mut bench);
        bench.commit_all();
        he_rejoins(&mut bench);
        if is_rejoin_committed {
            bench.commit_all();
        }

        let back = his_former_session_bounces(&mut bench);
        assert_eq!(back.len(), 1, "{back:?}");
        assert!(back[0].contains("from='r@c/Bob' id='w'") && back[0].contains("<service-unavailable"), "{back:?}");

        assert_eq!(whisper(&mut bench), Vec::<String>::new(), "the new session keeps the seat");
        assert_eq!(bench.commit_all().len(), 1);
    }
}

#[test]
fn a_groupchat_message_that_crosses_a_rejoin_does_not_go_back() {
    let mut bench = both();
    bench.ask("ann", say("hello").with("id", "w"));
    he_rejoins(&mut bench);
    bench.commit_all();

    assert_eq!(his_former_session_bounces(&mut bench), Vec::<String>::new());
}
