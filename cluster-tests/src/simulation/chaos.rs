//! Faults, and their ends.

use super::net::AgendaEvent;
use super::world::World;

/// The kinds of faults.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SimulatedFault {
    /// Another node leads the log. All nodes live.
    Move,
    /// The leader dies, and comes back.
    KillHome,
    /// Any node dies, and comes back.
    KillNode,
    /// A living node is taken for dead.
    DeclareDead,
    /// Nothing passes between two nodes, in one direction or both.
    Cut,
    /// A stream breaks.
    Break,
    /// Nothing is committed for a while.
    Stall,
    /// A replica lags.
    Lag,
    /// A replica lags, and then gets the state of another.
    Install,
    /// A replica's disk is full, and all running replicas know it.
    FullDisk,
}

/// All but the full disk. A longer list would give every known seed other faults.
pub const ALL: [SimulatedFault; 9] = [
    SimulatedFault::Move,
    SimulatedFault::KillHome,
    SimulatedFault::KillNode,
    SimulatedFault::DeclareDead,
    SimulatedFault::Cut,
    SimulatedFault::Break,
    SimulatedFault::Stall,
    SimulatedFault::Lag,
    SimulatedFault::Install,
];

/// How a fault ends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum End {
    Join(u32, u32),
    Unstall,
    FreeDisk,
    CatchUp(u32, bool),
    Restart(u32),
    DeclareDead(u32),
    Elect,
}

/// A fault begins, or ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FaultNote {
    /// The number of the fault, from 1.
    pub number: u32,
    pub fault: SimulatedFault,
    /// Whether the fault ends.
    pub ended: bool,
}

/// Causes faults of some kinds, and counts them.
#[derive(Clone, Debug)]
pub struct Chaos {
    pub faults: Vec<SimulatedFault>,
    /// How many faults there were.
    pub count: usize,
}

impl Chaos {
    pub fn of(faults: &[SimulatedFault]) -> Chaos {
        Chaos { faults: faults.to_vec(), count: 0 }
    }

    /// Begins a fault. The seed decides which.
    pub fn strike(&mut self, world: &mut World) {
        let fault = *world.net.dice.pick(&self.faults);
        self.count += usize::from(world.strike(fault));
    }
}

impl World {
    /// Begins a fault, which ends by itself. Returns whether it could begin.
    pub fn strike(&mut self, fault: SimulatedFault) -> bool {
        self.faults += 1;
        let began = self.begin_fault(fault);
        if began {
            self.fault_notes.push(FaultNote { number: self.faults, fault, ended: false });
            self.note_end(self.faults, fault);
        } else {
            self.faults -= 1;
        }
        began
    }

    /// Notes that a fault is over, if nothing of it is left to end.
    fn note_end(&mut self, number: u32, fault: SimulatedFault) {
        if !self.ends.iter().flatten().any(|(of, _, _)| *of == number) {
            self.fault_notes.push(FaultNote { number, fault, ended: true });
        }
    }

    fn begin_fault(&mut self, fault: SimulatedFault) -> bool {
        let living = self.living();
        let replicas: Vec<u32> = self.replica_nodes().into_iter().filter(|node| living.contains(node)).collect();
        match fault {
            SimulatedFault::Move => {
                let others: Vec<u32> = replicas.iter().copied().filter(|node| Some(*node) != self.leader()).collect();
                if self.leader().is_none() || others.is_empty() {
                    return false;
                }
                let node = *self.net.dice.pick(&others);
                self.elect(node);
            }
            SimulatedFault::KillHome => {
                let Some(leader) = self.leader() else { return false };
                return self.kill_for_a_while(fault, leader);
            }
            SimulatedFault::KillNode => {
                let node = *self.net.dice.pick(&living);
                return self.kill_for_a_while(fault, node);
            }
            SimulatedFault::DeclareDead => {
                let node = *self.net.dice.pick(&living);
                self.declare_dead(node);
            }
            SimulatedFault::Cut => {
                let (from, to) = (*self.net.dice.pick(&living), *self.net.dice.pick(&living));
                if from == to {
                    return false;
                }
                let last = 100 + self.net.up_to(6000);
                for (from, to) in [(from, to), (to, from)].into_iter().take(1 + self.net.up_to(1) as usize) {
                    self.net.cut(from, to, true);
                    self.end_after(fault, last, End::Join(from, to));
                }
            }
            SimulatedFault::Break => {
                let ids: Vec<u64> = self.net.links.keys().copied().collect();
                if ids.is_empty() {
                    return false;
                }
                let id = *self.net.dice.pick(&ids);
                self.net.break_link(id, 100);
            }
            SimulatedFault::Stall => {
                self.stall(true);
                let last = 50 + self.net.up_to(3000);
                self.end_after(fault, last, End::Unstall);
            }
            SimulatedFault::FullDisk => {
                self.fill_disk(true);
                let last = 100 + self.net.up_to(1500);
                self.end_after(fault, last, End::FreeDisk);
            }
            SimulatedFault::Lag | SimulatedFault::Install => {
                let node = *self.net.dice.pick(&replicas);
                if self.leader() == Some(node) {
                    return false;
                }
                if let Some(node) = self.nodes.get_mut(&node) {
                    node.lags = true;
                }
                let last = 100 + self.net.up_to(3000);
                self.end_after(fault, last, End::CatchUp(node, fault == SimulatedFault::Install));
            }
        }
        true
    }

    /// Kills a node and brings it back later. Returns `false` if that would leave no majority of the replicas.
    fn kill_for_a_while(&mut self, fault: SimulatedFault, node: u32) -> bool {
        let replicas = self.replica_nodes();
        let dead = replicas.iter().filter(|node| !self.living().contains(node)).count();
        if replicas.contains(&node) && 2 * (dead + 1) >= replicas.len() {
            return false;
        }
        let led = self.leader() == Some(node);
        self.kill(node);
        if led {
            let delay = 200 + self.net.up_to(1000);
            self.end_after(fault, delay, End::Elect);
        }
        let noticed = 300 + self.net.up_to(2500);
        self.end_after(fault, noticed, End::DeclareDead(node));
        let back = 100 + self.net.up_to(6000);
        self.end_after(fault, back, End::Restart(node));
        true
    }

    fn fill_disk(&mut self, is_full: bool) {
        for node in self.replica_nodes() {
            self.with_replica(node, |task, _, _| task.is_disk_full = is_full);
        }
    }

    fn end_after(&mut self, fault: SimulatedFault, delay: u64, end: End) {
        self.ends.push(Some((self.faults, fault, end)));
        self.net.after(delay, AgendaEvent::Fault(self.ends.len() - 1));
    }

    pub(crate) fn end_fault(&mut self, at: usize) {
        let Some((number, fault, end)) = self.ends.get_mut(at).and_then(Option::take) else { return };
        self.carry_out_end(end);
        self.note_end(number, fault);
    }

    fn carry_out_end(&mut self, end: End) {
        match end {
            End::Join(from, to) => self.net.cut(from, to, false),
            End::FreeDisk => self.fill_disk(false),
            End::Unstall => self.stall(false),
            End::CatchUp(node, by_state) => {
                if let Some(node) = self.nodes.get_mut(&node) {
                    node.lags = false;
                }
                if by_state && let Some(leader) = self.leader() {
                    self.install(node, leader);
                }
                self.net.after(0, AgendaEvent::Apply(node));
            }
            End::Restart(node) => self.restart(node),
            End::DeclareDead(node) => {
                if !self.nodes[&node].alive {
                    self.declare_dead(node);
                }
            }
            End::Elect => self.elect_any(),
        }
    }

    /// Makes a living node the leader, if there is none.
    pub fn elect_any(&mut self) {
        let living = self.living();
        let electable: Vec<u32> = self.replica_nodes().into_iter().filter(|node| living.contains(node)).collect();
        if self.leader().is_none() && !electable.is_empty() {
            let node = *self.net.dice.pick(&electable);
            if let Some(node) = self.nodes.get_mut(&node) {
                node.lags = false;
            }
            self.elect(node);
        }
    }

    /// Ends every fault.
    pub fn heal(&mut self) {
        self.net.job_faults = None;
        for node in self.replica_nodes() {
            self.with_replica(node, |task, net, log| task.flush_jobs(net, log));
        }

        for at in 0..self.ends.len() {
            self.end_fault(at);
        }
        for node in self.replica_nodes() {
            self.restart(node);
        }
        self.elect_any();
    }
}
