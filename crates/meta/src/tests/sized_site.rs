//! A model of a cluster whose shards and disks have sizes. It fails if a copy exceeds a disk, or a limit that applies to it.

use std::collections::BTreeSet;

use super::*;

pub const GB: u64 = 1_000_000_000;

pub struct SizedSite {
    pub meta: Meta,
    /// By shard: the bytes of its archive.
    pub sizes: Vec<u64>,
    /// By node: the bytes that its replicas may take.
    pub disks: BTreeMap<u32, u64>,
    pub archive_bytes_max: u64,
    /// The shards of which no replica is whole.
    pub damaged: BTreeSet<u16>,
    zones: BTreeMap<u32, char>,
    /// The nodes that have been allowed to exceed `archive_bytes_max`.
    with_ceiling: BTreeSet<u32>,
}

impl SizedSite {
    /// `zones` has one character per node: its zone, or `-` for no zone. The eight shards have 1 GB each, and the disks 100 GB.
    pub fn of(zones: &str) -> SizedSite {
        let nodes = zones.len() as u32;
        let mut site = SizedSite {
            meta: Meta::default(),
            sizes: vec![GB; 8],
            disks: (1..=nodes).map(|node| (node, 100 * GB)).collect(),
            archive_bytes_max: u64::MAX,
            damaged: BTreeSet::new(),
            zones: (1..).zip(zones.chars()).collect(),
            with_ceiling: BTreeSet::new(),
        };

        site.ask(begin(nodes, nodes)).unwrap();
        (1..=nodes).for_each(|node| site.start(node));
        follow_all(&mut site.meta);
        site
    }

    /// Like meta's leader, this forgets a node only at a repeated `Remove`.
    pub fn ask(&mut self, request: MetaRequest) -> Result<(), MetaRefusal> {
        let (mut changes, _) = self.meta.decide(&request)?;
        changes.retain(|change| !self.meta.topology().forgets_early(&request, change, Vec::new));
        changes.iter().for_each(|change| self.meta.apply(change));
        Ok(())
    }

    pub fn remove(&mut self, node: u32) {
        self.ask(MetaRequest::Remove { node }).unwrap();
    }

    /// Adds a node. It takes the address of the node `at`.
    pub fn join(&mut self, at: Option<u32>, zone: char, disk: u64) -> u32 {
        let node = self.meta.topology().last_node() + 1;
        self.ask(MetaRequest::Invite { peer: format!("h{}:1", at.unwrap_or(node)) }).unwrap();

        self.zones.insert(node, zone);
        self.disks.insert(node, disk);
        self.start(node);
        node
    }

    pub fn start(&mut self, node: u32) {
        let mut request = register(node);
        if let MetaRequest::Register { location, .. } = &mut request {
            location.zone = Some(self.zones[&node].to_string()).filter(|zone| zone != "-");
        }
        self.ask(request).unwrap();
    }

    pub fn kill(&mut self, node: u32) {
        self.ask(end(node, self.meta.topology().nodes()[&node].incarnation)).unwrap();
    }

    pub fn shards_of(&self, node: u32) -> Vec<u16> {
        (0..8).filter(|shard| self.meta.topology().placements()[shard].voters.contains(&node)).collect()
    }

    pub fn shares(&self) -> Vec<usize> {
        self.meta.topology().nodes().keys().map(|node| self.shards_of(*node).len()).collect()
    }

    pub fn used(&self, node: u32) -> u64 {
        self.shards_of(node).into_iter().map(|shard| self.sizes[usize::from(shard)]).sum()
    }

    pub fn reports(&self) -> BTreeMap<u32, NodeCapacity> {
        let report = |node: u32| {
            let sized = |shard: u16| (shard, DiskBytes::of_replica(0, self.sizes[usize::from(shard)], 0));
            let (partial, whole) =
                self.shards_of(node).into_iter().map(sized).partition(|(shard, _)| self.damaged.contains(shard));

            let total = self.disks[&node] - self.used(node);
            let spare = DiskBytes { total, files: total, archives: self.archive_bytes_max.saturating_sub(self.used(node)) };
            NodeCapacity { spare, whole, partial, is_idle: true }
        };
        self.meta
            .topology()
            .nodes()
            .keys()
            .filter(|node| self.meta.topology().runs(**node))
            .map(|node| (*node, report(*node)))
            .collect()
    }

    pub fn plan(&self) -> MovePlan {
        self.meta.topology().plan_moves(&self.reports())
    }

    pub fn obstacles(&self) -> Vec<Obstacle> {
        self.plan().blocked().into_keys().collect()
    }

    /// Returns the number of moves.
    pub fn begin_moves(&mut self) -> usize {
        let plan = self.plan();
        for planned in plan.due() {
            for node in planned.to.iter().filter(|node| !planned.from.contains(node)) {
                let succeeds = self.meta.topology().nodes()[node].succeeds.is_some_and(|old| planned.from.contains(&old));
                if succeeds || planned.from.len() < REPLICAS {
                    self.with_ceiling.insert(*node);
                }
            }

            self.ask(MetaRequest::Move(planned.request())).unwrap();
            assert_eq!(self.meta.topology().placements()[&planned.shard].target, planned.to, "meta has ignored {planned:?}");
        }
        plan.due().count()
    }

    /// Ends the move of a shard, if its group could.
    pub fn end_move(&mut self, shard: u16) {
        let Placement { voters, target, .. } = self.meta.topology().placements()[&shard].clone();
        let receivers: Vec<u32> = target.iter().copied().filter(|node| !voters.contains(node)).collect();
        let has_majority =
            |nodes: &[u32]| nodes.iter().filter(|node| self.meta.topology().runs(**node)).count() * 2 > nodes.len();
        if !has_majority(&voters) || !has_majority(&target) || !receivers.iter().all(|node| self.meta.topology().runs(*node)) {
            return;
        }

        self.ask(MetaRequest::Made { shard, voters: target }).unwrap();
        for node in receivers {
            assert!(self.used(node) <= self.disks[&node], "shard {shard} overfills node {node}");
            assert!(self.used(node) <= self.archive_bytes_max || self.with_ceiling.contains(&node), "node {node} evicts");
        }
    }

    /// Makes all moves that are possible, but forgets no node.
    pub fn make_moves(&mut self) {
        for _ in 0..100 {
            let before = self.meta.topology().placements().clone();
            let begun = self.begin_moves();
            (0..8).for_each(|shard| self.end_move(shard));

            if begun == 0 && self.meta.topology().placements() == &before {
                return;
            }
        }
        panic!("shards move to and fro: {:?}", self.plan());
    }

    pub fn settle(&mut self) {
        self.make_moves();
        Vec::from_iter(self.meta.topology().leaving_without_shards()).into_iter().for_each(|node| self.remove(node));
    }
}
