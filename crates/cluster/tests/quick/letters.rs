//! Letters of a room to accounts leave when the change that they belong to is committed, and are written again if the home dies.

use conclave_cluster::delivery::request::Request;
use conclave_cluster::delivery::{EncodedFrame, SharedFrame};
use conclave_cluster::home::HomeOutput;
use conclave_cluster::wire::delivery::ToEdge;
use conclave_xmpp::{Element, ns};

use crate::bench;
use crate::bench::{Bench, HERE, admin, configure, iq, item, join, open, request, say, to_room};

fn invite(to: &str) -> Element {
    through_the_room("invite", to)
}

fn through_the_room(name: &'static str, to: &str) -> Element {
    let x = Element::new("x", ns::MUC_USER).with_child(Element::new(name, ns::MUC_USER).with("to", to));
    Element::new("message", ns::CLIENT).with("to", "r@c").with("id", "i").with_child(x)
}

/// Ann's room, which may be for members only.
fn room(members_only: &str) -> Bench {
    let mut bench = Bench::new();
    bench.ask_together([("ann", join("Ann")), ("ann", open()), ("ann", configure("muc#roomconfig_membersonly", members_only))]);
    bench
}

fn letters(sent: &[String]) -> usize {
    sent.iter().filter(|sent| sent.starts_with("letter: ")).count()
}

#[test]
fn an_invitation_follows_the_membership_that_it_brings() {
    let mut bench = room("1");
    let request = request("ann", 50, to_room(invite("gus@h")));
    assert!(bench.repeat(&request).is_empty(), "not before the membership is committed");
    assert!(bench.repeat(&request).is_empty());
    assert_eq!(bench.log.len(), 1, "a repeat changes nothing while the first one is under way");
    let sent = bench.commit_all();
    assert!(sent[0].contains("affiliation='member'") && letters(&sent) == 1, "{sent:?}");
    // The answer was lost with the home.
    bench.begin_again(10);
    let sent = bench.repeat(&request);
    assert_eq!((letters(&sent), bench.log.len()), (1, 0), "he is a member already: {sent:?}");
}

#[test]
fn the_next_home_knows_an_invitation_and_answers_its_retry_with_one_letter() {
    let mut bench = room("0");
    let request = request("ann", 50, to_room(invite("gus@h")));
    assert!(bench.repeat(&request).is_empty(), "not before the room remembers the invitation");
    assert_eq!(letters(&bench.commit_all()), 1);
    assert!(bench.repeat(&request).is_empty(), "the answer is on its way");
    // The answer was lost with the home, and a later request of the session is in the log.
    bench.repeat(&Request { number: 51, kind: to_room(say("hi")), ..request.clone() });
    bench.commit_all();
    bench.begin_again(10);
    let sent = bench.repeat(&request);
    assert_eq!((letters(&sent), sent.len(), bench.log.len()), (1, 1, 0), "{sent:?}");
    assert!(bench.ask("gus", through_the_room("decline", "r@c/Ann")).concat().contains("<decline from='gus@h'/>"));
}

/// A home that answered and then died could not carry a letter, and nobody would ask again.
#[test]
fn the_letter_travels_in_the_answer() {
    let mut bench = room("0");
    // The room remembers this invitation already, so the answer waits for no entry.
    bench.ask("ann", invite("gus@h"));
    bench.commit_all();
    let mut out = Vec::new();
    bench.replica.request(HERE, &request("ann", 50, to_room(invite("gus@h"))), &bench.context, &mut out);
    bench.replica.barrier_ended(true, &mut out);
    let [HomeOutput::Barrier, HomeOutput::Frame(frame)] = &out[..] else { panic!("{out:?}") };
    assert_eq!(letters(&bench::sent(frame)), 1);
    let frame = SharedFrame::new(EncodedFrame { answers: frame.answers.clone(), ..EncodedFrame::default() });
    let word = ToEdge::Frame { previous: 0, frame };
    assert_eq!(ToEdge::decode(&word.encode_for(1)[..]), Ok(word));
}

#[test]
fn invitations_are_paced_like_messages() {
    // In a members-only room, each of them brings a membership.
    for members_only in ["0", "1"] {
        let mut bench = room(members_only);
        let mut invited = |name: &str| [bench.ask("ann", invite(name)), bench.commit_all()].concat();
        let sent: Vec<String> = ["gus@h", "hal@h", "ida@h"].into_iter().flat_map(&mut invited).collect();
        assert_eq!(letters(&sent), 3, "{sent:?}");
        let sent = invited("jan@h");
        assert!(sent.len() == 1 && sent[0].contains("resource-constraint"), "{sent:?}");
    }
}

#[test]
fn a_block_of_the_moderator_stops_only_the_retraction_of_its_own_mention() {
    for (author, is_blockable) in [("bob", false), ("ann", true)] {
        let mut bench = room("0");
        let member = admin([item("gus@h", "member").with("nick", "Gus")]);
        bench.ask_together([("ann", configure("muc#roomconfig_forwardmentions", "1")), ("ann", member), ("bob", join("Bob"))]);
        let mention = Element::new("reference", ns::REFERENCE).with("type", "mention").with("uri", "xmpp:gus@h");
        bench.ask_together([(author, say("hi").with_child(mention))]);

        let moderate = Element::new("moderate", ns::MODERATE)
            .with("id", &bench.kept()[0].message.stanza_id)
            .with_child(Element::new("retract", ns::RETRACT))
            .with_child(Element::new("reason", ns::MODERATE).with_text("rude words"));
        let sent = bench.ask_together([("ann", iq("set", "m", moderate))]);

        let letter = sent.iter().find(|sent| sent.starts_with("letter: ")).unwrap();
        assert!(letter.contains("moderated") && !letter.contains("rude words"), "{letter}");
        assert_eq!(letter.contains(ns::INVITER), is_blockable, "{letter}");
    }
}
