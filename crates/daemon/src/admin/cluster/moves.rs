//! The moves of replicas that are left, and what `cluster wait` makes of them.

use conclave_meta::survival::Fault;
use conclave_meta::{MoveStage, Obstacle, PlannedMove, REPLICAS};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::units::bytes;
use super::{ClusterStatus, NodeRow, NodeStands, RaftGroupRow, named};

/// A change of the nodes of one shard.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct MoveRow {
    /// The number of the shard.
    pub shard: u16,
    /// Its nodes before the move.
    pub from: Vec<u32>,
    /// Its nodes afterwards. They equal `from` while no node can take the replica.
    pub to: Vec<u32>,
    /// `leaving`, `absent`, `too_few`, `too_many`, `zones`, `withdrawn` or `evening`.
    pub reason: String,
    /// The reason, for people.
    pub reason_text: String,
    /// False if the move only evens out the shares of the nodes.
    pub needed: bool,
    /// `begun`, `due`, `waiting` for other moves, or `blocked`.
    pub stage: String,
    /// The estimated size of the new replicas; 0 if no node has reported it.
    pub bytes: u64,
    /// The part of `bytes` that has yet to be copied.
    pub bytes_left: u64,
    /// Null unless something holds the move up.
    pub obstacle: Option<MoveObstacle>,
}

/// What holds a move up.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct MoveObstacle {
    /// `no_majority`, `no_source`, `unresponsive`, `no_node`, `no_space`, `archive_limit` or `unverified`.
    pub name: String,
    /// The cause and the remedy, for people.
    pub text: String,
    /// Whether it usually ends without an operator.
    pub transient: bool,
}

/// The moves that a command waits for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum AwaitedMoves {
    Needed,
    /// Also those that even out the shares, and the handovers of homes.
    All,
}

impl MoveRow {
    /// `nodes` report the old replicas that stay until the new ones are verified.
    pub fn of(planned: &PlannedMove, nodes: &[NodeRow]) -> MoveRow {
        let obstacle = match planned.stage {
            MoveStage::Blocked(obstacle) => Some(obstacle.into()),
            MoveStage::Begun => awaited_scrub(planned, nodes),
            MoveStage::Due | MoveStage::Waiting => None,
        };
        MoveRow {
            shard: planned.shard,
            from: planned.from.clone(),
            to: planned.to.clone(),
            reason: planned.reason.name().to_owned(),
            reason_text: planned.reason.to_string(),
            needed: planned.is_needed(),
            stage: planned.stage.name().to_owned(),
            bytes: planned.bytes,
            bytes_left: planned.bytes_left,
            obstacle,
        }
    }

    fn lasting_obstacle(&self) -> Option<&MoveObstacle> {
        self.obstacle.as_ref().filter(|obstacle| !obstacle.transient)
    }
}

impl From<Obstacle> for MoveObstacle {
    fn from(obstacle: Obstacle) -> MoveObstacle {
        MoveObstacle { name: obstacle.name().to_owned(), text: obstacle.to_string(), transient: obstacle.is_transient() }
    }
}

fn awaited_scrub(planned: &PlannedMove, nodes: &[NodeRow]) -> Option<MoveObstacle> {
    let mut awaited = nodes.iter().flat_map(|line| &line.inventory).flat_map(|inventory| &inventory.awaited);
    let old = awaited.find(|old| old.shard == u32::from(planned.shard) && planned.from.contains(&old.node))?;

    let text = format!("node {} keeps its replica for now: {}", old.node, old.reason);
    Some(MoveObstacle { name: "unverified".to_owned(), text, transient: true })
}

impl ClusterStatus {
    /// Says which of the `awaited` moves are left, and what holds them up. Empty if none is left.
    pub fn moves_left(&self, awaited: AwaitedMoves) -> Vec<String> {
        let mut texts = self.faults_where(Fault::is_gradual_removal);

        let shards = shards_of(self.awaited(awaited));
        if !shards.is_empty() {
            let left = self.awaited(awaited).map(|line| line.bytes_left).sum();
            texts.push(format!("replicas of {} have yet to move ({} left)", named(&shards), bytes(left)));
            texts.extend(self.move_obstacles(awaited));
        }

        if texts.is_empty() && awaited == AwaitedMoves::All {
            texts.extend(self.misplacement().or_else(|| self.held_down_homes()));
        }
        texts
    }

    /// A sentence about the nodes that a restored cluster still lacks.
    pub fn joins_left(&self) -> Option<String> {
        let count = self.nodes_to_join?;
        Some(format!("{count} of the nodes in `seeds` or `initial_nodes` must still join the restored cluster"))
    }

    /// One sentence for each obstacle of the `awaited` moves.
    pub fn move_obstacles(&self, awaited: AwaitedMoves) -> Vec<String> {
        let mut obstacles: Vec<&MoveObstacle> = self.awaited(awaited).flat_map(|line| &line.obstacle).collect();
        obstacles.sort_by_key(|obstacle| &obstacle.text);
        obstacles.dedup();

        let sentence = |obstacle: &MoveObstacle| {
            let held_up = self.awaited(awaited).filter(|line| line.obstacle.as_ref() == Some(obstacle));
            format!("{}: {}", named(&shards_of(held_up)), obstacle.text)
        };
        obstacles.into_iter().map(sentence).collect()
    }

    /// Whether only an operator can end the `awaited` moves.
    pub fn are_moves_blocked(&self, awaited: AwaitedMoves) -> bool {
        // Another move may free the space.
        let is_at_rest = self.moves.iter().all(|line| line.lasting_obstacle().is_some());

        // A member that does not serve may be restarting, and a large one takes minutes.
        let view = self.view();
        let mut members = self.nodes.iter().filter(|line| line.is_member() && !view.is_replaced(line.node));
        let all_serve = members.all(|line| line.stands == NodeStands::Serving);
        let lacks_space =
            |obstacle: &MoveObstacle| [Obstacle::NoSpace, Obstacle::ArchiveLimit].map(Obstacle::name).contains(&&*obstacle.name);

        let mut obstacles = self.awaited(awaited).filter_map(MoveRow::lasting_obstacle);
        is_at_rest && obstacles.any(|obstacle| all_serve || lacks_space(obstacle))
    }

    /// Whether no replica moves or waits to move.
    pub fn are_replicas_placed(&self) -> bool {
        // The list of moves has neither meta nor a shard that is being created.
        self.moves_pending == 0 && !self.groups.iter().any(RaftGroupRow::is_moving)
    }

    /// Says which replicas or homes are not yet on their nodes. A home whose preferred node is held down does not count.
    pub fn misplacement(&self) -> Option<String> {
        if !self.are_replicas_placed() {
            return Some("replicas have yet to move".to_owned());
        }

        let misplaced = self.groups.iter().filter(|group| group.preferred.is_some_and(|node| group.leader != Some(node)));
        let shards: Vec<Option<u16>> = misplaced.map(|group| group.shard).collect();
        (!shards.is_empty()).then(|| format!("the homes of {} have yet to move", named(&shards)))
    }

    /// Whether `group` waits for its turn to get the replica with which it would survive a stop.
    pub(crate) fn is_about_to_grow(&self, group: &RaftGroupRow) -> bool {
        let grows = |line: &MoveRow| {
            Some(line.shard) == group.shard && line.lasting_obstacle().is_none() && line.to.len() >= line.from.len()
        };
        group.voters.len() < REPLICAS && self.moves.iter().any(grows)
    }

    fn awaited(&self, awaited: AwaitedMoves) -> impl Iterator<Item = &MoveRow> {
        self.moves.iter().filter(move |line| line.needed || awaited == AwaitedMoves::All)
    }

    fn held_down_homes(&self) -> Option<String> {
        // The status hides the preferred node while the leader holds it down.
        let held_down = self.groups.iter().filter(|group| group.shard.is_some() && group.preferred.is_none());
        let shards: Vec<Option<u16>> = held_down.map(|group| group.shard).collect();
        (!shards.is_empty()).then(|| format!("the homes of {} wait until their node has been steady for a while", named(&shards)))
    }
}

fn shards_of<'a>(moves: impl Iterator<Item = &'a MoveRow>) -> Vec<Option<u16>> {
    let mut shards: Vec<Option<u16>> = moves.map(|line| Some(line.shard)).collect();
    shards.sort_unstable();
    shards.dedup();
    shards
}

#[cfg(test)]
mod tests {
    use MoveStage::{Begun, Blocked, Waiting};
    use NodeStands::{Down, Leaving, Serving};
    use conclave_meta::MoveReason;

    use super::*;
    use crate::fixtures::{self, StatusExt};

    fn cluster(third: NodeStands) -> ClusterStatus {
        let mut status = fixtures::status(&[Serving, Serving, third, Serving]);
        status.nodes[2].leaves_gradually = third == Leaving;
        status.groups.iter_mut().for_each(|group| group.voters = vec![1, 2, 3]);
        status.groups[1].preferred = Some(1);
        ClusterStatus::new(status.cluster, 1, 1, status.nodes, status.groups)
    }

    fn verdicts(status: &ClusterStatus) -> [&'static str; 2] {
        [AwaitedMoves::Needed, AwaitedMoves::All].map(|awaited| match status.moves_left(awaited).is_empty() {
            true => "ends",
            false if status.are_moves_blocked(awaited) => "fails",
            false => "waits",
        })
    }

    #[test]
    fn a_wait_fails_only_if_an_awaited_move_needs_the_operator() {
        for (third, reason, stage, expected) in [
            (Serving, MoveReason::Zones, Waiting, ["waits", "waits"]),
            (Serving, MoveReason::Evening, Begun, ["ends", "waits"]),
            (Serving, MoveReason::Evening, Blocked(Obstacle::NoSpace), ["ends", "fails"]),
            (Serving, MoveReason::TooFew, Blocked(Obstacle::Unresponsive), ["waits", "waits"]),
            (Leaving, MoveReason::Leaving, Blocked(Obstacle::NoNode), ["fails", "fails"]),
            (Down, MoveReason::Absent, Blocked(Obstacle::NoNode), ["waits", "waits"]),
            (Down, MoveReason::Absent, Blocked(Obstacle::NoSpace), ["fails", "fails"]),
        ] {
            assert_eq!(verdicts(&cluster(third).with_move(reason, stage)), expected, "{third:?}, {reason:?}, {stage:?}");
        }
    }

    #[test]
    fn a_cluster_is_balanced_when_each_home_is_on_its_preferred_node() {
        for (preferred, balanced) in [(Some(1), "ends"), (Some(2), "waits"), (None, "waits")] {
            let mut status = cluster(Serving);
            status.groups[1].preferred = preferred;
            assert_eq!(verdicts(&status), ["ends", balanced], "{preferred:?}");
        }
    }

    #[test]
    fn a_blocked_removal_holds_up_no_restart() {
        let status = cluster(Leaving).with_move(MoveReason::Leaving, Blocked(Obstacle::NoSpace));

        assert!(status.view().is_settled(), "{:?}", status.reasons);
        (1..=4).for_each(|node| assert_eq!(status.against_stopping(node), [""; 0], "node {node}"));
    }

    #[test]
    fn a_safe_drain_waits_for_a_third_replica_that_has_yet_to_begin() {
        let mut status = cluster(Serving);
        status.groups[1].voters = vec![1, 2];
        assert_eq!(status.worth_waiting_for(1), [""; 0]);

        let growing = status.with_move(MoveReason::TooFew, Waiting);
        assert_eq!(growing.worth_waiting_for(1), ["shard 0 with replicas still being added"]);
    }
}
