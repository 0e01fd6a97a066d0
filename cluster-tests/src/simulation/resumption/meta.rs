//! A model of meta's decisions about accounts. The nodes hear of each change late, with the register.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use conclave_accounts::{Account, AccountChange, Accounts};
use conclave_cluster::ShardMap;
use conclave_cluster::home::Directory;
use conclave_meta::OpenDeletions;
use conclave_muc::OwnDomains;
use conclave_xmpp::sasl::ITERATIONS_MIN;
use conclave_xmpp::{BareJid, Credentials};

use super::process::SHARDS;
use crate::simulation::replica_task::KnownAccounts;
use crate::traffic::client::SERVER;

/// No play checks a password, and deriving credentials is slow.
pub static CREDENTIALS: LazyLock<Credentials> =
    LazyLock::new(|| Credentials::derive("password", b"salt", ITERATIONS_MIN).expect("the password is valid"));

#[derive(Default)]
pub struct Meta {
    accounts: Accounts,
    last_deletion: u64,
    open_deletions: BTreeMap<BareJid, Deletion>,
}

struct Deletion {
    number: u64,
    /// The shards that have yet to clear the account.
    shards: BTreeSet<u16>,
}

pub fn account(name: &str) -> BareJid {
    BareJid::from_stored(&format!("{name}@{SERVER}"))
}

pub fn shard_of(jid: &BareJid) -> u16 {
    ShardMap::new(SHARDS.end).shard_of(jid)
}

impl Meta {
    pub fn create(&mut self, account: BareJid) {
        let created = Account::new(CREDENTIALS.clone(), self.last_deletion, Default::default());
        self.accounts.apply(&AccountChange::Put(account, created));
    }

    pub fn delete(&mut self, account: BareJid) {
        self.accounts.apply(&AccountChange::Delete(account.clone()));
        self.last_deletion += 1;
        self.open_deletions.insert(account, Deletion { number: self.last_deletion, shards: SHARDS.collect() });
    }

    /// Whether the deletion with this number still waits for the report of a shard.
    pub fn awaits(&self, account: &BareJid, number: u64, shard: u16) -> bool {
        self.open_deletions.get(account).is_some_and(|deletion| deletion.number == number && deletion.shards.contains(&shard))
    }

    pub fn note_cleared(&mut self, account: &BareJid, shard: u16) {
        if let Some(deletion) = self.open_deletions.get_mut(account) {
            deletion.shards.remove(&shard);
        }
        self.open_deletions.retain(|_, deletion| !deletion.shards.is_empty());
    }

    pub fn is_being_deleted(&self, account: &BareJid) -> bool {
        self.open_deletions.contains_key(account)
    }

    pub fn for_shard(&self, shard: u16) -> KnownAccounts {
        let mut deleted = OpenDeletions::default();
        for (account, Deletion { number, shards }) in &self.open_deletions {
            deleted.set(
                account.clone(),
                conclave_meta::Deletion { number: *number, shards: shards.iter().copied().collect(), keeps_files: false },
            );
        }

        let domains = OwnDomains {
            accounts: BareJid::from_stored(SERVER),
            rooms: BareJid::from_stored("rooms.example.org"),
            more_rooms: Vec::new(),
            has_accounts: true,
            // Push needs the setting. No node becomes the gateway, so pushes stay in the outbox.
            has_gateway: true,
        };
        let directory = Directory {
            shard,
            map: ShardMap::new(SHARDS.end),
            accounts: self.accounts.clone(),
            being_deleted: deleted.clone(),
            domains,
            ..Directory::default()
        };
        KnownAccounts { directory, deleted }
    }
}
