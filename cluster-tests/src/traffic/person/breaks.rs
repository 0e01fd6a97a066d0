//! Every third person resumes its sessions (XEP-0198). Besides the breaks of its habit and of the faults, it breaks its connection
//! every few seconds. It comes back at once or after a moment, at any node, now and then at all nodes at once, or too late.

use tokio::time::{Duration, Instant, sleep};

use super::{End, Person};
use crate::dice::Dice;
use crate::judge::Phase;
use crate::traffic::session::Session;
use crate::traffic::stage::Stage;

/// The time from one break to the next, at most, in milliseconds.
const EVERY_MS_MAX: usize = 5000;

/// How long a person stays away with its session, in milliseconds.
const RESTS_MS: [u64; 5] = [0, 0, 0, 100, 1000];

/// The breaks of one person. They have dice of their own, so that a seed makes the same wishes with them and without.
pub(super) struct Breaks {
    dice: Dice,
    next: Option<Instant>,
    /// Whether it has broken its connection once before the first fault.
    has_rehearsed: bool,
}

impl Breaks {
    /// `None` if the person does not resume.
    pub fn of(stage: &Stage, at: usize) -> Option<Breaks> {
        let resumes = stage.manner.resumes && (stage.manner.seed + at as u64 + at as u64 / 3).is_multiple_of(3);
        resumes.then(|| Breaks {
            dice: Dice::new(stage.manner.seed.wrapping_mul(7919).wrapping_add(at as u64)),
            next: None,
            has_rehearsed: false,
        })
    }
}

impl Person {
    /// Lives until the session is over.
    pub(super) async fn live_through_breaks(&mut self, session: &mut Session<'_>) -> End {
        loop {
            let end = self.live(session).await;
            let Some(Breaks { dice, .. }) = self.breaks.as_mut().filter(|_| !matches!(end, End::Close | End::Over)) else {
                return end;
            };
            session.break_off(!matches!(end, End::Forsake)).await;
            // The server has ended the session, unless another connection of the person has taken it.
            if matches!(&end, End::Late) || matches!(&end, End::Cut(why) if ends_session(why)) {
                return end;
            }
            if !matches!(end, End::Cut(_)) {
                sleep(Duration::from_millis(*dice.pick(&RESTS_MS))).await;
                if dice.below(4) == 0 {
                    session.resume_everywhere(&self.stage.doors).await;
                }
            }
            if !session.resume(&self.stage.doors, session.node + dice.below(3) as u32).await {
                return end;
            }
        }
    }

    /// The first break comes before the faults, because some of them let nobody resume.
    pub(super) fn rehearse(&mut self, session: &Session<'_>) -> Result<(), End> {
        let is_ready = self.is_in_all(session);
        match self.breaks.as_mut().filter(|breaks| is_ready && !breaks.has_rehearsed) {
            Some(breaks) => {
                breaks.has_rehearsed = true;
                Err(End::BreakOff)
            }
            None => Ok(()),
        }
    }

    pub(super) fn break_by_chance(&mut self) -> Result<(), End> {
        let Some(Breaks { dice, next, .. }) = self.breaks.as_mut().filter(|_| self.stage.phase() == Phase::Safety) else {
            return Ok(());
        };
        let at = *next.get_or_insert_with(|| Instant::now() + Duration::from_millis(dice.below(EVERY_MS_MAX) as u64));
        if at > Instant::now() {
            return Ok(());
        }
        *next = None;
        Err(match dice.below(12) {
            0 => End::Late,
            1..5 => End::Forsake,
            _ => End::BreakOff,
        })
    }
}

fn ends_session(why: &str) -> bool {
    why == super::NO_ANSWER || why.strip_prefix(super::STREAM_ERROR).is_some_and(|condition| condition != "conflict")
}
