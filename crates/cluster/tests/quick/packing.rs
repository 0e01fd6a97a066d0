//! Checkpoints, snapshots and reloaded shards agree in both layouts, and a home paces the change from one to the other.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_accounts::features::roster::Contact;
use conclave_accounts::features::subscription::Subscription;
use conclave_accounts::features::teams::TeamMark;
use conclave_accounts::{AccountStep, DataChange, FullName, SessionChange};
use conclave_cluster::Shard;
use conclave_cluster::home::HomeSettings;
use conclave_cluster::replica::driver::{KnownLeader, Moment, ReplicaDriver, ReplicaDriverOutput};
use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_cluster::shard::idle_data::{IdlePass, SharedGenerations};
use conclave_cluster::shard::packing::PackCursor;
use conclave_cluster::shard::restore::with_archive;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::change::{Announcement, Destruction, Item, Moderation, WholeRoom};
use conclave_muc::{Actor, Affiliation, Change, RoomConfig};
use conclave_xmpp::{BareJid, Fragment, Timestamp};
use proptest::prelude::*;

use crate::bench::{HERE, checkpoint};
use crate::codec::entry;
use crate::samples::{bare, session};

type Records = BTreeMap<Vec<u8>, Vec<u8>>;

/// One text of this length fits a packed list, and two do not.
const LONG: usize = 9000;
const OWNERS: usize = 3;

/// Rooms and accounts alternate in the order of JIDs.
fn room(owner: usize) -> BareJid {
    bare(&format!("{owner}@c"))
}

fn account(owner: usize) -> BareJid {
    bare(&format!("{owner}@h"))
}

/// `text` is the length of the reason; `None` removes the member.
fn member(number: usize, text: Option<usize>) -> Item {
    Item::Affiliation {
        jid: account(number),
        affiliation: if text.is_some() { Affiliation::Member } else { Affiliation::None },
        nick: None,
        reason: text.map(|length| "r".repeat(length)),
        evicted: None,
        roles: Vec::new(),
        until: None,
        is_of_team: false,
        keeps_wish: false,
    }
}

#[derive(Clone, Debug)]
enum Action {
    /// Sets or removes both a member of the room and a contact of the account.
    Set {
        owner: usize,
        item: usize,
        text: Option<usize>,
    },
    /// Replaces the whole moderation log with short actions.
    Churn(usize),
    Talk(usize),
    Destroy {
        owner: usize,
        leaves_tombstone: bool,
    },
    Erase(usize),
    Pack(Option<BareJid>),
    /// All rooms and accounts have been idle for long.
    Idle,
    Checkpoint,
    Restart,
}

#[derive(Default)]
struct Stored {
    shard: Shard,
    records: Records,
    generations: SharedGenerations,
}

impl Stored {
    fn apply(&mut self, change: ShardChange) {
        let (epoch, number) = self.shard.position();
        let entry = ShardEntry { epoch, number: number + 1, ..entry(change) };
        assert!(!self.shard.apply(self.shard.applied() + 1, &entry).void);
    }

    /// Creates the room first, if need be.
    fn change_room(&mut self, owner: usize, change: Change) {
        if self.shard.room(&room(owner)).is_none() {
            let config = RoomConfig { persistent: true, ..RoomConfig::default() };
            let whole = WholeRoom { config, occupant_key: [1; 32], items: Vec::new(), notes_time: true, is_imported: false };
            self.apply(ShardChange::Room { room: room(owner), origin: None, change: Change::Create(Box::new(whole)) });
        }
        self.apply(ShardChange::Room { room: room(owner), origin: None, change });
    }

    fn change_account(&mut self, step: AccountStep) {
        self.apply(ShardChange::Account { origin: None, steps: vec![step] });
    }

    fn moderate(&mut self, owner: usize, items: Vec<Item>) {
        let actor = Some(Actor { nick: None, jid: session().jid });
        self.change_room(owner, Change::Moderate(Moderation { actor, items, is_noted: true }));
    }

    fn set(&mut self, owner: usize, item: usize, text: Option<usize>) {
        self.moderate(owner, vec![member(item, text)]);

        let contact = text.map(|length| Contact {
            name: Some("n".repeat(length).into()),
            groups: (0..item % 3).map(|group| group.to_string().into_boxed_str()).collect(),
            subscription: Subscription { to: item == 1, ..Subscription::default() },
            team: (item == 2).then(|| TeamMark { names: vec!["Sales".into()], is_own: true }.into()),
            full_name: (item == 2).then(|| FullName::from_stored("Bob Ray".to_owned())),
        });
        self.change_account(AccountStep::Data(account(owner), DataChange::Contact(account(item), contact)));
    }

    fn act(&mut self, action: Action) {
        match action {
            Action::Set { owner, item, text } => self.set(owner, item, text),
            Action::Churn(owner) => self.moderate(owner, (0..100).flat_map(|_| [member(9, Some(0)), member(9, None)]).collect()),
            Action::Talk(owner) => {
                let content = Fragment::from_stored("<body>hi</body>");
                self.change_room(owner, Change::Announce(Announcement { content, ..Announcement::default() }));
            }
            Action::Destroy { owner, leaves_tombstone } => {
                let tombstone_until = leaves_tombstone.then_some(Timestamp(2_000_000_000_000));
                self.change_room(owner, Change::Destroy(Destruction { tombstone_until, ..Destruction::default() }));
            }
            Action::Erase(owner) => self.change_account(AccountStep::Erase(account(owner))),
            Action::Pack(up_to) => self.apply(ShardChange::Pack { up_to }),
            Action::Idle => self.pass_at(Timestamp(u64::MAX), 1),
            Action::Checkpoint => _ = self.save_and_reload(),
            Action::Restart => self.shard = self.save_and_reload(),
        }
    }

    /// Begins a pass over the idle data.
    fn pass_at(&mut self, time: Timestamp, ticks: usize) {
        let mut pass = IdlePass::default();
        pass.generations = self.generations.clone();
        (0..ticks).for_each(|_| pass.tick(&mut self.shard, 0, time));
    }

    /// Whether the history, the moderation log and the roster are decoded.
    fn decoded(&self, owner: usize) -> [bool; 3] {
        let state = self.shard.room(&room(owner)).unwrap().state().unwrap();
        [
            state.history.is_decoded(),
            state.moderated.is_decoded(),
            self.shard.accounts().data(&account(owner)).contacts.is_decoded(),
        ]
    }

    fn save_and_reload(&mut self) -> Shard {
        checkpoint(&mut self.records, self.shard.changes());
        assert!(self.records == self.shard.freeze().collect::<Records>(), "the checkpoints differ from a snapshot");

        let reloaded = Shard::read(Some(self.shard.applied()), &Vec::from_iter(&self.records)).unwrap();
        assert!(self.records == reloaded.freeze().collect::<Records>(), "the reloaded shard has other records");
        assert!(reloaded.accounts() == self.shard.accounts(), "the reloaded shard has other rosters");

        for jid in (0..OWNERS).map(room) {
            let lists = |shard: &Shard| shard.room(&jid)?.state().map(|state| (state.affiliates, state.moderated.to_queue()));
            assert!(lists(&reloaded) == lists(&self.shard), "the reloaded {jid} has other lists");
        }
        reloaded
    }

    /// The numbers of records of affiliations, moderations and contacts after a checkpoint.
    fn saved_counts(&mut self) -> [usize; 3] {
        self.save_and_reload();
        let count = |part: &str| self.records.keys().filter(|key| String::from_utf8_lossy(key).contains(part)).count();
        ["\0affiliate", "\0moderat", "data/"].map(count)
    }
}

/// Each owner has a room and an account, whose lists have this many short items.
fn filled(owners: usize, items: usize) -> Stored {
    let mut stored = Stored::default();
    for owner in 0..owners {
        (0..items).for_each(|item| stored.set(owner, item, Some(1)));
    }
    stored.act(Action::Restart);
    stored
}

fn action() -> impl Strategy<Value = Action> {
    let text = prop::sample::select(vec![None, Some(0), Some(LONG), Some(LONG)]);
    let cursors = (0..OWNERS).flat_map(|owner| [Some(room(owner)), Some(account(owner))]).chain([None]);
    prop_oneof![
        24 => (0..OWNERS, 0..3_usize, text).prop_map(|(owner, item, text)| Action::Set { owner, item, text }),
        1 => (0..OWNERS).prop_map(Action::Churn),
        2 => (0..OWNERS).prop_map(Action::Talk),
        2 => (0..OWNERS, any::<bool>()).prop_map(|(owner, leaves_tombstone)| Action::Destroy { owner, leaves_tombstone }),
        2 => (0..OWNERS).prop_map(Action::Erase),
        4 => prop::sample::select(Vec::from_iter(cursors)).prop_map(Action::Pack),
        6 => Just(Action::Idle),
        6 => Just(Action::Checkpoint),
        3 => Just(Action::Restart),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn checkpoints_equal_snapshots_while_the_cursor_moves(actions in prop::collection::vec(action(), 1..60)) {
        let mut stored = filled(OWNERS, 2);
        actions.into_iter().for_each(|action| stored.act(action));
        stored.save_and_reload();
    }
}

#[test]
fn a_list_is_one_record_while_it_is_behind_the_cursor_and_fits() {
    let mut stored = filled(1, 3);
    assert_eq!(stored.saved_counts(), [3, 3, 3]);

    stored.act(Action::Pack(Some(room(0))));
    assert_eq!(stored.saved_counts(), [1, 1, 3]);

    stored.act(Action::Pack(None));
    stored.set(0, 0, Some(LONG));
    assert_eq!(stored.saved_counts(), [1, 1, 1]);

    stored.set(0, 1, Some(LONG));
    assert_eq!(stored.saved_counts(), [3, 5, 3]);

    stored.set(0, 1, None);
    stored.act(Action::Churn(0));
    assert_eq!(stored.saved_counts(), [1, 1, 1]);

    // A full moderation log changes without growing.
    stored.set(0, 0, None);
    stored.set(0, 2, None);
    assert_eq!(stored.saved_counts(), [0, 1, 0]);
}

#[test]
fn packing_and_talk_leave_a_moderation_log_encoded() {
    let mut stored = filled(1, 3);
    for action in [Action::Pack(None), Action::Talk(0)] {
        stored.act(action);
        let reloaded = stored.save_and_reload();
        assert!(!stored.shard.room(&room(0)).unwrap().state().unwrap().moderated.is_decoded());
        stored.shard = reloaded;
    }
}

#[test]
fn idle_lists_are_encoded_again_without_a_write() {
    const MANY: usize = 150;
    let mut stored = filled(MANY, 3);
    for owner in 0..MANY {
        stored.set(owner, 4, Some(1));
        stored.act(Action::Talk(owner));
    }
    stored.act(Action::Checkpoint);
    let all_are = |stored: &Stored, expected| (0..MANY).all(|owner| stored.decoded(owner) == expected);

    let said = entry(ShardChange::TeamRevision(0)).time;
    stored.pass_at(said.plus(599_000), 5);
    assert!(all_are(&stored, [true, true, false]), "only the accounts are idle");

    stored.pass_at(said.plus(600_000), 4);
    assert!(!all_are(&stored, [false; 3]), "a tick has visited more than a page");
    stored.pass_at(said.plus(600_000), 5);
    assert!(all_are(&stored, [false; 3]));
    assert_eq!(stored.shard.changes().len(), 1, "a checkpoint has more than the header");
    stored.save_and_reload();
}

#[test]
fn visits_of_all_accounts_leave_rosters_encoded() {
    let mut stored = filled(OWNERS, 3);
    stored.act(Action::Pack(None));
    stored.act(Action::Restart);
    stored.change_account(AccountStep::Data(account(0), DataChange::Synced(Some(7))));
    stored.act(Action::Checkpoint);

    let accounts = stored.shard.accounts();
    assert!(accounts.data(&account(0)).has_team_marks());
    assert_eq!(accounts.known_to(&account(0)).len(), 3);
    assert!(accounts.acquaintances(&account(7)).is_empty());
    assert!(!stored.decoded(0)[2]);
    assert_eq!(accounts.acquaintances(&account(1)), [account(0), account(2)]);
}

#[test]
fn the_shards_of_a_node_share_the_names_of_deleted_accounts_once_they_agree() {
    let delete = |stored: &mut Stored, number: usize| {
        let change = SessionChange::Deleted { account: account(number), generation: number as u64 };
        stored.apply(ShardChange::Session { origin: None, change });
    };
    let mut first = Stored::default();
    let mut second = Stored { generations: first.generations.clone(), ..Stored::default() };

    delete(&mut first, 1);
    delete(&mut first, 2);
    delete(&mut second, 1);
    [&mut first, &mut second].into_iter().for_each(|stored| stored.act(Action::Idle));
    assert_eq!([&first, &second].map(|stored| stored.shard.accounts().generations().size()), [2, 1]);

    delete(&mut second, 2);
    [&mut first, &mut second].into_iter().for_each(|stored| stored.act(Action::Idle));
    assert!(first.shard.accounts().generations().ptr_eq(second.shard.accounts().generations()));
    second.save_and_reload();
}

/// A home that starts from a restored backup. Its log commits at once.
struct RestoredHome(ReplicaDriver<u64>);

impl RestoredHome {
    fn of(shard: &Shard) -> RestoredHome {
        let settings = HomeSettings { grace_ms: 1000, sessions_per_account_max: 10, feature_level: FEATURE_LEVEL };
        let mut driver = ReplicaDriver::new(HERE, settings, Arc::default(), 0);
        driver.replica_mut().count_writes_in(Arc::default());

        let restored = shard.freeze().map(|(key, value)| (key.clone(), with_archive(&key, &value, None).unwrap()));
        driver.restore(Some(shard.applied()), &Vec::from_iter(restored)).unwrap();
        driver.note_leader(KnownLeader::Us(1), at(0));

        let mut home = RestoredHome(driver);
        home.tick(at(0));
        home
    }

    fn shard(&self) -> &Shard {
        self.0.replica().shard()
    }

    /// Returns whether the cursor has moved.
    fn tick(&mut self, at: Moment) -> bool {
        let before = self.shard().pack_cursor().clone();
        self.0.tick(at);
        while let Some(output) = self.0.next_output() {
            if let ReplicaDriverOutput::Propose { entry, .. } = output {
                let index = self.shard().applied() + 1;
                self.0.committed(index, Some(&entry[..]), at).unwrap();
            }
        }
        *self.shard().pack_cursor() != before
    }

    fn save(&mut self) {
        assert!(self.0.replica().needs_checkpoint());
        let index = self.shard().applied();
        self.0.replica_mut().changes();
        self.0.replica_mut().release_writes(index);
        assert!(!self.0.replica().needs_checkpoint());
    }
}

fn at(now: u64) -> Moment {
    Moment { now, time: Timestamp(now), disk_full: false }
}

#[test]
fn the_activation_packs_a_small_shard() {
    let small = filled(2, 3).shard;
    assert_eq!(*small.pack_cursor(), PackCursor::NotBegun);

    let mut home = RestoredHome::of(&small);
    assert!(!home.tick(at(100)));
    assert_eq!(*home.shard().pack_cursor(), PackCursor::Done);
}

#[test]
fn a_home_paces_the_packing_and_its_successor_resumes() {
    // Two rooms and two accounts make a batch.
    let mut home = RestoredHome::of(&filled(7, 170).shard);
    assert!(!home.tick(Moment { disk_full: true, ..at(100) }));
    assert!(home.tick(at(200)));
    assert_eq!(home.shard().pack_cursor().jid(), Some(&account(1)));

    home.save();
    assert!(!home.tick(at(300)), "the pause is not over");
    assert!(!home.0.can_rest());
    assert!(home.tick(at(1200)));
    assert!(!home.tick(at(9000)), "the last batch is not saved");

    let mut successor = RestoredHome::of(home.shard());
    assert!(successor.tick(at(100)));
    assert_eq!(successor.shard().pack_cursor().jid(), Some(&account(5)));

    successor.save();
    assert!(successor.tick(at(1100)));
    assert_eq!(*successor.shard().pack_cursor(), PackCursor::Done);
}
