//! The processes, their shard, meta's leader and a remote together.

use std::collections::BTreeMap;

use conclave_cluster::gateway::lease::LeaseTiming;
use conclave_cluster::home::Directory;
use conclave_muc::OwnDomains;
use conclave_xmpp::BareJid;

use super::detector::Detector;
use super::faults::{Outage, OutageKind};
use super::process::Process;
use super::remote::{Overlap, Remote};
use crate::dice::Dice;
use crate::simulation::{World, WorldSettings, stanzas};

/// The lowest value that the setting takes. It keeps plays short, and leaves the lease the least time to spare.
const NODE_SILENT_MS: u64 = 1000;

/// The longest step of the clock. The shard keeps its finer order within a step.
const STEP_MS_MAX: u64 = 20;

/// Whatever a play waits for happens within this time. It allows several timeouts in a row.
const WAIT_MS_MAX: u64 = 20_000;

pub struct Play {
    pub(super) world: World,
    pub(super) processes: BTreeMap<u32, Process>,
    pub(super) detector: Detector,
    /// At most one node is out, because the shard needs a majority.
    pub(super) outage: Option<Outage>,
    pub(super) remote: Remote,
}

impl Play {
    /// Starts three or five candidates at once.
    pub fn start(seed: u64, overlap: Overlap) -> Play {
        let mut dice = Dice::new(seed);
        let nodes = *dice.pick(&[3, 3, 5]);
        // Without a grace period, the home unbinds the session while the candidates move it.
        let grace_ms = *dice.pick(&[0, 30_000, 30_000]);

        let domains = OwnDomains {
            accounts: BareJid::from_stored("example.org"),
            rooms: BareJid::from_stored(super::ROOMS),
            more_rooms: Vec::new(),
            has_accounts: true,
            has_gateway: true,
        };
        let directory = Directory { domains, ..Directory::default() };
        let settings = WorldSettings { nodes, grace_ms, directory, ..WorldSettings::default() };

        let mut play = Play {
            world: World::shard(dice.throw(), settings, stanzas::ROOM),
            processes: BTreeMap::new(),
            detector: Detector::new(NODE_SILENT_MS),
            outage: None,
            remote: Remote::new(overlap, NODE_SILENT_MS),
        };
        for node in 1..=nodes {
            play.start_process(node);
        }
        play
    }

    pub(super) fn start_process(&mut self, node: u32) {
        let timing = LeaseTiming { node_silent_ms: NODE_SILENT_MS };
        self.processes.insert(node, Process::start(node, timing, &self.world));
        self.detector.note_registered(node);
    }

    /// Lets a random time pass, of at most this many milliseconds.
    pub fn run_up_to(&mut self, max: u64) {
        let end = self.world.now() + self.world.up_to(max);
        self.run_until("the time", |play| play.world.now() >= end);
    }

    /// Waits until a node writes that is not out.
    pub fn await_successor(&mut self) {
        self.run_until("a successor", |play| play.writer().is_some_and(|node| !play.is_out(node)));
    }

    /// Seats remote users, of whom some are ghosts.
    pub fn seat_remote_users(&mut self) {
        self.remote.losses.seat_users(1 + self.world.up_to(100));
    }

    pub fn await_end_of_ghosts(&mut self) {
        self.run_until("the end of the ghosts", |play| !play.remote.losses.has_ghosts());
    }

    /// Ends all faults. Waits until one node writes, and all nodes are registered and forward to it.
    pub fn settle(&mut self) {
        self.end_outage();
        self.world.heal();

        self.run_until("a gateway that all nodes know", |play| {
            let agrees = |(node, process): (&u32, &Process)| play.detector.lives(*node) && process.forwards_to == play.writer();
            play.writer().is_some() && play.processes.iter().all(agrees)
        });
    }

    pub(super) fn writer(&self) -> Option<u32> {
        self.remote.writer_at(self.world.now())
    }

    pub(super) fn run_until(&mut self, what: &str, holds: impl Fn(&Play) -> bool) {
        let end = self.world.now() + WAIT_MS_MAX;
        while !holds(self) {
            assert!(
                self.world.now() < end,
                "no gateway: waited in vain for {what}, in {:?}:\n{}",
                self.outage,
                self.world.unrest()
            );
            self.step();
        }
    }

    fn step(&mut self) {
        let milliseconds = 1 + self.world.up_to(STEP_MS_MAX - 1);
        self.world.run(milliseconds);

        for (node, process) in &mut self.processes {
            if self.outage == Some(Outage { node: *node, kind: OutageKind::Freeze }) {
                continue;
            }

            process.step(&mut self.world, &mut self.remote);
            if process.heartbeat_at <= self.world.now() {
                process.heartbeat_at = self.world.now() + NODE_SILENT_MS / 5;
                self.detector.hear(*node, &mut self.world);
            }
        }

        self.follow_scores();
        self.follow_outage();
    }
}
