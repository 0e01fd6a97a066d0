//! What a home admits while its checkpoints are behind.

use std::sync::Arc;

use conclave_accounts::features::import::ImportRequest;
use conclave_accounts::{AccountStep, DataChange};
use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::unsaved::{BUSY_TEXT, UnsavedWrites};
use conclave_xmpp::{Element, Fragment, ns};

use crate::bench::{Bench, admin, configure, iq, item, join, open, request, say, session, to_room};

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

#[test]
fn an_import_is_busy_until_the_next_checkpoint() {
    let (mut bench, _) = limited();
    flood(&mut bench);

    let account = session("bob").jid.to_bare();
    let vcard = DataChange::VCard(Some(Fragment::standalone(&Element::new("vCard", ns::VCARD))));
    let steps = Some(vec![AccountStep::Data(account.clone(), vcard)]);
    let import = RequestKind::Import(Box::new(ImportRequest { account, generation: 0, replaces: false, steps }));
    bench.put("ann", import.clone());
    assert_eq!(bench.last_frame.answers[0].verdict, Verdict::Busy);
    assert!(bench.log.is_empty());

    bench.replica.release_writes(bench.index);
    bench.put("ann", import);
    assert!(!bench.log.is_empty());
}
