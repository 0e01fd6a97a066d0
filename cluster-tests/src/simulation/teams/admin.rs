//! Meta, and the admin who changes it.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::{AccountRequest, FullName};
use conclave_cluster::home::Directory;
use conclave_meta::{Authority, FEATURE_LEVEL, Meta, MetaChange, MetaRequest, Placement, Team, TeamEdit, TeamRequest};
use conclave_muc::OwnDomains;
use conclave_xmpp::{BareJid, Timestamp};

use super::marks::{self, GrantHistory};
use super::{DOMAIN, INTERN, OWNER, USERS, account};
use crate::simulation::World;
use crate::simulation::replica_task::KnownAccounts;
use crate::simulation::resumption::CREDENTIALS;

const TEAMS_MAX: usize = 3;
/// Fewer than the accounts, so that there are namesakes. The last is no valid nick.
const FULL_NAMES: [Option<&str>; 4] = [None, Some("Kim Lee"), Some("Max Ray"), Some("Sam \u{1f600}")];

pub struct Admin {
    pub meta: Meta,
    pub history: GrantHistory,
    /// The earlier states of meta that have the same accounts, the oldest first.
    backups: Vec<Meta>,
}

impl Admin {
    pub fn new() -> Admin {
        let authority = Authority { certificate: String::new(), key: String::new() };
        let mut meta = Meta::default();
        meta.apply(&MetaChange::Begin { cluster: "simulated".to_owned(), shards: 1, wait_for: 1, authority });
        meta.apply(&MetaChange::FeatureLevel(FEATURE_LEVEL));
        meta.apply(&MetaChange::Place(0, Placement::default()));

        for name in USERS.into_iter().chain([OWNER, INTERN]) {
            let (changes, _) = meta.decide(&creation(name)).expect("the name is free");
            changes.iter().for_each(|change| meta.apply(change));
        }
        Admin { meta, history: GrantHistory::new(), backups: Vec::new() }
    }

    pub fn known(&self) -> KnownAccounts {
        let rooms = BareJid::from_stored(&format!("rooms.{DOMAIN}"));
        let domains = OwnDomains { accounts: BareJid::from_stored(DOMAIN), rooms, ..OwnDomains::default() };
        KnownAccounts {
            directory: Directory::of(&self.meta, 0, domains, Default::default()),
            deleted: self.meta.deleted_accounts().clone(),
        }
    }

    /// Does nothing if meta refuses, as it does for a member who is deleted.
    pub fn ask(&mut self, world: &mut World, request: &MetaRequest) {
        let Ok((changes, _)) = self.meta.decide(request) else { return };
        match request {
            _ if changes.is_empty() => return,
            MetaRequest::Team(_) => self.backups.push(self.meta.clone()),
            _ => self.backups.clear(),
        }
        changes.iter().for_each(|change| self.meta.apply(change));

        let teams = self.meta.teams();
        self.history.entry(teams.revision()).or_default().extend(marks::granted(teams));
        world.publish_accounts(self.known());
    }

    /// Takes meta back to one of its backups, while no node runs.
    pub fn go_back(&mut self, world: &mut World) {
        let kept = world.up_to(self.backups.len() as u64) as usize;
        if let Some(backup) = self.backups.drain(kept..).next() {
            self.meta = backup;
        }
        world.restore_accounts(self.known());
    }

    pub fn replace_intern(&mut self, world: &mut World) {
        let request = match self.meta.accounts().get(&account(INTERN)) {
            Some(_) => MetaRequest::Account(AccountRequest::Delete(account(INTERN))),
            None => creation(INTERN),
        };
        self.ask(world, &request);
    }

    pub fn rename(&mut self, world: &mut World) {
        let name = world.net.dice.pick(&FULL_NAMES).map(|name| FullName::from_stored(name.to_owned()));
        let renames = some_accounts(world).into_iter().map(|account| (account, name.clone())).collect();
        self.ask(world, &MetaRequest::Team(TeamRequest::Rename(renames)));
    }

    pub fn create_team(&mut self, world: &mut World) {
        let team = Team {
            name: new_name(world),
            has_contacts: true,
            members: USERS.into_iter().filter(|_| !world.net.once_in(4)).map(account).collect(),
            rooms: some_rooms(world),
            ..Team::default()
        };
        self.ask(world, &MetaRequest::Team(TeamRequest::Create(team)));
    }

    pub fn change_teams(&mut self, world: &mut World) {
        let chosen = world.net.dice.below(TEAMS_MAX);
        let Some(id) = self.meta.teams().iter().nth(chosen).map(|team| team.id) else { return self.create_team(world) };

        let mut edit = TeamEdit::default();
        match world.up_to(12) {
            0 => return self.ask(world, &MetaRequest::Team(TeamRequest::Delete(id))),
            1 => edit.name = Some(new_name(world)),
            2 => edit.has_contacts = Some(world.net.once_in(2)),
            3 => edit.detach = some_rooms(world).into_keys().collect(),
            4 | 5 => edit.attach = some_rooms(world),
            6..=8 => edit.remove = some_accounts(world),
            _ => edit.add = some_accounts(world),
        }
        self.ask(world, &MetaRequest::Team(TeamRequest::Edit(id, edit)));
    }
}

fn creation(name: &str) -> MetaRequest {
    MetaRequest::Account(AccountRequest::Add(account(name), CREDENTIALS.clone()))
}

fn new_name(world: &mut World) -> String {
    format!("Team {}", world.up_to(999))
}

fn some_accounts(world: &mut World) -> BTreeSet<BareJid> {
    USERS.into_iter().chain([INTERN]).filter(|_| world.net.once_in(2)).map(account).collect()
}

/// Rooms that suit a group, as the leader has them.
fn some_rooms(world: &mut World) -> BTreeMap<BareJid, Option<Timestamp>> {
    let leader = world.leader().and_then(|node| world.replica_task(node));
    let rooms = leader.map(|task| marks::suitable_rooms(task.replica().shard())).unwrap_or_default();
    rooms.into_iter().filter(|_| !world.net.once_in(3)).map(|(room, state)| (room, state.created)).collect()
}
