//! Offline messages (XEP-0160). A session that becomes available is marked as *fetching* until the home has read them.
//!
//! They are [pending messages](super::pending). The module `legacy` serves the lists from before feature level 15.

use conclave_xmpp::{BareJid, Session};

pub use crate::legacy::Untaken;
use crate::{BoundSession, BoundSessions, Decision};

impl BoundSessions {
    /// Whether a session of `account` is fetching, and is likely to get what it is sent.
    pub fn awaits_offline(&self, account: &BareJid) -> bool {
        self.of(account).any(|bound| bound.is(|state| state.is_fetching && !state.is_orphaned))
    }

    /// The sessions that wait for the offline messages of `account`.
    pub(crate) fn fetching(&self, account: &BareJid) -> Vec<Session> {
        self.of(account).filter(|bound| bound.is(|state| state.is_fetching)).map(|bound| bound.session.clone()).collect()
    }
}

impl Decision {
    /// Lets the available sessions of `account` fetch its offline messages, if it has any.
    pub fn begin_fetching(&mut self, account: &BareJid) {
        if !self.state.has_offline(account) {
            return;
        }

        for session in self.takers(account) {
            self.change_session(&session, |state| state.is_fetching = true);
        }
    }

    pub(crate) fn takers(&self, account: &BareJid) -> Vec<Session> {
        self.sessions(account, |bound: &BoundSession| bound.takes_messages() && !bound.is_orphaned())
    }

    /// Lets the fetching sessions of `account` receive new messages.
    pub fn end_fetching(&mut self, account: &BareJid) {
        for session in self.state.fetching(account) {
            self.change_session(&session, |state| state.is_fetching = false);
        }
    }
}
