//! Searches the disks, and ends a run: it takes back all that can be taken back, and then looks for erased items everywhere.

use std::time::Duration;

use conclave_node::membership::raft_dir;
use conclave_node::storage::{archives, files};

use super::model::{DAY_HOURS, Source};
use super::steps::HolderKind;
use super::verdicts::{Breach, breaches};
use crate::arena::operator::Finding;
use crate::arena::operator::console::poll;
use crate::arena::operator::disks::{files_below, ids_below, ids_in};
use crate::arena::operator::site::Site;

/// The log keeps an entry for two days at most.
const LOG_HOURS: u64 = 2 * DAY_HOURS + 1;

/// After those days, a node writes a checkpoint within ten seconds. Then it purges its log, and replaces the log's files.
const PURGE_MAX: Duration = Duration::from_secs(40);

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

        // A delivery is logged with the next entry of its shard. Without the second round, the coming kills could undo it.
        for _ in 0..2 {
            self.fates.model.kept(HolderKind::Account).into_iter().try_for_each(|account| self.fetch(account))?;
        }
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
        self.age_logs()?;

        let nodes = self.arena.node_dirs();
        nodes.keys().try_for_each(|node| self.kill(*node))?;

        for (node, dir) in nodes {
            self.run_at(node, "disk", &["--compact"])?.demand()?;

            for file in files_below(&dir) {
                let place = format!("{} of the compacted node {node}", file.strip_prefix(&dir).unwrap_or(&file).display());
                let found = breaches(Source::Disk, &place, &expected, &ids_below(&file));
                self.report_breaches(Source::Disk, &self.unreported(Source::Disk, found));
            }
        }
        Ok(())
    }

    /// Lets two days pass, and waits for the new files of the logs. They also show that the checkpoints have all erasures.
    fn age_logs(&mut self) -> Result<(), Finding> {
        let dirs = self.arena.node_dirs().into_values();
        let old = Vec::from_iter(dirs.flat_map(|dir| files_below(&raft_dir(&dir).join(LOG_DIR))));

        self.age(LOG_HOURS)?;
        self.check_fates()?;

        let replaced = poll(PURGE_MAX, "the logs' new files", || {
            old.iter().find(|file| file.exists()).map_or(Ok(()), |file| Err(format!("{} is still there", file.display())))
        });

        // Only an erased item in such a file is a finding.
        if let Err(why) = replaced {
            self.note(&why);
        }
        Ok(())
    }

    fn search_nodes(&self, part: &str) -> Vec<Breach> {
        let search = |node: u32| {
            self.search_below(Source::Disk, &format!("{part}/ of node {node}"), &self.arena.node_dir(node).join(part))
        };
        self.sound().into_iter().flat_map(search).collect()
    }
}
