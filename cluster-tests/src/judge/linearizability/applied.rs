//! The lasting state of a room, after each entry of the journal that changes it.

use std::collections::BTreeMap;

use crate::judge::evidence::{bare, lacking};
use crate::judge::{Deed, LoggedEntry, NewRank, Run};

/// The entries that change the lasting state of a room, and all its states.
#[derive(Clone, Debug)]
pub struct RoomStates<'a> {
    /// In the order of the log.
    pub entries: Vec<&'a LoggedEntry>,
    /// The state before the first entry, and after each one. So there is one state more than entries.
    pub kept: Vec<LastingState>,
}

/// The lasting state of a room.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct LastingState {
    /// Whether the room exists. A temporary room whose last occupant has left still counts as existing: nobody can ask it for
    /// anything until it is made again.
    pub exists: bool,
    /// By bare JID. Accounts without an affiliation are left out.
    pub affiliations: BTreeMap<String, String>,
    /// Registered nicks, by bare JID.
    pub nicks: BTreeMap<String, String>,
    /// Empty if nobody has set one.
    pub subject: String,
    /// The configuration, by the names of its fields. Empty until somebody has sent the form.
    pub fields: BTreeMap<String, String>,
}

/// All entries of one room that are not void, by index.
pub fn entries_of<'a>(journal: &'a [LoggedEntry], room: &str) -> Vec<&'a LoggedEntry> {
    journal.iter().filter(|entry| !entry.void && entry.room.as_deref() == Some(room)).collect()
}

/// Whether the journal tells everything about a room. Either it has the entry that made the room, or it has no entry of the room
/// and no shard is missing.
pub fn tells_of(run: &Run, room: &str) -> bool {
    let entry = run.journal.iter().find(|entry| !entry.void && entry.room.as_deref() == Some(room));
    match entry {
        Some(first) => matches!(first.deed, Deed::Join { creates: true, .. }),
        None => !run.journal.is_empty() && lacking(run).is_empty(),
    }
}

impl<'a> RoomStates<'a> {
    pub fn of(journal: &'a [LoggedEntry], room: &str) -> RoomStates<'a> {
        let mut applied = RoomStates { entries: Vec::new(), kept: vec![LastingState::default()] };
        for entry in entries_of(journal, room).into_iter().filter(|entry| changes(&entry.deed)) {
            let before = applied.kept.last().cloned().unwrap_or_default();
            applied.kept.push(before.after(&entry.deed));
            applied.entries.push(entry);
        }
        applied
    }

    /// How many of the entries come before this index.
    pub fn position(&self, index: u64) -> usize {
        self.entries.partition_point(|entry| entry.index < index)
    }
}

fn changes(deed: &Deed) -> bool {
    match deed {
        Deed::Join { creates, .. } => *creates,
        Deed::Message { subject, .. } => subject.is_some(),
        Deed::Moderate { items } => items.iter().any(|item| matches!(item, NewRank::Affiliation { .. })),
        Deed::Register { .. } | Deed::Unregister { .. } | Deed::Configure { .. } | Deed::Destroy => true,
        _ => false,
    }
}

impl LastingState {
    /// The affiliation of a bare JID, its own or that of its domain; `none` if it has none.
    pub fn affiliation(&self, jid: &str) -> &str {
        let of_domain = || jid.split_once('@').and_then(|(_, domain)| self.affiliations.get(domain));
        self.affiliations.get(jid).or_else(of_domain).map_or("none", String::as_str)
    }

    /// The bare JIDs with this affiliation, sorted.
    pub fn of_affiliation(&self, affiliation: &str) -> Vec<&str> {
        self.affiliations.iter().filter(|(_, held)| *held == affiliation).map(|(jid, _)| jid.as_str()).collect()
    }

    /// The bare JID that has registered this nick.
    pub fn owner(&self, nick: &str) -> Option<&str> {
        self.nicks.iter().find(|(_, owned)| *owned == nick).map(|(jid, _)| jid.as_str())
    }

    /// The state after this deed.
    #[must_use]
    pub fn after(mut self, deed: &Deed) -> LastingState {
        match deed {
            Deed::Join { jid, creates: true, .. } => {
                let owner = BTreeMap::from([(bare(jid).to_owned(), "owner".to_owned())]);
                return LastingState { exists: true, affiliations: owner, ..LastingState::default() };
            }
            Deed::Destroy => return LastingState::default(),
            Deed::Message { subject: Some(subject), .. } => self.subject.clone_from(subject),
            Deed::Moderate { items } => items.iter().for_each(|item| self.moderate(item)),
            Deed::Configure { fields, .. } => self.fields.clone_from(fields),
            Deed::Register { jid, nick } => drop(self.nicks.insert(jid.clone(), nick.clone())),
            Deed::Unregister { jid } => drop(self.nicks.remove(jid)),
            _ => {}
        }
        self
    }

    fn moderate(&mut self, item: &NewRank) {
        let NewRank::Affiliation { jid, affiliation, nick, .. } = item else { return };
        match affiliation.as_str() {
            "none" => self.affiliations.remove(jid),
            _ => self.affiliations.insert(jid.clone(), affiliation.clone()),
        };
        match nick {
            Some(nick) => self.nicks.insert(jid.clone(), nick.clone()),
            None => self.nicks.remove(jid),
        };
    }
}
