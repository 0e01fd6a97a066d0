//! Copies the backend's settings from meta into the shard's log.
//!
//! This node's replica of meta may be older than the shard's settings. So the home confirms a difference with meta's leader, and
//! serves by the shard's settings meanwhile. A new or restored shard has no newer settings to lose: its home logs those of its
//! node before it decides a request.

use conclave_muc::BackendSettings;

use super::answers::Asking;
use super::context::HomeContext;
use super::{Home, HomeOutput, Job};
use crate::delivery::answer::HomeReply;
use crate::planted::{self, Bug};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

/// What this activation has done about the settings.
#[derive(Debug, Default)]
pub(super) struct SettingsUpdate {
    /// The settings that it has proposed last.
    proposed: Option<BackendSettings>,
    /// Whether it waits for meta's leader. One question at a time keeps the answers in order.
    is_confirming: bool,
}

impl HomeContext<'_> {
    /// The settings under which the next entry will be applied.
    pub fn backend_settings(&self) -> &BackendSettings {
        self.shared.settings_update.proposed.as_ref().unwrap_or(self.shard.backend_settings())
    }

    /// Answers with the settings, unless an open question to meta's leader may still bring older ones.
    pub fn tell_backend_settings(&mut self, asking: Asking<'_>) {
        let verdict = match self.shared.settings_update.is_confirming {
            true => HomeReply::Declined,
            false => HomeReply::BackendSettings(Box::new(self.backend_settings().clone())),
        };
        self.tell(asking, verdict);
    }

    /// Asks meta's leader for the settings, unless a question is open.
    pub fn confirm_settings(&mut self) {
        if let Some(epoch) = self.shared.epoch.filter(|_| !self.shared.settings_update.is_confirming) {
            self.shared.settings_update.is_confirming = true;
            self.start_job(Job::ConfirmSettings { epoch });
        }
    }

    /// Handles the answer to [`Job::ConfirmSettings`]. After `None`, the next tick asks again.
    pub fn settings_confirmed(&mut self, settings: Option<BackendSettings>) {
        self.shared.settings_update.is_confirming = false;

        if let Some(settings) = settings.filter(|settings| settings != self.backend_settings()) {
            self.propose_backend_settings(settings);
        }
    }

    fn propose_backend_settings(&mut self, settings: BackendSettings) {
        if self.propose(ShardChange::BackendSettings(settings.clone()), None) {
            self.shared.settings_update.proposed = Some(settings);
        }
    }
}

impl Home {
    /// Compares the shard's settings with `local`, those in this node's replica of meta.
    pub(crate) fn follow_backend_settings(&mut self, shard: &Shard, local: &BackendSettings, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        if home.shared.epoch.is_none() {
            return;
        }

        let differs = home.backend_settings() != local;
        let is_first = !shard.backend.is_logged && home.shared.settings_update.proposed.is_none();
        let is_needed = differs || *local != BackendSettings::default();

        if (is_first && is_needed) || (differs && planted::is(Bug::OldSettingsLogged)) {
            home.propose_backend_settings(local.clone());
        } else if differs {
            home.confirm_settings();
        }
    }
}
