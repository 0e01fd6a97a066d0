//! The stores of the replicas, and the check that they agree.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use conclave_muc::Service;
use conclave_xmpp::{BareJid, Timestamp};

use super::super::net::AgendaEvent;
use super::super::replica_task::ReplicaTask;
use super::super::store::Store;
use super::{Node, World};
use crate::judge::journal::{self, replay::Replay};

impl World {
    /// Writes the changes of a replica to its store. All replicas must agree after the same entry.
    pub fn checkpoint(&mut self, id: u32) {
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.alive) else { return };
        let Some(task) = node.replica.as_mut() else { return };
        task.checkpoint();
        node.store = task.store.clone();
        let frozen = Store::frozen(task.replica());
        let mut differences =
            vec![difference(&node.store, &frozen, &format!("what node {id} stored step by step, against all of it"))];
        let index = frozen.index.unwrap_or(0);
        match self.frozen.get(&index) {
            Some((other, there)) => {
                differences.push(difference(&frozen, there, &format!("node {id} against node {other} at entry {index}")));
            }
            None => drop(self.frozen.insert(index, (id, frozen))),
        }
        for difference in differences.into_iter().flatten() {
            assert!(self.settings.judged, "{difference}");
            self.disagreements.push(difference);
        }
    }

    /// Keeps the ends of checkpoints from all homes, or lets them through again.
    pub fn stall_stores(&mut self, is_stalled: bool) {
        for id in self.replica_nodes() {
            self.with_replica(id, |task, _, _| task.is_store_stalled = is_stalled);
        }
    }

    /// Makes an account the only admin of the service.
    pub fn appoint_admin(&mut self, admin: BareJid) {
        self.change_service(&self.replica_nodes(), |service| service.admins = [admin].into());
    }

    /// Changes the service for the replicas of `nodes`. The others keep theirs until they restart, as if their meta lagged.
    pub fn change_service(&mut self, nodes: &[u32], change: impl FnOnce(&mut Service)) {
        change(Arc::make_mut(&mut self.service));
        nodes.iter().for_each(|node| self.tell_settings(*node));
    }

    fn tell_settings(&mut self, id: u32) {
        let home = self.home;
        let service = self.service.clone();
        self.with_replica(id, |task, net, log| task.set(home, service, net, log));
    }

    /// The differences between replicas, if the play went on.
    pub fn disagreements(&self) -> &[String] {
        &self.disagreements
    }

    /// Gives the replica `to` the state of the replica `from`, if `from` is further in the log. Returns whether it was.
    pub fn install(&mut self, to: u32, from: u32) -> bool {
        let applied = |node: &Node| node.replica.as_ref().map(|task| task.replica().shard().applied());
        let Some(newer) = self.nodes.get(&from).filter(|node| node.alive) else { return false };
        let behind = self.nodes.get(&to).is_some_and(|node| node.alive && applied(node) < applied(newer));
        let Some(store) = newer.replica.as_ref().filter(|_| behind).map(ReplicaTask::snapshot) else { return false };
        let World { net, log, nodes, .. } = self;
        if let Some(node) = nodes.get_mut(&to)
            && let Some(task) = node.replica.as_mut()
        {
            node.store = store.clone();
            task.install(store, net, log);
        }
        true
    }

    /// Keeps new entries from a replica, or lets them through again.
    pub fn lag(&mut self, id: u32, lags: bool) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.lags = lags;
        }
        self.net.after(0, AgendaEvent::Apply(id));
    }

    /// Restores a replica from its own state. The frames that it kept are lost.
    pub fn reload(&mut self, id: u32) {
        self.with_replica(id, |task, net, log| task.install(task.snapshot(), net, log));
    }

    /// All committed entries as a journal. Their times are those of the commits, because the clocks of the nodes differ.
    pub fn journal(&self) -> Vec<journal::LoggedEntry> {
        let mut replay = Replay::new(0);
        let entry = |index| {
            let bytes = self.log.get(index).and_then(Option::as_deref);
            let entry = replay.take(index, bytes).unwrap_or_else(|error| panic!("entry {index}: {error}"));
            entry.map(|entry| journal::LoggedEntry { time: self.log.time(index).unwrap_or(entry.time), ..entry })
        };
        (1..=self.log.last()).filter_map(entry).collect()
    }

    /// The state of every replica.
    pub fn ends_of_replicas(&self) -> Vec<journal::FinalReplica> {
        let end = |(id, node): (&u32, &Node)| {
            let replica = &node.replica.as_ref()?.replica();
            let store = Store::frozen(replica);
            let mut hasher = DefaultHasher::new();
            store.records.hash(&mut hasher);
            let (applied, hash) = (replica.shard().applied(), format!("{:016x}", hasher.finish()));
            Some(journal::FinalReplica {
                node: *id,
                shard: Some(0),
                applied,
                hash,
                entries: Some((1, applied)),
                digests: Vec::new(),
            })
        };
        self.nodes.iter().filter_map(end).collect()
    }

    /// The numbers of occupants and of detached ones in a room, as the replica of a node knows them. None if the node has no
    /// replica.
    pub fn count(&self, node: u32, room: &str) -> Option<(usize, usize)> {
        let task = self.nodes.get(&node).filter(|node| node.alive)?.replica.as_ref()?;
        let room = BareJid::parse(room).ok()?;
        let lines = task.replica().shard().room_lines_at(Some(&room), Timestamp(0));
        let line = lines.first();
        Some(line.map_or((0, 0), |line| (line.occupants as usize, line.detached as usize)))
    }

    /// The number of entries for which the state of a replica was kept for comparisons.
    pub fn checkpoints(&self) -> usize {
        self.frozen.len()
    }

    /// Cuts the way from one node to another, or mends it.
    pub fn cut(&mut self, from: u32, to: u32, cut: bool) {
        self.net.cut(from, to, cut);
    }
}

/// Says how two stores differ; none if they are the same.
pub(super) fn difference(one: &Store, other: &Store, what: &str) -> Option<String> {
    if one.records == other.records {
        return None;
    }
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let keys: BTreeSet<&Vec<u8>> = one.records.keys().chain(other.records.keys()).collect();
    let differs = keys.into_iter().filter(|key| one.records.get(*key) != other.records.get(*key));
    let lines = differs.map(|key| {
        let value = |store: &Store| store.records.get(key).map(|value| text(value));
        format!("\n  {}: {:?} / {:?}", text(key), value(one), value(other))
    });
    let lines = lines.collect::<String>();
    Some(format!("I21: {what} (entries {:?} and {:?}): the records differ:{lines}", one.index, other.index))
}
