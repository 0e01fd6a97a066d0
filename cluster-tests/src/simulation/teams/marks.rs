//! Divides a shard into what groups have given and what its users own. It reads only stored fields, and asks no rule.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::features::pep::{Item, Payload};
use conclave_accounts::features::roster::Contact;
use conclave_accounts::features::teams::BookmarkOrigin;
use conclave_accounts::{AccountData, FullName};
use conclave_cluster::shard::Shard;
use conclave_meta::Teams;
use conclave_muc::{Affiliation, RoomState};
use conclave_xmpp::{BareJid, Element, Nick, Timestamp, ns};

use super::{OWN_NICK, ROOMS};
use crate::simulation::stanzas;

/// What each revision grants. After a restore, meta uses some numbers again; these have the grants of both uses.
pub type GrantHistory = BTreeMap<u64, BTreeSet<Mark>>;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Mark {
    Contact { account: BareJid, contact: BareJid, team: String },
    FullName { account: BareJid, contact: BareJid, name: FullName },
    Bookmark { account: BareJid, room: BareJid },
    Nick { account: BareJid, room: BareJid, nick: Nick },
    Member { account: BareJid, room: BareJid, created: Option<Timestamp> },
}

impl Mark {
    pub fn names(&self, jid: &BareJid) -> bool {
        match self {
            Mark::Contact { account, contact, .. } | Mark::FullName { account, contact, .. } => account == jid || contact == jid,
            Mark::Bookmark { account, .. } | Mark::Nick { account, .. } | Mark::Member { account, .. } => account == jid,
        }
    }
}

#[derive(Default)]
pub struct ShardContent {
    pub marks: BTreeSet<Mark>,
    /// A description of each record that a user owns.
    pub own: BTreeSet<String>,
    /// The memberships that no group can give, because the account has an affiliation of its own.
    overridden: BTreeSet<Mark>,
    /// The bookmarks that get no nick, because the user has decided on them.
    own_bookmarks: BTreeSet<Mark>,
}

impl ShardContent {
    pub fn of(shard: &Shard) -> ShardContent {
        let mut content = ShardContent::default();
        for (account, data) in shard.accounts().all_data() {
            content.add_contacts(account, data);
            content.add_bookmarks(account, data);
        }
        for (room, state) in suitable_rooms(shard) {
            content.add_room(&room, &state);
        }
        content
    }

    /// Whether something of the user takes the place of this mark.
    pub fn overrides(&self, mark: &Mark) -> bool {
        match mark.clone() {
            Mark::Nick { account, room, .. } => self.own_bookmarks.contains(&Mark::Bookmark { account, room }),
            other => self.overridden.contains(&other),
        }
    }

    fn add_contacts(&mut self, account: &BareJid, data: &AccountData) {
        for (contact, item) in data.contacts.entries() {
            for name in item.team_names() {
                self.marks.insert(Mark::Contact { account: account.clone(), contact: contact.clone(), team: name.to_string() });
            }
            if let Some(name) = item.full_name.clone() {
                self.marks.insert(Mark::FullName { account: account.clone(), contact: contact.clone(), name });
            }

            // No user of the play asks for a subscription.
            assert!(!item.subscription.to && !item.subscription.from, "I37: {account} now owns the subscription to {contact}");

            let own = Contact { team: None, full_name: None, ..item.clone() };
            if own != Contact::default() || item.team.as_ref().is_none_or(|mark| mark.is_own) {
                self.own.insert(format!("{account} lists {contact}: {own:?}"));
            }
        }
    }

    fn add_bookmarks(&mut self, account: &BareJid, data: &AccountData) {
        let mut items: BTreeMap<&str, _> = data.items.under(ns::BOOKMARKS).iter().map(|((_, id), item)| (&**id, item)).collect();
        for (room, origin) in data.team_bookmarks.entries() {
            let mark = Mark::Bookmark { account: account.clone(), room: room.clone() };
            self.marks.insert(mark.clone());

            if let BookmarkOrigin::Team { nick } = origin {
                let item = items.remove(room.as_str()).unwrap_or_else(|| panic!("I37: {account} lacks the bookmark of {room}"));
                self.add_nick(account, room, nick.as_ref(), item);
            } else {
                self.own_bookmarks.insert(mark);
            }
        }
        self.own.extend(items.iter().map(|(room, item)| format!("{account} bookmarks {room}: {item:?}")));
    }

    fn add_nick(&mut self, account: &BareJid, room: &BareJid, nick: Option<&Nick>, item: &Item) {
        self.marks.extend(nick.map(|nick| Mark::Nick { account: account.clone(), room: room.clone(), nick: nick.clone() }));

        let Payload::Inline(xml) = &item.payload else { panic!("the bookmark of {room} is not inline") };
        let conference = stanzas::parse(xml.as_str().as_bytes());
        let written = conference.child("nick", ns::BOOKMARKS).map(Element::text);

        // Only the groups' bookmarks have autojoin.
        let expected = if conference.attribute("autojoin").is_some() { nick.map(Nick::as_str) } else { Some(OWN_NICK) };
        assert_eq!(written.as_deref(), expected, "I37: the nick of {account} in {room}");
    }

    fn add_room(&mut self, room: &BareJid, state: &RoomState) {
        for (account, record) in &state.affiliates {
            let mark = Mark::Member { account: account.clone(), room: room.clone(), created: state.created };
            if record.is_of_team {
                assert_eq!(record.affiliation, Affiliation::Member, "I37: {mark:?} has another affiliation");
                self.marks.insert(mark);
            } else {
                self.own.insert(format!("{account} is {:?} of {room}", record.affiliation));
                self.overridden.insert(mark);
            }
        }
    }
}

/// The rooms that their owner has configured.
pub fn suitable_rooms(shard: &Shard) -> Vec<(BareJid, RoomState)> {
    let rooms = ROOMS.into_iter().filter_map(|room| shard.room(&BareJid::from_stored(room)));
    let states = rooms.filter_map(|room| Some((room.jid().clone(), room.state()?)));
    states.filter(|(_, state)| state.config.persistent && state.config.members_only).collect()
}

/// The marks that follow from `teams`.
pub fn granted(teams: &Teams) -> BTreeSet<Mark> {
    let mut marks = BTreeSet::new();
    for team in teams.iter() {
        for account in &team.members {
            for contact in team.members.iter().filter(|contact| team.has_contacts && *contact != account) {
                marks.insert(Mark::Contact { account: account.clone(), contact: contact.clone(), team: team.name.clone() });
                let name = teams.contact_name(contact);
                marks.extend(name.map(|name| Mark::FullName { account: account.clone(), contact: contact.clone(), name }));
            }
            for (room, created) in &team.rooms {
                marks.insert(Mark::Bookmark { account: account.clone(), room: room.clone() });
                marks.insert(Mark::Member { account: account.clone(), room: room.clone(), created: *created });
                let nick = teams.nick(account).cloned();
                marks.extend(nick.map(|nick| Mark::Nick { account: account.clone(), room: room.clone(), nick }));
            }
        }
    }
    marks
}
