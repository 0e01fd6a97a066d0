//! The messages that ask not to be stored (XEP-0334), but whose text the event `message.sent` needs.
//!
//! Their records have an archive id of their own. So no user's query finds or counts them, and they push no message out of a
//! room's limit. A retraction and the end of the room wipe them like other messages. A purge's notices in a room with a limit are
//! stored in the same way.

use conclave_xmpp::content::retracted_id;
use conclave_xmpp::{Fragment, Head, Message, MessageKind, ns, stanza_text};

use super::live_part;
use crate::change::Change;

/// The ids of rooms' archives are log indexes, which never get this high.
const FEED_ONLY: u64 = 1 << 62;

/// The archive id for the feed-only messages of the room that has `archive`.
pub fn feed_only_archive(archive: u64) -> u64 {
    archive | FEED_ONLY
}

/// The id of the part that a message belongs to, given its archive id. Feed-only messages belong to the live part.
pub fn room_archive(archive: u64) -> u64 {
    archive & !FEED_ONLY
}

/// The id of the archive of a room or an account, given the archive id of any of its messages.
pub fn whole_archive(archive: u64) -> u64 {
    live_part(room_archive(archive))
}

/// The archive ids of the stored messages that belong to the part with the id `archive`.
pub fn both_archives(archive: u64) -> [u64; 2] {
    [archive, feed_only_archive(archive)]
}

impl Change {
    /// Stores a message that the room would not archive, so that no sender hides text from the backend. Without a hint against
    /// storing, it goes into the archive, where backends list and search their messages of JSON alone.
    pub fn store_for_feed(&mut self) {
        let Change::Message(said) = self else { return };
        if said.historic {
            return;
        }

        if forbids_storing(&said.content) {
            said.feed_only = true;
        } else {
            said.historic = true;
            said.skips_history = true;
        }
    }

    /// The archive id for this change's message, in a room that has `archive`.
    pub(crate) fn target_archive(&self, archive: u64) -> u64 {
        match self {
            Change::Message(said) if said.feed_only => feed_only_archive(archive),
            Change::Retract(retraction) if retraction.feed_only => feed_only_archive(archive),
            _ => archive,
        }
    }
}

/// Whether a message is in the room's own archive against its sender's hint, as records from before feature level 20 can be. The
/// hints do not apply to a retraction or a change of the subject.
pub(super) fn is_archived_despite_hint(content: &str) -> bool {
    // A scan asks this of each record, and few pass the first test.
    if !content.contains("<no-") || !forbids_storing(&Fragment::from_stored(content)) {
        return false;
    }

    let payloads = stanza_text::elements(content.as_bytes()).unwrap_or_default();
    let message = Message { head: Head::default(), kind: MessageKind::Groupchat, payloads };
    !message.is_subject() && message.payloads.iter().all(|payload| retracted_id(payload).is_none())
}

fn forbids_storing(content: &Fragment) -> bool {
    ["no-store", "no-permanent-store"].into_iter().any(|hint| content.start_tag(hint, ns::HINTS).is_some())
}
