//! The seats of a room after each entry of the journal.

use std::collections::BTreeMap;

use crate::judge::evidence::bare;
use crate::judge::{Deed, LoggedEntry};

/// The nick of each session that has a seat, by full JID.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct SeatNicks<'a> {
    nicks: BTreeMap<&'a str, &'a str>,
}

impl<'a> SeatNicks<'a> {
    pub fn is_empty(&self) -> bool {
        self.nicks.is_empty()
    }

    /// The nick of each session, with the bare JID of the session.
    pub fn bearers(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.nicks.iter().map(|(jid, nick)| (*nick, bare(jid)))
    }

    /// The bare JID that bears a nick; if several do, the first one that is not `not`.
    pub fn bearer(&self, nick: &str, not: &str) -> Option<&'a str> {
        let bearers = || self.nicks.iter().filter(|(_, borne)| **borne == nick).map(|(jid, _)| bare(jid));
        bearers().find(|jid| *jid != not).or_else(|| bearers().next())
    }

    /// Removes the sessions that lose their seats by this entry.
    pub fn leave(&mut self, room: &str, entry: &LoggedEntry) {
        for (_, jid) in entry.left.iter().filter(|(of, _)| of == room) {
            self.nicks.remove(jid.as_str());
        }
    }

    /// Applies one more entry of the room's shard, which may be about all rooms.
    pub fn apply(&mut self, room: &str, entry: &'a LoggedEntry) {
        self.leave(room, entry);
        if entry.room.as_deref() != Some(room) {
            return;
        }
        match &entry.deed {
            Deed::Join { jid, nick, creates, replaces, .. } => {
                if *creates {
                    self.nicks.clear();
                }
                if let Some(replaced) = replaces {
                    self.nicks.remove(replaced.as_str());
                }
                self.nicks.insert(jid, nick);
            }
            Deed::Rename { jid, to, .. } => {
                self.nicks.insert(jid, to);
            }
            Deed::Destroy => self.nicks.clear(),
            _ => {}
        }
    }
}

/// All entries of the room's shard that are not void, by index.
pub fn entries_of_shard<'a>(journal: &'a [LoggedEntry], room: &str) -> Vec<&'a LoggedEntry> {
    let shard = journal.iter().find(|entry| entry.room.as_deref() == Some(room)).map(|entry| entry.shard);
    journal.iter().filter(|entry| !entry.void && Some(entry.shard) == shard).collect()
}
