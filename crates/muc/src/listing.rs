//! The public rooms, as clients outside see them (§6.3), and the page of them that a client asks for.
//!
//! The rooms are in many shards. Each shard answers [`RoomQuery::of_one_shard`] with a page of its own, and [`RoomQuery::join`]
//! makes one page of them.

use std::borrow::Cow;
use std::cmp::{Ordering, Reverse};
use std::sync::Arc;

use conclave_xmpp::result_set::{PageRequest, Place};
use conclave_xmpp::{BareJid, Condition, Element, StanzaError};
use unicode_normalization::UnicodeNormalization;

use crate::room::Room;

/// One public room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listing {
    /// The room.
    pub jid: BareJid,
    /// Its name, or its localpart if it has no name.
    pub name: String,
    /// What only a search shows. `None` if the home of the room runs a version from before feature level 4.
    pub details: Option<ListingDetails>,
}

/// What a search shows of a room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListingDetails {
    /// Its description.
    pub description: String,
    /// Its language.
    pub lang: String,
    /// The number of its occupants.
    pub occupants: u32,
    /// Whether everybody may enter, without a password.
    pub open: bool,
    /// Whether everybody in it sees real JIDs.
    pub non_anonymous: bool,
}

/// Which public rooms a client wants to see.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomQuery {
    /// Only rooms that have all these words, which are in lower case and in NFC.
    pub words: Vec<String>,
    /// Where the words may stand.
    pub places: WordPlaces,
    /// The order of the rooms.
    pub order: RoomOrder,
    /// The part of the ordered list.
    pub page: PageRequest,
}

/// Where the words of a search may stand.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WordPlaces {
    /// In the name.
    pub name: bool,
    /// In the description.
    pub description: bool,
    /// In the address.
    pub address: bool,
}

/// The order of a list of rooms.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RoomOrder {
    /// By address.
    Address,
    /// Those with the most occupants first.
    Occupants,
}

/// A page of rooms.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RoomPage {
    /// The rooms, in order.
    pub rooms: Vec<Arc<Listing>>,
    /// The number of rooms before them that the query finds.
    pub index: usize,
    /// The number of all rooms that the query finds.
    pub count: usize,
}

impl Room {
    /// The room's entry in the list of rooms, if the room is public and has been configured.
    pub fn listing(&self) -> Option<Listing> {
        let existing = self.existing.as_deref().filter(|existing| existing.config.public && existing.locked.is_none())?;
        let config = &existing.config;
        let details = ListingDetails {
            description: config.description.clone(),
            lang: config.lang.clone(),
            occupants: u32::try_from(existing.occupants.size()).unwrap_or(u32::MAX),
            open: config.is_open_to_all(),
            non_anonymous: config.non_anonymous,
        };
        Some(Listing { jid: self.jid().clone(), name: self.name_of(existing), details: Some(details) })
    }
}

/// Rooms on one page of a list, at most. A page is one stanza.
const PAGE_ROOMS_MAX: usize = 100;

/// The maximum index at which a page may start. Every home has to send that many rooms, because it is unknown which shards hold
/// them. Pages requested with `after` or `before` cost the same at any position.
const INDEX_MAX: usize = 2000;

/// A shard is asked for its share of a page plus this many standard deviations. With 16 shards, that is too little for three
/// pages in a thousand.
const SHARE_DEVIATIONS: usize = 4;

/// The page of rooms that a client asks for.
pub(crate) fn page_asked(set: Option<&Element>) -> Result<PageRequest, StanzaError> {
    let page = PageRequest::read(set, PAGE_ROOMS_MAX)?;
    if matches!(page.place, Place::Index(index) if index > INDEX_MAX) {
        // XEP-0059 §2.6
        let text =
            format!("the maximum index in a room list is {INDEX_MAX}; page with after and the last room that you received");
        return Err(StanzaError::new(Condition::FeatureNotImplemented).text(text));
    }
    Ok(page)
}

impl RoomQuery {
    /// The query for a page of all rooms, by address.
    pub fn all(page: PageRequest) -> RoomQuery {
        let places = WordPlaces { name: false, description: false, address: false };
        RoomQuery { words: Vec::new(), places, order: RoomOrder::Address, page }
    }

    /// The page that the query finds among these rooms, which may have any order.
    pub fn page_of(&self, rooms: Vec<Listing>) -> RoomPage {
        self.sort_and_cut(rooms.into_iter().filter(|room| self.finds(room)).map(Arc::new).collect())
    }

    fn sort_and_cut(&self, mut found: Vec<Arc<Listing>>) -> RoomPage {
        found.sort_by(|one, other| self.order.compare(one, other));
        self.cut(&found)
    }

    /// The page among all rooms that the query finds, which are in its order.
    pub(crate) fn cut(&self, found: &[Arc<Listing>]) -> RoomPage {
        let range = self.page.range(found, |room| self.order.key(room));
        RoomPage { index: range.start, count: found.len(), rooms: found[range].to_vec() }
    }

    /// The query for one shard. Its page has all rooms of the shard that may be on the page of the whole service.
    pub fn of_one_shard(&self) -> RoomQuery {
        let page = match self.page.place {
            // Nobody knows yet how many of the rooms before the page are in this shard.
            Place::Index(index) => PageRequest { place: Place::Index(0), max: index.saturating_add(self.page.max) },
            Place::After(_) | Place::Before(_) | Place::Last => self.page.clone(),
        };
        RoomQuery { page, ..self.clone() }
    }

    /// The same for one of `shards` shards, with only as many rooms as any shard is likely to have on the page. A hash spreads
    /// the rooms evenly, so [`RoomQuery::has_enough`] nearly always holds.
    pub fn of_a_share(&self, shards: usize) -> RoomQuery {
        let mut query = self.of_one_shard();
        let share = query.page.max.div_ceil(shards.max(1));
        query.page.max = query.page.max.min(share + SHARE_DEVIATIONS * share.isqrt() + 1);
        query
    }

    /// Whether no shard has left out a room that belongs on the page that is `joined` of theirs.
    pub fn has_enough(&self, pages: &[RoomPage], joined: &RoomPage) -> bool {
        let is_forwards = matches!(self.page.place, Place::Index(_) | Place::After(_));
        let is_full = joined.rooms.len() == self.page.max;
        // All rooms that a shard has left out lie beyond the furthest one that it has named.
        pages.iter().all(|page| {
            let (has_more, ends) = match is_forwards {
                true => (page.index + page.rooms.len() < page.count, joined.rooms.last().zip(page.rooms.last())),
                false => (page.index > 0, page.rooms.first().zip(joined.rooms.first())),
            };
            let reaches = is_full && ends.is_some_and(|(earlier, later)| self.order.compare(earlier, later).is_le());
            !has_more || reaches || page.rooms.len() >= self.of_one_shard().page.max
        })
    }

    /// Makes one page of those that all shards have answered.
    pub fn join(&self, pages: &[RoomPage]) -> RoomPage {
        let (before, count) = (pages.iter().map(|page| page.index).sum::<usize>(), pages.iter().map(|page| page.count).sum());
        let page = self.sort_and_cut(pages.iter().flat_map(|page| &page.rooms).cloned().collect());
        RoomPage { index: before + page.index, count, ..page }
    }

    pub(crate) fn finds(&self, room: &Listing) -> bool {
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

/// A text as a search compares it. Keyboards differ in whether an accent is part of its letter or follows it.
pub(crate) fn searchable(text: &str) -> String {
    let lower = text.to_lowercase();
    if unicode_normalization::is_nfc(&lower) { lower } else { lower.nfc().collect() }
}

impl RoomOrder {
    /// The text by which the rooms are sorted. Pages begin and end at such texts, so each room has its own.
    pub(crate) fn key(self, room: &Listing) -> Cow<'_, str> {
        match self {
            RoomOrder::Address => room.jid.as_str().into(),
            // Ten digits have room for every number, and higher numbers of occupants give lower texts.
            RoomOrder::Occupants => format!("{:010} {}", u32::MAX - room.occupants(), room.jid).into(),
        }
    }

    /// Compares two rooms as their keys do.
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
        let details =
            ListingDetails { description: String::new(), lang: String::new(), occupants, open: true, non_anonymous: false };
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
                Place::Index(0),
                Place::Index(3),
                Place::Index(9),
                Place::After(third.clone()),
                Place::Before(third),
                Place::Last,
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
            for place in [Place::Index(at), Place::After(key.clone()), Place::Before(key), Place::Last] {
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
            for place in [Place::Index(3), Place::After("r100@c".into()), Place::Before("r300@c".into()), Place::Last] {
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
