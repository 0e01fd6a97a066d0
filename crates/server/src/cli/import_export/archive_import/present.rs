//! What an archive has before an import.

use std::collections::HashMap;

use conclave_daemon::admin::operations::import_export::{PartEnd, RoomLimits};
use conclave_xmpp::Element;
use conclave_xmpp::archive::file_retractions::{FileRetractions, is_retraction, is_wiped, time_of};

#[derive(Default)]
pub(in crate::cli::import_export) struct PresentArchive {
    /// `None` once a message has been sent here.
    pub live: Option<PartEnd>,
    pub older: PartEnd,
    /// Whether the operator has asked for a merge.
    pub merges: bool,
    pub limits: Option<RoomLimits>,
    /// It has taken the archive's messages.
    pub retractions: FileRetractions,
    /// By stanza id.
    pub(super) messages: HashMap<Box<str>, Archived>,
    pub(super) count: usize,
    /// The retractions among the messages.
    pub(super) notices: Vec<Element>,
    /// The time of the live part's first message, in milliseconds since 1970.
    pub(super) live_start: Option<u64>,
}

#[derive(Clone, Copy)]
pub(super) struct Archived {
    /// Its number in [`PresentArchive::retractions`].
    pub number: usize,
    pub has_text: bool,
}

impl PresentArchive {
    /// Takes the archive's next `<result/>`.
    pub fn add(&mut self, result: Element) {
        let id = result.attribute("id").unwrap_or_default();
        self.messages.insert(id.into(), Archived { number: self.count, has_text: !is_wiped(&result) });
        self.count += 1;
        self.retractions.add_archived(&result);

        self.live_start = if id == self.older.last { None } else { self.live_start.or_else(|| Some(time_of(&result).0)) };
        if is_retraction(&result) {
            self.notices.push(result);
        }
    }
}
