//! Searches the disks, and ends a run: it takes back all that can be taken back, and then looks for erased items everywhere.

use std::path::Path;
use std::time::Duration;

use conclave_node::membership::raft_dir;
use conclave_node::storage::{archives, files};

use super::model::{DAY_HOURS, Expected, Source};
use super::steps::HolderKind;
use super::verdicts::{Breach, breaches};
use crate::arena::operator::Finding;
use crate::arena::operator::console::poll;
use crate::arena::operator::disks::{ids_below, ids_in};
use crate::arena::operator::site::Site;

/// The log keeps an entry for two days at most.
const LOG_HOURS: u64 = 2 * DAY_HOURS + 1;

/// A node that has skipped those days may need one start to write a checkpoint, one to purge, and one to close its segment.
const LOG_ROUNDS_MAX: u32 = 3;

/// The time that a node gets for that after each start.
const PURGE_MAX: Duration = Duration::from_secs(4);

/// Below the directory of Raft.
const LOG_DIR: &str = "log";

impl Site {
    pub fn audit_fates(&mut self) -> Result<(), Finding> {
        self.start_all()?;
        if self.fates.model.awaits_upgrade {
            self.upgrade()?;
        }
        self.check_trash()?;

        self.fates.model.waiting().into_iter().try_for_each(|holder| self.undo(holder))?;
        self.lift_all_limits()?;
        self.check_fates()?;
        self.check_export()?;
        self.check_backup()?;

        self.fates.model.kept(HolderKind::Account).into_iter().try_for_each(|account| self.fetch(account))?;
        self.check_whole_directories()
    }

    /// Archives, uploads and the bucket lose an erased item at once.
    pub(super) fn check_archives_and_uploads(&mut self) -> Result<(), Finding> {
        self.judge(Source::Disk, |site| {
            let mut found = site.search_bucket(&site.fates.model.expected_in(Source::Disk));
            found.extend([archives::DIR, files::DIR].iter().flat_map(|part| site.search_nodes(part)));
            Ok(found)
        })
    }

    fn check_trash(&mut self) -> Result<(), Finding> {
        self.judge(Source::Trash, |site| {
            let list = site.arena.tell(site.last_node()?, &["trash", "list", "--json"])?;
            Ok(breaches(Source::Trash, "the trash", &site.fates.model.expected_in(Source::Trash), &ids_in(list)))
        })
    }

    /// The log loses an erased item by age, and the state store by compaction.
    fn check_whole_directories(&mut self) -> Result<(), Finding> {
        // What is erased only during the next days may still be in the log after them.
        let expected = self.fates.model.expected_in(Source::Disk);
        self.age_logs(&expected)?;

        let nodes = self.arena.node_dirs();
        nodes.keys().try_for_each(|node| self.kill(*node))?;

        let mut found = Vec::new();
        for (node, dir) in nodes {
            self.run_at(node, "disk", &["--compact"])?.demand()?;
            found.extend(self.remnants(&expected, &dir, &format!("the compacted directory of node {node}")));
        }
        self.report_breaches(Source::Disk, &found);
        Ok(())
    }

    /// Lets days pass until the logs lack the erased items, or should lack them.
    fn age_logs(&mut self, expected: &[Expected]) -> Result<(), Finding> {
        let check_logs = |site: &Site| {
            site.arena.node_dirs().into_iter().try_for_each(|(node, dir)| {
                let is_purged = site.remnants(expected, &raft_dir(&dir).join(LOG_DIR), "the log").is_empty();
                if is_purged { Ok(()) } else { Err(format!("the log of node {node} has erased items")) }
            })
        };

        let mut outcome = check_logs(self);
        for _ in 0..LOG_ROUNDS_MAX {
            let Err(why) = outcome else { break };
            self.note(&why);

            self.age(LOG_HOURS)?;
            self.check_fates()?;
            outcome = poll(PURGE_MAX, "the purge", || check_logs(self));
        }
        Ok(())
    }

    fn remnants(&self, expected: &[Expected], path: &Path, place: &str) -> Vec<Breach> {
        self.unreported(Source::Disk, breaches(Source::Disk, place, expected, &ids_below(path)))
    }

    fn search_nodes(&self, part: &str) -> Vec<Breach> {
        let search = |node: u32| {
            self.search_below(Source::Disk, &format!("{part}/ of node {node}"), &self.arena.node_dir(node).join(part))
        };
        self.sound().into_iter().flat_map(search).collect()
    }
}
