//! Faults of whole nodes, which hit both shards and the journal. Each ends by itself.

use std::rc::Rc;

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::PATIENCE_MS;
use futures_util::future::join_all;

use super::Play;
use super::cluster::Cluster;
use super::process::{Process, SHARDS};
use crate::simulation::{SimulatedFault, World};

impl Play {
    /// A shard gets another home, or one of its streams breaks.
    pub fn disturb_shard(&self) {
        let fault = *self.cluster.pick(&[SimulatedFault::Move, SimulatedFault::Break]);
        self.cluster.pick(&self.cluster.shards).borrow_mut().strike(fault);
    }

    /// A shard commits nothing for a while, or one of its replicas lags and may then get a snapshot.
    pub fn delay_shard(&self) {
        let fault = *self.cluster.pick(&[SimulatedFault::Stall, SimulatedFault::Lag, SimulatedFault::Install]);
        self.cluster.pick(&self.cluster.shards).borrow_mut().strike(fault);
    }

    /// A shard commits nothing until requests have timed out at the edges.
    pub fn stall_past_timeout(&self) {
        self.begin(async move |cluster| {
            let world = cluster.pick(&cluster.shards);
            world.borrow_mut().stall(true);
            cluster.tasks.sleep(PATIENCE_MS + 500 + cluster.up_to(2000)).await;
            world.borrow_mut().stall(false);
        });
    }

    /// The node with the most sessions crashes, or vanishes with its machine.
    pub fn crash(&self) {
        let Some(process) = self.victim() else { return };
        process.has_vanished.set(self.cluster.once_in(3));
        self.begin(async move |cluster| restart(&cluster, &process).await);
    }

    /// The node with the most sessions stops in order.
    pub fn stop(&self) {
        let Some(process) = self.victim() else { return };
        process.is_stopping.set(true);
        self.begin(async move |cluster| {
            process.migrate().await;
            join_all(SHARDS.map(|shard| process.ask_own(shard, RequestKind::EdgeEnds))).await;
            restart(&cluster, &process).await;
        });
    }

    pub fn strike_any(&self) {
        let faults = [Play::disturb_shard, Play::crash, Play::stop, Play::cut, Play::cut, Play::declare_dead];
        self.cluster.pick(&faults)(self);
    }

    /// Nothing passes between a node and one other, or all others.
    fn cut(&self) {
        let nodes: Vec<u32> = self.cluster.running().iter().map(|process| process.node).collect();
        let (node, other) = (*self.cluster.pick(&nodes), *self.cluster.pick(&nodes));
        let others = nodes.into_iter().filter(|to| *to != node && (*to == other || other == node));
        let ways: Vec<_> = others.flat_map(|to| [(node, to), (to, node)]).collect();
        self.begin(async move |cluster| {
            let set = |is_cut| cluster.each_shard(|world| ways.iter().for_each(|(from, to)| world.cut(*from, *to, is_cut)));
            set(true);
            cluster.tasks.sleep(cluster.up_to(2500)).await;
            set(false);
        });
    }

    /// A running node is taken for dead, and goes on as its next incarnation.
    fn declare_dead(&self) {
        let process = self.cluster.pick(&self.cluster.running()).clone();
        self.begin(async move |cluster| {
            cluster.each_shard(|world| world.declare_dead(process.node));
            if process.while_alive(cluster.tasks.sleep(cluster.up_to(800))).await.is_some() {
                cluster.each_shard(|world| world.enrol(process.node));
            }
        });
    }

    /// `None` while another node is down, because the shards need a majority.
    fn victim(&self) -> Option<Rc<Process>> {
        let all = self.cluster.processes.borrow();
        let all_run = all.values().all(|process| process.is_alive.get() && !process.is_stopping.get());
        all.values().max_by_key(|process| process.sessions.borrow().len()).filter(|_| all_run).cloned()
    }

    fn begin(&self, fault: impl AsyncFnOnce(Rc<Cluster>) + 'static) {
        let (cluster, under_way) = (self.cluster.clone(), self.faults.clone());
        self.cluster.tasks.spawn(async move {
            fault(cluster).await;
            drop(under_way);
        });
    }
}

async fn restart(cluster: &Rc<Cluster>, process: &Process) {
    let (node, pause) = (process.node, || cluster.tasks.sleep(20 + cluster.up_to(400)));
    process.is_alive.set(false);
    cluster.each_shard(|world| world.kill(node));
    pause().await;
    cluster.each_shard(World::elect_any);
    // A node may be back before meta has noticed its end.
    if !cluster.once_in(4) {
        pause().await;
        cluster.each_shard(|world| world.declare_dead(node));
        pause().await;
    }
    cluster.each_shard(|world| world.restart(node));
    Process::start(cluster, node);
}
