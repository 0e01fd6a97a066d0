//! Handles bound sessions whose node is gone. Their clients may still resume them (XEP-0198). Stanzas to these sessions wait in
//! the ring until the grace period ends, and then bounce.

use conclave_accounts::{BoundSession, SessionChange};
use conclave_meta::Incarnation;

use super::Sessions;
use super::bounces::UNCERTAIN_MS;
use crate::delivery::frame::{Direct, Frame};
use crate::edge::{Bounce, Undelivered};
use crate::home::accounts::Accounts;
use crate::home::context::HomeContext;
use crate::home::{HomeOutput, Notice};
use crate::planted::{self, Bug};

/// A session in its grace period.
#[derive(Debug)]
pub(super) struct DetachedSession {
    bound: BoundSession,
    /// When the grace period ends, in the home's monotonic milliseconds.
    until: u64,
    /// The last log index that the session's node acknowledged; `None` if this home does not know that index.
    had: Option<u64>,
}

impl Sessions {
    /// Starts the grace period of each detached session. `had` is the last log index that their node acknowledged, if known.
    pub(super) fn await_clients<'a>(
        &mut self,
        home: &mut HomeContext,
        sessions: impl Iterator<Item = &'a BoundSession>,
        had: Option<u64>,
        now: u64,
    ) {
        for bound in sessions.filter(|bound| bound.is_detached()) {
            home.shared.absent.gone(bound.attachment.node());
            self.detached_sessions.push_back(DetachedSession {
                bound: bound.clone(),
                until: now + home.shared.settings.grace_ms,
                had,
            });
        }
    }

    /// Records that the node of `first` has no session from before that incarnation, because its process has stopped since.
    pub fn note_restart(&mut self, first: Incarnation) {
        self.restarts.insert(first.node, first.number);
    }

    /// Ends the sessions whose grace period has expired, and bounces the stanzas that were waiting for them.
    pub(super) fn end_detached_sessions(&mut self, home: &mut HomeContext, accounts: &mut Accounts, now: u64) {
        let mut all = std::mem::take(&mut self.detached_sessions);
        all.retain(|detached| !home.has_capacity() || self.awaits(home, accounts, detached, now));
        self.detached_sessions = all;
    }

    /// Does what is due for one session. Returns whether more remains to do.
    fn awaits(&mut self, home: &mut HomeContext, accounts: &mut Accounts, detached: &DetachedSession, now: u64) -> bool {
        let DetachedSession { bound, until, .. } = detached;
        let session = &bound.session;
        let moves = bound.resumption.map(|resumption| resumption.moves);
        let Incarnation { node, number } = Incarnation::of(bound.attachment);
        let may_be_adopted = moves.is_some() && home.shared.absent.is_being_adopted(node, now);
        let is_forgotten = bound.is_orphaned() && self.restarts.get(&node).is_some_and(|first| number < *first);
        let is_over = is_forgotten || (*until <= now && !may_be_adopted);
        let is_same = |present: &BoundSession| {
            present.is_detached() && (present.attachment, present.resumption) == (bound.attachment, bound.resumption)
        };

        match home.speculative_accounts().get(session) {
            Some(present) if is_same(present) && !is_over => return true,
            Some(present) if is_same(present) => {
                _ = accounts.change_sessions(home, None, SessionChange::Unbound { session: session.clone() })
            }
            // The session was not resumed. It is unbound already, perhaps because a newer session has taken its resource.
            None if home.shard.repeats.holder(session.id).map(|holder| holder.moves) <= moves => {}
            Some(_) if planted::is(Bug::UntakenAfterResume) => {
                self.bounce_waiting(home, detached);
                return false;
            }
            Some(_) | None => return false,
        }

        // Entries in flight may still have archived messages for the session.
        if bound.state.is_some() && home.shard.sessions.get(session).is_some() {
            return true;
        }

        // The stanzas for an orphaned session have bounced when its node was declared dead.
        if !bound.is_orphaned() {
            self.bounce_waiting(home, detached);
        }
        false
    }

    fn bounce_waiting(&self, home: &mut HomeContext, DetachedSession { bound, had, .. }: &DetachedSession) {
        let session = &bound.session;
        let since = self.served_since.minus(home.shared.settings.grace_ms + UNCERTAIN_MS);
        let has_waited = |frame: &Frame| had.map_or(frame.time >= since, |had| frame.index > Some(had));
        let frames = home.shard.ring.of_receiver(&session.jid, 0);

        for frame in frames.filter(|frame| frame.concerns(bound.attachment.node()) && has_waited(frame)) {
            if let Some(Direct::Stanza { session: to, bytes, .. }) = frame.direct.first()
                && !Direct::are_copies(&frame.direct)
                && to == session
            {
                let bounce = Bounce { session: to.clone(), stanza: bytes.clone(), why: Undelivered::Gone };
                home.out.push(HomeOutput::Notice(Notice::Bounce(bounce)));
            }
            let unread = frame.spliced().filter(|spliced| spliced.is_for(session)).map(|spliced| spliced.for_session(session));
            home.pass_on(unread.filter_map(|unread| Bounce::of_unread(session, &unread)).map(Notice::Bounce));
        }
    }
}
