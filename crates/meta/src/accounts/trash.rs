//! A deleted account waits in the trash. It keeps its name, its rights and all its data in the shards, so an undo moves nothing.

use conclave_accounts::{Account, AccountChange, AccountRefusal, Trashed};
use conclave_xmpp::{BareJid, Feature, Timestamp};

use crate::decide::Decided;
use crate::planted::{self, Bug};
use crate::{Meta, MetaChange, MetaDone, MetaRequest};

/// A request that moves an account into the trash or out of it. Since feature level 22.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AccountTrashRequest {
    /// The account.
    pub account: BareJid,
    /// What becomes of it.
    pub action: AccountTrashAction,
    /// The asking node's time.
    pub now: Timestamp,
    /// Whether the account may be a console admin. Only the admin socket and the nodes themselves say so.
    pub may_change_admins: bool,
}

/// What becomes of an account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AccountTrashAction {
    /// It is deleted. If it is in the trash already, it keeps its deadline.
    Delete(DeleteOptions),
    /// It returns from the trash.
    Restore {
        /// Tells a retry from a request that finds the next holder of the name.
        generation: u64,
    },
    /// It leaves the trash for ever.
    Erase {
        /// Names the deletion, so that a late request does not hit an account that was undone.
        since: Timestamp,
    },
}

/// How an account is deleted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DeleteOptions {
    /// Whether it skips the trash.
    pub is_final: bool,
    /// Whether its uploads end with it.
    pub erases_files: bool,
}

impl From<AccountTrashRequest> for MetaRequest {
    fn from(request: AccountTrashRequest) -> MetaRequest {
        MetaRequest::AccountTrash(request)
    }
}

impl Meta {
    pub(crate) fn decide_account_trash(&self, request: &AccountTrashRequest) -> Decided {
        self.check_level(Feature::AccountTrash)?;
        let AccountTrashRequest { account: jid, action, now, .. } = request;
        let absent = || AccountRefusal::Absent(jid.clone());

        let changes = match (*action, self.accounts().holder(jid)) {
            (AccountTrashAction::Erase { .. }, None) => Vec::new(),
            (_, None) => return Err(absent().into()),
            (AccountTrashAction::Delete(DeleteOptions { is_final, erases_files }), Some(account)) => {
                let trashed = self.deletion_mark(account, *now, erases_files);
                if is_final { self.erase_account(jid, trashed, *now) } else { self.put_into_trash(jid, account, trashed) }
            }
            (AccountTrashAction::Restore { generation }, Some(account)) if account.generation != generation => {
                return Err(absent().into());
            }
            (AccountTrashAction::Restore { .. }, Some(account)) => {
                let restored = AccountChange::Put(jid.clone(), Account { trashed: None, ..account.clone() });
                Vec::from_iter(account.trashed.map(|_| MetaChange::Account(restored)))
            }
            (AccountTrashAction::Erase { since }, Some(account)) => {
                let named = account.trashed.filter(|trashed| trashed.since == since || planted::is(Bug::LateErasureHits));
                self.erase_account(jid, named.ok_or_else(|| AccountRefusal::Exists(jid.clone()))?, *now)
            }
        };
        Ok((changes, MetaDone::Account(jid.clone())))
    }

    /// A stolen session can ask for this, so it never skips the trash, and keeps the files.
    pub(super) fn trash_own_account(&self, jid: &BareJid, account: &Account, now: Timestamp) -> Decided {
        self.check_level(Feature::AccountTrash)?;
        let trashed = Trashed { is_by_user: true, ..self.deletion_mark(account, now, false) };
        Ok((self.put_into_trash(jid, account, trashed), MetaDone::Account(jid.clone())))
    }

    fn deletion_mark(&self, account: &Account, now: Timestamp, erases_files: bool) -> Trashed {
        match account.trashed {
            Some(first) => Trashed { erases_files: first.erases_files || erases_files, ..first },
            None => Trashed { since: self.accounts().free_deletion_time(now), erases_files, is_by_user: false },
        }
    }

    fn put_into_trash(&self, jid: &BareJid, account: &Account, trashed: Trashed) -> Vec<MetaChange> {
        if account.trashed == Some(trashed) {
            return Vec::new();
        }
        self.with_ended_links(jid, AccountChange::Put(jid.clone(), Account { trashed: Some(trashed), ..account.clone() }))
    }

    fn erase_account(&self, jid: &BareJid, trashed: Trashed, now: Timestamp) -> Vec<MetaChange> {
        let mut changes = self.with_ended_links(jid, AccountChange::Delete(jid.clone()));
        changes.extend(self.deletion(jid, !trashed.erases_files));
        changes.extend(self.note_used_name(jid, now));
        changes
    }

    /// An undo revives neither the links for the account nor those that it has issued as a console admin.
    fn with_ended_links(&self, jid: &BareJid, change: AccountChange) -> Vec<MetaChange> {
        let mut changes = self.end_links_of_dismissed(jid, &change);
        changes.push(MetaChange::Account(change));
        changes.extend(self.end_invitations_for(jid));
        changes
    }
}
