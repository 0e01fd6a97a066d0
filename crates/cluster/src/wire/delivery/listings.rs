//! The encoding of public room listings, and of queries for a page of them.

use conclave_meta::Undecodable;
use conclave_muc::{HiddenRooms, Listing, ListingDetails, RoomOrder, RoomPage, RoomQuery, WordPlaces};
use conclave_xmpp::BareJid;
use conclave_xmpp::result_set::{PageAnchor, PageRequest};

use super::{Decoded, proto};

fn encode(listing: &Listing) -> proto::Listing {
    let room = proto::Listing { jid: listing.jid.to_string(), name: listing.name.clone(), ..proto::Listing::default() };
    let Some(details) = &listing.details else { return room };
    proto::Listing {
        description: details.description.clone(),
        lang: details.lang.clone(),
        occupants: Some(details.occupants),
        open: details.open,
        real_jids_for_all: details.non_anonymous,
        ..room
    }
}

fn decode(listing: proto::Listing) -> Listing {
    let proto::Listing { jid, name, description, lang, occupants, open, real_jids_for_all: non_anonymous } = listing;
    let details =
        occupants.map(|occupants| ListingDetails { description, lang, occupants, open, non_anonymous, site_only: None });
    Listing { jid: BareJid::from_stored(&jid), name, details }
}

pub(super) fn encode_page(page: &RoomPage) -> proto::RoomPage {
    proto::RoomPage {
        rooms: page.rooms.iter().map(|room| encode(room)).collect(),
        index: page.index as u64,
        count: page.count as u64,
    }
}

pub(super) fn decode_page(page: proto::RoomPage) -> RoomPage {
    RoomPage {
        rooms: page.rooms.into_iter().map(|room| decode(room).into()).collect(),
        index: size(page.index),
        count: size(page.count),
    }
}

pub(super) fn encode_query(query: &RoomQuery) -> proto::RoomQuery {
    use proto::room_query::Place as To;
    let place = match &query.page.place {
        PageAnchor::Index(index) => To::Index(*index as u64),
        PageAnchor::After(key) => To::After(key.clone()),
        PageAnchor::Before(key) => To::Before(key.clone()),
        PageAnchor::Last => To::Last(proto::Nothing {}),
    };
    proto::RoomQuery {
        words: query.words.clone(),
        in_name: query.places.name,
        in_description: query.places.description,
        in_address: query.places.address,
        most_occupants_first: query.order == RoomOrder::Occupants,
        max: u32::try_from(query.page.max).unwrap_or(u32::MAX),
        place: Some(place),
        domain: query.domain.as_ref().map(BareJid::to_string),
        site_only_by_default: match query.hidden {
            HiddenRooms::None => None,
            HiddenRooms::SiteOnly { by_default } => Some(by_default),
        },
    }
}

pub(super) fn decode_query(query: proto::RoomQuery) -> Decoded<RoomQuery> {
    use proto::room_query::Place as From;
    let place = match query.place.ok_or_else(|| Undecodable::lacks("a page cursor"))? {
        From::Index(index) => PageAnchor::Index(size(index)),
        From::After(key) => PageAnchor::After(key),
        From::Before(key) => PageAnchor::Before(key),
        From::Last(_) => PageAnchor::Last,
    };
    Ok(RoomQuery {
        words: query.words,
        places: WordPlaces { name: query.in_name, description: query.in_description, address: query.in_address },
        order: if query.most_occupants_first { RoomOrder::Occupants } else { RoomOrder::Address },
        page: PageRequest { place, max: query.max as usize },
        hidden: query.site_only_by_default.map_or(HiddenRooms::None, |by_default| HiddenRooms::SiteOnly { by_default }),
        domain: query.domain.as_deref().map(BareJid::from_stored),
    })
}

/// Converts a number of rooms to `usize`. Saturating is safe, because no shard has more than `usize::MAX` rooms.
fn size(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}
