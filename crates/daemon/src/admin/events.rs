//! Recent cluster events. Each node keeps its own observations in memory, and any node can collect the events of all nodes.

mod homes;
mod nodes;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use conclave_meta::NodeEntry;
use conclave_node::telemetry::about::EVENTS_MAX;
use conclave_node::{Node, ticks};
use serde::{Deserialize, Serialize};

use super::{AdminContext, AdminResult, Query, node_states};

pub use conclave_node::telemetry::about::NodeEvent;
use nodes::Ended;

/// The maximum number of events in one admin response. Events are short, so this many fit within the size limit of a response.
const ANSWER_EVENTS_MAX: usize = 2000;

/// The name of the event that reports that a node is down.
const NODE_ENDED: &str = "node_ended";

/// The name of the failover event: a node crashed or stopped responding, and its shards got new homes.
const FAILOVER: &str = "failover";

/// Records the cluster events that this node observes, such as failovers, until the node shuts down.
pub async fn record(node: Arc<Node>) {
    let ended = Ended::default();
    let all = async { tokio::join!(nodes::follow(&node, &ended), homes::follow(&node, &ended)) };
    node.ended.run_until_cancelled(all).await;
}

#[derive(Serialize, Deserialize, Debug)]
pub struct NodeEvents {
    pub events: Vec<NodeEvent>,
}

#[derive(Serialize, Deserialize)]
pub struct GetEvents {}

impl Query for GetEvents {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<NodeEvents> {
        Ok(NodeEvents { events: gather(context.node(), EVENTS_MAX).await })
    }
}

/// Collects up to `most` of the newest events from each node, sorted by time. Appends a `not_told` event for each running node
/// that failed to return its events.
pub async fn gather(node: &Node, most: usize) -> Vec<NodeEvent> {
    let (others, missing) = node_states::gather_events(node.cluster.raft(), u32::try_from(most).unwrap_or(u32::MAX)).await;
    let mut all = merged(node.about.newest(most).into_iter().chain(others).collect());
    let (me, meta) = (node.cluster.me().borrow().node, node.cluster.meta().borrow().clone());
    let silent = missing.into_iter().filter(|other| meta.topology().nodes().get(other).is_some_and(NodeEntry::runs));
    all.extend(silent.map(|other| {
        let text = format!("node {other} did not return its events");
        NodeEvent { time_ms: ticks::wall_clock().0, node: me, event: "not_told".to_owned(), about: Some(other), life: None, text }
    }));
    all
}

/// The newest failover events, oldest first. `most` limits their number.
pub fn failovers(events: &[NodeEvent], most: usize) -> Vec<NodeEvent> {
    let all: Vec<&NodeEvent> = events.iter().filter(|event| event.event == FAILOVER).collect();
    all.into_iter().rev().take(most).rev().cloned().collect()
}

/// Sorts events by time and drops duplicates. When a node joins or stops, every node reports that event; only the earliest report
/// is kept.
fn merged(mut events: Vec<NodeEvent>) -> Vec<NodeEvent> {
    events.sort_by_key(|event| event.time_ms);
    let mut lives: BTreeSet<(String, u32, u32)> = BTreeSet::new();
    events.retain(|event| match (event.about, event.life) {
        (Some(about), Some(life)) => lives.insert((event.event.clone(), about, life)),
        _ => true,
    });
    events.drain(..events.len().saturating_sub(ANSWER_EVENTS_MAX));
    events
}

/// A cluster event that is not recorded yet. Recording adds the time and the id of the node that observed it.
#[derive(PartialEq, Eq, Debug)]
struct News {
    event: &'static str,
    /// The node that the event is about.
    about: u32,
    /// The incarnation of the node `about`. It identifies duplicates when several nodes report the same event.
    life: Option<u32>,
    text: String,
}

/// Records an event that began at `at`.
fn note(node: &Node, at: Instant, news: News) {
    let passed = u64::try_from(at.elapsed().as_millis()).unwrap_or(0);
    let (time_ms, me) = (ticks::wall_clock().0.saturating_sub(passed), node.cluster.me().borrow().node);
    let News { event, about, life, text } = news;
    node.about.note(NodeEvent { time_ms, node: me, event: event.to_owned(), about: Some(about), life, text });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(time_ms: u64, node: u32, event: &str, life: Option<u32>, text: &str) -> NodeEvent {
        NodeEvent { time_ms, node, event: event.to_owned(), about: Some(2), life, text: text.to_owned() }
    }

    #[test]
    fn what_all_nodes_see_is_told_once() {
        let all = vec![
            event(30, 3, FAILOVER, None, "shard 1 moved"),
            event(12, 3, NODE_ENDED, Some(5), "node 2 is down"),
            event(11, 1, NODE_ENDED, Some(5), "node 2 is down"),
            event(13, 1, NODE_ENDED, Some(6), "node 2 is down"),
            event(30, 1, FAILOVER, None, "shard 2 moved"),
        ];
        let said: Vec<(u64, u32)> = merged(all).into_iter().map(|event| (event.time_ms, event.node)).collect();
        assert_eq!(said, [(11, 1), (13, 1), (30, 3), (30, 1)]);
    }

    #[test]
    fn the_last_failovers_are_told_in_their_order() {
        let all: Vec<NodeEvent> =
            (0..5).map(|time| event(time, 1, if time == 3 { "handover" } else { FAILOVER }, None, "")).collect();
        assert_eq!(failovers(&all, 2).iter().map(|event| event.time_ms).collect::<Vec<_>>(), [2, 4]);
    }
}
