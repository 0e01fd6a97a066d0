//! Checks, begins and cancels the removal of a node.
//!
//! Most checks only spare the operator a removal that would stall: the planner and the groups' leaders repeat them at each step.
//! But nothing else protects the last copies on a node that is down.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_meta::survival::{Action, FutureVoters, Objection};
use conclave_meta::{Meta, MetaRequest, MovePlan, MoveReason, MoveStage, PlannedMove, Topology, ZONES_MIN};
use conclave_node::Node;
use conclave_node::membership::moves;
use conclave_node::shards::probes::Probes;
use serde::{Deserialize, Serialize};

use super::cluster::RemoveNode;
use super::refusals::{ask_meta, refused};
use crate::admin::cluster::units::bytes;
use crate::admin::cluster::{ClusterStatus, NodeStands};
use crate::admin::cluster_of_node::cluster_status_now;
use crate::admin::node_states::witness;
use crate::admin::{Accepted, AdminContext, AdminError, AdminResult, Audit, Obeyed, Operation};

/// The fewest nodes of which one may fail.
const TOLERANT_NODES_MIN: usize = 3;

/// What the removal of a node would do, or has yet to do. All strings are for people.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug, Default)]
#[serde(default)]
pub struct RemovalPlan {
    /// Whether the node is being removed already.
    pub has_begun: bool,
    /// One line for each move that the cluster would have ahead.
    pub moves: Vec<String>,
    /// How many shards have to leave the node.
    pub shards_left: usize,
    /// What the other nodes have to copy for that.
    pub bytes_left: u64,
    /// What holds the removal up until an operator acts.
    pub obstacles: Vec<String>,
    /// What holds it up, and usually ends by itself.
    pub delays: Vec<String>,
    /// `None` unless the node may have data that all other replicas lack.
    pub last_copies: Option<LastCopies>,
    pub warnings: Vec<String>,
    /// Whether the cluster would lose its fault tolerance. The removal then needs a confirmation.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ends_tolerance: bool,
}

/// A node that is being removed goes as soon as it is down, with whatever only it has. So another replica must have that first.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct LastCopies {
    /// Names the shards.
    pub shards: String,
    /// Whether the node runs, so that the others can fetch from it.
    pub can_be_fetched: bool,
}

impl RemoveNode {
    pub(crate) async fn begin(self, local: &Node, accepts_loss: bool) -> AdminResult<Accepted> {
        let plan = self.plan(local).await?;
        if let Some(refusal) = plan.refusal(self.node, accepts_loss) {
            return Err(AdminError::conflict(refusal));
        }
        if plan.ends_tolerance && !self.is_confirmed {
            let warning = tolerance_warning(self.node);
            return Err(AdminError::conflict(format!("{warning}. Nothing has changed; add a node first, or add --yes")));
        }

        // A repeated request would cut the node's drain short.
        let ends_wait = accepts_loss && plan.last_copies.is_some();
        if plan.has_begun && !ends_wait {
            return Ok(Accepted {});
        }
        ask_meta(local, MetaRequest::Remove { node: self.node }).await.map(|_| Accepted {})
    }

    pub(crate) async fn plan(&self, local: &Node) -> Result<RemovalPlan, AdminError> {
        let node = self.node;
        let meta = confirmed_meta(local).await?;
        let after = meta.topology().with_removal(node).map_err(refused)?;
        if meta.topology().nodes().get(&node).is_some_and(|entry| entry.incarnation == 0) {
            return Ok(RemovalPlan::default());
        }

        let planning = moves::plan_for(&after, &local.cluster, &local.inventories);
        let (moves, status) = tokio::join!(planning, cluster_status_now(local));

        let mut plan = RemovalPlan::of(&moves, node);
        if meta.topology().is_leaving(node) {
            // No move shows what holds up the change of meta's voters.
            plan.has_begun = true;
            plan.check_voters(node, &[(None, after.meta_voters_after_removals())].into(), &status, &[]);

            let is_awaited = meta.topology().nodes().get(&node).is_some_and(|entry| entry.awaits_copies && !entry.runs());
            plan.last_copies = LastCopies::at(node, &status).filter(|_| is_awaited);
            plan.obstacles.extend(plan.last_copies.as_ref().map(|last| last.remedy(node)));
            return Ok(plan);
        }

        plan.last_copies = LastCopies::at(node, &status);
        plan.ends_tolerance = ends_tolerance(&status, node);
        plan.warnings = warnings(meta.topology(), &after);
        plan.warnings.extend(zone_warning(&status, node));
        if plan.obstacles.is_empty() {
            let hung = hung_disks(local, &status, node).await?;
            plan.check_voters(node, &future_voters(meta.topology(), &after, &moves, node), &status, &hung);
        }
        Ok(plan)
    }
}

#[derive(Serialize, Deserialize)]
pub struct CancelRemoval(pub RemoveNode);

impl Operation for CancelRemoval {
    fn audit(&self) -> Audit {
        Audit::Always(format!("cancel the removal of node {}", self.0.node))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        let (local, node) = (context.node(), self.0.node);
        let request = MetaRequest::CancelRemoval { node };

        let meta = confirmed_meta(local).await?;
        let (changes, _) = meta.decide(&request).map_err(refused)?;
        if changes.is_empty() {
            return Ok(Obeyed { text: format!("node {node} is not being removed; nothing has changed") });
        }

        ask_meta(local, request).await?;
        let next = match meta.topology().nodes().get(&node) {
            Some(entry) if !entry.runs() => "start it".to_owned(),
            Some(entry) if entry.draining => format!("end its drain with `conclave cluster undrain {node}`"),
            _ => "it gets its share of the shards back".to_owned(),
        };
        Ok(Obeyed { text: format!("node {node} is a member again; {next}") })
    }
}

impl RemovalPlan {
    /// Why the removal must not begin; `None` if it may, or has begun.
    pub fn refusal(&self, node: u32, accepts_loss: bool) -> Option<String> {
        if self.has_begun {
            return None;
        }
        if !self.obstacles.is_empty() {
            return Some(format!("node {node} cannot be removed now: {}", self.obstacles.join(". ")));
        }

        let lost = self.last_copies.as_ref().filter(|last| !last.can_be_fetched && !accepts_loss)?;
        Some(lost.remedy(node))
    }

    fn of(moves: &MovePlan, node: u32) -> RemovalPlan {
        let own = MovePlan { moves: moves_off(moves, node).cloned().collect() };
        let blocked = own.blocked();
        let sentences = |is_transient: bool| {
            let matching = blocked.iter().filter(|(obstacle, _)| obstacle.is_transient() == is_transient);
            matching.map(|(obstacle, shards)| obstacle.explained(shards.len())).collect()
        };

        let mut all: Vec<&PlannedMove> = moves.moves.iter().collect();
        all.sort_by_key(|planned| planned.shard);
        RemovalPlan {
            moves: all.into_iter().map(described).collect(),
            shards_left: own.moves.iter().map(|planned| planned.shard).collect::<BTreeSet<u16>>().len(),
            bytes_left: own.moves.iter().map(|planned| planned.bytes_left).sum(),
            obstacles: sentences(false),
            delays: sentences(true),
            ..RemovalPlan::default()
        }
    }

    fn check_voters(&mut self, node: u32, future: &FutureVoters, status: &ClusterStatus, hung: &[u32]) {
        let mut view = status.view();
        for (number, other) in &mut view.nodes {
            other.is_disk_stalled |= hung.contains(number);
        }

        for objection in view.check(Action::Remove(future), node) {
            let text = status.describe_objection(node, &objection);
            match objection {
                Objection::NeedsSilentNode(_) | Objection::Adoption(_) => self.delays.push(text),
                _ => self.obstacles.push(format!("{text}; first repair or remove the faulty node")),
            }
        }

        // A wait for a hung disk does not end by itself.
        if !hung.is_empty() {
            self.obstacles.append(&mut self.delays);
        }
        if !self.obstacles.is_empty() {
            self.obstacles.extend(hung.iter().map(|node| format!("The disk of node {node} hangs")));
            self.obstacles.extend(status.gray_alarms());
        }
    }
}

impl LastCopies {
    pub fn at(node: u32, status: &ClusterStatus) -> Option<LastCopies> {
        let can_be_fetched = status.nodes.iter().any(|line| line.node == node && !line.is_away());
        if !can_be_fetched && status.view().has_two_histories {
            return Some(LastCopies {
                shards: "one of two histories (see docs/operations/recovery.md)".to_owned(),
                can_be_fetched,
            });
        }
        Some(LastCopies { shards: status.only_whole_at(node)?, can_be_fetched })
    }

    fn remedy(&self, node: u32) -> String {
        format!("{}. Start it, and repeat this command. If its disk is lost, add --accept-loss", self.explained(node))
    }

    pub fn explained(&self, node: u32) -> String {
        format!("node {node} may have the only copy of archived messages or files of {}", self.shards)
    }
}

async fn confirmed_meta(local: &Node) -> Result<Arc<Meta>, AdminError> {
    let text =
        "this node cannot reach the leader of meta, so nothing has changed; see `conclave cluster status`, or try another node";
    local.cluster.confirmed_meta().await.ok_or_else(|| AdminError::unavailable(text))
}

/// The nodes other than `leaving` whose disks are known to stall, or do not finish a trial sync.
async fn hung_disks(local: &Node, status: &ClusterStatus, leaving: u32) -> Result<Vec<u32>, AdminError> {
    let others = status.nodes.iter().filter(|line| line.node != leaving && !line.is_away() && line.stands != NodeStands::Invited);
    let (stalled, untried): (Vec<u32>, Vec<u32>) = others.map(|line| line.node).partition(|node| status.is_disk_stalled(*node));

    let late = match status.witness {
        None => Probes::try_disks(&local.cluster, &untried).await,
        Some(witness) => witness::try_disks(local.cluster.raft(), witness, untried).await.ok_or_else(|| {
            AdminError::unavailable(format!("node {witness} has not answered the request to test the disks; try again"))
        })?,
    };
    Ok([stalled, late].concat())
}

fn moves_off(plan: &MovePlan, node: u32) -> impl Iterator<Item = &PlannedMove> {
    plan.moves.iter().filter(move |planned| planned.reason == MoveReason::Leaving && planned.from.contains(&node))
}

fn future_voters(before: &Topology, after: &Topology, plan: &MovePlan, node: u32) -> FutureVoters {
    let with_receiver = moves_off(plan, node).filter(|planned| !planned.to.contains(&node));
    let mut future: FutureVoters = with_receiver.map(|planned| (Some(planned.shard), planned.to.clone())).collect();

    let of_meta = after.meta_voters_after_removals();
    if of_meta != before.meta_voters() {
        future.insert(None, of_meta);
    }
    future
}

/// Counts nodes, not voters: a replica that is catching up or moving must not make the question vanish for a moment.
fn ends_tolerance(status: &ClusterStatus, node: u32) -> bool {
    let members = || status.nodes.iter().filter(|line| line.is_member());
    let is_running = members().any(|line| line.node == node && !line.is_away());

    // A silent node may return, and it may not.
    let before = members().filter(|line| line.stands != NodeStands::Down).count();
    let after = members().filter(|line| line.node != node && !line.is_away()).count();
    is_running && before >= TOLERANT_NODES_MIN && after < TOLERANT_NODES_MIN
}

pub fn tolerance_warning(node: u32) -> String {
    format!("without node {node}, the cluster survives no failure, and the node can be gone before anybody cancels its removal")
}

fn zone_warning(status: &ClusterStatus, node: u32) -> Option<String> {
    let zone = status.nodes.iter().find(|line| line.node == node)?.zone.as_ref()?;
    let staying = status.nodes.iter().filter(|line| line.is_member() && line.node != node);
    let zones_left: BTreeSet<&String> = staying.filter_map(|line| line.zone.as_ref()).collect();

    let is_needed = !zones_left.contains(zone) && zones_left.len() + 1 == ZONES_MIN;
    is_needed.then(|| format!("no node remains in zone {zone}, so the loss of a zone can stop the cluster; add a node there"))
}

fn warnings(before: &Topology, after: &Topology) -> Vec<String> {
    let mut warnings = Vec::new();
    match after.meta_voters_after_removals().len() {
        1 => warnings.push("one node remains, and has the only copy of all data".to_owned()),
        2 => warnings.push("two nodes remain, and the cluster stops if either fails; add a third node".to_owned()),
        _ => {}
    }
    if after.shard_replicas() < before.shard_replicas() {
        warnings.push("too few nodes remain for five replicas, so the cluster no longer survives two failures".to_owned());
    }
    warnings
}

fn described(planned: &PlannedMove) -> String {
    let PlannedMove { shard, from, to, reason, bytes_left, stage, .. } = planned;
    let listed = |nodes: &[u32]| nodes.iter().map(u32::to_string).collect::<Vec<_>>().join(",");
    let to = if to == from { "?".to_owned() } else { listed(to) };

    let stage = match stage {
        MoveStage::Due | MoveStage::Waiting => String::new(),
        MoveStage::Begun => "; begun".to_owned(),
        MoveStage::Blocked(obstacle) => format!("; blocked: {}", obstacle.name().replace('_', " ")),
    };
    format!("shard {shard}: {} -> {to}, {} to copy ({reason}{stage})", listed(from), bytes(*bytes_left))
}

#[cfg(test)]
mod tests {
    use NodeStands::{Down, Drained, Invited, Leaving, Serving, Silent};

    use super::*;
    use crate::fixtures;

    #[test]
    fn a_removal_needs_a_working_majority_of_the_future_voters() {
        for (stands, hung, verdict) in [
            (&[Serving, Serving][..], &[][..], "go"),
            (&[Serving, Drained], &[], "go"),
            (&[Serving, Serving], &[2], "refuse"),
            (&[Serving, Down], &[], "refuse"),
            (&[Serving, Silent], &[], "wait"),
            (&[Serving, Serving, Down], &[], "go"),
            (&[Serving, Serving, Serving], &[3], "go"),
            (&[Serving, Serving, Down], &[2], "refuse"),
        ] {
            let future = [(None, (1..).take(stands.len()).collect())].into();
            let mut plan = RemovalPlan::default();
            plan.check_voters(9, &future, &fixtures::status(stands), hung);

            let found = match plan.refusal(9, true) {
                Some(_) => "refuse",
                None if plan.delays.is_empty() => "go",
                None => "wait",
            };
            assert_eq!(found, verdict, "{stands:?}, {hung:?}");
        }
    }

    #[test]
    fn a_down_node_with_last_copies_goes_only_if_the_loss_is_accepted() {
        for (can_be_fetched, accepts_loss, is_refused) in [(false, false, true), (false, true, false), (true, false, false)] {
            let last_copies = Some(LastCopies { shards: "shard 0".to_owned(), can_be_fetched });
            let refusal = RemovalPlan { last_copies, ..RemovalPlan::default() }.refusal(9, accepts_loss);
            assert_eq!(refusal.is_some(), is_refused, "{can_be_fetched}, {accepts_loss}");
        }
    }

    #[test]
    fn only_the_third_last_running_node_takes_the_fault_tolerance_with_it() {
        for (stands, ends) in [
            (&[Serving, Serving, Serving][..], true),
            (&[Drained, Serving, Serving], true),
            (&[Serving, Serving, Serving, Down], true),
            (&[Serving, Serving, Serving, Silent], true),
            (&[Serving, Serving, Serving, Leaving], true),
            (&[Serving, Serving, Serving, Invited], true),
            (&[Serving, Serving, Serving, Serving], false),
            (&[Down, Serving, Serving], false),
            (&[Silent, Serving, Serving], false),
            (&[Serving, Serving, Down], false),
            (&[Serving, Serving], false),
        ] {
            assert_eq!(ends_tolerance(&fixtures::status(stands), 1), ends, "{stands:?}");
        }
    }

    #[test]
    fn a_removal_warns_if_it_leaves_only_two_zones() {
        for (zones, warns) in [("aabc", true), ("abcc", false), ("abcd", false), ("aaab", false)] {
            let mut status = fixtures::status(&[Serving; 4]);
            for (line, zone) in status.nodes.iter_mut().zip(zones.chars()) {
                line.zone = Some(zone.to_string());
            }
            assert_eq!(zone_warning(&status, 4).is_some(), warns, "{zones}");
        }
    }
}
