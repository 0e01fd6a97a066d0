//! Passes the backend's settings and the pages of the feed to the home.

use conclave_muc::BackendSettings;

use super::Replica;
use crate::feed::ShardPage;
use crate::home::{FeedRead, HomeOutput};

impl Replica {
    /// Takes the backend's settings from this node's replica of meta.
    pub fn note_backend_settings(&mut self, settings: BackendSettings, out: &mut Vec<HomeOutput>) {
        self.backend_settings = settings;
        if let Some(home) = &mut self.home {
            home.follow_backend_settings(&self.shard, &self.backend_settings, out);
        }
    }

    /// Passes the answer to [`HomeOutput::ConfirmSettings`] to the home; `None` if meta's leader gave none.
    pub fn settings_confirmed(&mut self, epoch: u64, settings: Option<BackendSettings>, out: &mut Vec<HomeOutput>) {
        if let Some(home) = &mut self.home {
            home.settings_confirmed(&self.shard, epoch, settings, out);
        }
    }

    /// Passes the result of [`HomeOutput::ReadFeed`] to the home; `None` if the archive could not be read.
    pub fn feed_was_read(&mut self, read: &FeedRead, page: Option<ShardPage>, out: &mut Vec<HomeOutput>) {
        if let Some(home) = &mut self.home {
            home.feed_was_read(&self.shard, read, page, out);
        }
    }

    /// Tells the home whether a replica's disk is full, so that its next entries drop their events.
    pub fn note_disk_full(&mut self, is_full: bool) {
        if let Some(home) = &mut self.home {
            home.note_disk_full(is_full);
        }
    }
}
