//! The implementation of `Membership` for a running node.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_meta::{Meta, MetaRequest, NodeCapacity, NodeEntry, NodeState};
use conclave_node::membership::Cluster;
use conclave_node::membership::moves::{self, Capacities};
use conclave_node::shards::inventory::{Inventories, NodeInventory};
use conclave_node::telemetry::about::EVENTS_MAX;
use conclave_node::{Node, ticks};
use conclave_raft::{Group, NodeId};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::PAUSE_MAX;
use super::cluster::{ClusterStatus, Membership, MoveRow, NodeFigures, NodeRow, NodeStands, RaftGroupRow, Upgraded};
use super::events::{self, NodeEvent};
use super::node_states::{self, Gathered, handovers, witness};
use super::upgrade;

/// How often the cluster status is polled while a Raft group has no confirmed leader.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// How many recent failovers the cluster status lists. `conclave cluster events` lists older ones too.
const FAILOVERS_SHOWN: usize = 3;

const SPARED_BUCKET: &str = "deleted and expired files stay in the bucket, because `files_s3_deletes` is false, as after a \
    restore; if no other cluster uses the bucket, run `conclave settings set files_s3_deletes true`";

#[tonic::async_trait]
impl Membership for Node {
    async fn status(&self) -> Result<ClusterStatus, String> {
        let (status, events) = tokio::join!(cluster_status(self), events::gather(self, EVENTS_MAX));
        Ok(complete(status, self, &events))
    }

    async fn invite(&self, peer: String) -> Result<String, String> {
        let token = self.cluster.invite(peer).await.map_err(|error| error.to_string())?;
        Ok(token.to_string())
    }

    async fn drain(&self, node: u32) -> Result<(), String> {
        ask(self, MetaRequest::Drain { node }).await
    }

    async fn upgrade(&self) -> Result<Upgraded, String> {
        upgrade::raise_level(self).await
    }
}

pub(super) async fn ask(node: &Node, request: MetaRequest) -> Result<(), String> {
    node.cluster.ask(request).await.map(|_| ()).map_err(|error| error.to_string())
}

/// Returns the cluster status, after waiting briefly for elections to finish. A longer wait would not help: a group that is still
/// without a leader lacks a quorum.
async fn cluster_status(node: &Node) -> ClusterStatus {
    let until = Instant::now() + PAUSE_MAX;
    loop {
        let status = cluster_status_now(node).await;
        if status.are_leaders_heard() || Instant::now() > until {
            return status;
        }
        sleep(LOOK_AGAIN).await;
    }
}

/// Adds the details for operators to `status`: recent failovers, warnings, and the nodes that can be stopped.
fn complete(mut status: ClusterStatus, node: &Node, events: &[NodeEvent]) -> ClusterStatus {
    let meta = node.cluster.meta().borrow().clone();
    status.look_ahead(ticks::unix_seconds().0, meta.topology().last_backup().map(|time| time.0));
    status.moves_pending = meta.topology().shards_to_move().len().try_into().unwrap_or(u32::MAX);

    status.nodes_to_join = crate::restored::nodes_to_join(node);
    status.warnings.extend(status.joins_left());

    let obstacle = meta.topology().against_five_replicas().filter(|_| meta.topology().wants_five_replicas());
    status.warnings.extend(obstacle.map(|why| format!("`shard_replicas` is 5, but {why}")));

    status.warnings.extend(crate::upload_host::present_warning(node).map(|text| format!("this node: {text}")));
    status.warnings.extend(node.transfers.files.spares_bucket().then(|| SPARED_BUCKET.to_owned()));
    status.warnings.extend(unread_reports(&status, &meta));
    status.failovers = events::failovers(events, FAILOVERS_SHOWN);
    status
}

/// A site whose users report nothing needs no receiver.
fn unread_reports(status: &ClusterStatus, meta: &Meta) -> Option<String> {
    let has_reports = status.nodes.iter().filter_map(|line| line.figures.as_ref()).any(|figures| figures.abuse_reports > 0);
    let has_receiver = meta.reports_to().is_some() || meta.accounts().admins().next().is_some();

    let text = "users have reported spam, and no account gets the reports; look for `abuse_reported` in the nodes' logs, and set \
                `reports_to` or run `conclave user admin NAME`";
    (has_reports && !has_receiver).then(|| text.to_owned())
}

/// Returns the current cluster status and the nodes' newest events. The parameter `events` limits the events per node.
pub async fn overview(node: &Node, events: usize) -> (ClusterStatus, Vec<NodeEvent>) {
    let (status, events) = tokio::join!(cluster_status_now(node), events::gather(node, events));
    (complete(status, node, &events), events)
}

/// The status as this node sees it. If a cut link hides a node, it is the view of a witness that hears all.
pub(super) async fn cluster_status_now(node: &Node) -> ClusterStatus {
    let own = own_view(node).await;
    let cut = node.cluster.score_verdict().cut;
    if !own.silent_nodes().any(|silent| cut.contains(&silent)) {
        return own;
    }

    let witnessed = witness::view(node.cluster.raft(), &own).await;
    witnessed.filter(|status| status.silent_nodes().next().is_none()).unwrap_or(own)
}

pub(super) async fn own_view(node: &Node) -> ClusterStatus {
    let capacities = PromptCapacities(&node.inventories);
    let (gathered, mut inventories, mut plan) =
        tokio::join!(gather_past_handovers(node), inventories(node), moves::plan(&node.cluster, &capacities));
    let Gathered { groups: mut by_leaders, nodes: mut answered } = gathered;
    let me = node.cluster.me().borrow().node;
    answered.insert(me, Some(NodeFigures::of(node).await));

    let meta = node.cluster.meta().borrow().clone();
    let nodes = meta.topology().nodes().iter().map(|(number, entry)| {
        let line = node_line(*number, entry, &meta, answered.remove(number));
        // A node that has joined since the question has reported nothing.
        NodeRow { inventory: entry.runs().then(|| inventories.remove(number).unwrap_or_default()), ..line }
    });
    let nodes: Vec<NodeRow> = nodes.collect();

    plan.moves.sort_by_key(|planned| planned.shard);
    let moves = plan.moves.iter().map(|planned| MoveRow::of(planned, &nodes)).collect();

    let mut line = |shard: Option<u16>, group: Option<Group>, voters: Vec<u32>, home: Option<u32>| {
        let number = shard.map_or(0, |shard| u32::from(shard) + 1);
        by_leaders.remove(&number).unwrap_or_else(|| group_line(shard, group.as_ref(), voters, home))
    };
    let preferred = meta.topology().preferred_homes();
    let meta_voters = meta.topology().meta_voters();
    let of_meta = with_incoming(line(None, Some(node.cluster.meta_group()), meta_voters.clone(), None), meta_voters, &meta);
    let shards = (0..meta.topology().shards()).map(|shard| {
        let placement = meta.topology().placement(shard).cloned().unwrap_or_default();
        let line = line(Some(shard), node.cluster.group(shard), placement.voters, node.hub.home_of(shard));
        RaftGroupRow { preferred: preferred.get(&shard).copied(), ..with_incoming(line, placement.target, &meta) }
    });

    let groups = std::iter::once(of_meta).chain(shards).collect();
    ClusterStatus {
        moves,
        ..ClusterStatus::new(meta.topology().cluster().to_owned(), me, meta.topology().feature_level(), nodes, groups)
    }
}

/// Waits for a node's capacity no longer than for the rest of its state.
struct PromptCapacities<'a>(&'a Inventories);

#[tonic::async_trait]
impl Capacities for PromptCapacities<'_> {
    async fn capacity_of(&self, cluster: &Cluster, node: u32) -> Option<NodeCapacity> {
        timeout(node_states::ANSWER_MAX, self.0.capacity_of(cluster, node)).await.ok()?
    }
}

async fn gather_past_handovers(node: &Node) -> Gathered {
    let meta = node.cluster.meta().borrow().clone();
    let of_shards = (0..meta.topology().shards())
        .map(|shard| meta.topology().placement(shard).map(|at| at.voters.clone()).unwrap_or_default());
    let voters: Vec<Vec<u32>> = std::iter::once(meta.topology().meta_voters()).chain(of_shards).collect();

    handovers::await_leaders(&voters, || node_states::gather(node.cluster.raft())).await
}

/// Asks all running nodes what their replicas have.
async fn inventories(node: &Node) -> BTreeMap<u32, NodeInventory> {
    let meta = node.cluster.meta().borrow().clone();
    let running: Vec<u32> = meta.topology().nodes().iter().filter(|(_, entry)| entry.runs()).map(|(number, _)| *number).collect();
    let answers = join_all(running.iter().map(|number| node.inventories.of(node.cluster.raft(), *number, None))).await;
    running.into_iter().zip(answers).collect()
}

/// The learner of a sole voter counts as incoming until the group has it.
fn with_incoming(line: RaftGroupRow, mut target: Vec<u32>, meta: &Meta) -> RaftGroupRow {
    let future = meta.topology().voters_among(&line.voters, &target);
    target.retain(|node| !line.voters.contains(node) && (future.contains(node) || !line.learners.contains(node)));
    RaftGroupRow { incoming: target, ..line }
}

/// Builds a node's row in the cluster status. `answer` is `None` if the node did not respond, and `Some(None)` if it responded
/// without statistics.
fn node_line(node: u32, entry: &NodeEntry, meta: &Meta, answer: Option<Option<NodeFigures>>) -> NodeRow {
    let leaves_gradually = meta.topology().is_leaving(node) && meta.topology().may_serve_again(node);
    let stands = match entry.state {
        NodeState::Invited => NodeStands::Invited,
        _ if !entry.runs() => NodeStands::Down,
        NodeState::Leaving if !leaves_gradually => NodeStands::Leaving,
        // Check `Silent` before `Drained`, because `entry.drained` can be stale. It stays true if the node crashes while meta has
        // no quorum.
        _ if answer.is_none() => NodeStands::Silent,
        _ if entry.drained => NodeStands::Drained,
        _ if entry.draining => NodeStands::Draining,
        NodeState::Leaving => NodeStands::Leaving,
        NodeState::Member => NodeStands::Serving,
    };
    let NodeEntry { version, incarnation, peer, clients: clients_at, http, location, .. } = entry.clone();
    let figures = answer.flatten();
    NodeRow {
        node,
        stands,
        version,
        feature_level: entry.speaks(),
        incarnation,
        peer,
        zone: location.zone,
        machine: location.machine,
        absent: entry.absence.is_some() && !entry.runs(),
        leaves_gradually,
        clients_at,
        http,
        figures,
        inventory: None,
    }
}

/// Describes a group from the local replica's state. This is the fallback when the leader does not respond. The result names an
/// unconfirmed leader, and does not show how far the replicas lag.
fn group_line(shard: Option<u16>, group: Option<&Group>, voters: Vec<u32>, home: Option<u32>) -> RaftGroupRow {
    let said = RaftGroupRow { shard, leader: home, voters, ..RaftGroupRow::default() };
    // A replica that has not joined its group knows less than meta.
    let Some(status) = group.map(Group::status).filter(|status| !status.voters.is_empty()) else { return said };
    RaftGroupRow {
        leader: status.leader.and_then(number),
        voters: status.voters.iter().copied().filter_map(number).collect(),
        learners: status.learners.iter().copied().filter_map(number).collect(),
        ..said
    }
}

fn number(node: NodeId) -> Option<u32> {
    u32::try_from(node.0).ok()
}
