//! What the journal takes from one session, and what the standby's confirmation releases to the session's client.

use conclave_xmpp::backlog::Backlog;

use super::counts::Counts;
use super::questions::Questions;
use super::{SessionSnapshot, SessionUpdate, SnapshotHeader};
use crate::planted::{self, Bug};

/// Access to the state of a session. The node has a lock for each part, so other threads may change a part between two calls.
pub trait SessionParts {
    /// The stanzas to the client.
    fn backlog<T>(&self, change: impl FnOnce(&mut Backlog) -> T) -> T;

    /// The counts of the client's stanzas.
    fn counts<T>(&self, change: impl FnOnce(&mut Counts) -> T) -> T;

    /// The open IQs to other occupants.
    fn questions<T>(&self, change: impl FnOnce(&mut Questions) -> T) -> T;
}

/// What the node withholds from its clients until the standby confirms that it has a copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// Nothing is withheld, because no other node is alive to be the standby.
    Alone,
    /// The normal mode: stanzas and acknowledgements go to the client only after the standby has confirmed them.
    Withholding,
    /// The standby confirms too slowly. Clients get their stanzas without waiting for it; only acknowledgements still wait. If
    /// this node crashes, a client cannot resume after receiving a stanza that the standby lacks.
    Late,
}

/// The additional state of a session that is in the journal, or has been.
#[derive(Debug)]
pub struct Mirror {
    header: SnapshotHeader,
    is_header_sent: bool,
    is_over: bool,
}

/// How many stanzas a session had queued and handled when a journal batch was made. Once the standby confirms the batch, the node
/// may send those queued stanzas and acknowledge those handled ones.
#[derive(Debug)]
pub struct Mark {
    stanzas: u64,
    handled: u64,
}

impl Mode {
    /// Makes a session withhold what this mode withholds, and release the rest.
    pub fn apply_to(self, session: &impl SessionParts) {
        match self {
            Mode::Withholding if !planted::is(Bug::WrittenUnkept) => session.backlog(Backlog::withhold),
            _ => session.backlog(|backlog| backlog.release(u64::MAX)),
        }
        session.counts(|counts| counts.await_standby(self != Mode::Alone));
    }
}

impl Mirror {
    /// The state of a session that enters the journal.
    pub fn new(header: SnapshotHeader) -> Mirror {
        Mirror { header, is_header_sent: false, is_over: false }
    }

    /// The rarely changing part of the session's state.
    pub fn header(&self) -> &SnapshotHeader {
        &self.header
    }

    /// Changes the header, and includes it in the next update.
    pub fn change_header(&mut self, change: impl FnOnce(&mut SnapshotHeader)) {
        change(&mut self.header);
        self.is_header_sent = false;
    }

    /// Whether `stop` has removed the session from the journal.
    pub fn is_over(&self) -> bool {
        self.is_over
    }

    /// Removes the session from the journal. Returns its header; `None` if it was removed before.
    pub fn stop(&mut self) -> Option<SnapshotHeader> {
        (!std::mem::replace(&mut self.is_over, true)).then(|| self.header.clone())
    }

    /// The session's update for a journal batch: its changes since the last call, or its full state if `is_whole`.
    pub fn take_update(&mut self, session: &impl SessionParts, is_whole: bool) -> (SessionUpdate, Mark) {
        let is_header_sent = std::mem::replace(&mut self.is_header_sent, true);
        let header = (is_whole || !is_header_sent).then(|| self.header.clone());
        // Read `handled` before `backlog`. A client's stanza counts as handled only after its answer is queued. With this order,
        // `backlog` covers the answers to all stanzas in `handled`.
        let handled = session.counts(|counts| counts.snapshot());
        let mut backlog = session.backlog(|backlog| backlog.excerpt(is_whole));

        if planted::is(Bug::HeldUnkept) {
            backlog.held.clear();
        }

        let mark = Mark { stanzas: backlog.writable(), handled: handled.count };
        (SessionUpdate { header, handled, backlog, questions: session.questions(|questions| questions.news(is_whole)) }, mark)
    }

    /// The session snapshot for another node; `None` if the session has left the journal. `position` gives the last log index
    /// that the edge of a shard has delivered. No edge may deliver during this call.
    pub fn snapshot(&self, session: &impl SessionParts, position: impl Fn(u16) -> u64) -> Option<SessionSnapshot> {
        let header = (!self.is_over).then(|| self.header.clone())?;
        let questions = session.questions(|questions| questions.clone());
        let backlog = session.backlog(|backlog| backlog.whole());
        Some(SessionSnapshot { header, handled: session.counts(|counts| counts.snapshot()), backlog, questions }.at(position))
    }
}

impl Mark {
    /// Lets the connection send what the standby has just confirmed. Stanzas are released before the acknowledgement, so the
    /// answer to a request reaches the client before the request's `<a/>`.
    pub fn confirm(self, session: &impl SessionParts) {
        session.backlog(|backlog| backlog.release(self.stanzas));
        session.counts(|counts| counts.confirm(self.handled));
    }
}
