//! Removes the traces of a deleted account, so that the next account of that name inherits nothing. Every shard cleans its own
//! accounts. Messages in their archives stay, and so do blocklist entries, and roster items without a subscription or a group.

use conclave_xmpp::{BareJid, Jid, PresenceKind};

use super::presence;
use super::roster::{self, Contact};
use super::subscription::{self, Subscription};
use crate::{AccountData, BoundSession, BoundSessions, DataChange, Decision, Delivery, fingerprint};

impl BoundSessions {
    /// The accounts of this shard that have granted something to `deleted`, or expect something from it.
    pub fn acquaintances(&self, deleted: &BareJid) -> Vec<BareJid> {
        let by_data = self.all_data().filter(|(_, data)| has_trace(data, deleted));
        let by_session = self.iter().filter(|bound| bound.has_directed_presence(deleted));
        let all = by_data.map(|(account, _)| account.clone()).chain(by_session.map(|bound| bound.session.jid.to_bare()));
        let found: Vec<BareJid> = all.filter(|account| account != deleted).collect();

        debug_assert!(
            found.iter().all(|account| self.known_to(account).contains(&fingerprint(deleted))),
            "{deleted} is not listed as known"
        );
        found
    }

    /// Whether `account` is one of the [acquaintances](Self::acquaintances) of `deleted`.
    pub fn is_acquainted(&self, account: &BareJid, deleted: &BareJid) -> bool {
        let by_data = self.stored_data(account).is_some_and(|data| has_trace(data, deleted));
        let by_session = self.of(account).any(|bound| bound.has_directed_presence(deleted));
        account != deleted && (by_data || by_session)
    }

    /// The [`fingerprint`] of each address with which `account` may be [acquainted](Self::is_acquainted).
    pub fn known_to(&self, account: &BareJid) -> Vec<u32> {
        let states = self.of(account).filter_map(|bound| bound.state.as_deref());
        let mut known: Vec<u32> = states.flat_map(|state| &state.directed).map(fingerprint).collect();

        if let Some(data) = self.stored_data(account) {
            known.extend(data.contacts.fingerprints());
            known.extend(data.requests.entries().iter().map(|(sender, _)| fingerprint(sender)));
            known.extend(data.subscribers.entries().iter().map(|((_, subscriber), _)| fingerprint(subscriber)));
        }
        known
    }
}

fn has_trace(data: &AccountData, deleted: &BareJid) -> bool {
    let is_kept = |contact: &Contact| contact.subscription != Subscription::default() || !contact.groups.is_empty();
    (data.contacts.may_have(deleted) && data.contacts.get(deleted).is_some_and(is_kept))
        || data.requests.get(deleted).is_some()
        || data.subscribers.entries().iter().any(|((_, subscriber), _)| subscriber == deleted)
}

impl Decision {
    /// Cancels all subscriptions, requests and pre-approvals between `account` and `deleted`. Takes `deleted` out of its roster
    /// groups, because they open PEP nodes.
    pub fn forget(&mut self, account: &BareJid, deleted: &BareJid) {
        let data = self.data(account);
        let Subscription { to, from, is_asked, .. } = data.own_subscription(deleted);
        let told = [
            (from || data.requests.get(deleted).is_some(), PresenceKind::Unsubscribe),
            (to || is_asked, PresenceKind::Unsubscribed),
        ];
        for (_, kind) in told.into_iter().filter(|(applies, _)| *applies && !data.blocks(account, deleted)) {
            self.send(&self.sessions(account, BoundSession::is_available), Delivery::Account, &presence::plain(deleted, kind));
        }
        subscription::store(self, account, deleted, Default::default(), None);

        if let Some(contact) = self.data(account).contacts.get(deleted).filter(|contact| !contact.groups.is_empty()) {
            roster::store(self, account, deleted, Some(Contact { groups: Default::default(), ..contact.clone() }));
        }

        for (key, _) in data.subscribers.entries().iter().filter(|((_, subscriber), _)| subscriber == deleted) {
            self.change(account, DataChange::Subscriber(key.clone(), None));
        }
        for session in self.sessions(account, |_| true) {
            self.change_session(&session, |state| state.directed.retain(|to: &Jid| to.to_bare() != *deleted));
        }
    }
}
