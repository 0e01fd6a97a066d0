//! The received messages that no client has taken yet. Since feature level 15.
//!
//! A message is *pending* from its arrival until a client acknowledges it or its carbon. The sessions that have it in their queues
//! are its *holders*. A pending message without a living holder is an offline message. So a session or its node can end in any way
//! without a report: a lost acknowledgement causes a duplicate, and never a loss.
//!
//! Replicas run the code of this file, so changing what it does needs a feature level.

mod offline_page;
mod rescue;
pub(super) mod rules;

use std::ops::RangeInclusive;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Encoded, Jid, Session, Timestamp};

use crate::{AccountData, BoundSessions, Serial};
pub use offline_page::{OfflineMessage, OfflinePage};

/// Above this many pairs of neighbouring ranges, an account joins some, at the risk of duplicates. The delivery of one page of
/// offline messages stays well below.
const PAIRS_MAX: usize = 2000;

/// One unarchived message, or all received messages in a range of the archive. Its key is the log index at which it begins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Pending {
    /// The log index of the last message.
    pub last: u64,
    /// The log index of the last delivery as an offline message.
    pub resent: Option<u64>,
    /// Whether the account has received no later message, so that the range can grow.
    pub is_newest: bool,
    /// Who has the messages, and where they wait.
    pub tracking: Tracking,
}

/// What a home decides when a message becomes pending.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tracking {
    /// The ids of the sessions that were sent the message or its carbon.
    pub holders: Arc<[u64]>,
    /// `None` if the archive has the message.
    pub unarchived: Option<Arc<Unarchived>>,
}

/// A pending message that a hint or a preference keeps out of the archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unarchived {
    /// The limit against which it counts.
    pub quota: Quota,
    /// Its size in bytes.
    pub bytes: u32,
    /// What happens if no holder takes it.
    pub fallback: Fallback,
    /// Whether it comes from an account's file. Since feature level 21.
    pub is_imported: bool,
}

/// Each combination has a limit of its own, so neither markers nor strangers take the place of a contact's text.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Quota {
    /// Whether the message has a text.
    pub is_talk: bool,
    /// Whether its sender may not see the account's presence.
    pub is_of_stranger: bool,
}

/// What happens to an unarchived message that no holder takes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fallback {
    /// It waits in the state store.
    Wait {
        /// The value that has the message.
        serial: Serial,
        /// The address that the sender gave.
        to: Jid,
        /// When it arrived.
        time: Timestamp,
    },
    /// It must not be stored, so it goes back.
    Bounce {
        /// Who gets the error.
        sender: Jid,
        /// The error, which has no part of the text.
        error: Encoded,
    },
    /// It must not be stored, and an error would tell a stranger that the user is offline.
    Drop,
}

/// A change of an account's pending messages. It is no [`crate::DataChange`], because the home does not know the indexes of the
/// entries in flight.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PendingChange {
    /// A client has taken all that its session was sent up to a log index.
    Taken {
        /// The id of the session.
        session: u64,
        /// The log index.
        upto: u64,
    },
    /// Offline messages of one entry are delivered.
    Resent {
        /// Their log indexes.
        indexes: RangeInclusive<u64>,
        /// The new holders. Without any, the messages are removed.
        holders: Arc<[u64]>,
    },
    /// Removes the oldest message that has no living holder, and cannot wait.
    GivenUp,
    /// Removes the messages that came from an account's file. Since feature level 21.
    DropImported,
}

/// A node's report that a client has taken all that its account has sent it up to a log index.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Taken {
    /// The client's session.
    pub session: Session,
    /// The log index.
    pub upto: u64,
}

impl Tracking {
    /// The value in the state store that has the message.
    pub fn value(&self) -> Option<Serial> {
        match self.fallback()? {
            Fallback::Wait { serial, .. } => Some(*serial),
            Fallback::Bounce { .. } | Fallback::Drop => None,
        }
    }

    fn fallback(&self) -> Option<&Fallback> {
        self.unarchived.as_ref().map(|unarchived| &unarchived.fallback)
    }
}

impl Pending {
    pub(crate) fn is_imported(&self) -> bool {
        self.tracking.unarchived.as_ref().is_some_and(|unarchived| unarchived.is_imported)
    }

    fn is_archived(&self) -> bool {
        self.tracking.unarchived.is_none()
    }

    fn can_wait(&self) -> bool {
        self.is_archived() || self.tracking.value().is_some()
    }

    fn is_held_by(&self, session: u64) -> bool {
        self.tracking.holders.contains(&session)
    }

    /// The log index by which the holders were sent all the messages.
    fn sent(&self) -> u64 {
        self.resent.unwrap_or(self.last)
    }
}

impl AccountData {
    /// Adds the message of the entry at `index`. A range grows while its holders stay the same, so a backlog takes no memory.
    pub(super) fn track(&mut self, index: u64, tracking: &Tracking) {
        self.tracked_since.get_or_insert(index);

        let mut first = index;
        if let Some((start, newest)) = self.pending.entries().last().filter(|(_, last)| last.is_newest).cloned() {
            if newest.is_archived() && newest.resent.is_none() && newest.tracking == *tracking {
                first = start;
            }
            self.pending.set(&start, Some(Pending { is_newest: false, ..newest }));
        }

        self.pending.set(&first, Some(Pending { last: index, resent: None, is_newest: true, tracking: tracking.clone() }));
        self.limit_ranges();
    }

    /// Forgets the archived messages, because a client fetches them from the archive.
    pub(crate) fn sync(&mut self, index: u64) {
        self.synced = Some(index);
        self.offline = Default::default();
        self.pending.retain(|_, pending| !pending.is_archived());
    }

    fn note_taken(&mut self, session: u64, upto: u64) {
        self.pending.retain(|_, pending| !(pending.is_held_by(session) && pending.sent() <= upto));

        if let Some((first, begun)) = self.pending_at(upto).cloned()
            && begun.is_held_by(session)
            && begun.resent.is_none()
        {
            self.pending.set(&first, None);
            self.pending.set(&(upto + 1), Some(begun));
        }
    }

    fn note_resent(&mut self, indexes: &RangeInclusive<u64>, holders: &Arc<[u64]>, index: u64) {
        let last = *indexes.end();
        let Some((start, whole)) = self.pending_at(last).cloned() else { return };
        let first = start.max(*indexes.start());

        if start < first {
            self.pending.set(&start, Some(Pending { last: first - 1, is_newest: false, ..whole.clone() }));
        }
        if last < whole.last {
            self.pending.set(&(last + 1), Some(whole.clone()));
        }

        let tracking = Tracking { holders: holders.clone(), ..whole.tracking };
        let resent = Pending { last, resent: Some(index), is_newest: false, tracking };
        self.pending.set(&first, (!holders.is_empty()).then_some(resent));
        self.limit_ranges();
    }

    /// Whether the message of the entry at `index` waits in the state store.
    pub(super) fn waits_unarchived(&self, index: u64) -> bool {
        self.pending.get(&index).is_some_and(|pending| pending.tracking.value().is_some())
    }

    /// The entry whose range has `index`.
    fn pending_at(&self, index: u64) -> Option<&(u64, Pending)> {
        let entries = self.pending.entries();
        let begun = entries.partition_point(|(first, _)| *first <= index);
        entries[..begun].last().filter(|(_, pending)| index <= pending.last)
    }

    /// The quotas limit the unarchived messages, and so the ranges that have no range as their neighbour.
    fn limit_ranges(&mut self) {
        while self.pending.entries().len() > PAIRS_MAX {
            let neighbours = || self.pending.entries().windows(2).filter(|pair| pair.iter().all(|(_, one)| one.is_archived()));
            if neighbours().nth(PAIRS_MAX).is_none() {
                return;
            }

            // A join of unlike ranges loses holders. It spares both ends, where messages arrive and are delivered.
            let alike = neighbours().find(|pair| pair[0].1.tracking == pair[1].1.tracking);
            let Some([(first, older), (second, newer)]) = alike.or_else(|| neighbours().nth(PAIRS_MAX / 2)) else { return };

            let holders = older.tracking.holders.iter().copied().filter(|session| newer.is_held_by(*session)).collect();
            let joined = Pending {
                last: newer.last,
                resent: Some(older.sent().max(newer.sent())),
                is_newest: false,
                tracking: Tracking { holders, unarchived: None },
            };

            let (first, second) = (*first, *second);
            self.pending.set(&second, None);
            self.pending.set(&first, Some(joined));
        }
    }
}

impl BoundSessions {
    /// Applies a change of the entry at `index`.
    pub(crate) fn change_pending(&mut self, account: &BareJid, change: &PendingChange, index: u64) {
        match change {
            PendingChange::Taken { session, upto } => self.change_data(account, |data| data.note_taken(*session, *upto)),
            PendingChange::Resent { indexes, holders } => {
                self.change_data(account, |data| data.note_resent(indexes, holders, index))
            }
            PendingChange::DropImported => {
                self.change_data(account, |data| data.pending.retain(|_, pending| !pending.is_imported()))
            }
            PendingChange::GivenUp => {
                let Some(&(first, _)) = self.oldest_undeliverable(account) else { return };
                self.change_data(account, |data| data.pending.set(&first, None));
            }
        }
    }

    /// Whether `session` has a pending message in its queue.
    pub fn holds_pending(&self, session: &Session) -> bool {
        self.pending(&session.jid.to_bare()).iter().any(|(_, pending)| pending.is_held_by(session.id))
    }

    /// Whether a pending message of `account` has no living holder.
    pub fn has_unheld(&self, account: &BareJid) -> bool {
        self.unheld(account).next().is_some()
    }

    /// Whether offline messages wait for `account`.
    pub fn has_offline(&self, account: &BareJid) -> bool {
        self.stored_data(account).is_some_and(|data| !data.offline.entries().is_empty())
            || self.unheld(account).any(|(_, pending)| pending.can_wait())
    }

    /// Whether offline messages wait for `account` in its archive.
    pub fn has_archived_offline(&self, account: &BareJid) -> bool {
        self.offline_ranges(account).next().is_some()
    }

    fn offline_ranges<'a>(&'a self, account: &BareJid) -> impl Iterator<Item = &'a (u64, Pending)> + use<'a> {
        self.unheld(account).filter(|(_, pending)| pending.is_archived())
    }

    fn pending(&self, account: &BareJid) -> &[(u64, Pending)] {
        self.stored_data(account).map_or(&[], |data| data.pending.entries())
    }

    /// The ids of the sessions that can still take what they were sent.
    fn living(&self, account: &BareJid) -> Vec<u64> {
        self.of(account).filter(|bound| !bound.is_orphaned()).map(|bound| bound.session.id).collect()
    }

    fn unheld<'a>(&'a self, account: &BareJid) -> impl Iterator<Item = &'a (u64, Pending)> + use<'a> {
        let living = self.living(account);
        self.pending(account).iter().filter(move |(_, pending)| !living.iter().any(|session| pending.is_held_by(*session)))
    }

    fn oldest_undeliverable(&self, account: &BareJid) -> Option<&(u64, Pending)> {
        self.unheld(account).find(|(_, pending)| !pending.can_wait())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PHONE: u64 = 1;
    const DESK: u64 = 2;

    fn held_by(session: u64) -> Tracking {
        Tracking { holders: [session].into(), unarchived: None }
    }

    fn ranges(data: &AccountData) -> Vec<RangeInclusive<u64>> {
        data.pending.entries().iter().map(|(first, pending)| *first..=pending.last).collect()
    }

    #[test]
    fn a_range_never_grows_over_a_message_that_was_taken() {
        let mut data = AccountData::default();
        data.track(10, &held_by(PHONE));
        data.track(20, &held_by(PHONE));
        data.track(30, &held_by(DESK));
        data.note_taken(DESK, 30);
        data.track(40, &held_by(PHONE));
        assert_eq!(ranges(&data), [10..=20, 40..=40]);

        data.note_taken(PHONE, 10);
        assert_eq!(ranges(&data), [11..=20, 40..=40]);
    }

    #[test]
    fn an_offline_message_is_taken_only_with_the_entry_that_delivered_it() {
        let mut data = AccountData::default();
        [10, 20, 30].into_iter().for_each(|index| data.track(index, &held_by(PHONE)));
        data.note_resent(&(11..=20), &[DESK].into(), 50);

        data.note_taken(DESK, 49);
        assert_eq!(ranges(&data), [10..=10, 11..=20, 21..=30]);
        data.note_taken(DESK, 50);
        assert_eq!(ranges(&data), [10..=10, 21..=30]);
    }

    #[test]
    fn many_unarchived_messages_do_not_undo_the_delivery_of_a_range() {
        let quota = Quota { is_talk: true, is_of_stranger: true };
        let unarchived = Some(Arc::new(Unarchived { quota, bytes: 1, fallback: Fallback::Drop, is_imported: false }));
        let mut data = AccountData::default();
        [1, 2].into_iter().for_each(|index| data.track(index, &held_by(PHONE)));
        for index in (3..).take(PAIRS_MAX) {
            data.track(index, &Tracking { unarchived: unarchived.clone(), ..held_by(PHONE) });
        }

        data.note_resent(&(1..=1), &[DESK].into(), 5000);
        data.note_taken(DESK, 5000);
        assert_eq!(ranges(&data)[0], 2..=2);
    }

    #[test]
    fn too_many_ranges_are_joined_and_no_message_leaves_them() {
        let mut data = AccountData::default();
        let indexes = 0..PAIRS_MAX as u64 + 10;
        indexes.clone().for_each(|index| data.track(index, &held_by([PHONE, DESK][index as usize % 2])));
        assert_eq!(data.pending.entries().len(), PAIRS_MAX + 1);

        data.note_taken(DESK, indexes.end);
        assert!(indexes.step_by(2).all(|index| data.pending_at(index).is_some()));
    }
}
