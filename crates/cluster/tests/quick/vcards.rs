//! The vCards of accounts in the log and in the store of their shard.

use std::collections::BTreeMap;

use crate::bench;
use crate::bench::{Bench, HERE, join, session};
use conclave_accounts::AccountIq;
use conclave_cluster::delivery::answer::{Answer, HomeReply};
use conclave_cluster::delivery::request::{Request, RequestKind};
use conclave_cluster::delivery::{EncodedFrame, SharedFrame};
use conclave_cluster::home::HomeOutput;
use conclave_cluster::wire::delivery::{ToEdge, ToHome};
use conclave_xmpp::{BareJid, Fragment, Stanza, Timestamp};

fn ann() -> BareJid {
    session("ann").jid.to_bare()
}

fn card(name: &str) -> Option<Fragment> {
    Some(Fragment::from_stored(&format!("<vCard xmlns='vcard-temp'><FN>{name}</FN></vCard>")))
}

/// An IQ with these attributes to an account.
fn to_account(account: BareJid, sender: &str, attributes: &str, fields: &str) -> RequestKind {
    let text = format!("<iq id='v' {attributes}><vCard xmlns='vcard-temp'>{fields}</vCard></iq>");
    let Ok(Stanza::Iq(iq)) = Stanza::from_text(text.as_bytes()) else { panic!("{text}") };
    RequestKind::AccountIq(Box::new(AccountIq { account, sender: session(sender).jid, iq }))
}

fn to_ann(sender: &str, attributes: &str, fields: &str) -> RequestKind {
    to_account(ann(), sender, attributes, fields)
}

/// Replaces the sender's vCard. Without a name, it removes the vCard.
fn setting(who: &str, name: Option<&str>) -> RequestKind {
    let fields = name.map(|name| format!("<FN>{name}</FN>")).unwrap_or_default();
    to_account(session(who).jid.to_bare(), who, "type='set'", &fields)
}

fn set(bench: &mut Bench, who: &str, name: Option<&str>) {
    bench.put(who, setting(who, name));
    bench.commit_all();
}

/// The verdict on a request that must not be logged. Both must survive the wire.
fn verdict(bench: &mut Bench, who: &str, number: u64, kind: RequestKind) -> HomeReply {
    let request = Request { session: session(who), generation: 0, login_version: 0, stream: None, number, floor: number, kind };
    let ToHome::Request(request) = ToHome::decode(&ToHome::Request(Box::new(request)).encode()).unwrap() else { panic!() };
    let mut out = Vec::new();
    bench.replica.request(HERE, &request, &bench.context, &mut out);
    bench.replica.barrier_ended(true, &mut out);
    let [HomeOutput::Barrier, HomeOutput::Frame(frame)] = &out[..] else { panic!("{out:?}") };
    let answers: Vec<Answer> = frame.answers.clone();
    let word = ToEdge::Frame { previous: 0, frame: SharedFrame::new(EncodedFrame { answers, ..EncodedFrame::default() }) };
    assert_eq!(ToEdge::decode(&word.encode_for(1)[..]), Ok(word));
    frame.answers[0].verdict.clone()
}

#[test]
fn the_home_replies_from_the_address_that_was_asked() {
    let mut bench = Bench::new();
    // A bound session proves that the account exists.
    let bind = conclave_accounts::SessionRequest::Bind { session: session("ann"), attachment: Default::default(), options: None };
    bench.put("ann", RequestKind::Session(bind));
    bench.put("ann", to_ann("ann", "type='set'", "<FN>Ann</FN><JABBERID>ann@h</JABBERID>"));
    bench.commit_all();
    let rows = [
        ("ann", "type='get'", "JABBERID", "from="),
        ("bob", "type='get' to='ann@h'", "from='ann@h'", "error"),
        ("bob", "type='get' to='r@c/Ann'", "<FN>Ann", "ann@h"),
        ("bob", "type='set' to='ann@h'", "forbidden", "result"),
    ];
    for (number, (who, attributes, has, lacks)) in (9..).zip(rows) {
        let HomeReply::AccountReply(reply) = verdict(&mut bench, who, number, to_ann(who, attributes, "")) else { panic!() };
        let reply = String::from_utf8_lossy(&reply.rest);
        assert!(reply.contains(has) && !reply.contains(lacks), "{attributes}: {reply}");
    }
}

#[test]
fn a_full_disk_admits_only_the_removal_of_a_vcard() {
    let mut bench = Bench::new();
    set(&mut bench, "ann", Some("Ann"));
    bench.context.disk_full = true;
    bench.put("ann", to_ann("ann", "type='set'", ""));
    bench.commit_all();
    assert_eq!(verdict(&mut bench, "ann", 9, to_ann("ann", "type='set'", "<FN>A</FN>")), HomeReply::Declined);
    assert_eq!(verdict(&mut bench, "bob", 1, RequestKind::VCardOf(ann())), HomeReply::VCard(None));
}

#[test]
fn checkpoints_and_snapshots_have_the_same_vcards() {
    let (mut bench, mut store) = (Bench::new(), BTreeMap::new());
    for (who, name) in [("ann", Some("A")), ("bob", Some("B")), ("ann", Some("Ann")), ("bob", None)] {
        set(&mut bench, who, name);
        let changes = bench.replica.changes();
        assert_eq!(changes.iter().filter(|(key, _)| key.starts_with(b"vcard/")).count(), 1);
        store.extend(changes);
        store.retain(|_, value| value.is_some());
        assert_eq!(store, bench.replica.shard().freeze().map(|(key, value)| (key, Some(value))).collect());
    }
    let records: Vec<_> = bench.replica.shard().freeze().collect();
    bench.replica.restore(Some(bench.index), &records).unwrap();
    bench.begin_again(1);
    assert_eq!(verdict(&mut bench, "cid", 1, RequestKind::VCardOf(ann())), HomeReply::VCard(card("Ann")));
    assert_eq!(verdict(&mut bench, "cid", 2, RequestKind::VCardOf(session("bob").jid.to_bare())), HomeReply::VCard(None));
}

#[test]
fn neither_a_late_repeat_nor_the_same_vcard_is_logged() {
    let mut bench = Bench::new();
    bench.repeat(&Request {
        session: session("ann"),
        login_version: 0,
        stream: None,
        generation: 0,
        number: 5,
        floor: 4,
        kind: setting("ann", Some("new")),
    });
    bench.commit_all();
    assert_eq!(verdict(&mut bench, "ann", 4, setting("ann", Some("old"))), HomeReply::Declined);
    assert_eq!(verdict(&mut bench, "ann", 6, setting("ann", Some("new"))), HomeReply::Done);
}

#[test]
fn a_deleted_account_loses_its_vcard_before_its_name_is_free() {
    let (mut bench, mut out) = (Bench::new(), Vec::new());
    set(&mut bench, "ann", Some("Ann"));
    bench.delete(ann(), 1);
    bench.replica.tick(1000, Timestamp(2_000_000), &mut out);
    assert!(bench.sort(out).is_empty());
    assert_eq!(bench.commit_all(), ["cleared: ann@h"]);
    assert_eq!(verdict(&mut bench, "ann", 10, to_ann("ann", "type='set'", "<FN>Back</FN>")), HomeReply::Declined);
    assert_eq!(verdict(&mut bench, "bob", 1, RequestKind::VCardOf(ann())), HomeReply::VCard(None));
}

#[test]
fn a_room_names_an_account_only_for_a_get_of_an_occupant() {
    for (who, kind, is_named) in [("bob", "get", true), ("bob", "set", false), ("cid", "get", false)] {
        let mut bench = Bench::new();
        for (who, stanza) in [("ann", join("Ann")), ("ann", bench::open()), ("bob", join("Bob"))] {
            bench.ask(who, stanza);
        }
        bench.commit_all();
        let iq = format!("<iq type='{kind}' id='v' to='r@c/Ann'><vCard xmlns='vcard-temp'/></iq>");
        let kind = RequestKind::Room(bench.room.clone(), Stanza::from_text(iq.as_bytes()).unwrap().into());
        assert_eq!(verdict(&mut bench, who, 9, kind), if is_named { HomeReply::AskAccount(ann()) } else { HomeReply::Done });
    }
}
