//! Raises the data of older releases to the lowest feature level at which this version serves.

use super::{FEATURE_LEVEL_MIN, Meta, MetaChange, ServiceSettings};
use crate::Limit;

/// The first level at which `archive_days` has deleted anything.
const ARCHIVES_LEVEL: u32 = 4;

impl Meta {
    /// The log entry that migrates the cluster; `None` if it needs none. No step needs the level before it, so one jump suffices.
    ///
    /// Unlike `cluster upgrade`, this does not wait for all nodes, or one lost disk would lock the data.
    pub fn migration(&self) -> Option<Vec<MetaChange>> {
        let level = self.topology.feature_level();
        if !self.topology.has_begun() || level >= FEATURE_LEVEL_MIN {
            return None;
        }

        let mut unlimited = ServiceSettings::new();

        // Such a cluster has kept its histories for ever. A period that nobody has seen in effect must not erase them.
        if level < ARCHIVES_LEVEL || !self.service.contains_key(Limit::ArchiveDays.key()) {
            unlimited.insert(Limit::ArchiveDays.key().to_owned(), "0".to_owned());
        }

        // Meta would otherwise learn the default `archive`. The previous release cannot read that, and would keep files 30 days.
        if !self.service.contains_key(Limit::FilesDays.key()) {
            unlimited.insert(Limit::FilesDays.key().to_owned(), "0".to_owned());
        }

        let settings = (!unlimited.is_empty()).then_some(MetaChange::Service(unlimited));
        Some([MetaChange::FeatureLevel(FEATURE_LEVEL_MIN)].into_iter().chain(settings).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::cluster_of;
    use super::super::{FEATURE_LEVEL, NodeEntry};
    use super::*;

    fn old_cluster(level: u32, archive_days: Option<&str>) -> Meta {
        let mut meta = cluster_of(3);
        meta.apply(&MetaChange::FeatureLevel(level));
        if let Some(days) = archive_days {
            meta.apply(&MetaChange::Service([("archive_days".to_owned(), days.to_owned())].into()));
        }
        meta
    }

    #[test]
    fn a_migration_keeps_only_a_period_that_was_in_effect() {
        for (level, before, after) in [(0, None, "0"), (3, Some("90"), "0"), (4, Some("90"), "90"), (20, Some("7"), "7")] {
            let mut meta = old_cluster(level, before);
            meta.migration().unwrap().iter().for_each(|change| meta.apply(change));

            assert_eq!(meta.topology().feature_level(), FEATURE_LEVEL_MIN);
            assert_eq!(meta.service()["archive_days"], after, "level {level}");
            assert_eq!(meta.service()["files_days"], "0");
        }
    }

    #[test]
    fn a_cluster_that_can_serve_or_has_not_begun_is_left_alone() {
        assert_eq!(old_cluster(FEATURE_LEVEL_MIN, None).migration(), None);
        assert_eq!(old_cluster(FEATURE_LEVEL, None).migration(), None);
        assert_eq!(Meta::default().migration(), None);
    }

    #[test]
    fn only_a_node_that_cannot_read_the_lowest_level_is_outdated() {
        let mut meta = cluster_of(3);
        for (node, feature_level) in [(1, FEATURE_LEVEL_MIN), (2, FEATURE_LEVEL_MIN - 1), (3, 0)] {
            let entry = NodeEntry { feature_level, ..meta.topology().nodes()[&node].clone() };
            meta.apply(&MetaChange::Node(node, entry));
        }
        meta.apply(&MetaChange::Node(4, NodeEntry::invited("h4:1".to_owned())));

        assert_eq!(Vec::from_iter(meta.topology().outdated_nodes()), [2, 3]);
    }
}
