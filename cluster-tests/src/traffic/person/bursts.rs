//! A greedy person asks for many pages at once, as clients do when they start. It is busy for a moment, and then reads slowly. If it
//! resumes its sessions, its connection also breaks before every second burst is answered.

use tokio::time::{Duration, Instant, sleep};

use super::{End, Person};
use crate::judge::Phase;
use crate::traffic::cast::Habit;
use crate::traffic::scripts::archive;
use crate::traffic::seat::SeatState;
use crate::traffic::session::Session;

/// The queries of one burst, and the messages that each asks for.
const QUERIES: usize = 30;
const PAGE: usize = 50;

/// The time until the first burst, in which the archives fill, and the time between two bursts. Each takes up to twice as long.
const FIRST_MS: usize = 2000;
const EVERY_MS: usize = 6000;

/// How long the person reads nothing after a burst; up to twice as long.
const BUSY_MS: usize = 500;

/// How long the person stays away if its connection breaks. Only then do pages surely wait in the node's queue, because a socket
/// takes them all. A slow machine needs this long to answer half a burst, and the session must still be resumable afterwards.
const AWAY: Duration = Duration::from_secs(2);

/// The duration of the pause that the client then makes before every fourth stanza.
const SLOWLY: Duration = Duration::from_millis(1);

/// The bursts of one person.
#[derive(Default)]
pub(super) struct Bursts {
    made: usize,
    next: Option<Instant>,
    /// When the burst began whose pages are under way.
    pub open: Option<Instant>,
}

impl Person {
    pub(super) async fn burst(&mut self, session: &mut Session<'_>) -> Result<(), End> {
        if self.part().habit != Habit::Greedy || self.stage.phase() != Phase::Safety {
            return Ok(());
        }
        if self.bursts.open.is_some() {
            if self.dice.below(4) == 0 {
                sleep(SLOWLY).await;
            }
            return Ok(());
        }
        let wait = self.at_least(if self.bursts.made == 0 { FIRST_MS } else { EVERY_MS });
        let rooms: Vec<usize> = (0..session.seats.len()).filter(|room| session.seats[*room].place == SeatState::Inside).collect();
        if *self.bursts.next.get_or_insert(Instant::now() + wait) > Instant::now() || rooms.is_empty() {
            return Ok(());
        }
        self.bursts = Bursts { made: self.bursts.made + 1, next: None, open: Some(Instant::now()) };
        for room in rooms.into_iter().cycle().take(QUERIES) {
            self.ask(session, room, archive::newest(PAGE)).await?;
        }

        if self.breaks.is_some() && self.bursts.made % 2 == 1 {
            session.break_off(true).await;
            sleep(AWAY).await;
            return Err(End::BreakOff);
        }

        sleep(self.at_least(BUSY_MS)).await;
        Ok(())
    }

    /// Notes the time of a burst as one in which late answers are not the fault of the cluster.
    pub(super) fn end_burst(&mut self, session: &mut Session<'_>) {
        if let Some(since) = self.bursts.open.take() {
            session.awake(since);
        }
    }

    fn at_least(&mut self, milliseconds: usize) -> Duration {
        Duration::from_millis((milliseconds + self.dice.below(milliseconds)) as u64)
    }
}
