//! What the planner returns: each move that is left, with its reason, its size and its stage.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The request to change the nodes of one shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Move {
    /// The shard.
    pub shard: u16,
    /// Its target when the move was planned, ascending.
    pub from: Vec<u32>,
    /// Its new target, ascending.
    pub to: Vec<u32>,
}

/// All moves that the planner foresees.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MovePlan {
    /// A shard can have several, which are then in order.
    pub moves: Vec<PlannedMove>,
}

/// One move of a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlannedMove {
    /// The shard.
    pub shard: u16,
    /// Its nodes before the move, ascending.
    pub from: Vec<u32>,
    /// Its nodes afterwards, ascending. They equal `from` if the planner has found no receiver.
    pub to: Vec<u32>,
    /// Why the shard moves.
    pub reason: MoveReason,
    /// The estimated size of all new replicas together; 0 if no node has reported it.
    pub bytes: u64,
    /// The part of `bytes` that the receivers lack.
    pub bytes_left: u64,
    /// How far the move has come.
    pub stage: MoveStage,
}

/// Why a shard moves.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MoveReason {
    /// One of its nodes is being removed.
    Leaving,
    /// One of its nodes is absent.
    Absent,
    /// It has fewer replicas than the nodes and `shard_replicas` allow.
    TooFew,
    /// It has more replicas than `shard_replicas` asks for.
    TooMany,
    /// One zone has its majority.
    Zones,
    /// Its present move cannot end, so it keeps its voters.
    Withdrawn,
    /// The move only evens out the nodes' shares.
    Evening,
}

/// How far a move has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MoveStage {
    /// Meta has logged it, and the shard's leader carries it out.
    Begun,
    /// Meta's leader begins it now.
    Due,
    /// It waits for other copies to end.
    Waiting,
    /// It waits for more than its turn.
    Blocked(Obstacle),
}

/// Why a move cannot go on. It displays as the cause and the remedy, for a number of shards.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Obstacle {
    /// No majority of the present or of the future voters runs.
    NoMajority,
    /// No voter has reported a replica.
    NoSource,
    /// A running node that the move needs has not reported.
    Unresponsive,
    /// Each serving node has a replica already, or is ruled out by its zone.
    NoNode,
    /// The nodes that could take the shard lack the disk space.
    NoSpace,
    /// The nodes that could take the shard would exceed `archive_bytes_max`.
    ArchiveLimit,
}

impl MovePlan {
    /// The moves to begin now, in order.
    pub fn due(&self) -> impl Iterator<Item = &PlannedMove> {
        self.moves.iter().filter(|planned| planned.stage == MoveStage::Due)
    }

    /// The shards whose needed moves are blocked, by obstacle.
    pub fn blocked(&self) -> BTreeMap<Obstacle, BTreeSet<u16>> {
        let mut blocked = BTreeMap::<Obstacle, BTreeSet<u16>>::new();
        for planned in self.moves.iter().filter(|planned| planned.is_needed()) {
            if let Some(obstacle) = planned.obstacle() {
                blocked.entry(obstacle).or_default().insert(planned.shard);
            }
        }
        blocked
    }

    /// One sentence for each obstacle of the needed moves.
    pub fn obstacles(&self) -> Vec<String> {
        self.blocked().iter().map(|(obstacle, shards)| obstacle.explained(shards.len())).collect()
    }
}

impl PlannedMove {
    /// Whether the move does more than even out the shares.
    pub fn is_needed(&self) -> bool {
        self.reason != MoveReason::Evening
    }

    /// `None` unless the move is blocked.
    pub fn obstacle(&self) -> Option<Obstacle> {
        if let MoveStage::Blocked(obstacle) = self.stage { Some(obstacle) } else { None }
    }

    /// The request that begins the move.
    pub fn request(&self) -> Move {
        Move { shard: self.shard, from: self.from.clone(), to: self.to.clone() }
    }
}

impl MoveReason {
    /// Its name in JSON, metrics and logs.
    pub fn name(self) -> &'static str {
        match self {
            MoveReason::Leaving => "leaving",
            MoveReason::Absent => "absent",
            MoveReason::TooFew => "too_few",
            MoveReason::TooMany => "too_many",
            MoveReason::Zones => "zones",
            MoveReason::Withdrawn => "withdrawn",
            MoveReason::Evening => "evening",
        }
    }
}

impl fmt::Display for MoveReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            MoveReason::Leaving => "a node is being removed",
            MoveReason::Absent => "a node is absent",
            MoveReason::TooFew => "too few replicas",
            MoveReason::TooMany => "too many replicas",
            MoveReason::Zones => "one zone has the majority",
            MoveReason::Withdrawn => "a move is withdrawn",
            MoveReason::Evening => "uneven shares",
        })
    }
}

impl MoveStage {
    /// Its name in JSON and metrics.
    pub fn name(self) -> &'static str {
        match self {
            MoveStage::Begun => "begun",
            MoveStage::Due => "due",
            MoveStage::Waiting => "waiting",
            MoveStage::Blocked(_) => "blocked",
        }
    }
}

impl Obstacle {
    /// Its name in JSON and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Obstacle::NoMajority => "no_majority",
            Obstacle::NoSource => "no_source",
            Obstacle::Unresponsive => "unresponsive",
            Obstacle::NoNode => "no_node",
            Obstacle::NoSpace => "no_space",
            Obstacle::ArchiveLimit => "archive_limit",
        }
    }

    /// Whether it usually ends without an operator. Each start of a node causes such an obstacle for a moment.
    pub fn is_transient(self) -> bool {
        matches!(self, Obstacle::NoSource | Obstacle::Unresponsive)
    }

    /// The sentence for a number of blocked shards.
    pub fn explained(self, shards: usize) -> String {
        format!("{shards} of the shards cannot move: {self}")
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Obstacle::NoMajority => {
                "they have no running majority, or would lose it; first start the nodes that are down, or remove those"
            }
            Obstacle::NoSource => "none of their replicas has reported its size; if that lasts, check the logs of their nodes",
            Obstacle::Unresponsive => {
                "a node that they need is starting, or has a bad link or disk; if that lasts, repair or stop that node"
            }
            Obstacle::NoNode => {
                "each serving node has a replica already, or is in the wrong zone; restart the node that is down or drained, or \
                 add a node in its zone"
            }
            Obstacle::NoSpace => "the nodes that could take them lack the disk space; enlarge their volumes, or add a node",
            Obstacle::ArchiveLimit => {
                "the nodes that could take them would exceed `archive_bytes_max`; raise that setting, or add a node"
            }
        })
    }
}
