//! I29: nothing reaches a blocked or unsubscribed account, or a later account of the same name. A bar counts only if it surely stood
//! from before the sending until the arrival.

use std::collections::BTreeSet;

use crate::judge::evidence::{Accounts, Call, Evidence, Life, bare};
use crate::judge::{AccountEvent, Breach, Findings, InvariantVerdict, List, Request};

/// A message, status or item on its way to an account.
struct Passage<'e, 'a> {
    accounts: &'e Accounts<'a>,
    /// The request that made it.
    origin: &'e Call<'a>,
    receiver: Life<'a>,
    /// Whether the receiver has asked for it. Its own blocklist does not apply then.
    is_read: bool,
    from: u64,
    to: u64,
}

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let (accounts, mut findings) = (&evidence.accounts, Findings::default());
    for session in accounts.sessions.values() {
        for (line, event) in &session.events {
            let read = if let AccountEvent::Listed { send, .. } = event { accounts.calls.get(send.as_str()) } else { None };
            let origins = sends_in(event).into_iter().filter_map(|send| accounts.calls.get(send.as_str()));
            for origin in origins.filter(|origin| origin.life != session.life) {
                let from = read.unwrap_or(origin).line.at;
                let bar = Passage { accounts, origin, receiver: session.life, is_read: read.is_some(), from, to: line.at }.bar();
                let what = bar.map(|bar| format!("{} gets {}, {bar}", session.name, origin.send));
                findings.breaches.extend(what.map(|what| Breach::new(what, &[origin.line, line])));
                findings.checked += 1;
            }
        }
    }
    findings.verdict("nothing went from one account to another")
}

fn sends_in(event: &AccountEvent) -> BTreeSet<&String> {
    match event {
        AccountEvent::Message { send, .. } => [send].into(),
        AccountEvent::Presence { status: value, .. } | AccountEvent::Pushed { value, .. } => value.iter().collect(),
        AccountEvent::Listed { items, .. } => items.values().collect(),
        AccountEvent::Archive { messages } => messages.iter().map(|(_, send)| send).collect(),
        _ => BTreeSet::new(),
    }
}

impl Passage<'_, '_> {
    /// Why it should not have arrived.
    fn bar(&self) -> Option<&'static str> {
        let (sender, receiver) = (self.origin.life, self.receiver);
        match self.origin.request {
            _ if sender.0 == receiver.0 => Some("which belongs to another account of its name"),
            _ if !self.is_read && self.blocks(receiver, sender.0) => Some("despite a block"),
            _ if self.blocks(sender, receiver.0) => Some("despite a block"),
            Request::Message { to } if bare(to) != receiver.0 => Some("which is for somebody else"),
            Request::Message { .. } => self.was_for_deleted().then_some("which was for the deleted account"),
            Request::Write { list: List::Bookmarks | List::Roster, .. } => Some("which is private"),
            _ => self.is_unsubscribed().then_some("without a subscription"),
        }
    }

    fn blocks(&self, life: Life<'_>, other: &str) -> bool {
        let [mut blocks, unblocks] = [true, false].map(|blocks| self.accounts.blockings(life.0, other, blocks));
        blocks.retain(|block| block.life == life);
        !self.accounts.is_deleted(life, self.to) && self.stands(&blocks, &unblocks)
    }

    fn is_unsubscribed(&self) -> bool {
        let sent = |kind| self.accounts.subscriptions(self.origin.life.0, self.receiver.0, kind);
        let mut grants = sent("subscribed");
        grants.retain(|grant| grant.life == self.origin.life && grant.line.at <= self.to && !self.precedes_deletion(grant));
        grants.is_empty() || self.stands(&sent("unsubscribed"), &grants)
    }

    /// Whether one of the `bars` was done before the passage, and none of the `lifts` can have followed it in time.
    fn stands(&self, bars: &[&Call<'_>], lifts: &[&Call<'_>]) -> bool {
        let mut done = bars.iter().filter(|bar| bar.is_done_by(self.from));
        done.any(|bar| lifts.iter().all(|lift| lift.is_done_by(bar.line.at) || lift.line.at > self.to))
    }

    fn precedes_deletion(&self, call: &Call<'_>) -> bool {
        let (account, is_later) = self.receiver;
        is_later && self.accounts.deletions.get(account).is_some_and(|(begun, _)| call.is_done_by(*begun))
    }

    fn was_for_deleted(&self) -> bool {
        let mut former = self.accounts.sessions_of(self.receiver.0).filter(|session| session.life < self.receiver);
        self.precedes_deletion(self.origin) || former.any(|session| session.has_seen(self.origin.send))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    const GRANT: &str = "a/1 . subscribed g b\na/1 . done g\n";
    const PRESENCE: &str = "a/1 . presence p\nb/1 . sees a/1 p";

    #[test]
    fn a_block_stops_messages_until_it_may_be_lifted() {
        let sent = |then| format!("b/1 . write w blocklist a x\nb/1 . done w\na/1 . message m b\n{then}\nb/1 . archive 1:m");
        assert_eq!(breach(&sent("")), "b/1 gets m, despite a block");
        assert!(judged(&sent("b/2 . write u blocklist a")).passed());
    }

    #[test]
    fn only_subscribers_see_presences_and_nobody_sees_bookmarks() {
        assert!(judged(&format!("{GRANT}{PRESENCE}")).passed());
        for before in [String::new(), format!("{GRANT}a/1 . unsubscribed u b\na/1 . done u\n")] {
            assert_eq!(breach(&format!("{before}{PRESENCE}")), "b/1 gets p, without a subscription");
        }
        let bookmark = format!("{GRANT}a/1 . write w bookmarks k w\nb/1 . pushed a bookmarks k w");
        assert_eq!(breach(&bookmark), "b/1 gets w, which is private");
    }

    #[test]
    fn the_next_account_of_a_name_inherits_nothing() {
        for (before, after, what) in [
            (GRANT, PRESENCE, "b/1 gets p, without a subscription"),
            ("a/1 . message m b\na/1 . done m", "b/1 . gets m delayed", "b/1 gets m, which was for the deleted account"),
            ("b/2 . message m a", "b/1 . archive 1:m", "b/1 gets m, which belongs to another account of its name"),
        ] {
            assert_eq!(breach(&format!("{before}\nb . deleting\nb . recreated\n{after}")), what);
        }
    }
}
