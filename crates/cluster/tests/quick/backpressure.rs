//! What a home admits while its checkpoints are behind.

use std::sync::Arc;

use conclave_accounts::features::import::ImportRequest;
use conclave_accounts::{AccountStep, DataChange};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::unsaved::{BUSY_TEXT, COMMAND_ID, IMPORT_ID, UnsavedWrites};
use conclave_muc::service_request::ServiceRequest;
use conclave_xmpp::{Element, Fragment, FullJid, Session, ns};

use crate::bench::{Bench, HERE, admin, configure, iq, item, join, open, request, say, session, to_room};

/// How many records a lone writer may have unsaved in these tests.
const SHARE: usize = 8;

fn limited() -> (Bench, Arc<UnsavedWrites>) {
    let unsaved = Arc::new(UnsavedWrites::with_limit(2 * SHARE * 1024));
    let mut bench = Bench::new();
    bench.replica.count_writes_in(unsaved.clone());
    bench.ask_together([("ann", join("Ann")), ("ann", open())]);
    (bench, unsaved)
}

fn member(name: &str) -> Element {
    admin([item(&format!("{name}@h"), "member")])
}

fn passes(bench: &mut Bench, who: &str, stanza: Element) -> bool {
    let before = bench.index;
    let sent = [bench.ask(who, stanza), bench.commit_all()].concat().concat();
    let is_logged = bench.index > before;
    assert_ne!(is_logged, sent.contains(BUSY_TEXT), "{sent}");
    is_logged
}

/// Ann asks for more new members than fit. Returns how many she gets.
fn flood(bench: &mut Bench) -> usize {
    let first = bench.number;
    (0..2 * SHARE).filter(|number| passes(bench, "ann", member(&format!("m{first}-{number}")))).count()
}

#[test]
fn a_writer_goes_on_only_as_far_as_checkpoints_have_stored() {
    let (mut bench, unsaved) = limited();
    assert_eq!(flood(&mut bench), SHARE);
    assert_eq!(bench.replica.take_refused().unsaved, SHARE as u64);
    assert!(bench.replica.needs_checkpoint());

    bench.replica.release_writes(bench.index - 3);
    assert!(!bench.replica.needs_checkpoint());
    assert_eq!(flood(&mut bench), SHARE - 3);

    bench.begin_again(1);
    assert_eq!(unsaved.bytes(), 0);
    assert_eq!(flood(&mut bench), SHARE);
}

#[test]
fn talk_moderation_and_light_writers_pass_while_a_heavy_writer_waits() {
    let (mut bench, _) = limited();
    assert!(passes(&mut bench, "ann", admin([item("bob@h", "admin")])));
    flood(&mut bench);

    let vcard = Element::new("vCard", ns::VCARD).with_child(Element::new("FN", ns::VCARD).with_text("Hall"));
    assert!(!passes(&mut bench, "ann", iq("set", "v", vcard)));
    assert!(!passes(&mut bench, "ann", admin([item("eve@h", "outcast"), item("fay@h", "outcast")])));

    assert!(passes(&mut bench, "bob", join("Bob")));
    assert!(passes(&mut bench, "bob", member("cat")));
    assert!(passes(&mut bench, "ann", say("hello")));
    assert!(passes(&mut bench, "ann", admin([item("eve@h", "outcast")])));
    assert!(passes(&mut bench, "ann", admin([item("cat@h", "none")])));
    assert!(passes(&mut bench, "ann", configure("muc#roomconfig_membersonly", "1")));
}

#[test]
fn a_duplicate_of_a_write_gets_no_other_outcome() {
    let (mut bench, _) = limited();
    flood(&mut bench);
    let refused = request("ann", 100, to_room(member("bob")));
    assert!(bench.repeat(&refused).concat().contains(BUSY_TEXT));

    // There is room for one write.
    bench.replica.release_writes(bench.index + 1 - SHARE as u64);
    bench.repeat(&refused);
    assert!(bench.log.is_empty());

    let admitted = request("ann", 101, to_room(member("cat")));
    bench.repeat(&admitted);
    bench.commit();
    assert!(!bench.repeat(&admitted).concat().contains(BUSY_TEXT));
}

/// The service asks for more new members than fit, in IQs with this id. Returns how many it gets.
fn flood_as_service(bench: &mut Bench, id: &str) -> usize {
    let before = bench.index;
    for _ in 0..2 * SHARE {
        let service = Session { jid: FullJid::parse("c/administration").unwrap(), id: bench.number };
        let add = ServiceRequest::SetItems(vec![item(&format!("m{}@h", bench.number), "member")]);
        let kind = RequestKind::Room(bench.room.clone(), add.stanza_with_id(&bench.room, id).into());
        bench.put_by(HERE, service, kind);
        bench.commit_all();
    }
    (bench.index - before) as usize
}

#[test]
fn commands_have_their_own_share_during_an_import_of_rooms() {
    let (mut bench, _) = limited();
    assert_eq!(flood_as_service(&mut bench, IMPORT_ID), SHARE);
    assert_eq!(flood_as_service(&mut bench, COMMAND_ID), SHARE / 2);
}

#[test]
fn other_requests_of_the_service_pass_and_count() {
    let (mut bench, unsaved) = limited();
    assert_eq!(flood_as_service(&mut bench, "service"), 2 * SHARE);
    assert_eq!(unsaved.bytes(), 2 * SHARE * 1024);
}

#[test]
fn the_import_of_an_account_is_busy_only_at_a_probe_that_can_wait() {
    let (mut bench, unsaved) = limited();
    flood_as_service(&mut bench, IMPORT_ID);

    let account = session("bob").jid.to_bare();
    let plain = ImportRequest { account: account.clone(), generation: 0, replaces: false, can_wait: false, steps: None };
    let probe = |bench: &mut Bench, can_wait| {
        bench.put("ann", RequestKind::Import(Box::new(ImportRequest { can_wait, ..plain.clone() })));
        bench.last_frame.answers[0].verdict.clone()
    };
    assert_eq!(probe(&mut bench, true), HomeReply::Busy);
    assert_eq!(probe(&mut bench, false), HomeReply::Done);

    let vcard = DataChange::VCard(Some(Fragment::standalone(&Element::new("vCard", ns::VCARD))));
    let steps = Some(vec![AccountStep::Data(account, vcard)]);
    bench.put("ann", RequestKind::Import(Box::new(ImportRequest { steps, ..plain.clone() })));
    assert!(!bench.log.is_empty());
    assert!(unsaved.bytes() > SHARE * 1024);

    bench.commit_all();
    bench.replica.release_writes(bench.index);
    assert_eq!(probe(&mut bench, true), HomeReply::Done);
}
