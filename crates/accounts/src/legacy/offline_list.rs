//! The offline messages from before feature level 15. They were all archived, the account listed their indexes, and a node reported
//! each message that an ended session had not taken.

use conclave_xmpp::archive::{AccountMessage, place_of};
use conclave_xmpp::delay::delay;
use conclave_xmpp::{BareJid, Stanza, TieBreaker, ns};

use crate::features::messages::with_stanza_id;
use crate::planted::{self, Bug};
use crate::{AccountData, BoundSessions, DataChange, Decision, Delivery};

/// The limits of an account's offline messages, which a client gets all at once. Older ones stay in the archive only. Replicas
/// apply these limits, so changing them needs a feature level.
const MESSAGES_MAX: usize = 500;
const BYTES_MAX: usize = 1024 * 1024;

/// An archived message that a session had not acknowledged when it ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Untaken {
    /// The message's log index.
    pub index: u64,
    /// The message's size in bytes.
    pub bytes: u32,
    /// Whether another session got the message too.
    pub is_copy: bool,
}

impl Untaken {
    /// Recognises a message from the archive of `account` by its stanza id, which no sender can forge.
    pub fn of(account: &BareJid, stanza: &Stanza, bytes: usize, is_copy: bool) -> Option<Untaken> {
        let Stanza::Message(message) = stanza else { return None };
        let id = message
            .payloads
            .iter()
            .find(|id| id.is("stanza-id", ns::STANZA_ID) && id.attribute("by") == Some(account.as_str()))?;
        Some(Untaken { index: place_of(id.attribute("id")?)?, bytes: bytes as u32, is_copy })
    }
}

impl AccountData {
    pub(crate) fn keep_offline(&mut self, index: u64, bytes: usize) {
        self.offline.set(&index, Some(bytes as u32));
        let mut total = 0;
        let newest_first = self.offline.entries().iter().rev().take(MESSAGES_MAX);
        let kept = newest_first.take_while(|(_, bytes)| {
            total += *bytes as usize;
            total <= BYTES_MAX
        });
        let oldest = kept.last().map_or(index, |(index, _)| *index);
        self.offline.retain(|index, _| *index >= oldest);
    }
}

impl BoundSessions {
    /// Whether a new message of this size could evict an offline message that a session is fetching.
    pub fn would_evict_awaited(&self, account: &BareJid, bytes: usize) -> bool {
        let Some(data) = self.stored_data(account).filter(|_| self.awaits_offline(account)) else { return false };
        let listed = data.offline.entries();
        listed.len() >= MESSAGES_MAX || listed.iter().map(|(_, bytes)| *bytes as usize).sum::<usize>() + bytes > BYTES_MAX
    }
}

impl Decision {
    /// Makes an untaken message an offline message. It keeps its stanza id, and is not archived again.
    pub fn keep_untaken(&mut self, account: &BareJid, untaken: Untaken) {
        let before = self.data(account);
        let takers = self.takers(account);
        // An index below the archive's id belongs to a deleted account of this name.
        let is_due = before.archive.is_some_and(|first| untaken.index >= first)
            && Some(untaken.index) > before.synced
            && before.tracked_since.is_none_or(|first| untaken.index < first)
            && !planted::is(Bug::UntakenForgotten);
        if !is_due || before.offline.get(&untaken.index).is_some() || (untaken.is_copy && !takers.is_empty()) {
            return;
        }
        let mut after = before.clone();
        after.keep_offline(untaken.index, untaken.bytes as usize);
        before.changes_to(&after).into_iter().for_each(|change| self.change(account, change));
        self.begin_fetching(account);
    }

    /// Sends the offline message at `index` to the fetching sessions. `record` is `None` if the archive no longer has it.
    pub fn deliver_offline(&mut self, account: &BareJid, index: u64, record: Option<&AccountMessage>, ties: &mut TieBreaker) {
        let to = self.state.fetching(account);
        if to.is_empty() {
            return;
        }
        if let Some(record) = record {
            let stanza = with_stanza_id(record).with_child(&delay(account.domain(), ties.stamp(record.time)));
            self.send(&to, Delivery::Archived { to: record.to.clone(), is_copy: to.len() > 1 }, &stanza);
        }
        // Nothing bounces from an orphaned session, so the message stays listed for the next login.
        if self.state.awaits_offline(account) {
            self.change(account, DataChange::Offline(index, None));
        }
    }
}
