//! The faults of a play.

use super::Play;
use super::process::Process;
use crate::simulation::SimulatedFault;

/// A shard without a leader elects one after this many steps, on average.
const ELECTION_STEPS: usize = 20;

/// For up to this time, answers still reach the sockets of a frozen process.
const IN_FLIGHT_MS_MAX: u64 = 150;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Outage {
    pub node: u32,
    pub kind: OutageKind,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OutageKind {
    Crash,
    /// The process does nothing. Afterwards it finds the answers that were under way.
    Freeze,
    /// The node reaches no other node, but still reaches the remote.
    Isolation,
    /// The node hands the gateway over, and exits.
    Drain,
}

impl Play {
    /// Takes the gateway out, or any node while none writes.
    pub fn begin_outage(&mut self) {
        use OutageKind::{Crash, Drain, Freeze, Isolation};

        let node = self.victim();
        let kind = *self.world.net.dice.pick(&[Crash, Freeze, Isolation, Drain]);
        if kind == Freeze {
            // The worst moment: the process wakes up to an old confirmation.
            self.run_until("a renewal", |play| !play.processes[&node].is_between_renewals());
        }

        self.outage = Some(Outage { node, kind });
        self.detector.fail_over_from(node, &self.world);

        match kind {
            Crash => self.kill(node),
            Freeze => {
                self.run_up_to(IN_FLIGHT_MS_MAX);
                self.set_isolated(node, true);
            }
            Isolation => self.set_isolated(node, true),
            Drain => self.drain(node),
        }
    }

    /// The node accepts no more streams. A mute stream would hold an edge for longer than a gray node defers to the others.
    pub fn crash(&mut self, node: u32) {
        self.world.net.unreachable = Some(node);
        self.outage = Some(Outage { node, kind: OutageKind::Crash });
        self.detector.fail_over_from(node, &self.world);
        self.kill(node);
    }

    pub fn end_outage(&mut self) {
        let Some(Outage { node, kind }) = self.outage.take() else { return };
        match kind {
            OutageKind::Freeze | OutageKind::Isolation => self.set_isolated(node, false),
            OutageKind::Crash | OutageKind::Drain => {
                self.kill(node);
                self.world.net.unreachable = None;
                self.world.restart(node);
                self.start_process(node);
            }
        }
    }

    /// The home changes, a stream breaks, or a replica lags. No heartbeat is lost.
    pub fn disturb_shard(&mut self) {
        match self.world.up_to(3) {
            0 => _ = self.world.strike(SimulatedFault::Break),
            1 => _ = self.world.strike(SimulatedFault::Lag),
            _ => self.elect_home(),
        }
    }

    /// Also cuts single ways, stalls the log, and declares a running gateway dead.
    pub fn disturb_anything(&mut self) {
        match self.world.up_to(5) {
            0 | 1 => _ = self.world.strike(SimulatedFault::Cut),
            2 => _ = self.world.strike(SimulatedFault::Stall),
            3 => self.disturb_shard(),
            _ => {
                let node = self.victim();
                self.detector.declare_dead(node, &mut self.world);
            }
        }
    }

    /// Does what the cluster does about an outage, after each step.
    pub(super) fn follow_outage(&mut self) {
        let out = self.outage.map(|outage| outage.node);
        if let Some(node) = out
            && self.processes.get(&node).is_some_and(Process::has_exited)
        {
            self.kill(node);
        }

        let exited = out.filter(|node| !self.processes.contains_key(node));
        self.detector.look(exited.as_slice(), &mut self.world);

        if self.world.leader().is_none() && self.world.net.once_in(ELECTION_STEPS) {
            self.elect_home();
        }
    }

    pub(super) fn is_out(&self, node: u32) -> bool {
        self.outage.is_some_and(|outage| outage.node == node)
    }

    fn victim(&mut self) -> u32 {
        self.writer().unwrap_or_else(|| self.pick_present(self.world.living()))
    }

    fn pick_present(&mut self, mut nodes: Vec<u32>) -> u32 {
        nodes.retain(|node| !self.is_out(*node));
        *self.world.net.dice.pick(&nodes)
    }

    fn elect_home(&mut self) {
        let node = self.pick_present(self.world.replica_nodes());
        self.world.lag(node, false);
        self.world.elect(node);
    }

    fn kill(&mut self, node: u32) {
        self.processes.remove(&node);
        self.world.kill(node);
    }

    fn drain(&mut self, node: u32) {
        let process = self.processes.get_mut(&node).expect("the victim runs");
        if process.drain(&mut self.world, &mut self.remote) {
            let successor = self.pick_present(self.world.living());
            self.processes.get_mut(&successor).expect("the other nodes run").hear_offer(node);
        }
    }

    fn set_isolated(&mut self, node: u32, is_isolated: bool) {
        for other in self.world.living().into_iter().filter(|other| *other != node) {
            self.world.cut(node, other, is_isolated);
            self.world.cut(other, node, is_isolated);
        }

        // The simulated log knows no cuts. A real leader would pass no barrier without its majority.
        if is_isolated && self.world.leader() == Some(node) {
            self.world.lead(None);
        }
    }
}
