//! The messages that were retracted (XEP-0424, XEP-0425), as far as the entries of a room tell.

use std::collections::BTreeMap;

use super::bare;
use crate::judge::journal::{Deed, LoggedEntry};

/// The entry that retracted each message, by the stanza id of the message. A retraction of somebody else's message has no effect,
/// unless a moderator asks for it.
pub(super) fn retracted<'a>(entries: &[&'a LoggedEntry]) -> BTreeMap<&'a str, &'a LoggedEntry> {
    let mut retracted = BTreeMap::new();
    // The account that sent each message of the present life of the room; none if the room itself did.
    let mut senders: BTreeMap<&str, Option<&str>> = BTreeMap::new();
    for entry in entries {
        let account = entry.by.as_deref().map(bare);
        match &entry.deed {
            Deed::Join { creates: true, .. } => senders.clear(),
            Deed::Message { stanza_id, retracts, .. } => {
                if let Some(id) = retracts.as_deref().filter(|id| senders.get(id) == Some(&account)) {
                    retracted.entry(id).or_insert(*entry);
                }
                senders.insert(stanza_id, account);
            }
            Deed::Retract { stanza_id, id, .. } => {
                if senders.contains_key(id.as_str()) {
                    retracted.entry(id.as_str()).or_insert(*entry);
                }
                senders.insert(stanza_id, None);
            }
            _ => {}
        }
    }
    retracted
}
