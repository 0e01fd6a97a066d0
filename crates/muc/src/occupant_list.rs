//! §7.2.2: the presences of the other occupants, which a newcomer gets. Each replica keeps the list as a snapshot that shares its
//! memory with the room. Only the replica that sends the list encodes it.

use std::sync::{Arc, OnceLock};

use conclave_xmpp::{BareJid, Encoded, Fragment, Nick};
use rpds::RedBlackTreeMapSync;

use crate::affiliation::{Affiliate, Affiliation};
use crate::config::RoomConfig;
use crate::effect::{Shown, View, What};
use crate::features::hats::{self, Hats};
use crate::occupant::Occupant;
use crate::role::Role;
use crate::state::{RoomState, affiliate_in};
use crate::steps::counted;

/// The occupants that a room showed at one moment, except the receiver.
#[derive(Clone, PartialEq, Debug)]
pub struct OccupantList {
    room: BareJid,
    own: Nick,
    of_shown_roles: Vec<ListedOccupants>,
    config: Arc<RoomConfig>,
    affiliates: RedBlackTreeMapSync<BareJid, Arc<Affiliate>>,
    hats: Hats,
}

pub(crate) type ListedOccupants = RedBlackTreeMapSync<Nick, ListedOccupant>;

/// An occupant, and its presence as it was first listed: without and with real JIDs. A changed occupant gets a new one.
#[derive(Debug)]
pub(crate) struct ListedOccupant {
    pub occupant: Arc<Occupant>,
    cached: [OnceLock<Box<(CacheKey, Encoded)>>; 2],
}

/// What a presence shows besides the occupant: its affiliation and its hats.
type CacheKey = (Affiliation, Option<Fragment>);

impl ListedOccupant {
    pub fn new(occupant: Arc<Occupant>) -> ListedOccupant {
        ListedOccupant { occupant, cached: Default::default() }
    }
}

impl PartialEq for ListedOccupant {
    fn eq(&self, other: &ListedOccupant) -> bool {
        self.occupant == other.occupant
    }
}

impl OccupantList {
    /// `None` if the list would be empty.
    pub(crate) fn of(room: &BareJid, existing: &RoomState, own: &Nick) -> Option<OccupantList> {
        let RoomState { config, affiliates, hats, occupants, .. } = existing;
        let roles = [Role::Moderator, Role::Participant, Role::Visitor, Role::None]
            .into_iter()
            .filter(|role| config.presence_broadcast.shows(*role));
        let has_others = |listed: &&ListedOccupants| listed.size() > usize::from(listed.contains_key(own));
        let of_shown_roles: Vec<_> = roles.map(|role| occupants.listed(role)).filter(has_others).cloned().collect();
        (!of_shown_roles.is_empty()).then(|| OccupantList {
            room: room.clone(),
            own: own.clone(),
            of_shown_roles,
            config: config.clone(),
            affiliates: affiliates.clone(),
            hats: hats.clone(),
        })
    }

    /// How many occupants the list refers to.
    pub fn occupants(&self) -> usize {
        self.of_shown_roles.iter().map(ListedOccupants::size).sum()
    }

    /// How many wearers of hats the list refers to. Each change of a hat copies them, so the list may be alone in keeping them.
    pub fn wearers(&self) -> usize {
        self.hats.values().map(|hat| hat.wearers.len()).sum()
    }

    /// The presences for a receiver with this view, in the order of the nicks.
    pub(crate) fn presences(&self, view: View) -> impl Iterator<Item = Encoded> {
        let mut all: Vec<_> = counted(self.of_shown_roles.iter().flatten()).filter(|(nick, _)| **nick != self.own).collect();
        all.sort_by_key(|(nick, _)| *nick);
        all.into_iter().map(move |(_, listed)| self.presence(listed, view == View::RealJids))
    }

    fn presence(&self, ListedOccupant { occupant, cached }: &ListedOccupant, shows_jids: bool) -> Encoded {
        let affiliate = affiliate_in(&self.affiliates, &self.config, &occupant.jid);
        let key = (affiliate.map_or(Affiliation::None, |affiliate| affiliate.affiliation), hats::worn(&self.hats, &occupant.jid));
        let encode = || {
            let shown = Shown::with(&self.room, occupant, key.0, key.1.clone());
            What::Presence(Box::new(shown)).encode(if shows_jids { View::RealJids } else { View::Plain })
        };
        let (first, stanza) = &**cached[usize::from(shows_jids)].get_or_init(|| Box::new((key.clone(), encode())));
        if *first == key { stanza.clone() } else { encode() }
    }
}
