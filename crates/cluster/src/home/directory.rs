//! What a home knows from meta about the accounts of all shards.

use conclave_accounts::{AccountDirectory, Accounts, remote};
use conclave_meta::{Meta, OpenDeletions, Teams};
use conclave_muc::OwnDomains;
use conclave_xmpp::access::{DomainLists, Sanctions};
use conclave_xmpp::{BareJid, Jid};

use crate::ShardMap;

/// The accounts of the service, as one shard sees them.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    /// The shard of this replica.
    pub shard: u16,
    /// Which shard has which account.
    pub map: ShardMap,
    /// The accounts that exist.
    pub accounts: Accounts,
    /// The deleted accounts whose traces some shard has yet to remove.
    pub being_deleted: OpenDeletions,
    /// Which addresses are remote.
    pub domains: OwnDomains,
    /// The service's sanctions.
    pub sanctions: Sanctions,
    /// The groups of accounts.
    pub teams: Teams,
    /// The setting `activity_notices`.
    pub has_activity_notices: bool,
    /// The setting `reports_to`.
    pub reports_to: Option<BareJid>,
}

impl Directory {
    /// The directory for `shard`.
    pub fn of(meta: &Meta, shard: u16, domains: OwnDomains, lists: DomainLists) -> Directory {
        let being_deleted = meta.deleted_accounts().clone();
        Directory {
            shard,
            map: ShardMap::new(meta.topology().shards()),
            accounts: meta.accounts().clone(),
            being_deleted,
            domains,
            sanctions: meta.sanctions(lists),
            teams: meta.teams().clone(),
            has_activity_notices: meta.service().get("activity_notices").is_some_and(|value| value == "true"),
            reports_to: meta.reports_to(),
        }
    }
}

impl AccountDirectory for Directory {
    fn is_remote(&self, jid: &Jid) -> bool {
        self.domains.is_remote(jid)
    }

    fn shard_of(&self, account: &BareJid) -> u16 {
        if self.is_remote(account) { remote::LANE } else { self.map.shard_of(account) }
    }

    fn generation_of(&self, account: &BareJid) -> Option<u64> {
        self.accounts.holder(account).map(|account| account.generation)
    }

    fn is_in_trash(&self, account: &BareJid) -> bool {
        self.accounts.trashed(account).is_some()
    }

    fn is_being_deleted(&self, account: &BareJid) -> bool {
        self.being_deleted.get(account).is_some() || self.is_in_trash(account)
    }

    fn sanctions(&self) -> &Sanctions {
        &self.sanctions
    }

    fn secret(&self) -> [u8; 32] {
        self.accounts.secret("account ids").unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use conclave_meta::{Deletion, MetaChange};

    use super::*;

    #[test]
    fn a_shard_gets_the_open_deletions_without_a_copy() {
        let mut meta = Meta::default();
        let deletion = Deletion { number: 1, shards: vec![0], keeps_files: false };
        meta.apply(&MetaChange::Deletion(BareJid::from_stored("ann@h"), deletion));

        let directory = Directory::of(&meta.clone(), 0, Default::default(), Default::default());
        assert!(!directory.being_deleted.is_empty());
        assert!(directory.being_deleted.is_clone_of(meta.deleted_accounts()));
    }
}
