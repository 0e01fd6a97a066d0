//! Before a running node gives up a replica or a leftover, the replicas that stay scrub the shard, and must hold its data.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use conclave_raft::NodeId;
use futures_util::future::join_all;
use tokio::time::Instant;

use super::{Scrubber, Unscrubbed};
use crate::locks::Locked;
use crate::membership::{Cluster, raft_id};
use crate::planted::{self, Bug};
use crate::storage::inventory_wire::{AwaitedReplica, ScrubReply, ScrubRequest};

/// A handover without a question for this long has ended, or has moved to another leader. Callers ask about once a second.
const IDLE_MAX: Duration = Duration::from_secs(15);

/// The result of the scrubs counts for as long as they took, within these bounds. A blocked handover then scrubs again.
const RESULT_AGE_MIN: Duration = Duration::from_secs(1);
const RESULT_AGE_MAX: Duration = Duration::from_secs(10 * 60);

/// After a failure, the result also counts for this fraction of the whole wait. A full disk can block a handover for days.
const BACKOFF_DIVISOR: u32 = 4;

/// A copy of a shard that is to go.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Handover {
    pub shard: u16,
    pub from: u32,
}

/// How many of the running replicas that stay must hold the data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Holders {
    /// All, and they have nothing left to fetch.
    All,
    /// A majority, for a leftover. Otherwise two nodes could each wait for the space that the other's leftovers take.
    Most,
    /// For a voter that lacks data itself. Otherwise two nodes with full disks could never be replaced.
    One,
}

pub(super) type Handovers = BTreeMap<Handover, Round>;

/// One scrub at each replica that stays.
#[derive(Clone)]
pub(super) struct Round {
    /// When the first round of this handover began.
    first_began: Instant,
    began: Instant,
    /// `None` until all scrubs have ended.
    expires: Option<Instant>,
    asked_at: Instant,
    /// By node.
    tickets: BTreeMap<u32, u64>,
    /// What the scrubs had read together at the last question.
    read_bytes: u64,
    obstacle: Option<String>,
}

/// What is known about a replica that stays.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Standing {
    Down,
    Silent,
    Scrubbing,
    Failed(String),
    /// It has all intact records of the copy that goes, but still fetches other data.
    Repairing,
    Holds,
}

impl Round {
    fn new() -> Round {
        let now = Instant::now();
        Round {
            first_began: now,
            began: now,
            expires: None,
            asked_at: now,
            tickets: BTreeMap::new(),
            read_bytes: 0,
            obstacle: None,
        }
    }

    fn is_awaited(&self) -> bool {
        self.asked_at.elapsed() < IDLE_MAX
    }

    fn is_current(&self) -> bool {
        self.is_awaited() && self.expires.is_none_or(|expires| Instant::now() < expires)
    }

    fn end(&mut self, has_failed: bool) {
        let backoff = if has_failed { self.first_began.elapsed() / BACKOFF_DIVISOR } else { Duration::ZERO };
        let age_max = self.began.elapsed().max(backoff).clamp(RESULT_AGE_MIN, RESULT_AGE_MAX);
        self.expires.get_or_insert(Instant::now() + age_max);
    }
}

impl Standing {
    fn of(reply: Result<ScrubReply, Unscrubbed>) -> Standing {
        let replicas = match reply {
            Ok(reply) => reply.replicas,
            Err(Unscrubbed::Down) => return Standing::Down,
            Err(Unscrubbed::Silent) => return Standing::Silent,
        };

        match replicas.first().filter(|replica| replica.done) {
            None => Standing::Scrubbing,
            Some(replica) if !replica.failures.is_empty() => Standing::Failed(replica.failures.join("; ")),
            Some(replica) if replica.repairing => Standing::Repairing,
            Some(_) => Standing::Holds,
        }
    }

    fn is_holder(&self) -> bool {
        matches!(self, Standing::Holds | Standing::Repairing)
    }

    fn is_pending(&self) -> bool {
        matches!(self, Standing::Silent | Standing::Scrubbing)
    }

    fn obstacle(&self, node: u32) -> Option<String> {
        match self {
            Standing::Down | Standing::Holds => None,
            Standing::Silent => Some(format!("node {node} has not reported its replica yet; if that lasts, stop it")),
            Standing::Scrubbing => Some(format!("node {node} is verifying its copy")),
            Standing::Failed(why) => Some(format!("node {node}: {why}")),
            Standing::Repairing => Some(format!("node {node} has yet to fetch a part of its copy")),
        }
    }
}

/// Why the copy must stay; `None` if it may go.
fn obstacle(staying: &BTreeMap<u32, Standing>, holders: Holders) -> Option<String> {
    let count = staying.values().filter(|standing| standing.is_holder()).count();
    let needs_all = match holders {
        Holders::All => true,
        Holders::Most => count <= staying.len() / 2,
        Holders::One => count == 0,
    };

    let mut awaited = staying.iter().filter(|(_, standing)| needs_all || standing.is_pending());
    let obstacle = awaited.find_map(|(node, standing)| standing.obstacle(*node));
    obstacle.or_else(|| (count == 0).then(|| "all other replicas are down; start their nodes".to_owned()))
}

impl Scrubber {
    /// Whether the copy may go now. The first call starts the scrubs, and the caller repeats it until the answer is yes.
    pub(crate) async fn allows(
        self: &Arc<Self>,
        cluster: &Cluster,
        handover: Handover,
        staying: &[u32],
        holders: Holders,
    ) -> bool {
        let mut round = self.round(handover);
        let standings = self.standings(cluster, handover, staying, &mut round).await;
        let obstacle = match obstacle(&standings, holders) {
            None => self.last_copies(cluster, handover, staying).await,
            obstacle => obstacle,
        };

        let is_allowed = obstacle.is_none();
        self.remember(handover, Round { obstacle, ..round });
        is_allowed
    }

    /// Call when a handover cannot go on, because `node` has not reported its replica.
    pub(crate) fn note_silence(&self, handover: Handover, node: u32) {
        self.remember(handover, Round { obstacle: Standing::Silent.obstacle(node), ..self.round(handover) });
    }

    /// Call while a replica that stays is not whole. The status says why.
    pub(crate) fn note_catching_up(&self, handover: Handover) {
        self.handovers.locked().entry(handover).and_modify(|round| round.obstacle = None);
    }

    fn round(&self, handover: Handover) -> Round {
        match self.handovers.locked().get(&handover) {
            Some(round) if round.is_current() => round.clone(),
            Some(round) if round.is_awaited() => Round { first_began: round.first_began, ..Round::new() },
            _ => Round::new(),
        }
    }

    fn remember(&self, handover: Handover, round: Round) {
        let mut handovers = self.handovers.locked();
        handovers.retain(|_, round| round.is_awaited());
        handovers.insert(handover, Round { asked_at: Instant::now(), ..round });
    }

    /// The copies that this node has lately refused to let go.
    pub(crate) fn awaited(&self) -> Vec<AwaitedReplica> {
        let describe = |(handover, round): (&Handover, &Round)| {
            let reason = round.obstacle.clone().filter(|_| round.is_awaited())?;
            Some(AwaitedReplica { shard: handover.shard.into(), node: handover.from, reason })
        };
        self.handovers.locked().iter().filter_map(describe).collect()
    }

    /// Call when a copy goes without a handover, because its node is down.
    pub(crate) fn forget(&self, handover: Handover) {
        self.handovers.locked().remove(&handover);
    }

    async fn standings(
        self: &Arc<Self>,
        cluster: &Cluster,
        handover: Handover,
        staying: &[u32],
        round: &mut Round,
    ) -> BTreeMap<u32, Standing> {
        if planted::is(Bug::GoesUnscrubbed) {
            return staying.iter().map(|node| (*node, Standing::Holds)).collect();
        }

        let request = ScrubRequest { shard: Some(handover.shard.into()), leaving: Some(handover.from), ..Default::default() };
        let ask = |node: &u32| self.ask(cluster, *node, ScrubRequest { ticket: round.tickets.get(node).copied(), ..request });
        let replies = join_all(staying.iter().map(ask)).await;

        // A repetition is no progress, or a command would wait for ever for a blocked handover.
        let read_bytes = replies.iter().flatten().flat_map(|reply| &reply.replicas).map(|replica| replica.read_bytes).sum();
        if round.began == round.first_began && read_bytes != round.read_bytes {
            self.archives.refill.count_handover_step();
        }
        round.read_bytes = read_bytes;

        let mut standings = BTreeMap::new();
        for (node, reply) in staying.iter().zip(replies) {
            if let Ok(reply) = &reply {
                round.tickets.insert(*node, reply.ticket);
            }
            standings.insert(*node, Standing::of(reply));
        }

        if !standings.values().any(Standing::is_pending) {
            round.end(standings.values().any(|standing| matches!(standing, Standing::Failed(_) | Standing::Repairing)));
        }
        standings
    }

    /// Checks what the scrubs do not tell: the uploads that no record names yet.
    async fn last_copies(&self, cluster: &Cluster, handover: Handover, staying: &[u32]) -> Option<String> {
        let Handover { shard, from } = handover;
        let staying: Vec<NodeId> = staying.iter().copied().map(raft_id).collect();

        // A node without a replica hands its files over one by one.
        let is_leftover = raft_id(from) == cluster.raft().id() && !cluster.keeps(shard);
        if !is_leftover && !self.files.allows_removal(shard, raft_id(from), &staying).await {
            return Some(format!("node {from} has not confirmed that most other replicas have its uploaded files"));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use Standing::{Down, Failed, Holds, Repairing, Scrubbing, Silent};

    use super::*;

    #[test]
    fn a_copy_goes_only_when_the_running_replicas_hold_its_data() {
        let failed = || Failed("has a full disk".to_owned());
        for (staying, expected) in [
            ([Holds, Holds, Holds], [true, true, true]),
            ([Holds, Down, Down], [true, true, true]),
            ([Holds, Holds, Silent], [false, false, false]),
            ([Holds, Holds, Scrubbing], [false, false, false]),
            ([Holds, Repairing, failed()], [false, true, true]),
            ([Holds, failed(), failed()], [false, false, true]),
            ([failed(), Down, Down], [false, false, false]),
            ([Down, Down, Down], [false, false, false]),
        ] {
            let staying = (1..).zip(staying).collect();
            let goes = [Holders::All, Holders::Most, Holders::One].map(|holders| obstacle(&staying, holders).is_none());
            assert_eq!(goes, expected, "{staying:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_result_of_a_round_counts_for_as_long_as_it_took() {
        let mut round = Round::new();
        tokio::time::advance(Duration::from_secs(5)).await;

        for is_current in [true, true, false] {
            round.end(false);
            tokio::time::advance(Duration::from_secs(2)).await;
            assert_eq!(round.is_current(), is_current);
        }
    }
}
