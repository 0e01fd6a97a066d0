//! How a node fetches a session snapshot: from the node that holds the session, or else from that node's standby.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use conclave_xmpp::Session;
use conclave_xmpp::backlog::Backlog;

use super::SessionSnapshot;
use crate::delivery::answer::BoundAt;

/// How long a holder delays a session snapshot so that the session's pending requests can be answered. An unanswered request
/// could be lost in the move, because some clients do not resend unacknowledged stanzas.
pub const SETTLING_MAX: Duration = Duration::from_millis(100);

/// Timeout for each chunk of another node's answer. It does not cover the whole answer, because a session snapshot can have
/// several megabytes.
pub const ANSWER_MAX: Duration = Duration::from_secs(2);

/// A request for a session snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Wanted {
    /// The session.
    pub session: Session,
    /// The node that has the session, according to the account's shard.
    pub holder: u32,
    /// How often the session has moved between nodes. The snapshot must have the same count.
    pub moves: u32,
    /// How many stanzas the resuming client has received; `None` if the session moves without its client.
    pub has: Option<u32>,
}

/// A node's answer to [`Wanted`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Given {
    /// The number of a journal batch, and the session snapshot as of that batch. The holder gives the number 0.
    Snapshot(u64, Box<SessionSnapshot>),
    /// The node does not have the session.
    Nothing,
    /// The holder says that the session has ended, or that the client's count does not fit.
    Refused,
    /// The client acknowledges more stanzas than the holder has sent, so the holder ends the session. The value is the number sent.
    TooHigh(u64),
}

/// Why a session has not moved to this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NotResumed {
    /// The session has ended, or resuming it would lose stanzas. The client must bind a new session.
    Lost,
    /// A node or a home does not answer, or another node has claimed the session first. The client may retry.
    NotNow,
    /// The client acknowledges more stanzas than were sent, so the session has ended. The value is the number sent.
    TooHigh(u64),
}

/// The outcome of a fetch; `Ok(None)` if no node gives the snapshot.
pub type Fetched = Result<Option<Box<SessionSnapshot>>, NotResumed>;

/// Actions for the node or the simulation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FetchOutput {
    /// Ask this node, which may be the local one, and call `answered`. The timeout is [`ANSWER_MAX`].
    Ask(u32),
    /// Drop the driver and its open calls.
    Done(Fetched),
}

/// Decides which nodes to ask for one session, and which answer counts.
///
/// It prefers the holder: that waits for the answers to the session's pending requests, so its snapshot is more complete than a
/// standby's. It asks the other nodes after a short delay, so that a frozen holder does not block the resumption.
#[derive(Debug)]
pub struct FetchDriver {
    holder: u32,
    living: Vec<u32>,
    /// When the other nodes are asked; `None` once they have been.
    others_at: Option<Duration>,
    /// The answers so far; `None` for a node that is unreachable.
    answers: BTreeMap<u32, Option<Given>>,
    out: VecDeque<FetchOutput>,
}

impl Wanted {
    /// The request for a session that the account's shard has located. Fails if the session is not resumable at another node.
    pub fn of(at: BoundAt, has: Option<u32>) -> Result<Wanted, NotResumed> {
        Ok(Wanted { holder: at.node, moves: at.moves.ok_or(NotResumed::Lost)?, session: at.session, has })
    }

    /// Why no node gave a snapshot. `now` is where the account's shard has the session after the fetch. If it has just moved to a
    /// third node, the client can retry, and will find it there.
    pub fn why_missing(&self, now: Option<BoundAt>) -> NotResumed {
        if now.is_some_and(|now| now.moves != Some(self.moves)) { NotResumed::NotNow } else { NotResumed::Lost }
    }
}

impl Given {
    /// The holder's answer if the client's count `has` is too high, or so low that needed stanzas are already discarded.
    pub fn refusal(backlog: &Backlog, has: Option<u32>, has_moved: bool) -> Option<Given> {
        let has = has.filter(|has| !backlog.fits(*has))?;
        Some(backlog.falls_short_of(has).map_or_else(|| Given::of_holder(None, has_moved), Given::TooHigh))
    }

    /// The holder's answer. It does not refuse a session that it has given up to another node, which may be its standby.
    pub fn of_holder(snapshot: Option<SessionSnapshot>, has_moved: bool) -> Given {
        match snapshot {
            Some(snapshot) => Given::Snapshot(0, Box::new(snapshot)),
            None if has_moved => Given::Nothing,
            None => Given::Refused,
        }
    }
}

impl FetchDriver {
    /// Begins a fetch. Any of the `living` nodes may be the holder's standby.
    pub fn new(holder: u32, living: Vec<u32>, now: Duration) -> FetchDriver {
        let out = [FetchOutput::Ask(holder)].into();
        FetchDriver { holder, living, others_at: Some(now + 2 * SETTLING_MAX), answers: BTreeMap::new(), out }
    }

    /// The next output for the caller to execute.
    pub fn next_output(&mut self) -> Option<FetchOutput> {
        self.out.pop_front()
    }

    /// When the caller must call `wake` next; `None` if nothing is due.
    pub fn deadline(&self) -> Option<Duration> {
        self.others_at
    }

    /// Does the work that is due at the deadline.
    pub fn wake(&mut self, now: Duration) {
        if self.others_at.is_some_and(|at| at <= now) {
            self.ask_others();
        }
    }

    /// Handles a node's answer; `None` if the node is unreachable.
    pub fn answered(&mut self, node: u32, given: Option<Given>) {
        let is_first = self.others_at.is_some();
        let fetched = match given {
            Some(Given::Snapshot(_, snapshot)) if is_first => Some(Ok(Some(snapshot))),
            Some(Given::Refused) if is_first => Some(Ok(None)),
            Some(Given::TooHigh(sent)) if is_first => Some(Err(NotResumed::TooHigh(sent))),
            given => {
                self.answers.insert(node, given);
                self.ask_others();
                self.choose()
            }
        };
        self.out.extend(fetched.map(FetchOutput::Done));
    }

    fn others(&self) -> Vec<u32> {
        self.living.iter().copied().filter(|node| *node != self.holder).collect()
    }

    fn ask_others(&mut self) {
        if self.others_at.take().is_some() {
            self.out.extend(self.others().into_iter().map(FetchOutput::Ask));
        }
    }

    /// The outcome; `None` while an answer is missing that could change it.
    fn choose(&mut self) -> Option<Fetched> {
        let mut newest = None;
        let mut all_answer = true;
        for node in self.others() {
            match self.answers.get(&node)? {
                Some(Given::Snapshot(number, _)) => newest = newest.max(Some((*number, node))),
                Some(_) => {}
                None => all_answer = false,
            }
        }

        // A former standby's snapshot can be outdated, and an unreachable node may have the newest one.
        let source = newest.filter(|_| all_answer).map_or(self.holder, |(_, node)| node);
        Some(match self.answers.remove(&source)? {
            Some(Given::Snapshot(_, snapshot)) => Ok(Some(snapshot)),
            Some(Given::TooHigh(sent)) => Err(NotResumed::TooHigh(sent)),
            None if self.living.contains(&self.holder) => Err(NotResumed::NotNow),
            _ if all_answer => Ok(None),
            _ => Err(NotResumed::NotNow),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Given::{Nothing, Refused, TooHigh};
    use super::*;
    use crate::journal::tests::snapshot;

    #[test]
    fn a_prompt_holder_decides_and_otherwise_the_newest_snapshot_if_all_nodes_answer() {
        let of = |batch| Some(Given::Snapshot(batch, snapshot(batch).into()));
        // Node 1 is the holder. It is late if another node answers first.
        for (does_holder_live, answers, expected) in [
            (true, vec![(1, of(0))], Ok(Some(0))),
            (true, vec![(1, Some(Refused))], Ok(None)),
            (true, vec![(1, Some(TooHigh(4)))], Err(NotResumed::TooHigh(4))),
            (true, vec![(1, Some(Nothing)), (2, of(5)), (3, of(7))], Ok(Some(7))),
            (true, vec![(2, of(7)), (3, of(5))], Ok(Some(7))),
            (true, vec![(2, of(7)), (3, None), (1, of(0))], Ok(Some(0))),
            (true, vec![(1, None), (2, Some(Nothing)), (3, Some(Nothing))], Err(NotResumed::NotNow)),
            (false, vec![(1, None), (2, Some(Nothing)), (3, Some(Nothing))], Ok(None)),
            (false, vec![(1, None), (2, of(7)), (3, None)], Err(NotResumed::NotNow)),
        ] {
            let mut driver = FetchDriver::new(1, if does_holder_live { vec![1, 2, 3] } else { vec![2, 3] }, Duration::ZERO);
            driver.wake(if answers[0].0 == 1 { SETTLING_MAX } else { 2 * SETTLING_MAX });
            answers.iter().cloned().for_each(|(node, given)| driver.answered(node, given));
            let done = std::iter::from_fn(|| driver.next_output()).find(|output| matches!(output, FetchOutput::Done(_)));
            let expected = expected.map(|batch| batch.map(|batch| snapshot(batch).into()));
            assert_eq!(done, Some(FetchOutput::Done(expected)), "{answers:?}");
        }
    }
}
