//! Nodes that start, die and come back, and the register of the living ones.

use std::collections::BTreeSet;

use conclave_meta::{Incarnation, Lives};

use super::super::edge_task::EdgeTask;
use super::super::net::AgendaEvent;
use super::super::replica_task::{KnownAccounts, ReplicaTask};
use super::super::store::Store;
use super::{Node, Register, World};

impl World {
    pub(super) fn start(&mut self, id: u32, store: Store) {
        let replicas = self.replica_nodes();
        let skew = self.net.up_to(5000);
        let mut replica = replicas
            .contains(&id)
            .then(|| ReplicaTask::start(id, self.home, self.service.clone(), store.clone(), skew, self.net.now));
        if let Some(task) = &mut replica {
            task.limit_unsaved(self.settings.unsaved_bytes_max);
            if self.settings.has_trash {
                task.keep_trash();
            }
        }

        let edge = EdgeTask::start(id, replicas, self.net.now);
        let heard = 0;
        // No session id is given twice, not even by different processes of a node.
        let given = self.nodes.get(&id).map_or(0, |former| former.next_session);
        let next_session = ((self.net.now + skew) * 1000 + u64::from(id)).max(given);
        let node = Node {
            replica,
            edge,
            alive: true,
            store,
            heard,
            registered: BTreeSet::new(),
            next_session,
            lags: false,
            has_old_meta: false,
        };
        self.nodes.insert(id, node);
        self.enrol(id);
        for _ in 0..self.register.len() {
            self.net.after(0, AgendaEvent::Register(id));
        }
        self.net.after(0, AgendaEvent::Apply(id));
        let delay = self.net.up_to(300);
        self.net.after(delay, AgendaEvent::Leader(id));
    }

    /// Kills a node. Everything is lost that is not on its disk.
    pub fn kill(&mut self, id: u32) {
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.alive) else { return };
        node.alive = false;
        self.net.break_all_of(id);
        for at in 0..self.clients.len() {
            if self.clients[at].node == id && self.clients[at].connected {
                self.cut_off(at);
            }
        }
        if self.log.leader() == Some(id) {
            self.lead(None);
            self.spread();
        }
    }

    /// Starts a node that died again, from its disk.
    pub fn restart(&mut self, id: u32) {
        if self.nodes[&id].alive {
            return;
        }
        let store = self.nodes[&id].store.clone();
        self.start(id, store);
    }

    /// Marks a node as dead in the register, even if it lives.
    pub fn declare_dead(&mut self, id: u32) {
        let mut living = self.register.last().cloned().unwrap_or_default();
        if let Some((_, lives)) = living.get_mut(&id) {
            *lives = false;
        }
        self.publish(living);
    }

    /// Whether each running node is registered as alive, and knows its incarnation.
    pub(crate) fn are_all_registered(&self) -> bool {
        let Some(register) = self.register.last() else { return false };
        let mut running = self.nodes.iter().filter(|(_, node)| node.alive);
        running.all(|(id, node)| register.get(id) == Some(&(node.edge.me().number, true)))
    }

    pub(crate) fn enrol(&mut self, id: u32) {
        self.numbers += 1;
        let mut living = self.register.last().cloned().unwrap_or_default();
        living.insert(id, (self.numbers, true));
        if let Some(node) = self.nodes.get_mut(&id) {
            node.registered.insert(self.numbers);
        }
        self.publish(living);
    }

    fn publish(&mut self, living: Register) {
        self.publish_version(living, self.accounts.last().cloned().unwrap_or_default());
    }

    pub(crate) fn publish_accounts(&mut self, accounts: KnownAccounts) {
        self.publish_version(self.register.last().cloned().unwrap_or_default(), accounts);
    }

    /// Replaces all that meta has ever said about accounts, as a restore does.
    pub(crate) fn restore_accounts(&mut self, accounts: KnownAccounts) {
        assert!(self.living().is_empty(), "a restore begins without a running node");
        self.accounts.fill(accounts);
    }

    /// Keeps new versions of the register from a node, or lets them through again.
    pub(crate) fn lag_meta(&mut self, id: u32, lags: bool) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        node.has_old_meta = lags;
        for _ in node.heard..self.register.len() {
            self.net.after(0, AgendaEvent::Register(id));
        }
    }

    fn publish_version(&mut self, living: Register, accounts: KnownAccounts) {
        self.accounts.push(accounts);
        self.register.push(living);
        for id in self.living() {
            let longest = if self.net.once_in(4) { 1500 } else { 100 };
            let delay = self.net.up_to(longest);
            self.net.after(delay, AgendaEvent::Register(id));
        }
    }

    pub(super) fn hear_register(&mut self, id: u32) {
        let World { net, log, nodes, register, accounts, .. } = self;
        let Some(node) = nodes.get_mut(&id).filter(|node| node.alive && !node.has_old_meta) else { return };
        let Some(living) = register.get(node.heard).cloned() else { return };
        let accounts = accounts[node.heard].clone();
        node.heard += 1;
        let mine = living.get(&id).filter(|(number, _)| node.registered.contains(number)).copied();
        let me = mine.filter(|(_, lives)| *lives).map(|(number, _)| Incarnation { node: id, number });
        let former = node.edge.me();
        if former.number != 0 && mine == Some((former.number, false)) {
            let delay = 20 + net.up_to(800);
            net.after(delay, AgendaEvent::RegisterAnew(id, former));
        }
        let me = me.filter(|me| me.number > former.number);
        let me_first = net.once_in(2);
        if let Some(task) = node.replica.as_mut() {
            if let Some(me) = me.filter(|_| me_first) {
                task.note_me(me, net, log);
            }
            task.note_meta(lives_of(&living), accounts, net, log);
            if let Some(me) = me {
                task.note_me(me, net, log);
            }
        }
        if let Some(me) = me {
            node.edge.note_me(me, net);
        }
    }
}

pub(super) fn lives_of(register: &Register) -> Lives {
    let nodes_ever = register.keys().next_back().copied().unwrap_or(0);
    let newest = register.iter().map(|(&node, &(number, lives))| (Incarnation { node, number }, lives));
    Lives::new(newest, nodes_ever)
}
