//! The list of public rooms (§6.3), and paging through it.
//!
//! Rooms are spread over many shards. Each shard answers [`RoomQuery::of_one_shard`] with its own page, and [`RoomQuery::join`]
//! merges those pages.

use std::borrow::Cow;
use std::cmp::{Ordering, Reverse};
use std::sync::Arc;

use conclave_xmpp::archive::searchable;
use conclave_xmpp::result_set::{PageAnchor, PageRequest};
use conclave_xmpp::{BareJid, Condition, Element, Jid, StanzaError};

use crate::request::Service;
use crate::room::Room;

/// One public room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listing {
    /// The room's JID.
    pub jid: BareJid,
    /// The room's name, or its localpart if it has no name.
    pub name: String,
    /// The details that only search results show. `None` if the reply of the room's home lacks them.
    pub details: Option<ListingDetails>,
}

/// What a search shows of a room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListingDetails {
    /// The room's description.
    pub description: String,
    /// The room's language.
    pub lang: String,
    /// The number of occupants in the room.
    pub occupants: u32,
    /// Whether anyone may join the room without a password.
    pub open: bool,
    /// Whether all occupants see each other's real JIDs.
    pub non_anonymous: bool,
    /// The room's option `siteonly`. It stays at the room's home.
    pub site_only: Option<bool>,
}

/// The public rooms that a list leaves out.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum HiddenRooms {
    /// The client belongs to the site.
    #[default]
    None,
    /// The client is a stranger, and does not see site-only rooms.
    SiteOnly {
        /// The setting `site_only_rooms`.
        by_default: bool,
    },
}

impl HiddenRooms {
    /// Those that `asker` does not see.
    pub fn for_asker(asker: &Jid, service: &Service) -> HiddenRooms {
        if service.is_stranger(asker) { HiddenRooms::SiteOnly { by_default: service.site_only_rooms } } else { HiddenRooms::None }
    }

    fn has(self, room: &Listing) -> bool {
        match self {
            HiddenRooms::None => false,
            HiddenRooms::SiteOnly { by_default } => {
                room.details.as_ref().and_then(|details| details.site_only).unwrap_or(by_default)
            }
        }
    }
}

/// Which public rooms a client wants to see.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomQuery {
    /// The search words, in lower case and in NFC. A room must match all of them.
    pub words: Vec<String>,
    /// Where to look for the search terms: in a room's name, description or JID.
    pub places: WordPlaces,
    /// The order of the rooms.
    pub order: RoomOrder,
    /// The requested page of the sorted list.
    pub page: PageRequest,
    /// The rooms that the client must not see.
    pub hidden: HiddenRooms,
    /// The domain whose rooms are meant; `None` if the service has only one.
    pub domain: Option<BareJid>,
}

/// The parts of a room that a search looks at.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WordPlaces {
    /// Whether to search the room's name.
    pub name: bool,
    /// Whether to search the room's description.
    pub description: bool,
    /// Whether to search the room's JID.
    pub address: bool,
}

/// The order of a list of rooms.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RoomOrder {
    /// Sorts rooms by their JIDs.
    Address,
    /// Sorts the rooms with the most occupants first.
    Occupants,
}

/// A page of rooms.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RoomPage {
    /// The rooms, in order.
    pub rooms: Vec<Arc<Listing>>,
    /// The number of matching rooms before this page.
    pub index: usize,
    /// The total number of matching rooms.
    pub count: usize,
}

impl Room {
    /// The room's entry in the room list; `None` if the room is hidden, or is new and still locked.
    pub fn listing(&self) -> Option<Listing> {
        let existing = self.existing.as_deref().filter(|existing| existing.config.public && existing.locked.is_none())?;
        let config = &existing.config;
        let details = ListingDetails {
            description: config.description.clone(),
            lang: config.lang.clone(),
            occupants: u32::try_from(existing.occupants.size()).unwrap_or(u32::MAX),
            open: config.is_open_to_all(),
            non_anonymous: config.non_anonymous,
            site_only: config.site_only,
        };
        Some(Listing { jid: self.jid().clone(), name: self.name_of(existing), details: Some(details) })
    }
}

/// The maximum number of rooms on a page, which must fit into one stanza.
const PAGE_ROOMS_MAX: usize = 100;

/// The maximum index at which a page of the room list may start. A page at index N needs up to N extra rooms from every shard,
/// because any shard could hold all preceding rooms. Paging with `after` or `before` has no such cost.
const INDEX_MAX: usize = 2000;

/// The margin, in standard deviations, on the number of rooms requested from each shard.
///
/// A page of the room list is merged from all shards. Each shard first supplies its average share of the page, plus this margin.
/// With 16 shards, only about 0.3% of pages then need a second request.
const SHARE_DEVIATIONS: usize = 4;

/// The page of rooms that a client asks for.
pub(crate) fn page_asked(set: Option<&Element>) -> Result<PageRequest, StanzaError> {
    let page = PageRequest::read(set, PAGE_ROOMS_MAX)?;
    if matches!(page.place, PageAnchor::Index(index) if index > INDEX_MAX) {
        // XEP-0059 §2.6: a service that does not support paging by index answers `feature-not-implemented`.
        let text =
            format!("the maximum index in a room list is {INDEX_MAX}; page with after and the last room that you received");
        return Err(StanzaError::new(Condition::FeatureNotImplemented).text(text));
    }
    Ok(page)
}

impl RoomQuery {
    /// The query for a page of all public rooms, sorted by JID.
    pub fn all(page: PageRequest) -> RoomQuery {
        let places = WordPlaces { name: false, description: false, address: false };
        RoomQuery { words: Vec::new(), places, order: RoomOrder::Address, page, hidden: HiddenRooms::None, domain: None }
    }

    /// Filters and sorts `rooms`, and returns the requested page.
    pub fn page_of(&self, rooms: Vec<Listing>) -> RoomPage {
        self.sort_and_cut(rooms.into_iter().filter(|room| self.finds(room)).map(Arc::new).collect())
    }

    fn sort_and_cut(&self, mut found: Vec<Arc<Listing>>) -> RoomPage {
        found.sort_by(|one, other| self.order.compare(one, other));
        self.cut(&found)
    }

    /// Cuts the requested page out of `found`, which must hold all matching rooms in the query's order.
    pub(crate) fn cut(&self, found: &[Arc<Listing>]) -> RoomPage {
        let range = self.page.range(found, |room| self.order.key(room));
        RoomPage { index: range.start, count: found.len(), rooms: found[range].to_vec() }
    }

    /// The query to send to each shard. It asks for all of the shard's rooms that could end up on the merged page.
    pub fn of_one_shard(&self) -> RoomQuery {
        let page = match self.page.place {
            // We do not know yet how many of this shard's rooms come before the page, so start at index 0.
            PageAnchor::Index(index) => PageRequest { place: PageAnchor::Index(0), max: index.saturating_add(self.page.max) },
            PageAnchor::After(_) | PageAnchor::Before(_) | PageAnchor::Last => self.page.clone(),
        };
        RoomQuery { page, ..self.clone() }
    }

    /// Like `of_one_shard`, but asks each shard only for its expected share of the page, plus a margin. That nearly always
    /// suffices, because hashing spreads the rooms evenly. Check the merged page with [`RoomQuery::has_enough`].
    pub fn of_a_share(&self, shards: usize) -> RoomQuery {
        let mut query = self.of_one_shard();
        let share = query.page.max.div_ceil(shards.max(1));
        query.page.max = query.page.max.min(share + SHARE_DEVIATIONS * share.isqrt() + 1);
        query
    }

    /// Whether the merged page `joined` is certainly complete. False if a shard may have a room that belongs on it but is missing
    /// from `pages`.
    pub fn has_enough(&self, pages: &[RoomPage], joined: &RoomPage) -> bool {
        let is_forwards = matches!(self.page.place, PageAnchor::Index(_) | PageAnchor::After(_));
        let is_full = joined.rooms.len() == self.page.max;
        // A shard has returned enough rooms in three cases. It has no more rooms. Or the merged page is full, and the shard's
        // remaining rooms would fall outside it. Or the shard has returned the most that one shard can contribute.
        pages.iter().all(|page| {
            let (has_more, ends) = match is_forwards {
                true => (page.index + page.rooms.len() < page.count, joined.rooms.last().zip(page.rooms.last())),
                false => (page.index > 0, page.rooms.first().zip(joined.rooms.first())),
            };
            let reaches = is_full && ends.is_some_and(|(earlier, later)| self.order.compare(earlier, later).is_le());
            !has_more || reaches || page.rooms.len() >= self.of_one_shard().page.max
        })
    }

    /// Merges the pages of all shards into one.
    pub fn join(&self, pages: &[RoomPage]) -> RoomPage {
        let (before, count) = (pages.iter().map(|page| page.index).sum::<usize>(), pages.iter().map(|page| page.count).sum());
        let page = self.sort_and_cut(pages.iter().flat_map(|page| &page.rooms).cloned().collect());
        RoomPage { index: before + page.index, count, ..page }
    }

    pub(crate) fn finds(&self, room: &Listing) -> bool {
        if self.hidden.has(room) || self.domain.as_ref().is_some_and(|domain| domain.as_str() != room.jid.domain()) {
            return false;
        }
        if self.words.is_empty() {
            return true;
        }
        let WordPlaces { name, description, address } = self.places;
        let description = room.details.as_ref().filter(|_| description).map(|details| details.description.as_str());
        let texts = [name.then_some(room.name.as_str()), description, address.then_some(room.jid.as_str())];
        let texts: Vec<String> = texts.into_iter().flatten().map(searchable).collect();
        self.words.iter().all(|word| texts.iter().any(|text| text.contains(word.as_str())))
    }
}

impl RoomOrder {
    /// The room's sort key. It also serves as the paging cursor, so it is unique per room.
    pub(crate) fn key(self, room: &Listing) -> Cow<'_, str> {
        match self {
            RoomOrder::Address => room.jid.as_str().into(),
            // Ten digits fit any `u32`. The subtraction makes rooms with more occupants sort first.
            RoomOrder::Occupants => format!("{:010} {}", u32::MAX - room.occupants(), room.jid).into(),
        }
    }

    /// Compares two rooms. The result is the same as comparing their sort keys from `key`.
    pub(crate) fn compare(self, one: &Listing, other: &Listing) -> Ordering {
        let rank = |room: &Listing| Reverse(if self == RoomOrder::Occupants { room.occupants() } else { 0 });
        rank(one).cmp(&rank(other)).then_with(|| one.jid.as_str().cmp(other.jid.as_str()))
    }
}

impl Listing {
    fn occupants(&self) -> u32 {
        self.details.as_ref().map_or(0, |details| details.occupants)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn room(name: &str, occupants: u32) -> Listing {
        let details = ListingDetails {
            description: String::new(),
            lang: String::new(),
            occupants,
            open: true,
            non_anonymous: false,
            site_only: None,
        };
        Listing { jid: BareJid::parse(&format!("{name}@c")).unwrap(), name: name.to_owned(), details: Some(details) }
    }

    /// However the rooms are spread over shards, clients see the same pages.
    #[test]
    fn a_page_of_many_shards_is_that_of_one() {
        let names = ["a", "b", "c", "d", "e", "f", "g"];
        let rooms: Vec<Listing> = names.iter().zip([3, 0, 9, 3, 1, 0, 3]).map(|(name, number)| room(name, number)).collect();
        for order in [RoomOrder::Address, RoomOrder::Occupants] {
            let third = order.key(&rooms[2]).into_owned();
            let places = [
                PageAnchor::Index(0),
                PageAnchor::Index(3),
                PageAnchor::Index(9),
                PageAnchor::After(third.clone()),
                PageAnchor::Before(third),
                PageAnchor::Last,
            ];
            for (place, max) in places.iter().flat_map(|place| [0, 1, 2, 3, 9].map(|max| (place.clone(), max))) {
                let query = RoomQuery { order, ..RoomQuery::all(PageRequest { place, max }) };
                let of_shard = |shard: usize| {
                    let rooms = rooms.iter().enumerate().filter(|(number, _)| number * number % 3 == shard).map(|(_, room)| room);
                    query.of_one_shard().page_of(rooms.cloned().collect())
                };
                assert_eq!(query.join(&[0, 1, 2].map(of_shard)), query.page_of(rooms.clone()), "{query:?}");
            }
        }
    }

    proptest::proptest! {
        #[test]
        fn shares_that_are_enough_make_the_right_page(
            shards in proptest::collection::vec(0..8usize, 0..120), crowded in 1..9usize, at in 0..120usize, max in 0..60usize,
        ) {
            let rooms: Vec<Listing> = (0..shards.len()).map(|number| room(&format!("r{number:03}"), 1)).collect();
            let key = format!("r{at:03}@c");
            for place in [PageAnchor::Index(at), PageAnchor::After(key.clone()), PageAnchor::Before(key), PageAnchor::Last] {
                let query = RoomQuery::all(PageRequest { place, max });
                let of_shard = |shard: usize| {
                    let rooms = rooms.iter().zip(&shards).filter(|(_, its)| *its % crowded == shard);
                    query.of_a_share(8).page_of(rooms.map(|(room, _)| room.clone()).collect())
                };
                let pages: Vec<RoomPage> = (0..8).map(of_shard).collect();
                let joined = query.join(&pages);
                proptest::prop_assert!(!query.has_enough(&pages, &joined) || joined == query.page_of(rooms.clone()), "{query:?}");
            }
        }
    }

    #[test]
    fn a_share_of_each_shard_is_enough_unless_one_has_most_of_the_page() {
        let rooms: Vec<Listing> = (0..400).map(|number| room(&format!("r{number:03}"), 1)).collect();
        type ShardOf = fn(usize) -> usize;
        let spreads: [(ShardOf, bool); 2] = [(|number| number % 8, true), (|number| number / 50, false)];
        for (shard_of, is_enough) in spreads {
            for place in
                [PageAnchor::Index(3), PageAnchor::After("r100@c".into()), PageAnchor::Before("r300@c".into()), PageAnchor::Last]
            {
                let query = RoomQuery::all(PageRequest { place, max: 40 });
                let of_shard = |shard: usize| {
                    let rooms = rooms.iter().enumerate().filter(|(number, _)| shard_of(*number) == shard);
                    query.of_a_share(8).page_of(rooms.map(|(_, room)| room.clone()).collect())
                };
                let pages: Vec<RoomPage> = (0..8).map(of_shard).collect();
                assert_eq!(query.has_enough(&pages, &query.join(&pages)), is_enough, "{query:?}");
                assert_eq!(query.join(&pages) == query.page_of(rooms.clone()), is_enough, "{query:?}");
            }
        }
    }
}
