//! The rules of a room, as far as the journal tells: who has which affiliation, and what the configuration demands of people who
//! want to be in the room.

use std::collections::BTreeMap;

use super::bare;
use crate::judge::{Deed, LoggedEntry, NewRank};

/// The rules of a room after an entry.
#[derive(Clone, Default)]
pub(crate) struct Ranks<'a> {
    affiliations: BTreeMap<&'a str, &'a str>,
    /// §7.2.6: whether the room lets in members only.
    pub members_only: bool,
    /// §7.2.5: the password. None if the journal does not tell whether there is one, empty if there is none.
    secret: Option<&'a str>,
    /// §4.2: whether everybody is shown real JIDs, and not only the moderators.
    pub shows_jids: bool,
}

impl<'a> Ranks<'a> {
    pub fn apply(&mut self, entry: &'a LoggedEntry) {
        match &entry.deed {
            Deed::Join { jid, creates: true, .. } => {
                *self = Ranks::default();
                self.affiliations.insert(bare(jid), "owner");
            }
            Deed::Moderate { items } => items.iter().for_each(|item| self.item(item)),
            Deed::Configure { fields, .. } => {
                self.members_only = fields.get("membersonly").map_or(self.members_only, |value| value == "1" || value == "true");
                self.shows_jids = fields.get("whois").map_or(self.shows_jids, |value| value == "anyone");
                self.secret = fields.get("roomsecret").map(String::as_str).or(self.secret);
            }
            _ => {}
        }
    }

    fn item(&mut self, item: &'a NewRank) {
        if let NewRank::Affiliation { jid, affiliation, .. } = item {
            if affiliation == "none" {
                self.affiliations.remove(jid.as_str())
            } else {
                self.affiliations.insert(jid, affiliation)
            };
        }
    }

    /// The affiliation of an account: its own, or that of its whole domain (§9.1).
    pub fn affiliation(&self, jid: &str) -> &'a str {
        let of_domain = || self.affiliations.get(jid.rsplit_once('@').map_or(jid, |(_, domain)| domain));
        self.affiliations.get(jid).or_else(of_domain).copied().unwrap_or("none")
    }

    /// The password that a newcomer needs, if one is known.
    pub fn password(&self) -> Option<&'a str> {
        self.secret.filter(|secret| !secret.is_empty())
    }

    /// Why an account may not be in the room; none if it may.
    pub fn bars(&self, jid: &str) -> Option<&'static str> {
        match self.affiliation(jid) {
            "outcast" => Some("banned"),
            "none" if self.members_only => Some("no member, and all others are kept out"),
            _ => None,
        }
    }
}
