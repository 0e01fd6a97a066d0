//! The notice of a gap in a remote room, at the last feature level without repairs. Ann is in `den@far`.

use conclave_accounts::features::remote_rooms::Gap;
use conclave_accounts::{Content, RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{BareJid, Feature, ns};

use super::stanzas::{between, has, set};
use super::world::{World, after_each_step, federating};

const ANN: &str = "ann/1";
const SEAT: &str = "den@far/Ann";
const TALK: &str = "<message from='den@far/Puck' to='ann@o/1' type='groupchat'><body>talk</body></message>";
const UNAVAILABLE: &str = "type='unavailable'";

fn join(seat: &str) -> String {
    format!("<presence to='{seat}'><x xmlns='{}'/></presence>", ns::MUC)
}

fn own_presence(seat: &str, kind: &str) -> String {
    format!("<presence from='{seat}' to='ann@o/1' {kind}><x xmlns='{}'><status code='110'/></x></presence>", ns::MUC_USER)
}

fn without_repairs() -> World {
    let mut world = federating();
    world.set_level(Feature::SeatRepairs.level() - 1);
    world
}

fn seated() -> World {
    let mut world = without_repairs();
    world.enter_abroad(SEAT);
    world
}

impl World {
    pub(super) fn enter_abroad(&mut self, seat: &str) {
        self.ask(ANN, &join(seat));
        has(&self.hear_room(&own_presence(seat, "")), "110");
    }

    /// Returns what Ann gets.
    pub(super) fn hear_room(&mut self, stanza: &str) -> String {
        self.ask_own(0, RequestKind::Remote(RemoteStanza::from_text(stanza.as_bytes()).unwrap().into()));
        self.read(ANN)
    }

    /// Reports a gap of a second ago. Returns the seats for which Ann gets a notice.
    fn report_gap(&mut self, domain: Option<&str>) -> Vec<String> {
        self.ask_own(0, RequestKind::Gap(Gap { domain: domain.map(BareJid::from_stored), age_ms: 1000, is_refusal: false }));
        let notices = self.read(ANN);
        notices.lines().for_each(|notice| has(notice, "<status code='110'/><status code='333'/>"));
        between(&notices, "from='", '\'')
    }

    /// All stanzas to remote addresses so far.
    fn sent_abroad(&self) -> Vec<&'static str> {
        let envelopes = self.homes[0].replica.shard().accounts().outbox().after(remote::LANE, 0);
        envelopes.map(|envelope| if matches!(envelope.content, Content::Unavailable(_)) { "leave" } else { "join" }).collect()
    }
}

#[test]
fn only_the_confirmed_seats_at_the_domain_get_a_notice_and_only_one() {
    let mut world = seated();
    for seat in ["left@far/Ann", "kicked@far/Ann", "again@far/Ann", "hall@other/Ann"] {
        world.enter_abroad(seat);
    }
    world.ask(ANN, "<presence to='left@far/Ann' type='unavailable'/>");
    world.hear_room(&own_presence("kicked@far/Ann", UNAVAILABLE));
    world.ask(ANN, &join("again@far/Ann"));
    world.ask(ANN, &join("unanswered@far/Ann"));
    world.ask(ANN, "<presence to='friend@far/phone'/>");
    world.hear_room("<presence from='friend@far/phone' to='ann@o/1'/>");
    world.hear_room(&own_presence("stranger@far/Ann", ""));
    world.hear_room(&own_presence("den@far/Assigned", ""));

    world.checkpoint(0);
    world.crash(0);
    assert_eq!(world.report_gap(Some("far")), ["den@far/Assigned"]);
    assert_eq!(world.report_gap(None), ["hall@other/Ann"]);
}

#[test]
fn a_seat_at_a_server_that_repeats_its_stanzas_gets_no_notice() {
    let mut world = without_repairs();
    world.ask(ANN, &join(SEAT));
    world.hear_room(&own_presence(SEAT, "").replace("</x>", &format!("</x><repeats xmlns='{}'/>", ns::REPEATS)));
    has(&world.hear_room(TALK), "talk");

    assert!(world.report_gap(None).is_empty());
}

#[test]
fn nothing_of_the_former_seat_follows_the_notice() {
    let mut world = seated();
    world.report_gap(None);
    assert_eq!(world.hear_room(TALK), "");
    assert_eq!(world.hear_room(&own_presence(SEAT, "")), "");

    world.ask(ANN, &join(SEAT));
    assert!(world.report_gap(None).is_empty());
    assert_eq!(world.hear_room(TALK), "");
    assert_eq!(world.hear_room(&own_presence(SEAT, UNAVAILABLE)), "");
    assert_eq!(world.sent_abroad(), ["join", "leave", "join"]);

    has(&world.hear_room(&own_presence(SEAT, "")), "110");
    has(&world.hear_room(TALK), "talk");
    assert_eq!(world.report_gap(None), [SEAT]);
}

#[test]
fn a_second_gap_before_the_answer_to_the_new_join_brings_a_second_notice() {
    let mut world = seated();
    world.report_gap(None);
    world.ask(ANN, &join(SEAT));

    (0..2).for_each(|_| world.tick(1000));
    assert_eq!(world.report_gap(None), [SEAT]);
}

#[test]
fn a_late_answer_to_the_leave_does_not_end_the_new_seat() {
    let mut world = seated();
    world.report_gap(None);
    world.enter_abroad(SEAT);

    assert_eq!(world.hear_room(&own_presence(SEAT, "type='unavailable' id='leave-after-gap'")), "");
}

#[test]
fn a_lost_leave_is_repeated_and_a_lost_answer_brings_another_notice() {
    let mut world = seated();
    world.report_gap(None);
    (0..31).for_each(|_| world.tick(1000));
    assert_eq!(world.hear_room(TALK) + &world.hear_room(TALK), "");
    assert_eq!(world.sent_abroad(), ["join", "leave", "leave"]);

    world.ask(ANN, &join(SEAT));
    (0..31).for_each(|_| world.tick(1000));
    has(&world.hear_room(TALK), "333");
}

#[test]
fn a_crash_of_the_home_neither_loses_nor_repeats_a_notice() {
    let begin = || {
        let mut world = seated();
        world.ask_own(0, RequestKind::Gap(Gap::default()));
        world
    };
    after_each_step(
        begin,
        |world| world.crash(0),
        |world| {
            assert_eq!(world.read(ANN).matches("333").count(), 1);
            assert_eq!(world.sent_abroad(), ["join", "leave"]);
        },
    );
}

#[test]
fn many_seats_take_several_entries() {
    let mut world = without_repairs();
    let seats: Vec<_> = (0..25).map(|number| format!("{number}@far/{}", "n".repeat(800))).collect();
    seats.iter().for_each(|seat| world.enter_abroad(seat));

    let first = world.report_gap(None);
    assert!(first.len() < seats.len());
    assert_eq!([first, world.report_gap(None)].concat(), seats);
}

#[test]
fn a_room_cannot_rewrite_a_seat_without_end() {
    let mut world = seated();
    for number in 1..20 {
        world.hear_room(&own_presence(&format!("den@far/{number}"), ""));
    }
    assert_eq!(world.report_gap(None), ["den@far/8"]);
}

#[test]
fn a_seat_from_before_the_feature_level_is_known_from_its_next_message() {
    let mut world = federating();
    world.set_level(Feature::RemoteRooms.level() - 1);
    world.enter_abroad(SEAT);
    assert!(world.report_gap(None).is_empty());

    world.set_level(Feature::RemoteRooms.level());
    world.hear_room(TALK);
    assert_eq!(world.report_gap(None), [SEAT]);
}

#[test]
fn a_private_message_is_marked_and_copied_only_to_the_devices_of_its_nick() {
    let whisper = "<message to='den@far/Puck' type='chat'><body>psst</body></message>";
    let mut world = federating();
    world.enter_abroad(SEAT);
    world.log_in("ann/2");
    world.ask("ann/2", &set(&format!("<enable xmlns='{}'/>", ns::CARBONS)));
    world.read(ANN);

    world.ask(ANN, whisper);
    has(&world.hear_room("<message from='den@far/Puck' to='ann@o/1' type='chat'><body>what</body></message>"), ns::MUC_USER);
    assert_eq!(world.read("ann/2"), "");

    world.ask("ann/2", &join(SEAT));
    world.hear_room(&own_presence(SEAT, "").replace("ann@o/1", "ann@o/2"));
    world.ask(ANN, whisper);
    let copy = world.read("ann/2");
    ["<sent ", "psst", ns::MUC_USER].into_iter().for_each(|part| has(&copy, part));
    assert_eq!(world.data("ann").archive, None);
}
