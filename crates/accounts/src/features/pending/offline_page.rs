//! Collects the oldest offline messages of an account from the archive and the state store, and delivers them.
//!
//! A period for archives hides no offline message. If one is erased nevertheless, its recipient gets a notice.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use conclave_xmpp::archive::{AccountMessage, MessageSource, Wanted};
use conclave_xmpp::delay::delay;
use conclave_xmpp::{BareJid, Element, Encoded, Fragment, Jid, StanzaName, StanzaWriter, TieBreaker, Timestamp, ns};

use super::{Fallback, Pending, PendingChange};
use crate::features::messages::{stored_message, with_stanza_id};
use crate::features::wipes::is_tombstone;
use crate::{AccountStep, BoundSessions, Decision, Delivery, Serial};

/// The size of a page, which a client gets all at once. It gets the next when it has taken this one.
const MESSAGES_MAX: usize = 500;
const BYTES_MAX: usize = 1024 * 1024;
/// How many messages one read of the archive returns. That bounds the memory for messages that the page has no room for.
const READ_MESSAGES: usize = 32;

const LOSS_NOTICE: &str = "Messages that waited for you may have been deleted, because this server keeps messages only up to a \
                           certain age or amount.";

/// A page of offline messages while the home reads it.
#[derive(Clone, PartialEq, Debug)]
pub struct OfflinePage {
    /// The account.
    pub account: BareJid,
    /// The messages that are read, oldest first.
    pub messages: Vec<OfflineMessage>,
    /// Whether the page is full, and more messages wait.
    pub has_more: bool,
    /// The size of the messages that are read.
    pub bytes: usize,
    wanted: Vec<(u64, Pending)>,
}

/// A part of an account's pending messages that has at most one message.
#[derive(Clone, PartialEq, Debug)]
pub struct OfflineMessage {
    /// It reaches up to the next record. So the rest of a range begins with a record, unless that is lost.
    pub(super) indexes: RangeInclusive<u64>,
    pub(super) content: Part,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Part {
    Received(Received),
    /// The user has sent the message, or it is wiped.
    Empty,
    /// The archive has erased this part.
    Lost,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) struct Received {
    pub to: Jid,
    pub time: Timestamp,
    pub body: Body,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Body {
    Archived { index: u64, stanza: Encoded },
    Unarchived(Encoded),
    Unread(Serial),
}

impl OfflinePage {
    /// An empty page. `state` must be the committed state, because only that has the true indexes.
    pub fn of(state: &BoundSessions, account: &BareJid) -> OfflinePage {
        OfflinePage::among(account, state.unheld(account).filter(|(_, pending)| pending.can_wait()).cloned())
    }

    /// The same for the archived messages from the log index `from` on.
    pub fn of_archived(state: &BoundSessions, account: &BareJid, from: u64) -> OfflinePage {
        let ranges = state.offline_ranges(account).filter(|(_, pending)| pending.last >= from);
        OfflinePage::among(account, ranges.map(|(first, pending)| (from.max(*first), pending.clone())))
    }

    fn among(account: &BareJid, pending: impl Iterator<Item = (u64, Pending)>) -> OfflinePage {
        let wanted: Vec<_> = pending.take(MESSAGES_MAX + 1).collect();
        debug_assert!(wanted.windows(2).all(|pair| pair[0].1.last < pair[1].0), "pending ranges overlap");
        OfflinePage { account: account.clone(), messages: Vec::new(), has_more: false, bytes: 0, wanted }
    }

    /// Fills the page from the account's archive, with the messages `until` then. Unarchived messages get their place, and still
    /// need [`OfflinePage::fill_in`].
    pub fn read<S: MessageSource<Record = AccountMessage>>(mut self, source: &S, until: Timestamp) -> Result<Self, S::Damage> {
        for (first, pending) in std::mem::take(&mut self.wanted) {
            match pending.tracking.unarchived.as_deref() {
                None if self.read_range(first..=pending.last, source, until)? => {}
                None => break,
                Some(unarchived) => {
                    let Fallback::Wait { serial, to, time } = unarchived.fallback.clone() else { continue };
                    let content = Part::Received(Received { to, time, body: Body::Unread(serial) });
                    self.add(OfflineMessage { indexes: first..=first, content }, unarchived.bytes as usize);
                }
            }
        }
        Ok(self)
    }

    /// Returns whether the page has the whole range.
    fn read_range<S: MessageSource<Record = AccountMessage>>(
        &mut self,
        indexes: RangeInclusive<u64>,
        source: &S,
        until: Timestamp,
    ) -> Result<bool, S::Damage> {
        let (first, last) = indexes.into_inner();
        let read = |after| source.page(&Wanted { after, before: Some(last + 1), max: READ_MESSAGES, ..Wanted::default() });
        let mut page = read(first.checked_sub(1))?;

        let oldest = page.messages.first().map_or(last + 1, |record| record.index);
        if first < oldest {
            let content = if has_lost(source, first) { Part::Lost } else { Part::Empty };
            self.add(OfflineMessage { indexes: first..=oldest - 1, content }, 0);
        }

        while let Some(newest) = page.messages.last().map(|record| record.index) {
            for record in page.messages {
                self.end_before(record.index);
                if record.time > until || !self.add_record(record, last) {
                    return Ok(false);
                }
            }
            if page.complete {
                break;
            }
            page = read(Some(newest))?;
        }
        Ok(!self.has_more)
    }

    /// Its part ends with the range, at `last`, until the next record shortens it. Returns false if the page is full.
    fn add_record(&mut self, record: AccountMessage, last: u64) -> bool {
        let indexes = record.index..=last;
        let bytes = record.stanza.rest.len();
        let content = if record.to.to_bare() == self.account && !is_tombstone(&record) {
            let body = Body::Archived { index: record.index, stanza: with_stanza_id(&record) };
            Part::Received(Received { to: record.to, time: record.time, body })
        } else {
            Part::Empty
        };

        self.add(OfflineMessage { indexes, content }, bytes);
        !self.has_more
    }

    fn end_before(&mut self, index: u64) {
        if let Some(previous) = self.messages.last_mut().filter(|previous| previous.indexes.contains(&index)) {
            previous.indexes = *previous.indexes.start()..=index - 1;
        }
    }

    fn add(&mut self, message: OfflineMessage, bytes: usize) {
        let is_full = self.messages.len() >= MESSAGES_MAX || self.bytes + bytes > BYTES_MAX;
        self.has_more |= is_full && !self.messages.is_empty();
        if !self.has_more {
            self.bytes += bytes;
            self.messages.push(message);
        }
    }

    /// The log index at which the next page begins, if more messages wait.
    pub fn next(&self) -> Option<u64> {
        self.messages.last().filter(|_| self.has_more).map(|last| last.indexes.end() + 1)
    }

    /// The values that the page still lacks.
    pub fn unread_values(&self) -> Vec<Serial> {
        let unread = |message: &OfflineMessage| match message.content {
            Part::Received(Received { body: Body::Unread(serial), .. }) => Some(serial),
            _ => None,
        };
        self.messages.iter().filter_map(unread).collect()
    }

    /// Adds the values that were found.
    pub fn fill_in(&mut self, values: impl IntoIterator<Item = (Serial, Option<Fragment>)>) {
        let values = BTreeMap::from_iter(values);
        for message in &mut self.messages {
            if let Part::Received(Received { body, .. }) = &mut message.content
                && let Body::Unread(serial) = body
                && let Some(Some(xml)) = values.get(serial)
            {
                *body = Body::Unarchived(stored_message(xml));
            }
        }
    }

    /// Removes the messages that have stopped waiting during the read, and all losses but the first. `state` is the committed
    /// state.
    pub fn retain_offline(&mut self, state: &BoundSessions) {
        let data = state.data(&self.account);
        let living = state.living(&self.account);
        let is_unheld = |(_, pending): &(u64, Pending)| !living.iter().any(|session| pending.is_held_by(*session));
        self.messages.retain(|message| data.pending_at(*message.indexes.end()).is_some_and(is_unheld));

        let losses = self.messages.iter_mut().filter(|message| message.content == Part::Lost);
        losses.skip(1).for_each(|message| message.content = Part::Empty);
    }
}

/// Whether the archive has erased its records from the log index `first` on. It erases the oldest first, so an earlier record
/// disproves that. So does damage there, which must not hold up the messages that follow it.
fn has_lost(source: &impl MessageSource, first: u64) -> bool {
    let earlier = source.page(&Wanted { before: Some(first), newest: true, max: 1, ..Wanted::default() });
    earlier.is_ok_and(|earlier| earlier.messages.is_empty())
}

fn loss_notice(account: &BareJid, index: u64) -> Encoded {
    StanzaWriter::new(StanzaName::Message)
        .attribute("from", account.domain())
        .attribute("id", &format!("lost-{index:016x}"))
        .attribute("type", "chat")
        .element(&Element::new("body", ns::CLIENT).with_text(LOSS_NOTICE))
        .finish()
}

impl Decision {
    /// Sends an offline message to the fetching sessions, which become its holders. Returns whether it sent anything.
    ///
    /// The blocklist has judged the message at its arrival. A later block does not stop it, because it is acknowledged (I34).
    pub fn resend(&mut self, account: &BareJid, message: &OfflineMessage, ties: &mut TieBreaker) -> bool {
        let receivers = self.state.fetching(account);
        if receivers.is_empty() {
            return false;
        }

        match &message.content {
            // A message that the state store has failed to read waits for a retry.
            Part::Received(Received { body: Body::Unread(_), .. }) => return false,
            Part::Received(Received { to, time, body: Body::Archived { stanza, .. } | Body::Unarchived(stanza) }) => {
                let stanza = stanza.with_child(&delay(account.domain(), ties.stamp(*time)));
                self.send(&receivers, Delivery::pending(to), &stanza);
            }
            Part::Lost => self.send(&receivers, Delivery::pending(account), &loss_notice(account, *message.indexes.start())),
            Part::Empty => {}
        }

        let has_sent = message.content != Part::Empty;
        let holders = receivers.iter().filter(|_| has_sent).map(|session| session.id).collect();
        self.push(AccountStep::Pending(account.clone(), PendingChange::Resent { indexes: message.indexes.clone(), holders }));
        has_sent
    }
}
