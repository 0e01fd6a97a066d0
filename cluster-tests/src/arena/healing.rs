//! Takes all faults back, and waits until the cluster is whole again.

use std::time::{Duration, Instant};

use conclave_preload::Orders;

use super::awaiting::within;
use super::flow::lock;
use super::{Arena, asking};

impl Arena {
    /// Takes all faults back, starts all nodes that do not run, and waits until the cluster is whole. The error says what did not
    /// come back.
    pub fn heal(&self, limit: Duration) -> Result<(), String> {
        let start = Instant::now();
        self.net.lift_all();
        let entrances: Vec<_> = lock(&self.nodes).values().map(|node| node.entrance.clone()).collect();
        entrances.iter().for_each(|entrance| entrance.lift_all());
        for node in self.nodes() {
            self.order(node, |orders| *orders = Orders::default())?;
            self.set_clock(node, 0, 0)?;
        }
        let (up, awake) = (self.up(), self.awake());
        up.iter().filter(|node| !awake.contains(node)).try_for_each(|node| self.thaw(*node))?;
        let down: Vec<u32> = self.nodes().into_iter().filter(|node| !up.contains(node)).collect();
        self.restart_all(&down, limit)?;
        // A fault may have started some of these nodes without waiting until they served.
        up.iter().try_for_each(|node| self.await_serving(*node, limit.saturating_sub(start.elapsed())))?;
        self.await_whole(limit.saturating_sub(start.elapsed()))
    }

    /// Waits until every node that runs says that nothing is missing: all nodes serve, all shards have their replicas, no replica
    /// lags, and every shard is led by the node that should lead it. Then one more node may fail, and no home moves by itself.
    pub fn await_whole(&self, limit: Duration) -> Result<(), String> {
        self.await_health(limit, |node| Ok(Err(format!("node {node} ended by itself: {}", self.last_words(node)))))
    }

    /// As [`Arena::await_whole`], while faults go on: nodes may be killed meanwhile and come back, or leave the cluster.
    pub fn await_whole_again(&self, limit: Duration) -> Result<(), String> {
        let absent = |node| if self.nodes().contains(&node) { Err(format!("node {node} does not run")) } else { Ok(Ok(())) };
        self.await_health(limit, absent)
    }

    /// Waits for the health of all nodes that run now. `absent` judges a node that ends meanwhile.
    fn await_health(&self, limit: Duration, absent: impl Fn(u32) -> Result<Result<(), String>, String>) -> Result<(), String> {
        let start = Instant::now();
        self.up().into_iter().try_for_each(|node| {
            let left = limit.saturating_sub(start.elapsed());
            within(left, &format!("health at node {node}"), || match self.pid(node) {
                None => absent(node),
                Some(_) => asking::complaint(&self.node_dir(node)).map_or(Ok(Ok(())), Err),
            })?
        })
    }
}
