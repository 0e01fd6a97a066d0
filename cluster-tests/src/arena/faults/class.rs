//! The classes of faults by their names.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::fault::Fault;
use super::{clients, clocks, deaths, disks, gray, greedy, lives, losses, members, rollback, versions, volumes, wires};
use crate::dice::Dice;

/// Faults of one lane come one after the other. Faults of different lanes come at the same time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Lane {
    /// Faults that kill a node, stop it, or spoil its disk.
    Lives,
    /// Faults that add nodes to the cluster and remove them.
    Members,
    /// Faults of the wires between nodes.
    Wires,
    /// Faults of the connections between clients and nodes.
    Clients,
    /// Faults of disks and clocks with which a node can go on: slow syncs and the wrong time.
    Ground,
}

/// What is fixed for each class.
struct Traits {
    class: Class,
    name: &'static str,
    lane: Lane,
    /// A cluster with fewer nodes cannot have this fault.
    nodes_min: usize,
    /// How long the fault lasts, in milliseconds.
    lasts: RangeInclusive<u64>,
}

/// Defines [`Class`] and its [`Traits`] from rows of the form `Variant: name, lane, nodes_min, lasts;`.
macro_rules! classes {
    ($($(#[$doc:meta])* $class:ident: $name:literal, $lane:ident, $nodes_min:literal, $lasts:expr;)*) => {
        /// A class of faults.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum Class {
            $($(#[$doc])* $class,)*
        }

        impl Class {
            pub const ALL: [Class; TRAITS.len()] = [$(Class::$class),*];
        }

        const TRAITS: &[Traits] =
            &[$(Traits { class: Class::$class, name: $name, lane: Lane::$lane, nodes_min: $nodes_min, lasts: $lasts }),*];
    };
}

// A node counts as dead after 5 s of silence. Shorter and longer faults test different things, so both occur.
classes! {
    /// SIGKILL to the home of a room.
    KillHome: "kill_home", Lives, 2, 200..=6000;
    /// SIGKILL to a node that is not the home of that room.
    KillFollower: "kill_follower", Lives, 2, 200..=6000;
    /// SIGKILL to two nodes at once.
    KillTwo: "kill_two", Lives, 3, 200..=6000;
    /// SIGKILL to all nodes at once.
    KillAll: "kill_all", Lives, 1, 0..=2000;
    /// SIGSTOP, and SIGCONT later.
    Freeze: "freeze", Lives, 1, 200..=10_000;
    /// SIGKILL again and again, also while the node starts.
    RestartLoop: "restart_loop", Lives, 1, 3000..=8000;
    /// SIGTERM.
    Sigterm: "sigterm", Lives, 2, 200..=4000;
    /// The command `drain`. Afterwards the node is started again.
    Drain: "drain", Lives, 2, 1000..=5000;
    /// The nodes are on two sides that do not hear each other.
    Partition: "partition", Wires, 2, 1000..=10_000;
    /// The home of a room is cut off from all other nodes.
    IsolateHome: "isolate_home", Wires, 2, 1000..=10_000;
    /// Some nodes do not hear the home of a room, or the home does not hear them.
    OneWayCut: "one_way_cut", Wires, 2, 1000..=10_000;
    /// The nodes are on two sides that do not hear each other, and one node hears both sides.
    Bridge: "bridge", Wires, 3, 1000..=10_000;
    /// Each node hears two neighbours and no other node.
    Ring: "ring", Wires, 4, 1000..=10_000;
    /// Bytes arrive late, between one node and the others or between all nodes.
    Delay: "delay", Wires, 2, 1000..=8000;
    /// Connections between nodes are reset in the middle of a frame, again and again.
    Resets: "resets", Wires, 2, 1000..=6000;
    /// Connections between nodes carry nothing any more, and nobody closes them. New connections are whole.
    HalfOpen: "half_open", Wires, 2, 1000..=10_000;
    /// Few bytes a second pass, between one node and the others or between all nodes.
    SlowLink: "slow_link", Wires, 2, 1000..=8000;
    /// Connections of a node's clients are reset, again and again.
    ClientResets: "client_resets", Clients, 1, 500..=4000;
    /// Connections of a node's clients carry nothing any more, and nobody closes them.
    ClientHalfOpen: "client_half_open", Clients, 1, 1000..=8000;
    /// Few bytes a second pass between a node and each of its clients.
    ClientSlow: "client_slow", Clients, 1, 1000..=6000;
    /// The disk of a node is full.
    DiskFull: "disk_full", Lives, 1, 1000..=6000;
    /// Syncs fail. The node must end, because it cannot know what is on its disk.
    FsyncFailure: "fsync_failure", Lives, 1, 500..=3000;
    /// A node that starts cannot read its log or its state.
    ReadError: "read_error", Lives, 1, 500..=3000;
    /// The power of a node fails, and what was not synced is lost.
    PowerLossOne: "power_loss_one", Lives, 1, 200..=5000;
    /// The power of all nodes fails at once.
    PowerLossAll: "power_loss_all", Lives, 1, 0..=2000;
    /// A node has lost its log and its state. It must not serve again under its number.
    WipedDisk: "wiped_disk", Lives, 3, 500..=3000;
    /// A node is started on an old copy of its disk. It must not serve from that copy.
    OldBackup: "old_backup", Lives, 3, 500..=3000;
    /// A node joins the cluster, then one is removed.
    Grow: "grow", Members, 2, 500..=3000;
    /// A node is removed from the cluster, then one joins.
    Shrink: "shrink", Members, 3, 500..=3000;
    /// A node joins while another one is cut off.
    GrowWhileCut: "grow_while_cut", Members, 3, 1000..=5000;
    /// Syncs of a node are slow.
    SlowFsync: "slow_fsync", Ground, 1, 1000..=10_000;
    /// The clock of a node jumps, and later jumps back.
    ClockJump: "clock_jump", Ground, 1, 1000..=10_000;
    /// The clock of a node is too fast or too slow.
    ClockDrift: "clock_drift", Ground, 1, 2000..=10_000;
    /// A node comes back with another version of the program. Of two nodes, both would have the same one after two changes.
    OtherVersion: "other_version", Lives, 3, 1000..=6000;
    /// The clock of a node is a year off.
    ClockYear: "clock_year", Ground, 1, 2000..=10_000;
    /// One account makes rooms and sends long messages at all nodes, as fast as it can, and beyond its budgets.
    GreedyAccount: "greedy_account", Clients, 1, 2000..=10_000;
    /// Another program fills the volume of every node, far below its reserve. No node may end.
    DiskFills: "disk_fills", Lives, 1, 2000..=8000;
    /// A node starts again and again on an old copy of its directory. Then it gets the right volume, or is replaced.
    DiskRolledBack: "disk_rolled_back", Lives, 3, 0..=500;
    /// A machine loses power and closes no connection. Its clients return after the grace period.
    PowerCut: "power_cut", Lives, 3, 28_000..=29_000;
    /// A node is drained. Its clients bind new sessions instead of resuming.
    DrainAndLogin: "drain_and_login", Lives, 3, 13_000..=14_000;
    /// Nothing passes between two nodes.
    CutLink: "cut_link", Lives, 3, 23_000..=25_000;
    /// No sync of a node returns.
    HungDisk: "hung_disk", Lives, 3, 23_000..=25_000;
    /// The links of a node lose a fifth of their packets.
    PacketLoss: "packet_loss", Lives, 3, 40_000..=42_000;
    /// A node runs for a tenth of the time.
    StarvedNode: "starved_node", Lives, 3, 40_000..=42_000;
    /// The links of a node go down and up every few seconds.
    FlappingNode: "flapping_node", Lives, 3, 45_000..=50_000;
    /// SIGSTOP to a home.
    FrozenHome: "frozen_home", Lives, 3, 8000..=9000;
    /// All nodes in one of three zones die.
    ZoneLoss: "zone_loss", Lives, 3, 28_000..=29_000;
    /// All nodes on one of three machines die.
    MachineLoss: "machine_loss", Lives, 5, 14_000..=15_000;
    /// A node stays dead until the cluster has repaired itself. Then a second one dies.
    SecondDeath: "second_death", Lives, 5, 10_000..=11_000;
    /// Two nodes die at once, and shards have five replicas.
    TwoDeaths: "two_deaths", Lives, 5, 10_000..=11_000;
}

impl Class {
    /// Whether only the seeds of aged runs choose the class. One more class would give every other known seed other faults.
    pub fn is_for_aged_runs(self) -> bool {
        self == Class::DiskRolledBack
    }

    /// For an outage: the time after which ready nodes must serve all rooms, although the fault lasts (I33).
    pub fn recovery(self) -> Option<Duration> {
        let milliseconds = match self {
            Class::DrainAndLogin => 500,
            Class::FrozenHome => 1300,
            Class::PowerCut | Class::ZoneLoss | Class::MachineLoss | Class::SecondDeath | Class::TwoDeaths => 3000,
            Class::CutLink | Class::HungDisk => 15_000,
            Class::PacketLoss | Class::StarvedNode | Class::FlappingNode => 30_000,
            _ => return None,
        };
        Some(Duration::from_millis(milliseconds))
    }

    /// Whether the class is a lasting fault, which comes alone. Only the seeds of outage runs choose it.
    pub fn is_outage(self) -> bool {
        self.recovery().is_some()
    }

    /// Whether the class is an outage in which a node runs, but works badly.
    pub fn is_gray(self) -> bool {
        matches!(self, Class::CutLink | Class::HungDisk | Class::PacketLoss | Class::StarvedNode | Class::FlappingNode)
    }

    /// Whether the class needs a released program besides the program under test.
    pub fn needs_two_versions(self) -> bool {
        self == Class::OtherVersion
    }

    /// The name in plans and histories, such as `kill_home`.
    pub fn name(self) -> &'static str {
        self.traits().name
    }

    pub fn named(name: &str) -> Option<Class> {
        TRAITS.iter().find(|traits| traits.name == name).map(|traits| traits.class)
    }

    /// The invariants that this class puts to the test if no other class of faults comes in the same run.
    pub fn promises(self) -> &'static [&'static str] {
        match self {
            Class::KillHome | Class::KillFollower | Class::Sigterm | Class::Drain => &["I20"],
            Class::Partition | Class::IsolateHome => &["I18"],
            _ if self.is_outage() => &["I33"],
            _ => &[],
        }
    }

    /// Whether the class adds a node to the cluster or removes one for good, so that replicas move.
    pub fn moves_replicas(self) -> bool {
        matches!(self, Class::WipedDisk | Class::OldBackup | Class::Grow | Class::Shrink | Class::GrowWhileCut)
            || self.is_for_aged_runs()
    }

    /// A cluster with fewer nodes cannot have this fault.
    pub fn nodes_min(self) -> usize {
        self.traits().nodes_min
    }

    /// The shortest and the longest time that the fault lasts. The time that it takes to end the fault comes on top.
    pub fn lasts(self) -> RangeInclusive<Duration> {
        let lasts = &self.traits().lasts;
        Duration::from_millis(*lasts.start())..=Duration::from_millis(*lasts.end())
    }

    /// Whether the class can spare some nodes and the wires between them. The other classes need more than one victim, hit
    /// clients, or freeze all nodes to copy their logs.
    pub fn can_spare(self) -> bool {
        let hits_several =
            [Class::KillFollower, Class::KillTwo, Class::KillAll, Class::PowerLossAll, Class::DiskFills, Class::Ring];
        !hits_several.contains(&self) && self.lane() != Lane::Clients && !self.is_for_aged_runs() && !self.is_outage()
    }

    /// Whether the class breaks wires between nodes.
    pub fn breaks_wires(self) -> bool {
        self.lane() == Lane::Wires || self == Class::GrowWhileCut
    }

    pub(super) fn lane(self) -> Lane {
        self.traits().lane
    }

    fn traits(self) -> &'static Traits {
        &TRAITS[self as usize]
    }

    /// Makes a fault of this class. `number` is its number in the schedule, and the dice decide what the class leaves open.
    pub(super) fn fault(self, number: u32, dice: Dice) -> Box<dyn Fault> {
        match self {
            Class::KillHome | Class::KillFollower | Class::KillTwo | Class::KillAll => lives::kill(self, dice),
            Class::Freeze | Class::FrozenHome => lives::freeze(self, dice),
            Class::RestartLoop => lives::restart_loop(dice),
            Class::Sigterm => lives::sigterm(dice),
            Class::Drain | Class::DrainAndLogin => lives::drain(dice),
            Class::Resets => wires::resets(dice),
            Class::HalfOpen => wires::half_open(dice),
            Class::Partition
            | Class::IsolateHome
            | Class::OneWayCut
            | Class::Bridge
            | Class::Ring
            | Class::Delay
            | Class::SlowLink => wires::lain(self, number, dice),
            Class::ClientResets => clients::resets(dice),
            Class::ClientHalfOpen => clients::half_open(number, dice),
            Class::ClientSlow => clients::slow(number, dice),
            Class::DiskFull | Class::FsyncFailure | Class::ReadError => disks::failing(self, dice),
            Class::PowerLossOne | Class::PowerLossAll => disks::power_loss(self, dice),
            Class::DiskFills => volumes::fills(dice),
            Class::SlowFsync => disks::slow(dice),
            Class::WipedDisk | Class::OldBackup => losses::loss(self, dice),
            Class::Grow | Class::GrowWhileCut => members::growth(self, number, dice),
            Class::DiskRolledBack => rollback::rolled_back(dice),
            Class::Shrink => members::shrink(dice),
            Class::GreedyAccount => greedy::account(number),
            Class::ClockJump | Class::ClockDrift | Class::ClockYear => clocks::wrong(self, dice),
            Class::OtherVersion => versions::other_version(dice),
            Class::CutLink | Class::PacketLoss | Class::FlappingNode => gray::links(self, number, dice),
            Class::HungDisk => gray::hung_disk(dice),
            Class::StarvedNode => gray::starved(dice),
            Class::PowerCut | Class::ZoneLoss | Class::MachineLoss | Class::SecondDeath | Class::TwoDeaths => {
                deaths::lasting(self, dice)
            }
        }
    }
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_class_has_its_own_traits_and_is_found_by_its_name() {
        for class in Class::ALL {
            assert_eq!(class.traits().class, class);
            assert_eq!(Class::named(class.name()), Some(class));
        }
        assert_eq!(Class::named("earthquake"), None);
    }
}
