//! Tells the home how far clients have taken the pending messages of their accounts.
//!
//! A report has no answer. A home that fails to log it stops being the home, so the edge repeats its recent reports whenever it
//! subscribes.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::SessionRequest;
use conclave_accounts::features::pending::Taken;
use conclave_xmpp::Session;

use super::{Edge, EdgeOutput, Sessions};
use crate::delivery::EncodedFrame;
use crate::delivery::frame::Direct;
use crate::delivery::request::{Request, RequestKind};

/// The shortest pause between two polls of a session's queue, in milliseconds. Polls fall on its multiples, so that the reports of
/// many sessions share a log entry. If the node crashes, the messages that were taken since the last poll arrive twice.
const PAUSE_MS_MIN: u64 = 100;
/// The pause doubles up to this while a client takes nothing. A parked session may wait for days.
const PAUSE_MS_MAX: u64 = 3200;
/// How long the edge can repeat a report, in milliseconds. By then, the home has logged it or has resigned.
const REPEAT_MS: u64 = 30_000;
/// The maximum number of reports in one message. With the longest JIDs, they still fit into a log entry.
const REPORTS_MAX: usize = 100;

/// The sessions that hold pending messages, or have lately taken some.
#[derive(Debug)]
pub(super) struct TakenReports<H> {
    /// The node's monotonic time in milliseconds.
    now: u64,
    watched: BTreeMap<u64, Watched<H>>,
    /// The time of each session's next poll, with the session's id.
    due: BTreeSet<(u64, u64)>,
    unsent: Vec<Taken>,
}

#[derive(Debug)]
struct Watched<H> {
    taken: Taken,
    /// `None` once the client has nothing more to take.
    handle: Option<H>,
    pause: u64,
    due: u64,
}

impl<H> Edge<H> {
    /// When the caller must call `report_taken` next.
    pub fn next_report_at(&self) -> Option<u64> {
        self.reports.deadline()
    }

    /// Sends the reports that are due. The caller also calls this before it passes on a message of a replica, for the time.
    pub fn report_taken(&mut self, now: u64, sessions: &impl Sessions<Handle = H>, out: &mut Vec<EdgeOutput>) {
        self.reports.now = now;
        self.reports.tick(self.is_subscribed, sessions);
        self.reports.send(out);
    }

    /// Sends the last reports of the sessions that `request` ends. Call it before `ask`.
    pub fn report_before(&mut self, request: &Request, sessions: &impl Sessions<Handle = H>, out: &mut Vec<EdgeOutput>) {
        match &request.kind {
            RequestKind::Session(SessionRequest::Unbind { session }) => self.reports.poll(session.id, sessions),
            RequestKind::EdgeEnds => self.reports.poll_all(sessions),
            _ => return,
        }
        self.reports.send(out);
    }

    /// Follows a frame whose stanzas are queued.
    pub(super) fn watch_holders(
        &mut self,
        frame: &EncodedFrame,
        sessions: &impl Sessions<Handle = H>,
        out: &mut Vec<EdgeOutput>,
    ) {
        for direct in &frame.direct {
            match (direct, frame.index) {
                (Direct::HoldsPending(session), Some(index)) => self.reports.watch(session, index, sessions),
                (Direct::Replaced(session) | Direct::Ended(session) | Direct::Moved { session, .. }, _) => {
                    self.reports.poll(session.id, sessions)
                }
                _ => {}
            }
        }
        self.reports.send(out);
    }
}

impl<H> TakenReports<H> {
    pub fn new() -> TakenReports<H> {
        TakenReports { now: 0, watched: BTreeMap::new(), due: BTreeSet::new(), unsent: Vec::new() }
    }

    /// Watches a session that was sent a pending message with the frame at `index`, or before.
    fn watch(&mut self, session: &Session, index: u64, sessions: &impl Sessions<Handle = H>) {
        let Some(handle) = sessions.find(session) else { return };
        sessions.mark(&handle, index);

        let new = || Watched { taken: Taken { session: session.clone(), upto: 0 }, handle: None, pause: 0, due: u64::MAX };
        let watched = self.watched.entry(session.id).or_insert_with(new);
        watched.handle = Some(handle);
        watched.pause = PAUSE_MS_MIN;

        let due = watched.due.min(self.now + 1);
        self.schedule(session.id, due);
    }

    fn deadline(&self) -> Option<u64> {
        self.due.first().map(|(at, _)| *at)
    }

    /// Polls the sessions that are due, and forgets old reports.
    fn tick(&mut self, is_subscribed: bool, sessions: &impl Sessions<Handle = H>) {
        while self.deadline().is_some_and(|at| at <= self.now)
            && let Some((_, id)) = self.due.pop_first()
        {
            if self.watched.get(&id).is_some_and(|watched| watched.handle.is_some()) {
                self.poll(id, sessions);
            } else if is_subscribed {
                self.watched.remove(&id);
            }
        }
    }

    fn poll(&mut self, id: u64, sessions: &impl Sessions<Handle = H>) {
        let Some(watched) = self.watched.get_mut(&id) else { return };
        let Some(handle) = &watched.handle else { return };
        let has_ended = sessions.find(&watched.taken.session).is_none();
        let progress = sessions.progress(handle);

        if progress.taken > watched.taken.upto {
            watched.taken.upto = progress.taken;
            watched.pause = PAUSE_MS_MIN;
            self.unsent.push(watched.taken.clone());
        }

        let mut pause = watched.pause;
        watched.pause = (2 * pause).min(PAUSE_MS_MAX);
        if has_ended || !progress.has_more {
            watched.handle = None;
            pause = REPEAT_MS;
        }
        self.schedule(id, self.now + pause - PAUSE_MS_MIN + 1);
    }

    fn poll_all(&mut self, sessions: &impl Sessions<Handle = H>) {
        let ids: Vec<u64> = self.watched.keys().copied().collect();
        ids.into_iter().for_each(|id| self.poll(id, sessions));
    }

    /// Repeats the reports for a new subscription.
    pub fn repeat(&mut self) {
        self.unsent = self.watched.values().map(|watched| watched.taken.clone()).filter(|taken| taken.upto > 0).collect();

        let finished: Vec<u64> = self.watched.iter().filter(|(_, watched)| watched.handle.is_none()).map(|(id, _)| *id).collect();
        finished.into_iter().for_each(|id| self.schedule(id, self.now + REPEAT_MS));
    }

    pub fn send(&mut self, out: &mut Vec<EdgeOutput>) {
        let unsent = std::mem::take(&mut self.unsent);
        out.extend(unsent.chunks(REPORTS_MAX).map(|reports| EdgeOutput::Taken(reports.to_vec())));
    }

    fn schedule(&mut self, id: u64, at: u64) {
        let Some(watched) = self.watched.get_mut(&id) else { return };
        self.due.remove(&(watched.due, id));
        watched.due = at.next_multiple_of(PAUSE_MS_MIN);
        self.due.insert((watched.due, id));
        debug_assert!(self.due.len() <= self.watched.len());
    }
}
