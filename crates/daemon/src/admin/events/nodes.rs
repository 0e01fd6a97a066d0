//! Events for nodes that join, start, stop and leave, derived from meta.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Instant;

use conclave_meta::{NodeEntry, NodeState};
use conclave_node::Node;
use conclave_node::locks::Locked;

use super::{NODE_ENDED, News, note};

/// When meta marked each node as down. In a clean shutdown, that happens before the process exits. After a crash, it takes at
/// least a second.
#[derive(Default)]
pub(super) struct Ended(Mutex<BTreeMap<u32, Instant>>);

impl Ended {
    /// When `node` last went down; `None` if it has not gone down since the local node started.
    pub fn of(&self, node: u32) -> Option<Instant> {
        self.0.locked().get(&node).copied()
    }

    fn note(&self, node: u32) {
        self.0.locked().insert(node, Instant::now());
    }
}

pub(super) async fn follow(node: &Node, ended: &Ended) {
    let mut meta = node.cluster.meta();
    let mut known = meta.borrow_and_update().topology().nodes().clone();
    let me = *node.cluster.me().borrow();
    if let Some(entry) = known.get(&me.node) {
        let (event, text) = arrival(me.node, entry);
        note(node, Instant::now(), News { event, about: me.node, life: Some(me.number), text });
    }
    while meta.changed().await.is_ok() {
        let now = meta.borrow_and_update().clone();
        if *now.topology().nodes() == known {
            continue;
        }
        for one in news(&known, now.topology().nodes()) {
            if one.event == NODE_ENDED {
                ended.note(one.about);
            }
            note(node, Instant::now(), one);
        }
        known = now.topology().nodes().clone();
    }
}

/// Derives events from the differences between two versions of meta's node list.
fn news(before: &BTreeMap<u32, NodeEntry>, after: &BTreeMap<u32, NodeEntry>) -> Vec<News> {
    let mut all = Vec::new();
    for (node, entry) in after {
        let life = entry.incarnation;
        let old = before.get(node);
        let was = |so: fn(&NodeEntry) -> bool| old.is_some_and(so);
        let is_new_life = old.map_or(0, |old| old.incarnation) != life;
        let mut say = |event, text| all.push(News { event, about: *node, life: Some(life), text });
        if is_new_life {
            let (event, text) = arrival(*node, entry);
            say(event, text);
        } else if entry.drained && !was(|old| old.drained) {
            say("node_drained", format!("node {node} is drained: it leads no shards and has no clients"));
        } else if was(NodeEntry::runs) && !entry.runs() {
            // Meta does not record whether the node shut down or crashed, so this event names no cause. The shards that the node
            // led have their own events, which do name it.
            say(NODE_ENDED, format!("node {node} is down"));
        }
        if entry.draining && !was(|old| old.draining) {
            say("node_draining", format!("node {node} is being drained"));
        }
        if entry.state == NodeState::Leaving && !was(|old| old.state == NodeState::Leaving) {
            say("node_leaving", format!("node {node} is being removed"));
        }
    }
    let gone = before.iter().filter(|(node, _)| !after.contains_key(node));
    all.extend(gone.map(|(node, entry)| {
        let text = format!("node {node} was removed from the cluster");
        News { event: "node_removed", about: *node, life: Some(entry.incarnation), text }
    }));
    all
}

/// The name and the text of the event that reports a node's new incarnation.
fn arrival(node: u32, entry: &NodeEntry) -> (&'static str, String) {
    match entry.incarnation {
        1 => ("node_joined", format!("node {node} has joined the cluster, with version {}", entry.version)),
        _ => ("node_started", format!("node {node} has started, with version {}", entry.version)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(incarnation: u32, lives: bool) -> NodeEntry {
        let version = "0.2.0".to_owned();
        NodeEntry { state: NodeState::Member, incarnation, lives, version, ..NodeEntry::invited("h:1".to_owned()) }
    }

    fn told(before: Option<NodeEntry>, after: Option<NodeEntry>) -> Vec<String> {
        let all = |entry: Option<NodeEntry>| entry.into_iter().map(|entry| (7, entry)).collect();
        news(&all(before), &all(after)).into_iter().map(|news| news.text).collect()
    }

    #[test]
    fn each_step_in_the_life_of_a_node_is_told_once() {
        let lives = entry(1, true);
        let draining = NodeEntry { draining: true, ..lives.clone() };
        let drained = NodeEntry { drained: true, lives: false, ..draining.clone() };
        let ended = NodeEntry { drained: false, ..drained.clone() };
        let leaving = NodeEntry { state: NodeState::Leaving, ..ended.clone() };
        assert_eq!(told(None, Some(NodeEntry::invited(String::new()))), [""; 0]);
        assert_eq!(told(None, Some(lives.clone())), ["node 7 has joined the cluster, with version 0.2.0"]);
        assert_eq!(told(Some(lives.clone()), Some(draining.clone())), ["node 7 is being drained"]);
        let handed_over = "node 7 is drained: it leads no shards and has no clients";
        assert_eq!(told(Some(draining), Some(drained.clone())), [handed_over]);
        assert_eq!(told(Some(drained), Some(ended.clone())), ["node 7 is down"]);
        assert_eq!(told(Some(lives), Some(entry(1, false))), ["node 7 is down"]);
        assert_eq!(told(Some(ended.clone()), Some(entry(2, true))), ["node 7 has started, with version 0.2.0"]);
        assert_eq!(told(Some(ended), Some(leaving.clone())), ["node 7 is being removed"]);
        assert_eq!(told(Some(leaving.clone()), Some(leaving.clone())), [""; 0]);
        assert_eq!(told(Some(leaving), None), ["node 7 was removed from the cluster"]);
    }
}
