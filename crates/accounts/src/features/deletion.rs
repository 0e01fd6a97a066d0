//! Removes the traces of a deleted account, so that the next account of that name inherits nothing. Every shard cleans its own
//! accounts. Messages in their archives stay, and so do blocklist entries and roster items without a subscription.

use conclave_xmpp::{BareJid, Jid, PresenceKind};

use super::presence;
use super::subscription::{self, Subscription};
use crate::{BoundSession, BoundSessions, DataChange, Decision, Delivery};

impl BoundSessions {
    /// The accounts of this shard that have granted something to `deleted`, or expect something from it.
    pub fn acquaintances(&self, deleted: &BareJid) -> Vec<BareJid> {
        let by_data = self.all_data().filter(|(_, data)| {
            data.subscription(deleted) != Subscription::default()
                || data.requests.get(deleted).is_some()
                || data.subscribers.entries().iter().any(|((_, subscriber), _)| subscriber == deleted)
        });
        let by_session = self.iter().filter(|bound| bound.is(|state| state.directed.iter().any(|to| to.to_bare() == *deleted)));
        let all = by_data.map(|(account, _)| account.clone()).chain(by_session.map(|bound| bound.session.jid.to_bare()));
        all.filter(|account| account != deleted).collect()
    }
}

impl Decision {
    /// Cancels all subscriptions, requests and pre-approvals between `account` and `deleted`.
    pub fn forget(&mut self, account: &BareJid, deleted: &BareJid) {
        let data = self.data(account);
        let Subscription { to, from, is_asked, .. } = data.subscription(deleted);
        let told = [
            (from || data.requests.get(deleted).is_some(), PresenceKind::Unsubscribe),
            (to || is_asked, PresenceKind::Unsubscribed),
        ];
        for (_, kind) in told.into_iter().filter(|(applies, _)| *applies && !data.blocks(account, deleted)) {
            self.send(&self.sessions(account, BoundSession::is_available), Delivery::Account, &presence::plain(deleted, kind));
        }
        subscription::store(self, account, deleted, Default::default(), None);
        for (key, _) in data.subscribers.entries().iter().filter(|((_, subscriber), _)| subscriber == deleted) {
            self.change(account, DataChange::Subscriber(key.clone(), None));
        }
        for session in self.sessions(account, |_| true) {
            self.change_session(&session, |state| state.directed.retain(|to: &Jid| to.to_bare() != *deleted));
        }
    }
}
