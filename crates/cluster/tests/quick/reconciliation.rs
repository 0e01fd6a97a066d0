//! A home makes its rooms and accounts agree with the groups in meta (I37).

mod batches;
mod revisions;
mod rooms;

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::delivery::teams::{TeamProgress, TeamQuery};
use conclave_cluster::home::Directory;
use conclave_meta::{Team, TeamChange, TeamEdit, TeamId};
use conclave_muc::Room;
use conclave_xmpp::{BareJid, Element};

use crate::bench::{Bench, configure, join, session};
use crate::feed::verdict;

const STAFF: TeamId = 1;
const NOBODY: [&str; 0] = [];
const PERSISTENT: &str = "muc#roomconfig_persistentroom";
const MEMBERS_ONLY: &str = "muc#roomconfig_membersonly";

/// A home, and its node's meta.
struct Site {
    bench: Bench,
    directory: Directory,
    /// The home's monotonic time in milliseconds.
    now: u64,
}

fn jid(name: &str) -> BareJid {
    BareJid::parse(&format!("{name}@h")).unwrap()
}

impl Site {
    /// Ann sits in her room, which suits a group.
    fn new() -> Site {
        let mut site = Site { bench: Bench::new(), directory: Directory::default(), now: 0 };
        site.create_room("ann");
        site
    }

    /// The group "Staff" has these members and the room, and is complete.
    fn with_staff(members: &[&str]) -> Site {
        let mut site = Site::new();
        site.create(site.staff(members));
        site.settle();
        site
    }

    fn create_room(&mut self, owner: &str) {
        for stanza in [join(owner), configure(PERSISTENT, "1"), configure(MEMBERS_ONLY, "1")] {
            self.grant(owner, stanza);
        }
    }

    fn staff(&self, members: &[&str]) -> Team {
        let rooms = [(self.bench.room.clone(), self.room().state().unwrap().created)].into();
        let members = members.iter().copied().map(jid).collect();
        Team { id: STAFF, name: "Staff".to_owned(), has_contacts: true, members, rooms, ..Team::default() }
    }

    fn change(&mut self, change: TeamChange) {
        let teams = &mut self.directory.teams;
        teams.apply(&change);
        teams.apply(&TeamChange::Revision(teams.revision() + 1));
        self.bench.replica.note_directory(self.directory.clone());
    }

    fn create(&mut self, team: Team) {
        self.change(TeamChange::Create(team));
    }

    fn add(&mut self, name: &str) {
        self.change(TeamChange::Edit(STAFF, TeamEdit { add: [jid(name)].into(), ..TeamEdit::default() }));
    }

    fn remove(&mut self, name: &str) {
        self.change(TeamChange::Edit(STAFF, TeamEdit { remove: [jid(name)].into(), ..TeamEdit::default() }));
    }

    fn tick_without_commit(&mut self) -> Vec<String> {
        self.now += 100;
        let context = self.bench.context.clone();
        self.bench.run(|replica, out| {
            replica.tick(self.now, context.now, out);
            if let Some((home, shard)) = replica.home_mut() {
                home.follow_teams(shard, &context, out);
            }
        })
    }

    /// Returns all that is delivered meanwhile.
    fn tick(&mut self, times: usize) -> String {
        (0..times).flat_map(|_| [self.tick_without_commit(), self.bench.commit_all()].concat()).collect()
    }

    /// Ticks until the home rests, and returns the number of ticks.
    fn settle(&mut self) -> usize {
        let ticks = (1..1000).find(|_| {
            self.tick(1);
            self.rests()
        });
        ticks.expect("the home comes to rest")
    }

    fn rests(&self) -> bool {
        self.bench.replica.can_rest(0)
    }

    fn ask(&mut self, who: &str, stanza: Element) -> String {
        // This keeps the room below its rate limit.
        self.bench.context.now = self.bench.context.now.plus(500);
        [self.bench.ask(who, stanza), self.bench.commit_all()].concat().concat()
    }

    #[track_caller]
    fn grant(&mut self, who: &str, stanza: Element) {
        let answer = self.ask(who, stanza);
        assert!(!answer.is_empty() && !answer.contains("type='error'"), "{answer}");
    }

    #[track_caller]
    fn refuse(&mut self, who: &str, stanza: Element, text: &str) {
        let answer = self.ask(who, stanza);
        assert!(answer.contains("type='error'") && answer.contains(text), "{answer}");
    }

    fn bind(&mut self, who: &str) {
        let bind = SessionRequest::Bind { session: session(who), attachment: Default::default(), options: None };
        self.bench.put(who, RequestKind::Session(bind));
        self.bench.commit_all();
        assert!(self.bench.replica.shard().accounts().get(&session(who)).is_some());
    }

    /// Asks about "Staff", and about the affiliations of `accounts`.
    fn progress(&mut self, accounts: &[&str]) -> TeamProgress {
        let accounts = accounts.iter().copied().map(jid).collect();
        let query = TeamQuery { team: Some(STAFF), rooms: vec![self.bench.room.clone()], accounts };
        match verdict(&mut self.bench, RequestKind::Teams(Box::new(query))) {
            HomeReply::Teams(progress) => *progress,
            other => panic!("{other:?} is no progress"),
        }
    }

    fn room(&self) -> &Room {
        self.bench.replica.shard().room(&self.bench.room).unwrap()
    }

    /// The names of the room's marked members.
    fn marked(&self) -> Vec<String> {
        let all = self.room().state().unwrap().affiliates;
        all.iter().filter(|(_, record)| record.is_of_team).map(|(jid, _)| jid.local().unwrap().to_owned()).collect()
    }

    fn roster(&self, name: &str) -> Vec<String> {
        let data = self.bench.replica.shard().accounts().data(&jid(name));
        data.contacts.entries().iter().map(|(jid, _)| jid.local().unwrap().to_owned()).collect()
    }
}
