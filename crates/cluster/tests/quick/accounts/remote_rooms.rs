//! The notice of a gap in a remote room whose seat cannot be repaired. Ann is in `den@far`.

use conclave_accounts::features::remote_rooms::Gap;
use conclave_accounts::{Content, Envelope, RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{BareJid, StanzaName, ns};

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

fn is_request(envelope: &Envelope) -> bool {
    matches!(&envelope.content, Content::Stanza(stanza) if stanza.name == StanzaName::Iq)
}

fn seated() -> World {
    let mut world = federating();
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
        self.pass_from_room(stanza);
        self.read(ANN)
    }

    fn pass_from_room(&mut self, stanza: &str) {
        self.ask_own(0, RequestKind::Remote(RemoteStanza::from_text(stanza.as_bytes()).unwrap().into()));
    }

    /// Answers the requests of all repairs with `item-not-found`, until each has given up.
    fn fail_repairs(&mut self) {
        let error = "<error type='cancel'><item-not-found xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>";
        let mut answered = self.homes[0].replica.shard().accounts().outbox().with(remote::LANE).posted;

        loop {
            self.settle();
            self.tick(100);
            self.settle();

            let outbox = self.homes[0].replica.shard().accounts().outbox().clone();
            let requests: Vec<_> = outbox.after(remote::LANE, answered).filter(|envelope| is_request(envelope)).collect();
            let Some(last) = requests.last() else { return };
            answered = last.number;

            for request in requests {
                let id = between(&format!("{:?}", request.content), "id='", '\'').remove(0);
                self.pass_from_room(&format!("<iq from='{}' to='ann@o/1' id='{id}' type='error'>{error}</iq>", request.to[0]));
            }
        }
    }

    /// Reports a gap of a second ago. Returns the seats for which Ann gets a notice.
    fn report_gap(&mut self, domain: Option<&str>) -> Vec<String> {
        self.ask_own(0, RequestKind::Gap(Gap { domain: domain.map(BareJid::from_stored), age_ms: 1000, is_refusal: false }));
        self.fail_repairs();

        let notices = self.read(ANN);
        notices.lines().for_each(|notice| has(notice, "<status code='110'/><status code='333'/>"));
        between(&notices, "from='", '\'')
    }

    /// All presences to remote addresses so far.
    fn sent_abroad(&self) -> Vec<&'static str> {
        let envelopes =
            self.homes[0].replica.shard().accounts().outbox().after(remote::LANE, 0).filter(|envelope| !is_request(envelope));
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
    let mut world = federating();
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
        world.report_gap(None);
        world.ask(ANN, &join(SEAT));
        world.tick(1000);

        world.ask_own(0, RequestKind::Gap(Gap::default()));
        world
    };
    after_each_step(
        begin,
        |world| world.crash(0),
        |world| {
            assert_eq!(world.read(ANN).matches("333").count(), 1);
            assert_eq!(world.sent_abroad(), ["join", "leave", "join", "leave"]);
        },
    );
}

#[test]
fn many_seats_take_several_entries() {
    let mut world = federating();
    let seats: Vec<_> = (0..25).map(|number| format!("{number}@far/{}", "n".repeat(800))).collect();
    seats.iter().for_each(|seat| world.enter_abroad(seat));

    // A gap before the answer to a new join brings the notice at once, without a repair.
    assert_eq!(world.report_gap(None).len(), seats.len());
    seats.iter().for_each(|seat| drop(world.ask(ANN, &join(seat))));
    (0..2).for_each(|_| world.tick(1000));

    let batches: Vec<_> = std::iter::repeat_with(|| world.report_gap(None)).take_while(|batch| !batch.is_empty()).collect();
    assert!(batches.len() > 1);
    assert_eq!(batches.concat(), seats);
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
fn a_seat_without_a_record_is_known_from_its_next_message() {
    let mut world = seated();
    world.preload_state(ANN, |state| {
        state.seats.clear();
        state.views.clear();
    });
    assert!(world.report_gap(None).is_empty());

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
