//! The fate of each item: kept, waiting or erased. Only a decision or the end of a wait changes it. The server has no say in that.

mod decisions;
mod expectations;
mod limits;
mod retention;
mod standing;
#[cfg(test)]
mod tests;

pub use expectations::{Expected, Source};
pub use retention::DAY_HOURS;
use retention::Retention;
pub use standing::Fate;
use standing::Standing;

use super::steps::{HolderKind, RoomLimit};
use crate::arena::operator::ledger::ItemId;
use crate::traffic::phones::http::Slot;

/// An index of [`Model::holders`].
pub type HolderId = usize;

#[derive(Clone, Default)]
pub struct Model {
    /// The hours by which the run has aged the cluster.
    pub hour: u64,
    /// Whether the cluster is below feature level 22, because it began with a release.
    pub awaits_upgrade: bool,
    pub holders: Vec<Holder>,
    /// The oldest first.
    pub copies: Vec<ItemCopy>,
    messages: Retention,
    files: Retention,
    /// Otherwise `files_days` follows `archive_days`.
    has_files_days: bool,
}

/// What the trash can hold.
#[derive(Clone)]
pub struct Holder {
    /// The local part of a room or an account, the name of a group, or the URL of a file.
    pub name: String,
    pub details: Details,
    standing: Standing,
}

#[derive(Clone)]
pub enum Details {
    Room(Room),
    Account {
        /// Whether its deletion had `--erase-files`.
        erases_files: bool,
    },
    Group,
    File(File),
}

#[derive(Clone, Default)]
pub struct Room {
    pub is_temporary: bool,
    pub is_members_only: bool,
    pub keeps_archive: bool,
    pub limit: RoomLimit,
    /// A limit from before feature level 22 only hides.
    pub limit_erases: bool,
    /// Whether the notice of a retraction may follow the last line. It counts against `archivemessages`.
    pub may_end_with_notice: bool,
}

#[derive(Clone)]
pub struct File {
    /// `None` only in the tests of the model.
    pub slot: Option<Slot>,
    pub uploader: HolderId,
    pub born: u64,
    /// Nobody has counted the links to a file from before the upgrade, so no retraction is known to end the last one.
    pub has_counted_links: bool,
}

/// An item in one holder. A direct message has three copies: two in archives, and one in offline storage.
#[derive(Clone)]
pub struct ItemCopy {
    pub id: ItemId,
    pub holder: HolderId,
    pub role: Role,
    born: u64,
    by_retraction: Standing,
    by_room_limit: Standing,
    by_service_limit: Standing,
}

#[derive(Clone)]
pub enum Role {
    Archived(Message),
    Undelivered(Message),
    /// An account's note or contact, a room's description, a group's name, or a file's bytes.
    Content,
    /// Other accounts can read it too.
    VCard,
    /// A group lists this room or account. No text has the mark of such an item.
    Listing(HolderId),
}

#[derive(Clone)]
pub struct Message {
    pub author: HolderId,
    /// A room or an account.
    pub to: HolderId,
    /// The id that a retraction names. A correction has that of its original.
    pub reference: String,
    pub link: Option<HolderId>,
}

impl Holder {
    pub fn kind(&self) -> HolderKind {
        match self.details {
            Details::Room(_) => HolderKind::Room,
            Details::Account { .. } => HolderKind::Account,
            Details::Group => HolderKind::Group,
            Details::File(_) => HolderKind::File,
        }
    }

    pub fn is_kept(&self) -> bool {
        self.standing == Standing::Kept
    }

    pub fn room(&self) -> Option<&Room> {
        if let Details::Room(room) = &self.details { Some(room) } else { None }
    }

    pub fn file(&self) -> Option<&File> {
        if let Details::File(file) = &self.details { Some(file) } else { None }
    }

    fn room_mut(&mut self) -> Option<&mut Room> {
        if let Details::Room(room) = &mut self.details { Some(room) } else { None }
    }
}

impl ItemCopy {
    pub fn message(&self) -> Option<&Message> {
        match &self.role {
            Role::Archived(message) | Role::Undelivered(message) => Some(message),
            Role::Content | Role::VCard | Role::Listing(_) => None,
        }
    }

    pub fn is_undelivered(&self) -> bool {
        matches!(self.role, Role::Undelivered(_))
    }
}

impl Model {
    pub fn add_holder(&mut self, name: &str, details: Details) -> HolderId {
        self.holders.push(Holder { name: name.to_owned(), details, standing: Standing::Kept });
        self.holders.len() - 1
    }

    pub fn add_account(&mut self, name: &str) -> HolderId {
        self.add_holder(name, Details::Account { erases_files: false })
    }

    pub fn add_copy(&mut self, id: ItemId, holder: HolderId, role: Role) {
        let [by_retraction, by_room_limit, by_service_limit] = [Standing::Kept; 3];
        self.copies.push(ItemCopy { id, holder, role, born: self.hour, by_retraction, by_room_limit, by_service_limit });
    }

    /// The recipient of a direct message is offline.
    pub fn add_message(&mut self, id: ItemId, message: Message) {
        let Message { author, to, .. } = message;
        self.add_copy(id, to, Role::Archived(message.clone()));

        match self.holders[to].room_mut() {
            Some(room) => room.may_end_with_notice = false,
            None => {
                self.add_copy(id, author, Role::Archived(message.clone()));
                self.add_copy(id, to, Role::Undelivered(message));
            }
        }
        self.apply_limits(self.hour);
    }

    pub fn deliver(&mut self, account: HolderId) {
        self.copies.retain(|copy| !(copy.holder == account && copy.is_undelivered()));
    }

    pub fn name(&self, holder: HolderId) -> String {
        self.holders[holder].name.clone()
    }

    /// The oldest first.
    pub fn holders_where(&self, matches: impl Fn(&Holder) -> bool) -> Vec<HolderId> {
        (0..self.holders.len()).filter(|holder| matches(&self.holders[*holder])).collect()
    }

    pub fn kept(&self, kind: HolderKind) -> Vec<HolderId> {
        self.holders_where(|holder| holder.kind() == kind && holder.is_kept())
    }

    pub fn waiting(&self) -> Vec<HolderId> {
        self.holders_where(|holder| holder.standing.is_waiting())
    }

    /// Whether the trash must still have a waiting holder. A file can expire there.
    pub fn promises_undo(&self, holder: HolderId) -> bool {
        let is_stored = |copy: &ItemCopy| self.fate_in(Source::Backup, copy) == Fate::Kept;
        let has_bytes = self.holders[holder].file().is_none() || self.copies_of(holder).all(is_stored);
        has_bytes && self.holders[holder].standing.stored_fate(self.hour) == Fate::Kept
    }

    pub fn copies_of(&self, holder: HolderId) -> impl Iterator<Item = &ItemCopy> {
        self.copies.iter().filter(move |copy| copy.holder == holder)
    }
}
