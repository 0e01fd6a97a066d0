//! Handles bound sessions whose node is gone. Their clients may still resume them (XEP-0198). Stanzas to these sessions wait in
//! the ring until the grace period ends, and then bounce.

use conclave_accounts::{BoundSession, SessionChange};

use super::bounces::UNCERTAIN_MS;
use super::{Home, HomeOutput};
use crate::delivery::frame::{Direct, Frame};
use crate::edge::{Bounce, Undelivered};
use crate::planted::{self, Bug};
use crate::shard::Shard;

/// A session in its grace period.
#[derive(Debug)]
pub(super) struct DetachedSession {
    bound: BoundSession,
    /// When the grace period ends, in the home's monotonic milliseconds.
    until: u64,
    /// The last log index that the session's node acknowledged; `None` if this home does not know that index.
    had: Option<u64>,
}

impl Home {
    /// Starts the grace period of each detached session. `had` is the last log index that their node acknowledged, if known.
    pub(super) fn await_clients<'a>(&mut self, sessions: impl Iterator<Item = &'a BoundSession>, had: Option<u64>, now: u64) {
        for bound in sessions.filter(|bound| bound.is_detached()) {
            self.absent.gone(bound.attachment.node());
            self.detached_sessions.push_back(DetachedSession { bound: bound.clone(), until: now + self.settings.grace_ms, had });
        }
    }

    /// Ends the sessions whose grace period has expired, and bounces the stanzas that were waiting for them.
    pub(super) fn end_detached_sessions(&mut self, shard: &Shard, now: u64, out: &mut Vec<HomeOutput>) {
        while self.has_capacity() && self.detached_sessions.front().is_some_and(|first| first.until <= now) {
            let Some(DetachedSession { bound, had, .. }) = self.detached_sessions.pop_front() else { return };
            let (session, moves) = (&bound.session, bound.resumption.map(|resumption| resumption.moves));
            match self.ahead.sessions(shard).get(session) {
                Some(present) if *present == bound => {
                    let change = SessionChange::Unbound { session: session.clone() };
                    self.change_sessions(shard, None, change, out);
                }
                // The session was not resumed, and a newer session has taken its resource. It is already unbound, so only bounce
                // its stanzas.
                None if shard.repeats.holder(session.id).map(|holder| holder.moves) <= moves => {}
                Some(_) if planted::is(Bug::UntakenAfterResume) => {}
                Some(_) | None => continue,
            }
            let since = self.served_since.minus(self.settings.grace_ms + UNCERTAIN_MS);
            let has_waited = |frame: &Frame| had.map_or(frame.time >= since, |had| frame.index > Some(had));
            for frame in shard.ring.all_of(bound.attachment.node()).1.iter().filter(|frame| has_waited(frame)) {
                if let [Direct::Stanza { session: to, bytes, .. }] = &frame.direct[..]
                    && to == session
                {
                    out.push(HomeOutput::Bounce(Bounce { session: to.clone(), stanza: bytes.clone(), why: Undelivered::Gone }));
                }
            }
        }
    }
}
