//! The offline messages of an account's file (XEP-0227). They wait outside the archive, which has its own copies.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Timestamp, ns};

use super::messages::{MovedMessage, direct_message, stamp_of};
use crate::features::export;
use crate::features::messages::{FiledMessage, parse};
use crate::features::pending::rules::{BYTES_MAX, MESSAGES_MAX};
use crate::features::pending::{Fallback, PendingChange, Quota, Tracking, Unarchived};
use crate::features::wipes::{Revision, WipeKey};
use crate::{AccountStep, Decision};

/// The offline messages of one account, as far as they fit into offline storage.
#[derive(Default)]
pub struct OfflineMessages {
    kept: VecDeque<Kept>,
    bytes: usize,
    /// How many messages did not fit.
    pub excess: u64,
}

struct Kept {
    message: MovedMessage,
    is_talk: bool,
    /// `None` for a retraction.
    revision: Option<Revision>,
}

impl OfflineMessages {
    /// Adds the next child of `<offline-messages/>`.
    pub fn push(&mut self, account: &BareJid, element: Element, now: Timestamp) -> Result<(), String> {
        let mut message = direct_message(element)?;
        if message.head.from.is_none() {
            return Err("a message has no sender".to_owned());
        }

        // The old server has added the last delay, and the delivery adds one with the same stamp.
        let delay = message.payloads.iter().rposition(|payload| payload.is("delay", ns::DELAY));
        let stamp = delay.and_then(|at| stamp_of(&message.payloads.remove(at)));
        let is_talk = message.is_talk();
        let message = MovedMessage::of(account, message, stamp.unwrap_or(now).min(now))?;
        if message.to.to_bare() != *account {
            return Err("a message belongs to another account".to_owned());
        }

        let revision = self.note_revision(account, &message);
        self.bytes += message.stanza.rest.len();
        self.kept.push_back(Kept { message, is_talk, revision });
        while self.kept.len() > MESSAGES_MAX || self.bytes > BYTES_MAX {
            let least = self.kept.iter().position(|kept| !kept.is_talk).unwrap_or_else(|| self.oldest_of_busiest_sender());
            self.bytes -= self.kept.remove(least).map_or(0, |kept| kept.message.stanza.rest.len());
            self.excess += 1;
        }
        Ok(())
    }

    /// Drops what `moved` retracts, if it is a retraction.
    fn note_revision(&mut self, account: &BareJid, moved: &MovedMessage) -> Option<Revision> {
        let message = parse(&moved.stanza, &moved.to)?;
        if let Some(key) = WipeKey::of_retracted(account, &moved.from, &moved.to, &message) {
            self.drop_revisions(key);
        }
        Revision::of(account, &moved.from, &moved.to, &message)
    }

    /// Drops the message that `key` names, and all that corrects it or that it corrects.
    fn drop_revisions(&mut self, key: WipeKey) {
        let mut keys = vec![key];
        while let Some(key) = keys.pop() {
            let is_named = |kept: &Kept| kept.revision.iter().flat_map(Revision::all_keys).any(|own| own == key);
            while let Some(gone) = self.kept.iter().position(is_named).and_then(|at| self.kept.remove(at)) {
                self.bytes -= gone.message.stanza.rest.len();
                keys.extend(gone.revision.iter().flat_map(Revision::all_keys));
            }
        }
    }

    /// One sender's flood must not displace the messages of the others.
    fn oldest_of_busiest_sender(&self) -> usize {
        let senders: Vec<BareJid> = self.kept.iter().map(|kept| kept.message.from.to_bare()).collect();
        let mut counts = BTreeMap::<_, usize>::new();
        senders.iter().for_each(|sender| *counts.entry(sender).or_default() += 1);

        (0..senders.len()).min_by_key(|at| Reverse(counts[&senders[*at]])).unwrap_or(0)
    }

    /// The messages, oldest first.
    pub fn into_messages(self) -> Vec<MovedMessage> {
        self.kept.into_iter().map(|kept| kept.message).collect()
    }
}

impl MovedMessage {
    /// Writes a child of `<offline-messages/>`.
    pub fn write_offline(&self, xml: &mut String) {
        export::write_offline(xml, &self.stanza, &self.to, self.time);
    }
}

impl Decision {
    /// The user may have read the earlier messages at the old server since, so a file replaces them. Those that arrived here stay.
    pub(super) fn replace_offline(&mut self, account: &BareJid, messages: &[MovedMessage]) -> Option<Vec<AccountStep>> {
        if self.state.is_in_use(account) || messages.len() > MESSAGES_MAX {
            return None;
        }

        let has_earlier = self.data(account).pending.entries().iter().any(|(_, pending)| pending.is_imported());
        let mut steps = Vec::from_iter(has_earlier.then(|| AccountStep::Pending(account.clone(), PendingChange::DropImported)));
        for message in messages {
            steps.push(AccountStep::Message(Box::new(self.waiting(account, message.clone()))));
        }
        Some(steps)
    }

    fn waiting(&mut self, account: &BareJid, MovedMessage { time, from, to, stanza }: MovedMessage) -> FiledMessage {
        let is_talk = parse(&stanza, &to).is_some_and(|message| message.is_talk());
        let unarchived = Unarchived {
            quota: Quota { is_talk, is_of_stranger: self.is_stranger(account, &from) },
            bytes: stanza.rest.len() as u32,
            fallback: Fallback::Wait { serial: self.serial(), to: to.clone(), time },
            is_imported: true,
        };

        FiledMessage {
            account: account.clone(),
            from,
            to,
            stanza,
            salt: None,
            waits: true,
            receivers: Vec::new(),
            carbons: Vec::new(),
            tracking: Some(Tracking { holders: Arc::default(), unarchived: Some(Arc::new(unarchived)) }),
        }
    }
}
