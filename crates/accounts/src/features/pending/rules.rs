//! What a home decides about pending messages: a message is taken by a client, waits for one, or goes back (I34).

use std::sync::Arc;

use conclave_xmpp::{BareJid, Jid, Message, Session, Stanza};

use super::{Fallback, PendingChange, Quota, Taken, Tracking, Unarchived};
use crate::features::messages::FiledMessage;
use crate::features::{archive, unavailable};
use crate::planted::{self, Bug};
use crate::{AccountStep, BoundSessions, Content, Decision};

/// The limits of each [`Quota`] of an offline account. The state store keeps these messages until the next login.
pub(crate) const MESSAGES_MAX: usize = 500;
pub(crate) const BYTES_MAX: usize = 1024 * 1024;
/// The limits are this much higher while a session receives, so that a burst fits between two acknowledgements.
const ONLINE_FACTOR: usize = 8;

impl Decision {
    /// Whether `sender` may not know if `account` is online (RFC 6121 §11).
    pub(crate) fn is_stranger(&self, account: &BareJid, sender: &Jid) -> bool {
        let contact = sender.to_bare();
        let has_directed_presence = || {
            self.state.of(account).any(|bound| bound.is(|state| state.directed.iter().any(|to| to.to_bare().is_same(&contact))))
        };
        contact != *account && !self.data(account).subscription(&contact).from && !has_directed_presence()
    }

    /// Decides how a received message is pending. `is_fetched` says that it must follow the offline messages of a receiver.
    pub(crate) fn tracking(&mut self, filed: &FiledMessage, message: &Message, is_fetched: bool) -> Tracking {
        let sent_to = filed.receivers.iter().chain(&filed.carbons);
        let holders = sent_to.filter(|_| !is_fetched).map(|session| session.id).collect();
        if filed.salt.is_some() {
            return Tracking { holders, unarchived: None };
        }

        let quota = self.quota(filed, message);
        let bytes = filed.stanza.rest.len() as u32;
        let unarchived = Unarchived { quota, bytes, fallback: self.fallback(filed, message, quota), is_imported: false };
        Tracking { holders, unarchived: Some(Arc::new(unarchived)) }
    }

    fn fallback(&mut self, filed: &FiledMessage, message: &Message, quota: Quota) -> Fallback {
        if archive::may_wait(message) {
            return Fallback::Wait { serial: self.serial(), to: filed.to.clone(), time: self.at.now };
        }

        let gone = unavailable().text("the recipient has disconnected; whether the stanza was delivered is not known");
        match Stanza::Message(message.clone()).error_reply(&gone) {
            Some(error) if !quota.is_of_stranger => Fallback::Bounce { sender: filed.from.clone(), error },
            _ => Fallback::Drop,
        }
    }

    fn quota(&self, filed: &FiledMessage, message: &Message) -> Quota {
        Quota { is_talk: message.is_talk(), is_of_stranger: self.is_stranger(&filed.account, &filed.from) }
    }

    /// Whether the account has no room for this message outside the archive.
    pub(crate) fn exceeds_quota(&self, filed: &FiledMessage, message: &Message, is_fetched: bool) -> bool {
        self.is_quota_full(&filed.account, self.quota(filed, message), filed.stanza.rest.len(), is_fetched || !filed.waits)
    }

    pub(super) fn is_quota_full(&self, account: &BareJid, quota: Quota, bytes: usize, is_online: bool) -> bool {
        let present = self.state.pending(account).iter().filter_map(|(_, pending)| pending.tracking.unarchived.as_deref());
        let sizes = present.filter(|other| other.quota == quota).map(|other| other.bytes as usize);
        let sizes = sizes.chain([bytes]);

        let factor = if is_online { ONLINE_FACTOR } else { 1 };
        sizes.clone().count() > factor * MESSAGES_MAX || sizes.sum::<usize>() > factor * BYTES_MAX
    }

    /// Ends the pending messages that a client has taken. A repeated report adds no step.
    pub fn note_taken(&mut self, Taken { session, upto }: &Taken) {
        let account = session.jid.to_bare();
        let mut held = self.state.pending(&account).iter().filter(|(_, pending)| pending.is_held_by(session.id));
        if held.any(|(first, pending)| pending.resent.unwrap_or(*first) <= *upto) {
            let upto = if planted::is(Bug::UnreadCountsAsTaken) { self.at.index } else { *upto };
            self.push(AccountStep::Pending(account, PendingChange::Taken { session: session.id, upto }));
        }
    }

    /// Bounces or drops the oldest `no-store` message whose sessions have all ended. Returns false if there is none.
    pub fn give_up_undeliverable(&mut self, account: &BareJid) -> bool {
        let Some((_, pending)) = self.state.oldest_undeliverable(account) else { return false };
        match pending.tracking.fallback().cloned() {
            Some(Fallback::Bounce { sender, error }) => self.post(account, [sender], &Content::Stanza(error)),
            _ => self.dropped += 1,
        }

        self.push(AccountStep::Pending(account.clone(), PendingChange::GivenUp));
        true
    }
}

impl BoundSessions {
    /// Whether `session` is fetching, and has taken all offline messages that it was sent.
    pub fn awaits_next_page(&self, session: &Session) -> bool {
        let pending = self.pending(&session.jid.to_bare());
        self.get(session).is_some_and(|bound| bound.is(|state| state.is_fetching))
            && !pending.iter().any(|(_, pending)| pending.resent.is_some() && pending.is_held_by(session.id))
    }
}
