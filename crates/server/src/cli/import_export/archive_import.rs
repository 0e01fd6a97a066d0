//! Imports the messages of one archive, of a room or an account. A first pass over the file compares it with the archive and makes a
//! plan. A second pass sends what the plan says.

mod check;
mod present;
mod send;

use std::collections::BTreeMap;

use conclave_xmpp::archive::file_retractions::Retraction;

pub(super) use self::check::{ArchiveCheck, Checked};
pub(super) use self::present::PresentArchive;
pub(super) use self::send::{ArchiveSender, Batch, Destination};

/// What an archive needs of a file. Numbers count the file's results from 0.
#[derive(Default)]
pub(super) struct ArchivePlan {
    /// The part for each message that the archive lacks, by its number.
    parts: Vec<Option<Part>>,
    /// The new messages that arrive as tombstones, so that their text never enters the log.
    wiped: BTreeMap<usize, Retraction>,
    /// The stanza ids of the archive's messages that the file retracts.
    retracted: Vec<String>,
    /// The stanza id after which the live part goes on.
    live_after: String,
    /// The same for the older part.
    older_after: String,
    /// How many messages are new.
    pub count: u64,
    /// About what the archive will store for them.
    pub bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Part {
    Live,
    Older,
}

impl ArchivePlan {
    pub fn is_empty(&self) -> bool {
        self.count == 0 && self.retracted.is_empty()
    }

    pub fn retracted_count(&self) -> u64 {
        self.retracted.len() as u64
    }
}
