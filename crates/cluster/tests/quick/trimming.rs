//! A room's own limits erase what they hide, after the wait. A purge reaches what they hide, and the rooms in the trash.

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::delivery::trash::TrashRequest;
use conclave_cluster::home::HomeSettings;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::Service;
use conclave_muc::archive::MessageSearch;
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::summary::LIMITS_ONLY_HIDE;
use conclave_xmpp::{BareJid, Element, FullJid, Session, ns};

use crate::bench::{Bench, GRACE_MS, HERE, configure, finds, iq, join, say};
use crate::trash::Site;

const LINES: [&str; 3] = ["alpha", "beta", "gamma"];

const MESSAGES: &str = "muc#roomconfig_archivemessages";
const DAYS: &str = "muc#roomconfig_archivedays";

#[derive(Clone, Copy, Debug)]
enum Step {
    Set(&'static str, &'static str),
    Say(&'static str),
    Hours(u64),
    Restart,
    Upgrade,
    /// Which of the lines the archive, the feed or the state still has.
    Stored(&'static str),
}

use Step::{Hours, Restart, Say, Set, Stored, Upgrade};

impl Site {
    /// A persistent room of `ann` that has existed for longer than a new replica waits.
    fn with_room(level: u32) -> Site {
        let mut site = Site::of(Bench::at_level(level));
        site.set_level(level);
        site.bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_persistentroom", "1")]);

        (0..73).for_each(|_| site.run(1));
        site
    }

    fn set_level(&mut self, feature_level: u32) {
        let service = Service::clone(&self.bench.context.service);
        self.bench.context.service = Service { feature_level, room_messages_per_second: 100, ..service }.into();
        self.bench.replica.set(HomeSettings { grace_ms: GRACE_MS, sessions_per_account_max: 10, feature_level });
    }

    fn play(&mut self, steps: &[Step]) {
        for (number, step) in steps.iter().enumerate() {
            match *step {
                Set(field, value) => self.bench.ask_each("ann", [configure(field, value)]),
                Say(text) => self.bench.ask_each("ann", [say(text)]),
                Hours(hours) => (0..hours).for_each(|_| self.run(1)),
                Restart => {
                    self.bench.restart();
                    self.bench.commit_all();
                }
                Upgrade => self.set_level(FEATURE_LEVEL),
                Stored(lines) => assert_eq!(self.stored(), lines, "the stored lines at step {number} of {steps:?}"),
            }
            self.run(0);
        }
    }

    fn stored(&mut self) -> String {
        let mut all = format!("{:?}", self.bench.kept());
        all += &format!("{:?}", self.bench.feed);
        for (_, value) in self.bench.replica.shard().freeze() {
            all += &String::from_utf8_lossy(&value);
        }
        Vec::from_iter(LINES.into_iter().filter(|line| all.contains(line))).join(" ")
    }

    fn ask_as(&mut self, sender: &str, request: &ServiceRequest) -> String {
        let session = Session { jid: FullJid::from_stored(sender).unwrap(), id: 1 };
        let kind = RequestKind::Room(self.bench.room.clone(), request.stanza(&self.bench.room).into());

        let mut delivered = self.bench.put_by(HERE, session, kind);
        delivered.extend(self.bench.commit_all());
        delivered.concat()
    }

    fn destroy(&mut self) {
        let destroy = Element::new("query", ns::MUC_OWNER).with_child(Element::new("destroy", ns::MUC_OWNER));
        self.bench.ask_each("ann", [iq("set", "d", destroy)]);
    }

    fn trimmed(&self) -> u64 {
        self.bench.replica.shard().room(&self.bench.room).unwrap().trimmed().live
    }
}

fn play(level: u32, steps: &[Step]) -> Site {
    let mut site = Site::with_room(level);
    site.play(&LINES.map(Say));
    site.play(steps);
    site
}

#[test]
fn a_limit_erases_what_it_has_hidden_for_the_whole_wait() {
    const ALL: Step = Stored("alpha beta gamma");
    for steps in [
        &[Set(MESSAGES, "1"), Hours(71), ALL, Hours(1), Stored("gamma")][..],
        &[Set(DAYS, "1"), Hours(96), ALL, Hours(1), Stored("")],
        &[Set(MESSAGES, "2"), Hours(10), Set(MESSAGES, "1"), Hours(62), Stored("beta gamma"), Hours(10), Stored("gamma")],
        &[Set(MESSAGES, "3"), Hours(10), Say("delta"), Hours(72), ALL, Hours(1), Stored("beta gamma")],
        &[Set(MESSAGES, "1"), Hours(40), Restart, Hours(31), ALL, Hours(1), Stored("gamma")],
    ] {
        play(FEATURE_LEVEL, steps);
    }
}

#[test]
fn what_a_raised_limit_shows_again_is_not_erased() {
    finds("shown-lines-erased", "the stored lines", || {
        for steps in [
            &[Set(MESSAGES, "1"), Hours(71), Set(MESSAGES, "2"), Hours(100), Stored("beta gamma")][..],
            &[Set(MESSAGES, "1"), Hours(71), Set(MESSAGES, "0"), Hours(100), Stored("alpha beta gamma")],
            &[Set(MESSAGES, "1"), Hours(70), Set(MESSAGES, "0"), Set(MESSAGES, "1"), Hours(71), Stored("alpha beta gamma")],
        ] {
            play(FEATURE_LEVEL, steps);
        }
    });
}

#[test]
fn a_room_that_has_stopped_archiving_counts_its_archive_and_its_history_apart() {
    let stop = Set("muc#roomconfig_enablearchiving", "0");
    let steps = [Say("alpha"), stop, Say("beta"), Say("gamma"), Set(MESSAGES, "1"), Hours(72), Stored("alpha gamma")];
    Site::with_room(FEATURE_LEVEL).play(&steps);

    let steps = [stop, Say("alpha"), Set(DAYS, "1"), Hours(96), Stored("alpha"), Hours(1), Stored("")];
    Site::with_room(FEATURE_LEVEL).play(&steps);
}

#[test]
fn a_limit_from_before_level_22_only_hides_until_an_owner_changes_it() {
    let only_hides = |site: &Site| {
        let line = site.bench.replica.shard().room_lines_at(None, site.bench.context.now).remove(0);
        line.traits.iter().any(|name| name == LIMITS_ONLY_HIDE)
    };

    let unrelated = Set("muc#roomconfig_roomname", "Den");
    let mut site =
        play(21, &[Set(MESSAGES, "1"), Upgrade, unrelated, Set(MESSAGES, "01"), Hours(100), Stored("alpha beta gamma")]);
    assert!(only_hides(&site));

    site.play(&[Set(MESSAGES, "2"), Hours(71), Stored("alpha beta gamma"), Hours(1), Stored("beta gamma")]);
    assert!(!only_hides(&site));
}

#[test]
fn activations_add_no_waits_to_a_busy_room_and_a_quiet_one_logs_nothing() {
    let mut site = play(FEATURE_LEVEL, &[Set(MESSAGES, "1")]);
    for _ in 0..200 {
        site.play(&[Say("delta"), Restart, Say("delta"), Restart, Hours(1)]);

        let trimming = site.bench.replica.shard().room(&site.bench.room).unwrap().state().unwrap().trimming.unwrap();
        assert!(trimming.waiting.len() <= 73, "{trimming:?}");
    }

    site.play(&[Hours(74)]);
    let index = site.bench.index;
    site.play(&[Hours(100)]);
    assert_eq!(site.bench.index, index);
}

#[test]
fn every_room_of_an_archive_begins_behind_what_is_erased() {
    let mut site = play(FEATURE_LEVEL, &[Set("muc#roomconfig_keeparchive", "1"), Set(MESSAGES, "2"), Hours(72)]);
    let trimmed = site.trimmed();
    assert!(trimmed > 0);

    site.destroy();
    site.play(&[Restart]);
    site.ask_as("c/admin", &create());
    assert_eq!(site.trimmed(), trimmed);

    // The heir's wait began before the end of a room that shares its archive.
    site.ask_as("c/admin", &limit_of_one());
    site.run(0);
    site.play(&[Hours(10)]);
    site.ask_as("c/admin", &ServiceRequest::Destroy { end: Default::default(), idle_days: None });
    site.ask_as("c/admin", &create());
    site.ask_as("c/admin", &ServiceRequest::Destroy { end: Default::default(), idle_days: None });
    site.ask(TrashRequest::Restore(2));
    site.play(&[Hours(62), Stored("gamma")]);

    let sharer = &site.bench.replica.shard().trash().get(3).unwrap().room;
    assert!(site.trimmed() > trimmed && sharer.trimmed().live == site.trimmed());
}

fn create() -> ServiceRequest {
    ServiceRequest::Create { options: Default::default(), affiliations: Vec::new() }
}

fn limit_of_one() -> ServiceRequest {
    ServiceRequest::Configure([("archivemessages".to_owned(), vec!["1".to_owned()])].into())
}

fn search_of_ann(with_hidden: bool) -> ServiceRequest {
    let sender = Some(BareJid::from_stored("ann@h"));
    ServiceRequest::Search(Box::new(MessageSearch { sender, with_hidden, max: 10, ..MessageSearch::default() }))
}

#[test]
fn only_exports_and_purges_see_what_a_limit_hides() {
    let mut site = play(FEATURE_LEVEL, &[Set(MESSAGES, "1")]);
    for (sender, request, sees_hidden) in [
        ("c/admin", ServiceRequest::ReadArchive(None), true),
        ("c/admin", search_of_ann(true), true),
        ("c/admin", search_of_ann(false), false),
        ("ann@h/2", ServiceRequest::ReadArchive(None), false),
    ] {
        let answer = site.ask_as(sender, &request);
        assert!(answer.contains("gamma") && answer.contains("alpha") == sees_hidden, "{request:?}: {answer}");
    }
}

#[test]
fn a_retraction_in_the_trash_wipes_the_message_and_its_corrections_for_good() {
    let mut site = Site::with_room(FEATURE_LEVEL);
    let correction = say("beta").with_child(Element::new("replace", ns::CORRECT).with("id", "1"));
    site.bench.ask_each("ann", [say("alpha").with("id", "1"), correction, say("gamma")]);
    site.destroy();

    let id = site.bench.kept()[0].message.stanza_id.to_string();
    let in_trash = |number, request| ServiceRequest::InTrash(number, Box::new(request));
    let retract = ServiceRequest::Retract { id, reason: None, is_purge: true };

    for (sender, number) in [("ann@h/2", 1), ("c/admin", 2)] {
        for request in [search_of_ann(true), retract.clone()] {
            let answer = site.ask_as(sender, &in_trash(number, request));
            assert!(answer.contains("type='error'") && !answer.contains("alpha"), "{answer}");
        }
    }
    assert!(site.ask_as("c/admin", &in_trash(1, search_of_ann(true))).contains("alpha"));

    // The second request is a retry, and adds no notice.
    for _ in 0..2 {
        let answer = site.ask_as("c/admin", &in_trash(1, retract.clone()));
        assert!(answer.contains("type='result'"), "{answer}");
        assert_eq!((site.stored().as_str(), site.bench.kept().len()), ("gamma", 4));
    }

    site.ask(TrashRequest::Restore(1));
    assert!(site.bench.replica.shard().room(&site.bench.room).is_some());
    assert_eq!(site.stored(), "gamma");
}

#[test]
fn the_history_omits_the_waiting_lines_that_markers_have_displaced() {
    let mut site = play(FEATURE_LEVEL, &[]);
    let displayed = Element::new("displayed", ns::CHAT_MARKERS).with("id", "1");
    let marker = Element::new("message", ns::CLIENT).with("type", "groupchat").with_child(displayed);
    site.bench.ask_each("ann", [marker.clone(), marker]);

    let history = |site: &mut Site, who: &str| {
        let joined = [site.bench.ask(who, join(who)), site.bench.commit_all()].concat().concat();
        Vec::from_iter(LINES.into_iter().filter(|line| joined.contains(line))).join(" ")
    };
    site.play(&[Set(MESSAGES, "3")]);
    assert_eq!(history(&mut site, "bob"), "gamma");

    site.bench.ask_each("ann", [configure(MESSAGES, "5")]);
    assert_eq!(history(&mut site, "cat"), "alpha beta gamma");
}
