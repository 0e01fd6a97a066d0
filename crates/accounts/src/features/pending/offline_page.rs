//! Collects the oldest offline messages of an account from the archive and the state store, and delivers them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use conclave_xmpp::archive::{AccountMessage, MessageSource, Retention, Wanted};
use conclave_xmpp::delay::delay;
use conclave_xmpp::{BareJid, Encoded, Fragment, Jid, StanzaName, TieBreaker, Timestamp};

use super::{Fallback, Pending, PendingChange};
use crate::features::messages::with_stanza_id;
use crate::{AccountStep, BoundSessions, Decision, Delivery, Serial};

/// The size of a page, which a client gets all at once. It gets the next when it has taken this one.
const MESSAGES_MAX: usize = 500;
const BYTES_MAX: usize = 1024 * 1024;
/// How many messages one read of the archive returns. That bounds the memory for messages that the page has no room for.
const READ_MESSAGES: usize = 32;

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
    /// Expired messages from this time on are only hidden. They stay pending, in case the operator raises the limit again.
    kept_since: Timestamp,
}

/// A part of an account's pending messages that has at most one message.
#[derive(Clone, PartialEq, Debug)]
pub struct OfflineMessage {
    indexes: RangeInclusive<u64>,
    /// `None` if the part has no received message, because the user has sent it, or it has expired.
    content: Option<Received>,
}

#[derive(Clone, PartialEq, Debug)]
struct Received {
    to: Jid,
    time: Timestamp,
    body: Body,
}

#[derive(Clone, PartialEq, Debug)]
enum Body {
    Stanza(Encoded),
    Unread(Serial),
}

impl OfflinePage {
    /// An empty page. `state` must be the committed state, because only that has the true indexes.
    pub fn of(state: &BoundSessions, account: &BareJid, kept_since: Timestamp) -> OfflinePage {
        let offline = state.unheld(account).filter(|(_, pending)| pending.can_wait());
        let wanted: Vec<_> = offline.take(MESSAGES_MAX + 1).cloned().collect();
        debug_assert!(wanted.windows(2).all(|pair| pair[0].1.last < pair[1].0), "pending ranges overlap");
        OfflinePage { account: account.clone(), messages: Vec::new(), has_more: false, bytes: 0, wanted, kept_since }
    }

    /// Fills the page from the account's archive. Unarchived messages get their place, and still need [`OfflinePage::fill_in`].
    pub fn read<S: MessageSource<Record = AccountMessage>>(
        mut self,
        source: &S,
        retention: Retention,
    ) -> Result<Self, S::Damage> {
        for (first, pending) in std::mem::take(&mut self.wanted) {
            match pending.tracking.unarchived.as_deref() {
                None => self.read_range(first..=pending.last, source, retention)?,
                Some(unarchived) => {
                    let Fallback::Wait { serial, to, time } = unarchived.fallback.clone() else { continue };
                    let content = Some(Received { to, time, body: Body::Unread(serial) });
                    self.add(OfflineMessage { indexes: first..=first, content }, unarchived.bytes as usize);
                }
            }
        }
        Ok(self)
    }

    fn read_range<S: MessageSource<Record = AccountMessage>>(
        &mut self,
        indexes: RangeInclusive<u64>,
        source: &S,
        retention: Retention,
    ) -> Result<(), S::Damage> {
        let (mut next, last) = indexes.into_inner();
        let range = Wanted { before: Some(last + 1), since: retention.since, max: READ_MESSAGES, ..Wanted::default() };

        if Some(self.kept_since) < retention.since {
            let first = |since| source.page(&Wanted { after: next.checked_sub(1), since, max: 1, ..range });
            if first(Some(self.kept_since))?.messages.first().is_some_and(|oldest| Some(oldest.time) < retention.since) {
                next = first(retention.since)?.messages.first().map_or(last + 1, |shown| shown.index);
            }
        }

        while next <= last && !self.has_more {
            let records = source.page(&Wanted { after: next.checked_sub(1), ..range })?.messages;
            if records.is_empty() {
                self.add(OfflineMessage { indexes: next..=last, content: None }, 0);
                break;
            }

            for record in records {
                let is_received = record.to.to_bare() == self.account;
                let body = Body::Stanza(with_stanza_id(&record));
                let content = is_received.then_some(Received { to: record.to, time: record.time, body });
                self.add(OfflineMessage { indexes: next..=record.index, content }, record.stanza.rest.len());
                next = record.index + 1;
            }
        }
        Ok(())
    }

    fn add(&mut self, message: OfflineMessage, bytes: usize) {
        let is_full = self.messages.len() >= MESSAGES_MAX || self.bytes + bytes > BYTES_MAX;
        self.has_more |= is_full && !self.messages.is_empty();
        if !self.has_more {
            self.bytes += bytes;
            self.messages.push(message);
        }
    }

    /// The values that the page still lacks.
    pub fn unread_values(&self) -> Vec<Serial> {
        let unread = |message: &OfflineMessage| match message.content.as_ref()?.body {
            Body::Unread(serial) => Some(serial),
            Body::Stanza(_) => None,
        };
        self.messages.iter().filter_map(unread).collect()
    }

    /// Adds the values that were found.
    pub fn fill_in(&mut self, values: impl IntoIterator<Item = (Serial, Option<Fragment>)>) {
        let values = BTreeMap::from_iter(values);
        for Received { body, .. } in self.messages.iter_mut().filter_map(|message| message.content.as_mut()) {
            if let Body::Unread(serial) = body
                && let Some(Some(xml)) = values.get(serial)
            {
                *body = Body::Stanza(Encoded { name: StanzaName::Message, rest: xml.as_str().to_owned().into() });
            }
        }
    }

    /// Removes the messages that have stopped waiting during the read. `state` is the committed state.
    pub fn retain_offline(&mut self, state: &BoundSessions) {
        let data = state.data(&self.account);
        let living = state.living(&self.account);
        let is_unheld = |(_, pending): &(u64, Pending)| !living.iter().any(|session| pending.is_held_by(*session));
        self.messages.retain(|message| data.pending_at(*message.indexes.end()).is_some_and(is_unheld));
    }
}

impl Decision {
    /// Sends an offline message to the fetching sessions, which become its holders. Returns whether it sent anything.
    ///
    /// The blocklist has judged the message at its arrival. A later block does not stop it, because it is acknowledged (I34).
    pub fn resend(&mut self, account: &BareJid, message: &OfflineMessage, ties: &mut TieBreaker) -> bool {
        let receivers = self.state.fetching(account);
        // A message that the state store has failed to read waits for a retry.
        if receivers.is_empty() || matches!(message.content, Some(Received { body: Body::Unread(_), .. })) {
            return false;
        }

        let indexes = message.indexes.clone();
        let mut holders = Vec::new();
        if let Some(Received { to, time, body: Body::Stanza(stanza) }) = &message.content {
            let stanza = stanza.with_child(&delay(account.domain(), ties.stamp(*time)));
            self.send(&receivers, Delivery::pending(to), &stanza);
            holders.extend(receivers.iter().map(|session| session.id));
        }

        let has_sent = !holders.is_empty();
        self.push(AccountStep::Pending(account.clone(), PendingChange::Resent { indexes, holders: holders.into() }));
        has_sent
    }
}
