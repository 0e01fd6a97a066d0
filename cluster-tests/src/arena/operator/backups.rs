//! The operator makes backups, and builds new clusters from them.

use std::collections::BTreeSet;
use std::fs;

use conclave_daemon::admin::identity::IdentitySummary;
use conclave_meta::REPLICAS;
use tempfile::TempDir;

use super::console::poll;
use super::ledger::{Duty, ItemId, Ledger, Said};
use super::site::{Site, Troubles};
use super::{Finding, SHARDS, Violation};
use crate::arena::Arena;
use crate::arena::place::free_address;
use crate::arena::wait::LIMIT;

/// The rounds of talk that a restore undoes. They take more log entries than the start of the new cluster does.
const UNDONE_ROUNDS: u32 = 8;

pub(super) struct Backup {
    dir: TempDir,
    /// What a cluster must have after the restore.
    ledger: Ledger,
}

impl Backup {
    fn new(ledger: Ledger) -> Result<Backup, String> {
        let dir = tempfile::tempdir().map_err(|error| format!("cannot make a directory for a backup: {error}"))?;
        Ok(Backup { dir, ledger })
    }

    pub fn path(&self) -> String {
        self.dir.path().join("backup").to_string_lossy().into_owned()
    }
}

impl Site {
    pub fn back_up(&mut self) -> Result<(), Finding> {
        let mut backup = Backup::new(self.ledger.clone())?;

        // A backup cannot have what only unreachable nodes have.
        let sound = self.sound();
        for (id, holders) in self.holders() {
            if !holders.iter().any(|node| sound.contains(node)) {
                backup.ledger.update(id, |item| item.excuse(Duty::MayLose));
            }
        }

        if self.run("backup create", &[&backup.path(), "--files"])?.is_ok() {
            self.run_without_node("backup check", &[&backup.path()])?.demand()?;
            self.backup = Some(backup);
        }
        Ok(())
    }

    pub fn restore(&mut self) -> Result<(), Finding> {
        if self.backup.is_none() {
            self.back_up()?;
        }
        let Some(backup) = self.backup.take() else { return self.skip("there is no backup") };

        self.check_service()?;
        for _ in 0..UNDONE_ROUNDS {
            self.chat();
        }
        self.rebuild(backup)
    }

    pub fn salvage(&mut self) -> Result<(), Finding> {
        let backup = Backup::new(self.ledger.clone())?;
        let mut arguments = vec!["--accept-loss".to_owned(), backup.path()];
        for node in self.nodes_with_disks() {
            self.kill(node)?;
            arguments.push(self.arena.node_dir(node).to_string_lossy().into_owned());
        }

        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        self.run_without_node("backup salvage", &arguments)?.demand()?;
        self.rebuild(backup)
    }

    /// Follows the manual. The user is back before the other nodes are.
    fn rebuild(&mut self, backup: Backup) -> Result<(), Finding> {
        self.check_lives()?;
        let nodes = self.staying().len().max(REPLICAS);
        let last_seen: Vec<Option<Said>> = (0..SHARDS).map(|shard| self.ledger.last_said(shard)).collect();

        self.user.disconnect();
        self.arena = Arena::without_nodes(self.ground.clone())?;
        self.troubles = Troubles::default();
        self.ledger = backup.ledger.clone();
        self.ledger.items.values_mut().for_each(|item| item.is_damaged = false);

        let first = self.restore_first_node(&backup.path())?;
        self.start(&[first])?;
        self.check_service()?;
        self.check_last_copies()?;

        for (shard, seen) in (0..).zip(last_seen) {
            let mut news = self.ledger.ids(|item| item.shard == shard);
            news.retain(|id| !backup.ledger.items.contains_key(id));
            if let Some(seen) = seen {
                self.check_catch_up(shard, &seen, &news)?;
            }
        }

        self.backup = Some(backup);
        self.grow_to(nodes)
    }

    /// Returns the number of the node, which follows those of the old cluster.
    pub fn restore_first_node(&mut self, backup: &str) -> Result<u32, Finding> {
        let peer = free_address();
        let dir = self.arena.dir().join("restored");
        let arguments: [&str; 5] = [backup, "--peer", &peer.to_string(), "--dir", &dir.to_string_lossy()];
        self.run_without_node("backup restore", &arguments)?.demand()?;

        let node = IdentitySummary::read(&dir).ok_or_else(|| format!("{} has no identity", dir.display()))?.node;
        fs::rename(&dir, self.arena.node_dir(node)).map_err(|error| format!("{}: {error}", dir.display()))?;
        self.place(node, peer)?;
        Ok(node)
    }

    /// A client that has last seen a message of the old cluster must get all `news`, or an error that makes it ask by time.
    fn check_catch_up(&mut self, shard: u16, seen: &Said, news: &BTreeSet<ItemId>) -> Result<(), Finding> {
        let missed = poll(LIMIT, "a catch-up", || match self.read_archive(shard, Some(&seen.stanza_id)) {
            Err(why) if why.contains("item-not-found") => Ok(0),
            found => Ok(news.difference(&found?).count()),
        });

        match missed.map_err(|why| Violation::Outage.found(why))? {
            0 => Ok(()),
            missed => {
                let text = format!("a complete catch-up in shard {shard} lacks {missed} of {} new messages", news.len());
                Err(Violation::WrongAnswer.found(text))
            }
        }
    }
}
