//! Passes to the home what its feed depends on: the backend's settings, and whether a disk is full.

use conclave_muc::BackendSettings;

use super::Replica;
use crate::home::HomeOutput;

impl Replica {
    /// Takes the backend's settings from this node's replica of meta.
    pub fn note_backend_settings(&mut self, settings: BackendSettings, out: &mut Vec<HomeOutput>) {
        self.backend_settings = settings;
        if let Some(home) = &mut self.home {
            home.follow_backend_settings(&self.shard, &self.backend_settings, out);
        }
    }

    /// Tells the home whether a replica's disk is full, so that its next entries drop their events.
    pub fn note_disk_full(&mut self, is_full: bool) {
        if let Some(home) = &mut self.home {
            home.note_disk_full(is_full);
        }
    }
}
