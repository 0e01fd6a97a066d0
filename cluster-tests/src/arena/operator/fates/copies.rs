//! Makes exports, backups and extracts, and searches their bytes. Restores the last backup.

use std::path::Path;

use tempfile::TempDir;

use super::bucket::Objects;
use super::clients::{account_jid, room_jid};
use super::model::{Model, Source};
use super::steps::HolderKind;
use super::verdicts::{Breach, breaches};
use crate::arena::Arena;
use crate::arena::operator::Finding;
use crate::arena::operator::console::{COMMAND_MAX, Outcome, poll};
use crate::arena::operator::disks::{ids_below, ids_in};
use crate::arena::operator::site::{Site, Troubles};
use crate::arena::wait::START_LIMIT;

const BACKUP: &str = "backup";

pub struct WholeBackup {
    dir: TempDir,
    objects: Objects,
    /// The fates when it was made.
    model: Model,
}

impl Site {
    pub(super) fn check_export(&mut self) -> Result<(), Finding> {
        self.judge(Source::Export, |site| {
            let whole = scratch()?;
            let outcome = site.export(whole.path(), &[]).map_err(|finding| finding.text)?;
            if !outcome.asks_for("--accept-loss") {
                succeeded(Ok(outcome))?;
                return Ok(site.search_below(Source::WholeExport, "an export that exits with 0", whole.path()));
            }

            let partial = scratch()?;
            succeeded(site.export(partial.path(), &["--accept-loss"]))?;
            Ok(site.search_below(Source::Export, "an export with `--accept-loss`", partial.path()))
        })
    }

    pub(super) fn check_backup(&mut self) -> Result<(), Finding> {
        self.judge(Source::Backup, |site| {
            let dir = scratch()?;
            succeeded(site.run_for(COMMAND_MAX, "backup create", &[&path_in(&dir, BACKUP)]))?;

            let objects = site.copy_bucket();
            let mut items = ids_below(dir.path());
            items.extend(objects.values().flat_map(ids_in));

            let found = breaches(Source::Backup, "a new backup", &site.fates.model.expected_in(Source::Backup), &items);
            site.fates.backup = Some(WholeBackup { dir, objects, model: site.fates.model.clone() });
            Ok(found)
        })?;

        // A release hides in an extract what the limits of a room hide.
        if self.fates.model.awaits_upgrade { Ok(()) } else { self.check_extract() }
    }

    fn check_extract(&mut self) -> Result<(), Finding> {
        let Some(backup) = &self.fates.backup else { return Ok(()) };
        let folder = scratch()?;
        let model = &self.fates.model;

        let rooms = model.kept(HolderKind::Room).into_iter().map(|room| room_jid(&model.name(room)));
        let accounts = model.kept(HolderKind::Account).into_iter().map(|account| account_jid(&model.name(account)));
        let addresses: Vec<String> = rooms.chain(accounts).collect();
        if addresses.is_empty() {
            return Ok(());
        }

        let paths = [path_in(&backup.dir, BACKUP), path_in(&folder, "extract")];
        let arguments: Vec<&str> = paths.iter().chain(&addresses).map(String::as_str).collect();
        self.run_without_node("backup extract", &arguments)?.demand()?;

        let found = self.search_below(Source::Export, "an extract", folder.path());
        self.report_breaches(Source::Export, &self.unreported(Source::Export, found));
        Ok(())
    }

    /// Whatever the second backup exits with, the folder must still have all that is kept.
    pub(super) fn check_backup_without_space(&mut self) -> Result<(), Finding> {
        if self.bucket.is_some() {
            return self.skip("no backup has the files of a bucket");
        }

        let dir = scratch()?;
        let [first, second] = ["site-2027-01-01.backup", "site-2027-01-02.backup"].map(|name| path_in(&dir, name));

        self.run_for(COMMAND_MAX, "backup create", &[&first, "--keep", "1"])?.demand()?;
        let outcome = self.run_for(COMMAND_MAX, "backup create", &[&second, "--keep", "1", "--free-bytes", "1"])?;

        let mut found = self.search_below(Source::Backup, "the folder of the daily backups", dir.path());
        if outcome.is_ok() {
            found.extend(self.search_below(Source::Backup, "a backup without space that exits with 0", Path::new(&second)));
        }

        found.retain(Breach::is_omission);
        self.report_breaches(Source::Backup, &self.unreported(Source::Backup, found));
        Ok(())
    }

    pub(super) fn restore_fates(&mut self) -> Result<(), Finding> {
        if self.fates.backup.is_none() {
            self.check_backup()?;
        }
        let Some(backup) = &self.fates.backup else { return self.skip("there is no backup") };
        let path = path_in(&backup.dir, BACKUP);
        let restored = backup.model.restored_at(self.fates.model.hour);
        let objects = backup.objects.clone();

        self.check_lives()?;
        self.arena = Arena::without_nodes(self.ground.clone())?;
        self.replace_bucket(objects);
        self.troubles = Troubles { clocks_ahead_ms: self.troubles.clocks_ahead_ms, ..Troubles::default() };
        self.fates.model = restored;
        self.fates.refused.clear();

        let first = self.restore_first_node(&path)?;
        self.give_present_time(first)?;
        self.start(&[first])?;
        self.grow_to(self.setup.nodes as usize)?;

        // A replica that arrives after the next ageing would begin its wait only then.
        poll(START_LIMIT, "the replicas of a restored cluster", || {
            if self.status()?.are_replicas_placed() { Ok(()) } else { Err("they are moving".to_owned()) }
        })?;
        self.allow_deletes_in_bucket()?;
        self.await_healthy()
    }

    pub(super) fn search_below(&self, source: Source, place: &str, path: &Path) -> Vec<Breach> {
        breaches(source, place, &self.fates.model.expected_in(source), &ids_below(path))
    }
}

/// A command that fails during a failover is repeated.
fn succeeded(outcome: Result<Outcome, Finding>) -> Result<(), String> {
    outcome.and_then(Outcome::demand).map_err(|finding| finding.text)
}

fn scratch() -> Result<TempDir, String> {
    tempfile::tempdir().map_err(|error| format!("cannot make a directory: {error}"))
}

fn path_in(dir: &TempDir, name: &str) -> String {
    dir.path().join(name).to_string_lossy().into_owned()
}
