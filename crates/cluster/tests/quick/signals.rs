//! Edges hold signals until the next beat, and nothing overtakes them.

use conclave_cluster::Sessions;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::PATIENCE_MS;
use conclave_cluster::edge::driver::{EdgeDriver, EdgeDriverOutput};
use conclave_cluster::edge::signals::{HELD_PER_SESSION_MAX, HeldSignals};
use conclave_cluster::wire::delivery::{ToEdge, ToHome};
use conclave_xmpp::{Element, Encoded, Session, ns};

use crate::bench::{Bench, HERE, join, ping, request, say, session, to_room};

const BEAT: u64 = 200;

pub struct NoSessions;

impl Sessions for NoSessions {
    type Handle = ();

    fn find(&self, _: &Session) -> Option<()> {
        None
    }

    fn send(&self, (): &(), _: &Encoded) {}

    fn send_whole(&self, (): &(), _: &[u8]) -> bool {
        true
    }

    fn replaced(&self, (): &()) {}
}

type Driver = EdgeDriver<NoSessions>;

fn typing() -> RequestKind {
    let message = Element::new("message", ns::CLIENT).with("to", "r@c").with("type", "groupchat");
    to_room(message.with_child(Element::new("composing", ns::CHAT_STATES)))
}

pub fn subscribe(edge: &mut Driver, link: u64, now: u64) {
    edge.wake(&[1], now);
    edge.hear(link, ToEdge::Joined { epoch: Some(1), from: 1, reset: false }, now);
}

/// An edge that has held Ann's request 1 and Bob's request 2 since the time 0.
fn holding() -> Driver {
    let mut edge = EdgeDriver::new(0, HERE, NoSessions, 0);
    subscribe(&mut edge, 1, 0);

    edge.hold(request("ann", 1, typing()), BEAT, 0);
    edge.hold(request("bob", 2, typing()), BEAT, 0);
    edge
}

/// The numbers of the requests that the edge has sent since the last call, and sends at `now`.
pub fn sent_by(edge: &mut Driver, now: u64) -> Vec<u64> {
    edge.wake(&[1], now);

    let number = |output| match output {
        EdgeDriverOutput::Say { word: ToHome::Request(request), .. } => Some(request.number),
        _ => None,
    };
    std::iter::from_fn(|| edge.next_output()).filter_map(number).collect()
}

#[test]
fn signals_go_together_at_the_earliest_beat_and_leave_no_timer_behind() {
    let mut edge = holding();
    edge.hold(request("ann", 3, typing()), 2 * BEAT, 0);

    assert_eq!(edge.deadline(), Some(BEAT));
    assert!(sent_by(&mut edge, BEAT - 1).is_empty());
    assert_eq!(sent_by(&mut edge, BEAT), [1, 2, 3]);
    assert_eq!(edge.deadline(), Some(PATIENCE_MS));
}

#[test]
fn a_message_a_leave_and_a_drain_go_at_once_behind_the_signals() {
    for kind in [to_room(say("hello")), RequestKind::LeaveRooms(Vec::new()), RequestKind::EdgeEnds] {
        let mut edge = holding();
        edge.ask(request("ann", 3, kind), 1);

        assert_eq!(sent_by(&mut edge, 1), [1, 2, 3]);
        assert!(sent_by(&mut edge, BEAT).is_empty());
    }
}

#[test]
fn a_lone_node_sends_its_signals_before_it_stops() {
    let mut edge = holding();
    edge.service_ends();

    assert_eq!(sent_by(&mut edge, 1), [1, 2]);
}

#[test]
fn a_new_home_gets_the_signals_once_whether_it_comes_before_or_after_the_beat() {
    for now in [BEAT - 1, BEAT + 1] {
        let mut edge = holding();
        edge.ended(1, 1);
        subscribe(&mut edge, 2, now);

        assert_eq!(sent_by(&mut edge, 2 * BEAT), [1, 2]);
    }
}

#[test]
fn the_former_node_of_a_session_does_not_send_its_signal() {
    let mut edge = holding();
    edge.let_go(session("ann").id);

    assert_eq!(sent_by(&mut edge, BEAT), [2]);
}

/// I18
#[test]
fn the_wait_for_the_beat_counts_towards_the_timeout() {
    let mut edge = holding();

    let unanswered = [BEAT, PATIENCE_MS - 1, PATIENCE_MS].map(|now| {
        edge.wake(&[1], now);
        edge.unanswered()
    });
    assert_eq!(unanswered, [2, 2, 0]);
}

#[test]
fn a_session_holds_a_few_signals_at_one_edge() {
    let first = HeldSignals { shard: 3, beat: BEAT, count: 1 };
    let last = std::iter::successors(Some(first), |held| held.with_another(3)).last();

    assert_eq!(last, Some(HeldSignals { count: HELD_PER_SESSION_MAX, ..first }));
    assert_eq!(first.with_another(4), None);
}

#[test]
fn a_chat_state_stays_between_its_messages_if_their_commits_come_before_its_barrier() {
    let mut bench = Bench::new();
    bench.ask_each("ann", [join("Ann")]);
    bench.ask("ann", say("before"));

    // The barrier is among the dropped outputs, and so never ends.
    bench.replica.request(HERE, &request("bob", 1, to_room(ping())), &bench.context, &mut Vec::new());
    bench.put("ann", typing());
    bench.ask("ann", say("after"));

    assert_eq!(bench.commit().len(), 1, "an earlier entry is no proof of leadership");
    let sent = bench.commit();
    assert!(sent[0].contains("<composing") && sent[1].contains("after"), "{sent:?}");
}
