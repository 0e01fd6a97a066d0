//! What the teams of an account cost, and what happens when they do not fit.

use std::ops::Range;
use std::sync::Arc;

use conclave_accounts::features::roster::Contact;
use conclave_accounts::features::teams::{TeamGrants, TeamOutcome};
use conclave_accounts::{AccountStep, BoundSessions, Circumstances, Content, DataChange, Decision, Envelope, FullName, Serial};
use conclave_cluster::home::{Directory, ENTRY_BYTES_MAX};
use conclave_cluster::shard::entry::ShardChange;
use conclave_cluster::wire::log;
use conclave_meta::FEATURE_LEVEL;
use conclave_xmpp::{BareJid, Nick, Timestamp, ns};

use super::world::{World, account};

/// The account of Ann, without a home.
struct Member {
    state: BoundSessions,
    at: Circumstances,
    /// The steps of the last decision.
    steps: Vec<AccountStep>,
}

impl Member {
    fn offline() -> Member {
        let at = Circumstances {
            now: Timestamp(1),
            clock: 0,
            serial: Serial::default(),
            index: 1,
            node: 1,
            disk_full: false,
            feature_level: FEATURE_LEVEL,
            directory: Arc::new(Directory::default()),
        };
        Member { state: BoundSessions::default(), at, steps: Vec::new() }
    }

    fn online() -> Member {
        Member { state: World::with(&["ann/1"]).homes[0].replica.shard().accounts().clone(), ..Member::offline() }
    }

    fn decide(&mut self, grants: &TeamGrants) -> TeamOutcome {
        self.at.serial.entry += 1;
        let mut decision = Decision::new(self.state.clone(), self.at.clone());
        let outcome = decision.apply_teams(&account("ann"), grants);

        let entry = crate::codec::entry(ShardChange::Account { origin: None, steps: decision.steps.clone() });
        assert!(log::encode(&entry, FEATURE_LEVEL).len() < ENTRY_BYTES_MAX / 2);

        self.state = decision.state;
        self.steps = decision.steps;
        outcome
    }

    /// Decides as often as it takes. Afterwards, another decision must change nothing.
    fn finish(&mut self, grants: &TeamGrants) -> TeamOutcome {
        let outcome = (0..20).map(|_| self.decide(grants)).find(|outcome| !outcome.has_more).unwrap();
        assert_eq!(self.decide(grants), outcome);
        assert_eq!(self.steps, []);
        outcome
    }

    fn contacts(&self) -> Vec<Contact> {
        self.state.data(&account("ann")).contacts.entries().iter().map(|(_, contact)| contact.clone()).collect()
    }

    fn bookmarks(&self) -> usize {
        self.state.data(&account("ann")).items.under(ns::BOOKMARKS).len()
    }
}

fn grants(name: &str, contacts: Range<u32>, rooms: Range<u32>) -> TeamGrants {
    TeamGrants {
        contacts: contacts.map(|number| (account(&format!("{number:03}")), vec![Arc::from(name)])).collect(),
        rooms: rooms.map(|number| BareJid::from_stored(&format!("{number}@rooms"))).collect(),
        ..TeamGrants::default()
    }
}

#[test]
fn the_largest_team_takes_one_decision_and_sends_nothing_for_an_offline_member() {
    let mut ann = Member::offline();
    assert_eq!(ann.decide(&grants("Sales", 0..199, 0..50)), TeamOutcome::default());
    assert!(ann.steps.iter().all(|step| matches!(step, AccountStep::Data(..))));
    assert_eq!((ann.contacts().len(), ann.bookmarks()), (199, 50));

    let marks: Vec<_> = ann.contacts().into_iter().map(|contact| contact.team.unwrap()).collect();
    assert!(marks.iter().all(|mark| Arc::ptr_eq(mark, &marks[0])), "equal marks share their memory");
}

#[test]
fn an_online_member_greets_a_hundred_contacts_with_one_presence_and_one_probe() {
    let mut ann = Member::online();
    ann.decide(&grants("Sales", 0..100, 0..0));
    assert_eq!(ann.steps.iter().filter(|step| matches!(step, AccountStep::Post(..))).count(), 2);
}

#[test]
fn the_longest_names_take_several_decisions_and_the_rest_is_counted() {
    let mut large = grants(&"n".repeat(16 * 256), 0..500, 0..0);
    large.rooms = (0..200).map(|number| BareJid::from_stored(&format!("{number:01000}@rooms"))).collect();
    let mut ann = Member::offline();

    let outcome = ann.finish(&large);
    assert_eq!((ann.contacts().len(), outcome.unfit_contacts), (124, 376));
    assert_eq!((ann.bookmarks(), outcome.unfit_bookmarks), (192, 8));

    assert_eq!(ann.finish(&TeamGrants::default()), TeamOutcome::default());
    assert_eq!((ann.contacts().len(), ann.bookmarks()), (0, 0));
}

#[test]
fn a_contact_stays_if_the_new_name_of_its_team_does_not_fit() {
    let mut ann = Member::offline();
    let long = Contact { name: Some("x".repeat(512 * 1024 - 200).into()), ..Contact::default() };
    ann.state.apply_data(&account("ann"), &[DataChange::Contact(account("zed"), Some(long))]);
    assert_eq!(ann.finish(&grants("Sales", 0..1, 0..0)).unfit_contacts, 0);

    assert_eq!(ann.finish(&grants(&"n".repeat(64), 0..1, 0..0)).unfit_contacts, 1);
    let contact = ann.contacts().remove(0);
    assert!(contact.effective_subscription().to && contact.team_names().is_empty());
}

#[test]
fn a_full_roster_gives_up_full_names_for_contacts() {
    let named = |contacts| {
        let mut grants = grants("Sales", contacts, 0..0);
        let name = FullName::parse(&"n".repeat(60)).unwrap();
        grants.full_names = grants.contacts.keys().map(|jid| (jid.clone(), name.clone())).collect();
        grants
    };
    let mut ann = Member::offline();
    let long = Contact { name: Some("x".repeat(512 * 1024 - 470).into()), ..Contact::default() };
    ann.state.apply_data(&account("ann"), &[DataChange::Contact(account("zed"), Some(long))]);
    assert_eq!(ann.finish(&named(1..3)).unfit_contacts, 0);

    assert_eq!(ann.finish(&named(0..3)).unfit_contacts, 2);
    let has_name: Vec<bool> = ann.contacts().iter().map(|contact| contact.full_name.is_some()).collect();
    assert_eq!(has_name, [true, false, false, false]);
}

#[test]
fn nicks_that_do_not_fit_are_counted_and_cost_no_bookmark() {
    let rooms = (0..192).map(|number| BareJid::from_stored(&format!("{number:01000}@rooms"))).collect();
    let mut full = TeamGrants { rooms, ..TeamGrants::default() };
    let mut ann = Member::offline();
    ann.finish(&full);

    full.nick = Some(Nick::from_stored(&"€".repeat(128)));
    assert!(ann.finish(&full).unfit_bookmarks > 180);
    assert_eq!(ann.bookmarks(), 192);
}

#[test]
fn additions_wait_but_removals_do_not() {
    fn fill_outbox(ann: &mut Member) {
        let envelope = Envelope {
            number: 1,
            time: Timestamp(1),
            from: account("cat").into(),
            generation: 0,
            to: Vec::new(),
            except: Vec::new(),
            content: Content::ItemProbe("n".repeat(4 * 1024 * 1024).into()),
        };
        ann.state.apply_step(&AccountStep::Post(0, envelope), 1);
    }

    let check = |obstruct: fn(&mut Member), bookmarks: usize| {
        let mut ann = Member::online();
        ann.finish(&grants("Sales", 0..2, 0..2));
        obstruct(&mut ann);

        assert_eq!(ann.finish(&grants("Sales", 1..3, 1..3)), TeamOutcome { is_waiting: true, ..TeamOutcome::default() });
        assert_eq!((ann.contacts().len(), ann.bookmarks()), (1, bookmarks));
    };
    check(|ann| ann.at.disk_full = true, 1);
    // A bookmark causes no envelope.
    check(fill_outbox, 2);
}
