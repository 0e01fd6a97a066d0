//! Wipes the text of direct messages: those that their sender retracts (XEP-0424), and the undelivered ones of a purged sender.
//! Since feature level 22.
//!
//! No rule can read the disk. So the entry that files a retraction only marks the account. Its home then searches the archive and
//! the offline messages, logs a tombstone for each message that it finds, and clears the mark. Marks survive a failover.

mod revision;
mod search;
mod tombstone;

use std::sync::Arc;

use conclave_xmpp::archive::joined::live_part;
use conclave_xmpp::{BareJid, Feature, Jid, Message, StanzaError, Timestamp};

use super::import::messages::BATCH_RETRACTIONS_MAX;
use super::messages::must_arrive;
use super::pending::PendingChange;
use crate::files::FileLink;
use crate::planted::{self, Bug};
use crate::{AccountData, AccountStep, DataChange, Decision};
pub use revision::WipeKey;
pub(crate) use revision::{Revision, conversation, digest};
use search::Linking;
pub use search::{FoundMessage, WipeSearch, WipesFound};
pub use tombstone::{blank_tombstone, is_tombstone};

/// How many marks an account can have. They last for one search, so only a flood or a stalled disk reaches this.
const MARKS_MAX: usize = 400;

/// Strangers get only this many of them, so that they cannot keep the user and the contacts from retracting.
const STRANGERS_MARKS_MAX: usize = MARKS_MAX / 2;

/// The mark of a wipe that the home has yet to carry out.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DueWipe {
    /// When it was decided.
    pub time: Timestamp,
    /// What it wipes.
    pub target: WipeTarget,
}

/// The messages that a wipe concerns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum WipeTarget {
    /// The message that the mark's key names, and its corrections.
    Retracted {
        /// The id of the retraction.
        by: Option<Arc<str>>,
        /// Whether the search may go far back. Strangers of other servers can make addresses for free, so theirs does not.
        is_thorough: bool,
    },
    /// The imported message with this stanza id.
    Imported(Arc<str>),
    /// Messages that no client has taken.
    Undelivered(Undelivered),
}

/// The undelivered messages of one sender in a period.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Undelivered {
    /// An account, or a domain for all its accounts.
    pub sender: BareJid,
    /// The start of the period.
    pub since: Timestamp,
    /// Its end.
    pub until: Timestamp,
}

impl Undelivered {
    fn covers(&self, from: &Jid, time: Timestamp) -> bool {
        let sender = if self.sender.local().is_some() { from.to_bare() } else { BareJid::from_stored(from.domain()) };
        sender.is_same(&self.sender) && (self.since..=self.until).contains(&time)
    }
}

pub(crate) fn is_retraction(account: &BareJid, from: &Jid, to: &Jid, message: &Message) -> bool {
    WipeKey::of_retracted(account, from, to, message).is_some()
}

impl AccountData {
    /// Whether an import must wait with its retractions, so that it leaves marks to the user.
    pub fn has_many_wipes(&self) -> bool {
        self.wipes.entries().len() + BATCH_RETRACTIONS_MAX > STRANGERS_MARKS_MAX
    }
}

impl Decision {
    /// Marks `account`, which sends or receives `message`, if that is a retraction.
    pub(crate) fn note_retraction(
        &mut self,
        account: &BareJid,
        from: &Jid,
        to: &Jid,
        message: &Message,
    ) -> Result<(), StanzaError> {
        let Some(key) = WipeKey::of_retracted(account, from, to, message).filter(|_| must_arrive(message)) else { return Ok(()) };
        let data = self.data(account);
        let has_messages = data.archive.is_some() || !data.pending.entries().is_empty();
        if !has_messages || !self.has(Feature::DirectWipes) || planted::is(Bug::DirectRetractionUnwiped) {
            return Ok(());
        }

        let is_stranger = self.is_stranger(account, from);
        if data.wipes.entries().len() >= if is_stranger { STRANGERS_MARKS_MAX } else { MARKS_MAX } {
            return Err(StanzaError::wait("too many retractions are in progress; try again later"));
        }

        let by = message.head.id.as_deref().and_then(tombstone::short_id).map(Arc::from);
        let target = WipeTarget::Retracted { by, is_thorough: !(is_stranger && self.at.directory.is_remote(from)) };
        self.change(account, DataChange::Wipe(key, Some(DueWipe { time: self.at.now, target })));
        Ok(())
    }

    /// The marks for the messages with these stanza ids, which an import's file retracts.
    pub(super) fn marks_of_import(&self, account: &BareJid, ids: &[String]) -> Option<Vec<AccountStep>> {
        if ids.len() > BATCH_RETRACTIONS_MAX || !self.has(Feature::OlderParts) {
            return None;
        }

        let mark = |id: &str| {
            let due = DueWipe { time: self.at.now, target: WipeTarget::Imported(id.into()) };
            AccountStep::Data(account.clone(), DataChange::Wipe(WipeKey::of_imported(id), Some(due)))
        };
        ids.iter().map(|id| tombstone::short_id(id).map(mark)).collect()
    }

    /// Marks `account` for the purge of a sender.
    pub fn purge_undelivered(&mut self, account: &BareJid, purged: &Undelivered) {
        let due = DueWipe { time: self.at.now, target: WipeTarget::Undelivered(purged.clone()) };
        self.change(account, DataChange::Wipe(WipeKey::of_purge(purged), Some(due)));
    }

    /// Wipes a message that a search has found.
    pub fn wipe(&mut self, account: &BareJid, found: &FoundMessage) {
        let data = self.data(account);
        if data.waits_unarchived(found.index) {
            let removal = PendingChange::Resent { indexes: found.index..=found.index, holders: Arc::default() };
            self.push(AccountStep::Pending(account.clone(), removal));
        }

        if let Some(Linking { sender, links }) = &found.linking {
            links.iter().for_each(|link| self.unlink(sender, *link));
        }

        // The account may have been erased during the search.
        if let Some(tombstone) = found.tombstone.as_ref().filter(|tombstone| Some(live_part(tombstone.archive)) == data.archive) {
            self.push(AccountStep::Wipe(Box::new(tombstone.clone())));
        }
    }

    /// A wipe cannot be refused, so a full outbox does not stop it. The stored messages bound these envelopes.
    fn unlink(&mut self, sender: &Jid, link: FileLink) {
        if !self.at.directory.is_remote(sender) {
            self.post_link(sender, self.at.directory.shard_of(&sender.to_bare()), link);
        }
    }

    /// Replaces the marks that a search has served. A mark that was set again during the search stays.
    pub fn settle_wipes(&mut self, found: &WipesFound) {
        for settled in &found.settled {
            if self.data(&found.account).wipes.get(&settled.key) == Some(&settled.searched) {
                self.change(&found.account, DataChange::Wipe(settled.key, settled.rest.clone()));
            }
        }
    }
}
