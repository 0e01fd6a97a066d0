//! Takes a cluster from a release to the program under test.

use super::steps::Setting;
use crate::arena::operator::Finding;
use crate::arena::operator::plan::Target;
use crate::arena::operator::site::Site;

impl Site {
    /// An existing cluster keeps its retention periods. One that an earlier release has created also has no trash.
    pub(super) fn adopt_settings_of_release(&mut self) -> Result<(), Finding> {
        self.fates.model.awaits_upgrade = true;
        self.set("undo_hours", 0)?;

        let rows = self.rows("settings list", &[])?;
        for setting in [Setting::ArchiveDays, Setting::FilesDays] {
            let value = rows.iter().find(|row| row["key"] == setting.key()).and_then(|row| row["value"].as_str());
            if let Some(days) = value.and_then(|value| value.parse().ok()) {
                self.fates.model.limit_service(setting, days, true);
            }
        }
        Ok(())
    }

    pub(super) fn restart_in_order(&mut self, target: Target) -> Result<(), Finding> {
        self.start_all()?;
        let node = self.choose(target)?;
        self.shut_down(node)?;
        self.start_all()
    }

    pub(super) fn upgrade(&mut self) -> Result<(), Finding> {
        self.start_all()?;

        for node in self.arena.nodes() {
            if self.has_released_nodes() && !self.arena.with_other_program().contains(&node) {
                self.shut_down(node)?;
                self.start_all()?;
            }
        }

        self.run("cluster upgrade", &[])?.demand()?;
        self.fates.model.awaits_upgrade = false;

        // A shard learns the new level after the command has returned. A restart makes that certain.
        self.restart_after(0)
    }
}
