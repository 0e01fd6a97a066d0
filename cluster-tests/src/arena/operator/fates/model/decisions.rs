//! What a deletion, an undo, a retraction and a purge do to the fates.

use super::standing::{Cause, Standing, Wait};
use super::{Details, Fate, HolderId, ItemCopy, Model, Role, Source};
use crate::arena::operator::fates::steps::HolderKind;

const RETRACTED: Cause = "a retraction";
const PURGED: Cause = "a purge";
const UNLINKED: Cause = "the retraction of its message";

impl Model {
    /// Below feature level 22, only rooms have a trash, and only if the cluster has turned it on.
    pub fn delete(&mut self, holder: HolderId, cause: Cause) {
        let is_room = self.holders[holder].kind() == HolderKind::Room;
        if self.awaits_upgrade && !is_room {
            return self.erase(holder, cause);
        }

        self.holders[holder].standing.hide(Wait::since(self.hour, cause));
        if self.awaits_upgrade {
            self.doubt(holder);
        }
        self.doubt_lost_listings();
    }

    /// Below feature level 22, the files always end with their account.
    pub fn choose_erasure_of_files(&mut self, account: HolderId, erases_files: bool) {
        self.holders[account].details = Details::Account { erases_files: erases_files || self.awaits_upgrade };
    }

    pub fn erase(&mut self, holder: HolderId, cause: Cause) {
        self.holders[holder].standing.erase(cause);
    }

    /// From now on, the trash need not have the holder.
    pub fn doubt(&mut self, holder: HolderId) {
        self.holders[holder].standing.doubt();
    }

    /// An undo that succeeds must bring everything back, even if it comes late.
    pub fn undo(&mut self, holder: HolderId) {
        let holder = &mut self.holders[holder];
        holder.standing = Standing::Kept;

        match &mut holder.details {
            Details::Room(room) => room.is_temporary = false,
            Details::Account { erases_files } => *erases_files = false,
            Details::Group | Details::File(_) => {}
        }
    }

    /// A group and its room each remember the other only if that existed at their end.
    fn doubt_lost_listings(&mut self) {
        for copy in &mut self.copies {
            let Role::Listing(listed) = copy.role else { continue };
            let [group, listed] = [&self.holders[copy.holder], &self.holders[listed]];

            if !group.is_kept() && !listed.is_kept() && listed.room().is_some() {
                copy.by_retraction.doubt();
            }
        }
    }

    pub fn retract(&mut self, reference: &str) {
        let retracted = self.indexes_where(|copy| copy.message().is_some_and(|message| message.reference == reference));
        self.wipe(&retracted, RETRACTED);
    }

    /// A purge goes by the name, and so also finds the messages of an earlier account.
    pub fn purge(&mut self, sender: &str) {
        let is_sent = |copy: &ItemCopy| copy.message().is_some_and(|message| self.holders[message.author].name == sender);
        let is_undelivered = |copy: &ItemCopy| self.copies.iter().any(|other| other.id == copy.id && other.is_undelivered());
        let is_in_room = |copy: &ItemCopy| self.holders[copy.holder].room().is_some();
        let concerned = self.indexes_where(|copy| is_sent(copy) && (is_in_room(copy) || is_undelivered(copy)));

        // Only the recipient's home knows what is undelivered. No search finds what `archive_days` hides.
        let is_reached = |index: &usize| {
            let copy = &self.copies[*index];
            copy.message().is_some_and(|message| message.to == copy.holder) && copy.by_service_limit == Standing::Kept
        };
        let (reached, others): (Vec<usize>, Vec<usize>) = concerned.into_iter().partition(is_reached);

        self.wipe(&reached, PURGED);
        for index in others {
            self.doubt_message(index);
        }
    }

    fn wipe(&mut self, indexes: &[usize], cause: Cause) {
        let is_stored = |index: &usize| self.fate_in(Source::Backup, &self.copies[*index]) == Fate::Kept;
        let surely_stored: Vec<usize> = indexes.iter().copied().filter(is_stored).collect();

        for index in indexes {
            let copy = &mut self.copies[*index];
            match self.holders[copy.holder].room_mut() {
                Some(room) => room.may_end_with_notice = true,
                None if self.awaits_upgrade => {
                    copy.by_retraction.doubt();
                    continue;
                }
                None => {}
            }
            copy.by_retraction.erase(cause);
        }

        for index in &surely_stored {
            self.end_linked_file(*index, cause);
        }
        for index in indexes.iter().filter(|index| !surely_stored.contains(index)) {
            self.doubt_linked_file(*index);
        }
        self.apply_limits(self.hour);
    }

    fn doubt_message(&mut self, index: usize) {
        self.copies[index].by_retraction.doubt();
        self.doubt_linked_file(index);
    }

    /// The file that a message links, if its author uploaded it in the hour before.
    fn own_file(&self, index: usize) -> Option<HolderId> {
        let copy = &self.copies[index];
        let message = copy.message()?;
        let file = self.holders[message.link?].file()?;
        message.link.filter(|_| file.uploader == message.author && file.born == copy.born)
    }

    fn doubt_linked_file(&mut self, index: usize) {
        if let Some(file) = self.own_file(index).filter(|file| self.holders[*file].is_kept()) {
            self.doubt(file);
        }
    }

    fn end_linked_file(&mut self, index: usize, cause: Cause) {
        let Some(file) = self.own_file(index) else { return };
        let wiped = &self.copies[index];
        let Some(author) = wiped.message().map(|message| message.author) else { return };

        let is_counted = self.holders[file].file().is_some_and(|file| file.has_counted_links);
        if !is_counted && !self.awaits_upgrade {
            let is_purged_from_room = cause == PURGED && self.holders[wiped.holder].room().is_some();
            if is_purged_from_room && self.holders[author].is_kept() {
                self.holders[file].standing.hide(Wait::since(self.hour, UNLINKED));
            } else if is_purged_from_room {
                self.doubt_linked_file(index);
            }
            return;
        }

        let is_other_link = |copy: &&ItemCopy| {
            let has_link = copy.message().is_some_and(|message| message.link == Some(file) && message.author == author);
            has_link && copy.id != wiped.id && !matches!(copy.by_retraction, Standing::Erased(_))
        };
        let others: Vec<&ItemCopy> = self.copies.iter().filter(is_other_link).collect();
        if others.iter().any(|copy| copy.born == wiped.born && self.fate_in(Source::Reader, copy) == Fate::Kept) {
            return;
        }

        if others.is_empty() && self.holders[author].is_kept() && !self.awaits_upgrade {
            self.holders[file].standing.hide(Wait::since(self.hour, UNLINKED));
        } else {
            self.doubt_linked_file(index);
        }
    }

    fn indexes_where(&self, matches: impl Fn(&ItemCopy) -> bool) -> Vec<usize> {
        (0..self.copies.len()).filter(|index| matches(&self.copies[*index])).collect()
    }
}
