//! What a run consists of, and how a seed chooses that.

use std::time::Duration;

use crate::arena::faults::Class;
use crate::dice::Dice;
use crate::traffic::Profile;

/// The order for one run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Order {
    /// All chance of the run comes from this seed.
    pub seed: u64,
    /// What the clients do.
    pub traffic: Profile,
    /// What is done to the nodes. Each class comes at least once.
    pub faults: Vec<Class>,
    /// The number of nodes at the beginning.
    pub nodes: u32,
    /// Whether the cluster begins with archives, files, accounts and purged logs.
    pub aged: bool,
    /// Whether a backend reads the events and guards rooms.
    pub backend: bool,
    /// How many times all nodes change their program, one after the other. If they do, there are no other faults.
    pub upgrades: u32,
    /// How long faults come and go.
    pub safety: Duration,
    /// The bug that is planted in the program, if the program was built for that.
    pub planted: Option<String>,
}

/// How long faults come and go, unless an order says otherwise. Several faults fit in, and one meets what another has left
/// behind.
pub const SAFETY: Duration = Duration::from_secs(15);

/// The most classes of faults in one run. With more classes, each fault would last only a moment.
const CLASSES_MAX: usize = 3;

/// The faults of aged runs. Seeds take these in turn, and likewise [`AGED_NODES`], so 20 seeds in a row have every pair.
const AGED_FAULTS: [&[Class]; 4] = [
    &[Class::DiskRolledBack, Class::PowerLossAll],
    &[Class::WipedDisk, Class::KillHome],
    &[Class::WipedDisk, Class::PowerLossAll],
    &[Class::DiskRolledBack, Class::RestartLoop],
];
const AGED_NODES: [u32; 5] = [7, 3, 4, 5, 6];

/// Three nodes have every replica, five give meta more voters, and six fill three zones evenly.
const OUTAGE_NODES: [u32; 3] = [3, 5, 6];

/// The runs from which a seed chooses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Series {
    Ordinary,
    Aged,
    Outages,
    /// The ordinary runs, with a backend.
    Backend,
}

impl Series {
    pub fn order(self, seed: u64, two_versions: bool) -> Order {
        match self {
            Series::Ordinary => Order::choosing(seed, two_versions),
            Series::Aged => Order::aged(seed),
            Series::Outages => Order::with_outage(seed),
            Series::Backend => Order { backend: true, ..Order::of(seed) },
        }
    }
}

/// The number of nodes for a run with these faults: three, or more if a class needs more. If a fault removes a node or loses it
/// for good while others come, there is one node more. Then the other faults still have the nodes that they need, and the cluster
/// has a majority.
pub fn nodes_for(faults: &[Class]) -> u32 {
    let most = faults.iter().map(|class| class.nodes_min()).max().unwrap_or(0);
    let takes_out = |class: &Class| matches!(class, Class::Shrink | Class::WipedDisk | Class::OldBackup | Class::DiskRolledBack);
    let spare = u32::from(faults.len() > 1 && faults.iter().any(takes_out));
    u32::try_from(most).unwrap_or(u32::MAX).max(3) + spare
}

impl Order {
    /// The order that a long run chooses for a seed, if there is only one program.
    pub fn of(seed: u64) -> Order {
        Order::choosing(seed, false)
    }

    /// The order that a long run chooses for a seed. With as many seeds in a row as there are classes, every class comes at least
    /// once. The profiles take turns as well. Later seeds combine classes and profiles in other ways. Classes that need two
    /// versions of the program are left out if there is only one, and then every seed keeps the faults that it has always had.
    pub fn choosing(seed: u64, two_versions: bool) -> Order {
        let mut dice = Dice::new(seed);
        let profiles = Profile::BY_SEED;
        let is_chosen =
            |class: &Class| !class.is_for_aged_runs() && !class.is_outage() && (two_versions || !class.needs_two_versions());
        let classes: Vec<Class> = Class::ALL.into_iter().filter(is_chosen).collect();
        let turn = |of: usize| usize::try_from(seed % of as u64).unwrap_or_default();
        let mut faults = vec![classes[turn(classes.len())]];
        for _ in 1..1 + dice.below(CLASSES_MAX) {
            let more = *dice.pick(&classes);
            if !faults.contains(&more) {
                faults.push(more);
            }
        }
        // After each round of all classes, the profiles move on by one. So a class does not always meet the same traffic.
        let round = usize::try_from(seed / classes.len() as u64).unwrap_or_default();
        let traffic = profiles[(turn(profiles.len()) + round) % profiles.len()];
        let nodes = nodes_for(&faults);
        Order { seed, traffic, faults, nodes, aged: false, backend: false, upgrades: 0, safety: SAFETY, planted: None }
    }

    /// The order for a seed on an aged cluster. Each class comes once. The traffic is light, and adds messages, files and accounts.
    pub fn aged(seed: u64) -> Order {
        let faults = AGED_FAULTS[seed as usize % AGED_FAULTS.len()].to_vec();
        let nodes = AGED_NODES[seed as usize % AGED_NODES.len()];
        Order { traffic: Profile::Phones, faults, nodes, aged: true, safety: Duration::ZERO, ..Order::of(seed) }
    }

    /// The order for a seed with one outage. Seeds take all pairs of a class and a number of nodes in turn.
    pub fn with_outage(seed: u64) -> Order {
        let outages = Class::ALL.into_iter().filter(|class| class.is_outage());
        let pairs = outages.flat_map(|class| OUTAGE_NODES.map(|nodes| (class, nodes)));
        let possible: Vec<_> = pairs.filter(|(class, nodes)| class.nodes_min() <= *nodes as usize).collect();

        let (class, nodes) = possible[seed as usize % possible.len()];
        Order { traffic: Profile::Light, faults: vec![class], nodes, safety: Duration::ZERO, ..Order::of(seed) }
    }

    pub fn outage(&self) -> Option<Class> {
        self.faults.iter().copied().find(|class| class.is_outage())
    }

    /// Whether the run needs a released program besides the program under test.
    pub fn needs_two_versions(&self) -> bool {
        self.upgrades > 0 || self.faults.iter().any(|class| class.needs_two_versions())
    }

    /// Whether some people break their connections and resume. An upgrade is judged by its pauses, which such breaks would spoil.
    pub fn resumes(&self) -> bool {
        self.upgrades == 0
    }

    /// Whether the devices of the traffic `contacts` take part.
    pub fn has_direct_messages(&self) -> bool {
        self.traffic == Profile::Contacts || self.upgrades > 0
    }

    /// The invariants that the run must put to the test. The traffic tests some of them under all faults, and a class of faults
    /// tests some if it comes alone.
    pub fn promises(&self) -> Vec<&'static str> {
        let of_fault = match self.faults[..] {
            // Light talk is too rare to be sure to meet a fault.
            [only] if only.is_outage() || !matches!(self.traffic, Profile::Phones | Profile::Light) => only.promises(),
            _ => &[],
        };
        self.traffic
            .promises()
            .iter()
            .chain(of_fault)
            .copied()
            .chain(self.resumes().then_some("I17"))
            .chain((self.upgrades > 0).then_some("I25"))
            .chain(["I35", "I36"].into_iter().filter(|_| self.backend))
            .collect()
    }

    /// The name of the run's directory.
    pub fn name(&self) -> String {
        let kind = match self.outage() {
            _ if self.aged => "aged",
            _ if self.backend => "backend",
            outage => outage.map_or("seed", Class::name),
        };
        match &self.planted {
            None if self.upgrades > 0 => format!("upgrade-{}", self.seed),
            Some(bug) => format!("{bug}-{kind}-{}", self.seed),
            None => format!("{kind}-{}", self.seed),
        }
    }
}

impl std::fmt::Display for Order {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let faults: Vec<&str> = self.faults.iter().map(|class| class.name()).collect();
        let (seed, traffic) = (self.seed, self.traffic.name());
        if self.upgrades > 0 {
            return write!(f, "seed {seed}: {traffic} while all nodes change their program {} times", self.upgrades);
        }
        write!(f, "seed {seed}: {traffic} under {}", faults.join(", "))?;
        if self.aged {
            write!(f, " on {} aged nodes", self.nodes)?;
        } else if self.outage().is_some() {
            write!(f, " on {} nodes", self.nodes)?;
        } else {
            write!(f, " for {} s", self.safety.as_secs())?;
        }
        if self.backend {
            write!(f, ", with a backend")?;
        }
        self.planted.iter().try_for_each(|bug| write!(f, ", with the bug {bug}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_keep_their_traffic() {
        assert_eq!([11, 12, 100].map(|seed| Order::of(seed).traffic), [Profile::Contacts, Profile::Chat, Profile::SlowReaders]);
    }

    #[test]
    fn ordinary_seeds_keep_their_first_fault() {
        assert_eq!([35, 36].map(|seed| Order::of(seed).faults[0]), [Class::DiskFills, Class::KillHome]);
    }

    #[test]
    fn aged_seeds_bring_both_classes_to_each_number_of_nodes() {
        for class in [Class::DiskRolledBack, Class::WipedDisk] {
            for nodes in 3..=7 {
                let mut orders = (1..=20).map(Order::aged);
                assert!(orders.any(|order| order.nodes == nodes && order.faults.contains(&class)), "{class} on {nodes}");
            }
        }
    }

    #[test]
    fn outage_seeds_bring_each_class_to_each_possible_number_of_nodes() {
        for class in Class::ALL.into_iter().filter(|class| class.is_outage()) {
            let of_class = (0..33).map(Order::with_outage).filter(|order| order.faults == [class]);
            let nodes: Vec<u32> = of_class.map(|order| order.nodes).collect();
            assert_eq!(nodes, if class.nodes_min() > 3 { &[5, 6][..] } else { &[3, 5, 6] }, "{class}");
        }
        assert!((0..200).all(|seed| Order::choosing(seed, true).outage().is_none()));
    }

    #[test]
    fn a_change_of_version_is_chosen_only_if_there_are_two() {
        let any = |two| (0..200).any(|seed| Order::choosing(seed, two).needs_two_versions());
        assert_eq!((any(false), any(true)), (false, true));
    }

    #[test]
    fn there_are_enough_nodes_for_every_fault_at_any_moment() {
        assert_eq!(nodes_for(&[]), 3);
        assert_eq!(nodes_for(&[Class::Shrink]), 3);
        assert_eq!(nodes_for(&[Class::Shrink, Class::Bridge]), 4);
        assert_eq!(nodes_for(&[Class::Ring]), u32::try_from(Class::Ring.nodes_min()).expect("a small number"));
    }
}
