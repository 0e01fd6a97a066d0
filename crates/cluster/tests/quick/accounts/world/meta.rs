//! What meta tells the homes: which accounts exist, which are being deleted, and which nodes live.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use conclave_accounts::{Account, AccountChange, Accounts, Trashed};
use conclave_cluster::ShardMap;
use conclave_cluster::home::Directory;
use conclave_meta::{Deletion, FullName, Lives, NameRecord, OpenDeletions, Team, TeamChange, TeamEdit, TeamId, Teams};
use conclave_xmpp::access::Sanctions;
use conclave_xmpp::sasl::ITERATIONS_MIN;
use conclave_xmpp::{BareJid, Credentials, Nick};

use super::{Lane, World, account};

static CREDENTIALS: LazyLock<Arc<Credentials>> =
    LazyLock::new(|| Credentials::derive("p", b"salt", ITERATIONS_MIN).unwrap().into());

/// The only team.
const SALES: TeamId = 1;

#[derive(Default)]
pub struct Meta {
    pub accounts: Accounts,
    reports_to: Option<BareJid>,
    deletions: u64,
    teams: Teams,
    /// The number of each open deletion, and whether each shard has yet to report.
    deleted: BTreeMap<BareJid, (u64, [bool; 2])>,
}

impl World {
    pub fn create(&mut self, name: &str) {
        assert!(!self.is_being_deleted(name));
        let created = Account::new((**CREDENTIALS).clone(), self.meta.deletions, Default::default());
        self.meta.accounts.apply(&AccountChange::Put(account(name), created));
        self.spread_meta();
    }

    pub fn set_reports_to(&mut self, name: &str) {
        self.meta.reports_to = Some(account(name));
        self.spread_meta();
    }

    pub fn make_admin(&mut self, name: &str) {
        let admin = Account { is_admin: true, ..Account::new((**CREDENTIALS).clone(), 0, Default::default()) };
        self.meta.accounts.apply(&AccountChange::Put(account(name), admin));
        self.spread_meta();
    }

    /// Nobody tells the account's home, as if the node had crashed after the entry.
    pub fn change_password(&mut self, name: &str) {
        let mut changed = self.meta.accounts.get(&account(name)).unwrap().clone();
        changed.login_version += 1;

        self.meta.accounts.apply(&AccountChange::Put(account(name), changed));
        self.spread_meta();
    }

    /// Puts an account into the trash, or takes it out.
    pub fn set_trashed(&mut self, name: &str, is_trashed: bool) {
        let trashed = is_trashed.then_some(Trashed { since: self.context.now, erases_files: false, is_by_user: false });
        let changed = Account { trashed, ..self.meta.accounts.holder(&account(name)).unwrap().clone() };

        self.meta.accounts.apply(&AccountChange::Put(account(name), changed));
        self.spread_meta();
        self.settle();
    }

    pub fn delete(&mut self, name: &str) {
        self.meta.accounts.apply(&AccountChange::Delete(account(name)));
        self.meta.deletions += 1;
        self.meta.deleted.insert(account(name), (self.meta.deletions, [true; 2]));
        self.spread_meta();
    }

    pub fn join_team(&mut self, names: &[&str]) {
        self.edit_team(TeamEdit { add: names.iter().copied().map(account).collect(), ..TeamEdit::default() });
    }

    pub fn leave_team(&mut self, names: &[&str]) {
        self.edit_team(TeamEdit { remove: names.iter().copied().map(account).collect(), ..TeamEdit::default() });
    }

    /// The first edit creates the team. The homes follow it at their next tick.
    pub fn edit_team(&mut self, edit: TeamEdit) {
        let teams = &mut self.meta.teams;
        if teams.get(SALES).is_none() {
            teams.apply(&TeamChange::Create(Team { id: SALES, name: "Sales".into(), has_contacts: true, ..Team::default() }));
        }

        teams.apply(&TeamChange::Edit(SALES, edit));
        teams.apply(&TeamChange::Revision(teams.revision() + 1));
        self.spread_meta();
    }

    /// The full name is also the nick. An empty one removes both.
    pub fn rename(&mut self, name: &str, full_name: &str) {
        let teams = &mut self.meta.teams;
        let revision = teams.revision() + 1;
        let record = NameRecord { full_name: FullName::parse(full_name).ok(), nick: Nick::parse(full_name).ok(), revision };

        teams.apply(&TeamChange::Name(account(name), Some(record)));
        teams.apply(&TeamChange::Revision(revision));
        self.spread_meta();
        self.wait();
    }

    pub fn is_being_deleted(&self, name: &str) -> bool {
        self.meta.deleted.contains_key(&account(name))
    }

    pub(super) fn note_cleared(&mut self, shard: usize, account: &BareJid) {
        self.meta.deleted.entry(account.clone()).and_modify(|(_, open)| open[shard] = false);
        self.meta.deleted.retain(|_, (_, open)| open.contains(&true));
        self.spread_meta();
    }

    fn spread_meta(&mut self) {
        (0..2).for_each(|shard| self.later(shard, Lane::Meta, move |world| world.tell_meta(shard)));
    }

    pub(super) fn tell_meta(&mut self, shard: usize) {
        let mut deleted = OpenDeletions::default();
        for (account, (number, open)) in &self.meta.deleted {
            let shards = (0..2_u16).filter(|shard| open[usize::from(*shard)]).collect();
            deleted.set(account.clone(), Deletion { number: *number, shards, keeps_files: false });
        }

        let accounts = self.meta.accounts.clone();
        let sanctions = Sanctions { accounts: accounts.standings(), ..Sanctions::default() };
        let teams = self.meta.teams.clone();
        let reports_to = self.meta.reports_to.clone();
        let being_deleted = deleted.clone();
        let domains = self.context.service.domains.clone();
        let lives = Lives::new(self.nodes.values().map(|node| (node.me, node.is_living)), 2);
        self.at_home(shard, |replica, out| {
            replica.note_directory(Directory {
                shard: shard as u16,
                map: ShardMap::new(2),
                accounts,
                being_deleted,
                domains,
                teams,
                reports_to,
                sanctions,
                ..Directory::default()
            });
            replica.note_deleted_accounts(deleted);
            replica.living(lives, out);
        });
        self.connect(shard);
    }
}
