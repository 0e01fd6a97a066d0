//! A session whose connection has broken goes on at any node (XEP-0198).

use conclave_client::ConnectionError;
use futures_util::future::join_all;
use tokio::time::{Duration, Instant, sleep, sleep_until};

use super::{Alive, OPEN_LIMIT, Session, forsake};
use crate::arena::doors::Doors;
use crate::judge::checkers::i17_resumed::RESUMABLE_FOR;
use crate::judge::{Event, ResumeOutcome};

/// How long a person goes from node to node with its session.
const RESUMING_MAX: Duration = Duration::from_secs(8);

/// The pause after all nodes have failed to answer.
const AGAIN_AFTER: Duration = Duration::from_millis(50);

/// A person that comes late on purpose does so by this much.
const LATE_BY: Duration = Duration::from_millis(1500);

impl Session<'_> {
    /// The person reads the connection no more. If it `is_noticed`, the server learns that at once.
    pub async fn break_off(&mut self, is_noticed: bool) {
        self.broken.get_or_insert_with(Instant::now);
        if is_noticed {
            self.connection.break_off().await;
        }
    }

    /// Asks all nodes at once for the session, and leaves it at the one that was last.
    pub async fn resume_everywhere(&mut self, doors: &Doors) {
        let (doors, deadline) = (doors.beginning_with(self.node), Instant::now() + OPEN_LIMIT / 4);
        let twins = join_all(doors.iter().map(|(_, address)| self.connection.resume(address, "password", deadline))).await;
        twins.into_iter().flatten().for_each(forsake);
    }

    /// Goes from node to node until one answers. Returns whether the session goes on. If it does not, it has ended with the break.
    pub async fn resume(&mut self, doors: &Doors, first: u32) -> bool {
        let (since, from) = (*self.broken.get_or_insert_with(Instant::now), self.node);
        let outcome = self.ask_around(doors, first, Instant::now() + RESUMING_MAX).await;
        self.note_resumption(since, from, outcome);
        if outcome == ResumeOutcome::Done {
            self.sends.skip_outage(since);
            (self.broken, self.alive) = (None, Alive::Heard(Instant::now()));
        }
        outcome == ResumeOutcome::Done
    }

    /// Asks for the session when its time is over. It has ended for the person already.
    pub async fn resume_late(mut self, doors: &Doors) {
        let (since, from) = (*self.broken.get_or_insert_with(Instant::now), self.node);
        sleep_until(since + RESUMABLE_FOR + LATE_BY).await;
        let outcome = match self.ask_around(doors, from + 1, Instant::now() + OPEN_LIMIT / 4).await {
            ResumeOutcome::Refused => ResumeOutcome::TooLate,
            ResumeOutcome::Done => ResumeOutcome::Overdue,
            other => other,
        };
        self.note_resumption(since, from, outcome);
        self.close().await;
    }

    pub(super) fn note_miscount(&self, error: &ConnectionError) {
        if matches!(error, ConnectionError::Miscount { .. }) {
            self.note_resumption(Instant::now(), self.node, ResumeOutcome::Miscounted);
        }
    }

    async fn ask_around(&mut self, doors: &Doors, first: u32, until: Instant) -> ResumeOutcome {
        while Instant::now() < until {
            for (node, address) in doors.beginning_with(first) {
                match self.connection.resume(&address, "password", until.min(Instant::now() + OPEN_LIMIT / 2)).await {
                    Ok(connection) => {
                        forsake(std::mem::replace(&mut self.connection, connection));
                        self.node = node;
                        return ResumeOutcome::Done;
                    }
                    Err(ConnectionError::NotResumed) => return ResumeOutcome::Refused,
                    Err(ConnectionError::Miscount { .. }) => return ResumeOutcome::Miscounted,
                    Err(_) => {}
                }
            }
            sleep(AGAIN_AFTER).await;
        }
        ResumeOutcome::Unanswered
    }

    fn note_resumption(&self, since: Instant, from: u32, outcome: ResumeOutcome) {
        let since = self.recorder.time_of(since.into_std());
        self.recorder.record(&self.name, self.node, "", Event::Resumed { since, from, outcome });
    }
}
