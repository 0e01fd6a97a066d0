//! Copies undelivered messages from the archive to the state store before they expire. A period for archives then ends no message
//! that nobody has got (I34).

use std::sync::Arc;

use conclave_xmpp::{BareJid, Fragment};

use super::offline_page::{Body, OfflineMessage, Part, Received};
use super::{Fallback, Pending, PendingChange, Quota, Tracking, Unarchived};
use crate::features::messages::parse;
use crate::{AccountStep, DataChange, Decision};

impl Decision {
    /// Moves one part of a page out of the archive, if its quota has room. Returns the bytes that this adds to the entry.
    pub fn rescue(&mut self, account: &BareJid, part: &OfflineMessage) -> usize {
        // A client may have fetched or synced since the read.
        let is_offline = self
            .state
            .offline_ranges(account)
            .any(|(first, pending)| *first <= *part.indexes.start() && *part.indexes.end() <= pending.last);
        // A fetch has read its page already, and would deliver the copy again.
        if !is_offline || !self.state.fetching(account).is_empty() {
            return 0;
        }

        match &part.content {
            Part::Received(received) => self.keep_unarchived(account, part, received).unwrap_or(0),
            Part::Empty => {
                self.remove_part(account, part);
                0
            }
            // The next login gets the notice.
            Part::Lost => 0,
        }
    }

    fn keep_unarchived(&mut self, account: &BareJid, part: &OfflineMessage, received: &Received) -> Option<usize> {
        let Body::Archived { index, stanza } = &received.body else { return None };
        let message = parse(stanza, &received.to)?;
        let quota = Quota { is_talk: message.is_talk(), is_of_stranger: self.is_stranger(account, message.head.from.as_ref()?) };
        let bytes = stanza.rest.len();
        if self.is_quota_full(account, quota, bytes, false) {
            return None;
        }

        let serial = self.serial();
        let fallback = Fallback::Wait { serial, to: received.to.clone(), time: received.time };
        let unarchived = Unarchived { quota, bytes: bytes as u32, fallback, is_imported: false };
        let tracking = Tracking { holders: Arc::default(), unarchived: Some(Arc::new(unarchived)) };

        self.remove_part(account, part);
        self.push(AccountStep::Value(serial, Fragment::from_stored(&String::from_utf8_lossy(&stanza.rest))));
        self.change(
            account,
            DataChange::Pending(*index, Some(Pending { last: *index, resent: None, is_newest: false, tracking })),
        );
        Some(bytes)
    }

    fn remove_part(&mut self, account: &BareJid, part: &OfflineMessage) {
        let removal = PendingChange::Resent { indexes: part.indexes.clone(), holders: Arc::default() };
        self.push(AccountStep::Pending(account.clone(), removal));
    }
}
