//! Faults of nodes and links. A lasting one comes only if every group keeps a majority without its victim.

use conclave_daemon::admin::cluster::{ClusterStatus, NodeStands, RaftGroupRow};
use conclave_meta::REPLICAS;

use super::Finding;
use super::console::poll;
use super::plan::{Download, Impairment, Target};
use super::site::{NODE_MAX, Site};
use crate::arena::net::between;
use crate::arena::passage::Passage;
use crate::arena::wait::START_LIMIT;

impl Site {
    pub fn impair(&mut self, target: Target, impairment: Impairment) -> Result<(), Finding> {
        // Of two nodes, neither can tell a cut link from a dead peer.
        let is_only_link = impairment == Impairment::CutLink && self.arena.nodes().len() == 2;
        let impairment = if is_only_link { Impairment::Isolated } else { impairment };

        let node = self.choose(target)?;
        let only_worsens = self.impairment(node).is_some_and(|before| before != Impairment::CutLink);
        let can_happen = self.sound().contains(&node) || impairment == Impairment::LostDisk;
        if !can_happen || !(only_worsens || self.survives_without(node)?) {
            return self.skip("the cluster need not survive that");
        }
        if impairment == Impairment::CutLink && !self.troubles.impaired.is_empty() {
            return self.skip("the other end may be needed");
        }

        self.excuse_if_leaving(node)?;
        match impairment {
            Impairment::Down => self.power_off(node)?,
            Impairment::LostDisk => {
                // The power loss cuts off the archive's unsynced end. A restart would replay that from the log, which is lost too.
                let stored = self.stored(node);
                self.power_off(node)?;
                self.excuse_last_copies(node, &stored)?;
            }
            Impairment::HungDisk => self.arena.slow_syncs(node, u64::MAX)?,
            Impairment::Frozen => self.arena.freeze(node)?,
            Impairment::Isolated => self.cut(node, &Vec::from_iter(1..=NODE_MAX)),
            Impairment::CutLink => self.cut_one_link(node)?,
        }
        self.troubles.impaired.insert(node, impairment);
        self.user.disconnect();
        Ok(())
    }

    /// Whether each group has a working majority without this node, now and after the removals that are under way.
    pub fn survives_without(&self, node: u32) -> Result<bool, String> {
        let status = self.status()?;
        let impaired = &self.troubles.impaired;

        // A second machine must not make the site less safe than one.
        if let ([first, second], true) =
            (&self.arena.nodes()[..], self.setup.has_typos && self.troubles.named_for_removal.is_empty())
        {
            return Ok(node == *second && !impaired.contains_key(first));
        }

        let keeps_majority = |group: &RaftGroupRow| {
            let working = group.voters.iter().filter(|voter| **voter != node && !impaired.contains_key(voter));

            group.is_led() && group.voters.len() >= REPLICAS && 2 * working.count() > group.voters.len()
        };

        // Any three voters survive one fault. For more faults, the voters must be known.
        let has_cut_link = impaired.values().any(|impairment| *impairment == Impairment::CutLink);
        let is_predictable = impaired.is_empty() || (self.is_at_rest(&status) && !has_cut_link);
        let has_other_server = status.nodes.iter().any(|line| line.stands == NodeStands::Serving && line.node != node);
        Ok(self.staying().len() >= REPLICAS && is_predictable && has_other_server && status.groups.iter().all(keeps_majority))
    }

    pub fn is_at_rest(&self, status: &ClusterStatus) -> bool {
        self.troubles.leaving.is_empty() && status.are_replicas_placed()
    }

    fn cut(&self, node: u32, others: &[u32]) {
        self.arena.net().lay(node, &between(&[node], others), Passage::held());
    }

    /// Returns when both ends have noticed the cut. Until then, no command at a third node can know of it.
    fn cut_one_link(&self, node: u32) -> Result<(), String> {
        let other = self.sound().into_iter().rfind(|other| *other != node).ok_or("no other node runs")?;
        self.cut(node, &[other]);

        poll(START_LIMIT, "the alarm of a cut link", || {
            let has_noticed = |end: u32| {
                let Ok(status) = self.arena.status_at(end) else { return false };
                let figures = status.nodes.into_iter().find(|line| line.node == end).and_then(|line| line.figures);
                figures.is_some_and(|figures| figures.alarms.contains_key("link_down"))
            };
            let has_left = |end: u32| self.troubles.leaving.contains(&end);
            let is_known = [node, other].into_iter().any(has_left) || [node, other].into_iter().all(has_noticed);
            if is_known { Ok(()) } else { Err("it is not raised".to_owned()) }
        })
    }

    /// Cuts the power of a node, which ends its other faults.
    pub fn power_off(&mut self, node: u32) -> Result<(), String> {
        self.arena.lose_power(node, None)?;
        self.arena.net().lift(node);
        self.arena.slow_syncs(node, 0)
    }

    pub fn crash(&mut self, target: Target) -> Result<(), Finding> {
        let node = self.choose(target)?;
        if self.impairment(node).is_some() {
            return self.skip("the node has a fault already");
        }
        self.power_cycle(&[node])
    }

    pub fn blackout(&mut self) -> Result<(), Finding> {
        self.power_cycle(&self.sound())
    }

    fn power_cycle(&mut self, nodes: &[u32]) -> Result<(), Finding> {
        nodes.iter().try_for_each(|node| self.excuse_if_leaving(*node))?;
        nodes.iter().try_for_each(|node| self.power_off(*node))?;
        self.start(nodes)
    }

    /// Delays downloads at all nodes, because any of them can get a new replica.
    pub fn delay_downloads(&mut self, download: Option<Download>) -> Result<(), Finding> {
        self.troubles.delayed = download;
        let order = download.map(|download| match download {
            Download::Archives => "create@.fetched:1:EIO",
            Download::Files => "create@/drafts/:1:EIO",
        });
        Ok(self.arena.nodes().into_iter().try_for_each(|node| self.arena.fail_calls(node, order))?)
    }

    /// Only lost disks, small volumes and damage stay.
    pub fn end_faults(&mut self) -> Result<(), Finding> {
        self.retire_removed()?;
        self.delay_downloads(None)?;
        self.arena.net().lift_all();

        let mut stopped = Vec::new();
        for (node, impairment) in &self.troubles.impaired {
            match impairment {
                Impairment::Down => stopped.push(*node),
                Impairment::HungDisk => self.arena.slow_syncs(*node, 0)?,
                Impairment::Frozen => self.arena.thaw(*node)?,
                Impairment::LostDisk | Impairment::Isolated | Impairment::CutLink => {}
            }
        }
        self.troubles.impaired.retain(|_, impairment| *impairment == Impairment::LostDisk);
        self.start(&stopped)
    }
}
