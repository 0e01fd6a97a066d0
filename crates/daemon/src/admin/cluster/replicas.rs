//! Which replicas are whole, and how far the others have come.

use conclave_meta::wholeness::{GroupReplicas, Wholeness};
use conclave_node::shards::inventory::{Gaps, NodeInventory};

use super::units::{bytes, span};
use super::{ClusterStatus, NodeRow, RaftGroupRow, named};

pub struct NodeProgress {
    pub node: u32,
    /// The group whose snapshot `steps` counts; `None` for the count of the whole node.
    pub snapshot_of: Option<u32>,
    /// The count of a node rises with each installed snapshot, each fetched segment or file, and the scrubs before a move.
    pub steps: u64,
    /// When the process began that has fetched those. Each counts from zero; one that has fetched nothing is no progress.
    pub fetching_since_ms: Option<u64>,
}

impl ClusterStatus {
    /// Whether the replica of `group` on `node` is whole. The health and all commands that wait or stop ask this.
    pub fn wholeness(&self, group: &RaftGroupRow, node: u32) -> Wholeness {
        self.replicas(group).wholeness(node)
    }

    pub(super) fn replicas(&self, group: &RaftGroupRow) -> GroupReplicas {
        let report = |line: &NodeRow| Some((line.node, line.inventory.as_ref()?.report(group.shard?)));
        GroupReplicas {
            committed: group.committed.unwrap_or(0),
            unstored: group.behind.iter().map(|behind| (behind.node, behind.entries)).collect(),
            reports: self.nodes.iter().filter(|line| group.has(line.node)).filter_map(report).collect(),
        }
    }

    /// How many log entries `node` is behind, in the Raft group in which it lags most.
    pub fn lag_of(&self, node: u32) -> u64 {
        let behind = self.groups.iter().flat_map(|group| &group.behind).filter(|behind| behind.node == node);
        behind.map(|behind| behind.entries).max().unwrap_or(0)
    }

    /// The groups in which the replica of `node` is as `matches` says.
    pub(crate) fn groups_where(&self, node: u32, matches: impl Fn(Wholeness) -> bool) -> Vec<Option<u16>> {
        let groups = self.groups.iter().filter(|group| group.has(node) && matches(self.wholeness(group, node)));
        groups.map(|group| group.shard).collect()
    }

    /// Says what the replicas of a running node lack, by its own report.
    pub fn shortfalls(&self, node: u32) -> Vec<String> {
        let line = self.nodes.iter().find(|line| line.node == node && !line.is_away());
        let Some(inventory) = line.and_then(|line| line.inventory.as_ref()) else { return Vec::new() };
        let mut texts = Vec::new();

        let loading = self.groups_where(node, |replica| replica == Wholeness::Loading);
        if !loading.is_empty() {
            texts.push(format!("node {node}: has yet to load {}", named(&loading)));
        }

        let applying = self.groups_where(node, |replica| matches!(replica, Wholeness::Unapplied(_)));
        if !applying.is_empty() {
            texts.push(format!("node {node}: has yet to apply the log of {}", named(&applying)));
        }

        if !self.groups_where(node, |replica| replica == Wholeness::Fetching).is_empty() {
            texts.push(format!("node {node}: has yet to fetch {} ({})", missing(inventory), progress(inventory)));
        }
        texts
    }

    /// Says why a move of replicas may never end: a voter with a damaged segment keeps what is readable of it.
    pub fn stuck_moves(&self) -> Vec<String> {
        self.by_text(|line, _| Vec::from_iter(self.gap_warning(line)))
    }

    /// How far each running node has come in making its replicas whole.
    pub fn progress(&self) -> Vec<NodeProgress> {
        let of_node = |line: &NodeRow| {
            let with_state = self.groups_where(line.node, |replica| matches!(replica, Wholeness::Whole | Wholeness::Fetching));
            let inventory = line.inventory.as_ref()?;
            let steps = inventory.fetched_bytes + inventory.handover_steps + with_state.len() as u64;
            Some(NodeProgress { node: line.node, snapshot_of: None, steps, fetching_since_ms: line.fetching_since_ms() })
        };
        self.nodes.iter().filter_map(of_node).chain(self.nodes.iter().flat_map(NodeRow::snapshot_progress)).collect()
    }

    /// Names the shards of which `node` may have the only whole replica; `None` if there are none.
    pub fn only_whole_at(&self, node: u32) -> Option<String> {
        let others_fetch = |group: &&RaftGroupRow| {
            let others = group.voters.iter().filter(|voter| **voter != node);
            let others: Vec<Wholeness> = others.map(|voter| self.wholeness(group, *voter)).collect();
            let may_lack_data = |replica: &Wholeness| matches!(replica, Wholeness::Fetching | Wholeness::Loading);
            group.voters.contains(&node) && others.contains(&Wholeness::Fetching) && others.iter().all(may_lack_data)
        };
        let needing = self.groups.iter().filter(|group| others_fetch(group) || self.needs_leftovers(group, node));
        let shards: Vec<Option<u16>> = needing.map(|group| group.shard).collect();
        (!shards.is_empty()).then(|| named(&shards))
    }

    fn needs_leftovers(&self, group: &RaftGroupRow, node: u32) -> bool {
        let Some(shard) = group.shard else { return false };
        let may_have_some = self.nodes.iter().any(|line| line.node == node && line.may_have_leftovers(shard, group));
        let mut voters = self.nodes.iter().filter(|line| group.voters.contains(&line.node));

        may_have_some && !voters.any(|line| line.lacks_nothing(shard))
    }

    /// The warning about gaps that hold up no command.
    pub(super) fn gap_warning(&self, line: &NodeRow) -> Option<String> {
        let lost = shards_with(line.inventory.as_ref()?, |gaps| gaps.archive_lost)?;
        let replaced: Vec<String> =
            self.nodes.iter().filter(|line| line.absent).map(|line| format!("node {}", line.node)).collect();
        if !replaced.is_empty() {
            return Some(format!(
                "no replica has a part of the archive of {lost}; first start {}, which may have it, or remove it if its disk \
                 is lost",
                replaced.join(" and ")
            ));
        }

        Some(format!(
            "no replica has a part of the archive of {lost}; restore a backup, or give that part up: stop any of these nodes, \
             and run `conclave cluster accept-loss --archives` there"
        ))
    }
}

impl NodeRow {
    /// It names no process, so a node that crashes in each install makes no progress.
    fn snapshot_progress(&self) -> impl Iterator<Item = NodeProgress> {
        let snapshots = self.inventory.iter().flat_map(|inventory| &inventory.snapshots);
        snapshots.map(move |snapshot| NodeProgress {
            node: self.node,
            snapshot_of: Some(snapshot.group),
            steps: snapshot.steps,
            fetching_since_ms: None,
        })
    }

    fn fetching_since_ms(&self) -> Option<u64> {
        (self.inventory.as_ref()?.fetched_bytes > 0).then_some(self.figures.as_ref()?.began_ms)
    }

    /// Whether the node may have data of a shard from before a repair or a move.
    fn may_have_leftovers(&self, shard: u16, group: &RaftGroupRow) -> bool {
        let cannot_tell = self.absent || self.is_away() && !group.has(self.node);
        cannot_tell || self.inventory.as_ref().is_some_and(|inventory| inventory.leftovers.contains(&shard.into()))
    }

    /// Whether the node runs, and its replica has all archived messages and files. A *whole* one may lack what no voter has.
    fn lacks_nothing(&self, shard: u16) -> bool {
        self.inventory.as_ref().is_some_and(|inventory| inventory.lacks_nothing(shard))
    }
}

fn shards_with(inventory: &NodeInventory, matches: fn(Gaps) -> bool) -> Option<String> {
    let replicas = inventory.replicas.iter().filter(|replica| replica.gaps.is_some_and(matches));
    let shards: Vec<Option<u16>> = replicas.map(|replica| replica.shard.try_into().ok()).collect();
    (!shards.is_empty()).then(|| named(&shards))
}

fn total(inventory: &NodeInventory, of: fn(Gaps) -> u64) -> u64 {
    inventory.replicas.iter().filter_map(|replica| replica.gaps).map(of).sum()
}

fn missing(inventory: &NodeInventory) -> String {
    let files = total(inventory, |gaps| gaps.files_missing);
    let files = (files > 0).then(|| format!("{files} of the uploaded files"));
    let archives = shards_with(inventory, |gaps| gaps.archive_missing).map(|shards| format!("archives of {shards}"));
    Vec::from_iter(files.into_iter().chain(archives)).join(" and ")
}

fn progress(inventory: &NodeInventory) -> String {
    let left = total(inventory, |gaps| gaps.bytes);
    let size = if left == 0 { "the size is not known".to_owned() } else { format!("{} left", bytes(left.max(1000))) };

    match (inventory.bytes_per_second, &inventory.failure) {
        (0, Some(why)) => format!("{size}; the last attempt failed at {why}"),
        (0, None) => format!("{size}; if that lasts, check the node's log and free disk space"),
        _ if left == 0 => "checking what has arrived".to_owned(),
        (speed, _) => format!("{size}, about {} at {}/s", span(left.div_ceil(speed)), bytes(speed)),
    }
}

#[cfg(test)]
mod tests {
    use super::super::NodeFigures;
    use super::super::NodeStands::{Down, Serving};
    use super::*;
    use crate::fixtures::{self, StatusExt};

    const ARCHIVE: Gaps = Gaps { archive_missing: true, archive_lost: false, files_missing: 0, bytes: 5_000_000_000 };
    const FILES: Gaps = Gaps { archive_missing: false, files_missing: 7, ..ARCHIVE };
    const LOST: Gaps = Gaps { archive_missing: false, archive_lost: true, files_missing: 0, bytes: 0 };

    #[test]
    fn a_replica_that_fetches_holds_up_the_stop_of_the_others() {
        for (gaps, what) in [(ARCHIVE, "archives of shard 0"), (FILES, "7 of the uploaded files")] {
            let mut status = fixtures::status(&[Serving; 3]).with_gaps(&[None, None, Some(gaps)]);
            status.look_ahead(0, None);

            let reason = format!("node 3: has yet to fetch {what} (5.0 GB left, about 2 min at 40 MB/s)");
            assert_eq!(status.reasons, [&*reason]);
            assert_eq!(status.against_stopping(1), ["shard 0 would have no quorum of up-to-date replicas", &reason]);
            assert_eq!(status.may_stop, [3]);
            assert!(!status.view().is_settled() && !status.view().has_caught_up(3) && status.view().has_caught_up(1));
        }
    }

    #[test]
    fn a_gap_that_no_replica_can_fill_only_warns() {
        let mut status = fixtures::status(&[Serving; 3]).with_gaps(&[Some(LOST); 3]);
        status.look_ahead(0, None);

        assert!(status.view().is_settled());
        assert_eq!(status.may_stop, [1, 2, 3]);
        assert!(status.gap_warning(&status.nodes[0]).unwrap().starts_with("no replica has a part of the archive of shard 0;"));
    }

    /// Node 4 is replaced and down. The voters that have no entry in `gaps` are down too.
    fn after_repair(gaps: &[Option<Gaps>], has_lost_files: bool) -> ClusterStatus {
        let mut status = fixtures::status(&[Down; 4]).with_gaps(gaps);
        status.groups.iter_mut().for_each(|group| group.voters.truncate(3));
        status.nodes[3].absent = true;
        for line in &mut status.nodes[..gaps.len()] {
            line.stands = Serving;
            line.figures = Some(NodeFigures::default());
            line.inventory.as_mut().unwrap().replicas[0].has_lost_files = has_lost_files;
        }
        status
    }

    #[test]
    fn a_replaced_node_is_needed_until_a_running_voter_lacks_nothing() {
        for (gaps, has_lost_files, is_needed) in [
            (&[Some(LOST); 3][..], false, true),
            (&[Some(ARCHIVE), Some(FILES)], false, true),
            (&[None; 3], true, true),
            (&[Some(ARCHIVE), None], false, false),
        ] {
            let mut status = after_repair(gaps, has_lost_files);
            assert_eq!(status.only_whole_at(4).is_some(), is_needed, "{gaps:?}");

            status.nodes[3].absent = false;
            assert_eq!(status.only_whole_at(4).is_some(), is_needed, "{gaps:?}, after a return and a second crash");
        }
    }

    #[test]
    fn a_replaced_node_is_named_before_a_loss_is_accepted() {
        let mut status = after_repair(&[Some(LOST); 3], false);
        status.look_ahead(0, None);

        let said = status.warnings.join("\n");
        assert!(said.contains("first start node 4, which may have it"), "{said}");
    }

    #[test]
    fn an_absent_node_is_needed_while_all_other_replicas_fetch() {
        let mut status = fixtures::status(&[Serving, Serving, Down]).with_gaps(&[Some(ARCHIVE), None]);
        assert_eq!(status.only_whole_at(3), None);

        status.nodes[1].inventory = Some(NodeInventory::default());
        assert_eq!(status.only_whole_at(3).as_deref(), Some("shard 0"), "a replica that loads may lack it too");
    }
}
