use super::*;

crate::judge::checkers::preamble::evidence_helpers!();

/// Ada creates the room, and the backend handles the events up to number 4.
const OPENED: &str = "b > configured\nb > handled 1 events.changed\n= create A ada\nb > handled 2 room.created\n\
                      b > handled 3 affiliation.changed jid:A affiliation:owner\n\
                      b > handled 4 occupant.joined jid:A nick:ada role:moderator affiliation:owner";

/// Bob joins and speaks.
const LOG: &str = "= join B bob\nB invoke s1\n= say m1 s1 bob B\nB received m1 s1";

const JOINED: &str = "occupant.joined jid:B nick:bob role:participant affiliation:none";
const SENT: &str = "message.sent id:m1 client_id:s1 jid:B nick:bob body:s1";
const ERASED: &str = "message.sent id:m1 jid:B nick:bob erased:true";
const FULL_DISK: &str = "- fault 1 disk_fills begun 1";

/// After `LOG` and `more`, the backend handles these events, each with its number.
fn sketch(more: &str, events: &[(u64, &str)]) -> String {
    let handled: Vec<String> = events.iter().map(|(number, event)| format!("b > handled {number} {event}")).collect();
    format!("{OPENED}\n{LOG}\n{more}\n@ 10\n{}\nb > caught_up", handled.join("\n"))
}

#[track_caller]
fn fails(more: &str, events: &[(u64, &str)], what: &str) {
    assert_eq!(breach(&sketch(more, events)), format!("the feed of shard 1 {what}"));
}

#[test]
fn each_event_comes_once_and_in_order() {
    assert_eq!(judged(&sketch("", &[(5, JOINED), (6, SENT)])), InvariantVerdict::Pass { checked: 5 });

    fails("", &[(5, JOINED), (5, JOINED)], "goes from number 5 to 5");
    fails("", &[(5, SENT), (6, JOINED)], "has a message.sent that is not the occupant.joined of entry 2");
    fails("", &[(5, JOINED)], "ends before the message.sent of entry 3");
}

#[test]
fn neither_a_void_entry_nor_a_failover_makes_an_event() {
    fails("= void say m1 s1 bob B", &[(5, JOINED), (6, SENT), (7, SENT)], "has an uncommitted message.sent");
    fails("= detach 1\n= return B bob", &[(5, JOINED), (6, SENT), (7, JOINED)], "has an uncommitted occupant.joined");
}

#[test]
fn a_gap_needs_a_report_and_a_full_disk() {
    let reported = [(0, "events.lost first:5 last:5"), (6, SENT)];
    assert!(judged(&sketch(FULL_DISK, &reported)).passed());

    fails("", &reported, "loses events, although no disk was full");
    fails(FULL_DISK, &[(6, SENT)], "goes from number 4 to 6");
    fails(FULL_DISK, &[(0, "events.lost first:5 last:6")], "loses the event of an archived message");
    fails(FULL_DISK, &[(0, "events.lost first:5 last:7")], "loses more events than the log has");
}

#[test]
fn expiry_excuses_only_the_expired_events() {
    let reported = [(0, "events.lost first:5 last:6")];
    assert!(judged(&sketch("b > expired 3", &reported)).passed());
    fails("b > expired 2", &reported, "loses events, although no disk was full");
}

#[test]
fn after_a_gap_the_second_list_of_occupants_is_compared() {
    let handled = sketch(FULL_DISK, &[(0, "events.lost first:5 last:5"), (6, SENT)]);
    let listed = format!("{handled}\nb > listed A ada moderator B bob participant");

    assert!(judged(&format!("{listed}\nb > caught_up")).passed());
    assert_eq!(breach(&format!("{listed}\nb > listed A ada moderator")), "r@s lists other occupants than its events tell");
}

#[test]
fn a_shard_follows_the_settings_of_the_operator() {
    let set = "b > configured\nb > set old\n= settings old\nb > set new";
    assert_eq!(breach(&format!("{set}\n= settings new\n= settings old")), "entry 3 of shard 1 has old or unknown settings");
    assert_eq!(breach(&format!("{set}\nb > in_force new")), "shard 1 confirms settings that it has not logged");
}

#[test]
fn no_fault_resets_the_feed_or_changes_its_kinds() {
    fails("", &[(0, "events.reset")], "is reset, although history did not go back");
    fails("", &[(5, "events.changed")], "changes its kinds, although nobody has set them");
}

#[test]
fn a_message_has_its_text_until_it_is_retracted() {
    assert!(judged(&sketch("= retract m2 s2 ada A m1", &[(5, JOINED), (6, ERASED), (7, "message.retracted id:m1")])).passed());

    for wrong in [ERASED, &SENT.replace("body:s1", "body:other")] {
        fails("", &[(5, JOINED), (6, wrong)], "has a message.sent that is not the message.sent of entry 3");
    }
}

#[test]
fn the_events_tell_the_listed_occupants() {
    let renamed = "occupant.changed jid:B nick:rob previous_nick:bob role:participant affiliation:none";
    let muted = "occupant.changed jid:B nick:rob role:visitor affiliation:none";
    let events = [(5, JOINED), (6, SENT), (7, renamed), (8, muted), (9, "occupant.left jid:A nick:ada role:none")];
    let handled = sketch("= rename B bob rob\n= role rob visitor\n= leave A", &events);

    let listed = |occupants| format!("{handled}\nb > listed {occupants}\nb > caught_up");
    assert!(judged(&listed("B rob visitor")).passed());
    assert_eq!(breach(&listed("B rob participant")), "r@s lists other occupants than its events tell");
}

#[test]
fn a_run_needs_events_and_a_backend_that_catches_up() {
    assert!(matches!(judged(LOG), InvariantVerdict::Untested(_)));
    assert!(matches!(judged("= activate 1\nb > configured\nb > caught_up"), InvariantVerdict::Untested(_)));
    assert!(matches!(judged(OPENED), InvariantVerdict::Inconclusive(_)));
}
