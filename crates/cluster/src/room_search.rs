//! A client's search in many rooms. The session's node asks each room for a page of hits, and keeps the newest of all.
//!
//! The answer names each room that has more to search, with its cursor. The node keeps no state between two requests.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use conclave_accounts::features::conversations::{Positions, ROOMS_MAX, RoomError, check_rooms, parse_rooms};
use conclave_muc::archive::{MessageSearch, SearchPage};
use conclave_muc::message_view::MessageView;
use conclave_xmpp::archive::Words;
use conclave_xmpp::{BareJid, Condition, Element, Fragment, StanzaError, Timestamp, ns};

use crate::delivery::request::HitsRequest;

/// The default number of hits in an answer, and the most of one room: a screen of them. It bounds what the homes send in vain.
const ROOM_HITS_MAX: usize = 20;

/// The maximum number of hits in an answer: one for each room of the largest request.
const HITS_MAX: usize = ROOMS_MAX;

/// The maximum size of an answer's hits, in bytes. It leaves the other half of a 256 KiB stanza to the rooms and their cursors.
const HITS_BYTES_MAX: usize = 128 * 1024;

/// The length of a hit's text, in characters. Few messages are longer, and an archive query has all of one.
const TEXT_CHARS_MAX: usize = 1000;

/// A request for the newest hits of some rooms.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomSearch {
    /// Each room, with the id of the message before which its search begins.
    pub rooms: Positions,
    words: String,
    max: usize,
}

/// The answer under construction. Its size is bounded after each room, however much the rooms find.
pub struct Hits<'a> {
    search: &'a RoomSearch,
    hits: BTreeMap<Rank<'a>, Hit>,
    bytes: usize,
    /// Hits before this time must wait for a later answer, because a newer hit may be missing from this one.
    horizon: Timestamp,
    unfinished: BTreeMap<&'a BareJid, Unfinished>,
}

/// Orders the hits, oldest first. Those of one room keep the order of its archive, so that one cursor tells what the client has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank<'a> {
    time: Timestamp,
    room: &'a BareJid,
    place_in_page: usize,
}

struct Hit {
    element: Element,
    bytes: usize,
    /// The cursor from which a later search finds this hit first.
    before: Option<String>,
}

/// A room that may have hits beyond the answer.
struct Unfinished {
    before: Option<String>,
    error: Option<RoomError>,
}

impl RoomSearch {
    /// Parses a client's `<search/>`.
    pub fn parse(payload: &Element) -> Result<RoomSearch, StanzaError> {
        let bad_request = |text: &str| StanzaError::new(Condition::BadRequest).text(text.to_owned());
        if payload.name() != "search" {
            return Err(bad_request("the payload must be <search/>"));
        }

        let words = payload.attribute("words").unwrap_or_default().trim();
        if Words::parse(words)?.is_empty() {
            return Err(bad_request("words must have at least one word"));
        }

        let max = payload.attribute("max").map_or(Some(ROOM_HITS_MAX), |max| max.parse().ok());
        let max = max.filter(|max| *max > 0).ok_or_else(|| bad_request("max must be a positive number"))?;

        let rooms = parse_rooms(payload, "before")?;
        check_rooms(&rooms).map_err(|fault| bad_request(&fault))?;
        if rooms.is_empty() {
            return Err(bad_request("a search must name at least one room"));
        }
        Ok(RoomSearch { rooms, words: words.to_owned(), max: max.min(HITS_MAX) })
    }

    /// The request to the home of `room`.
    pub fn for_home(&self, room: BareJid, before: Option<String>) -> HitsRequest {
        HitsRequest { room, words: self.words.clone(), before, max: self.max.min(ROOM_HITS_MAX) as u32 }
    }
}

impl<'a> Hits<'a> {
    /// Each room is unavailable until its answer is added.
    pub fn new(search: &'a RoomSearch) -> Hits<'a> {
        let unanswered = |before: &Option<String>| Unfinished { before: before.clone(), error: Some(RoomError::Unavailable) };
        let unfinished = search.rooms.iter().map(|(room, before)| (room, unanswered(before))).collect();
        Hits { search, hits: BTreeMap::new(), bytes: 0, horizon: Timestamp(0), unfinished }
    }

    /// Takes the only answer of `room`: the payloads of all stanzas of its page.
    pub fn add(&mut self, room: &'a BareJid, answer: Result<Vec<Element>, RoomError>) {
        let backward = MessageSearch { backward: true, ..MessageSearch::default() };
        match answer.and_then(|payloads| backward.read_page(&payloads).ok_or(RoomError::Unavailable)) {
            Ok(page) => self.add_page(room, page),
            Err(error) => {
                self.unfinished.entry(room).and_modify(|unfinished| unfinished.error = Some(error));
            }
        }
    }

    /// The `<search/>` of the answer: the hits, newest first, and then the unfinished rooms.
    pub fn finish(self) -> Element {
        let hits = self.hits.into_values().rev().map(|hit| hit.element);
        let rooms = self.unfinished.into_iter().map(|(room, Unfinished { before, error })| {
            Element::new("room", ns::ROOM_SEARCH)
                .with("jid", room.as_str())
                .with_some("before", before.as_deref())
                .with_some("error", error.map(RoomError::as_str))
        });
        Element::new("search", ns::ROOM_SEARCH).with_children(hits).with_children(rooms)
    }

    fn add_page(&mut self, room: &'a BareJid, SearchPage { messages, next }: SearchPage) {
        let mut before = self.unfinished.remove(room).and_then(|unanswered| unanswered.before);
        let mut oldest: Option<Timestamp> = None;

        for (place_in_page, message) in messages.into_iter().enumerate().rev() {
            // The times of an archive's older part can overlap those of its live part.
            let time = oldest.map_or(message.time, |later| later.min(message.time));
            oldest = Some(time);

            let element = hit_element(room, &message);
            let bytes = Fragment::standalone(&element).as_str().len();
            self.bytes += bytes;
            self.hits.insert(Rank { time, room, place_in_page }, Hit { element, bytes, before });
            before = message.id;
        }

        if next.is_some() {
            self.horizon = self.horizon.max(oldest.unwrap_or_default());
            self.unfinished.insert(room, Unfinished { before: next, error: None });
        }
        self.postpone_oldest();
    }

    /// Leaves the hits that do not fit to the next request.
    fn postpone_oldest(&mut self) {
        loop {
            let is_overfull = self.hits.len() > self.search.max || self.bytes > HITS_BYTES_MAX;
            let Some(oldest) = self.hits.first_entry().filter(|oldest| is_overfull || oldest.key().time < self.horizon) else {
                return;
            };

            let (rank, hit) = oldest.remove_entry();
            self.bytes -= hit.bytes;
            self.horizon = self.horizon.max(rank.time);
            self.unfinished.insert(rank.room, Unfinished { before: hit.before, error: None });
        }
    }
}

fn hit_element(room: &BareJid, message: &MessageView) -> Element {
    let text = message.body.as_deref().or(message.subject.as_deref()).unwrap_or_default();
    Element::new("hit", ns::ROOM_SEARCH)
        .with("room", room.as_str())
        .with_some("id", message.id.as_deref())
        .with("time", &message.time.to_string())
        .with_some("nick", message.nick.as_ref().map(|nick| nick.as_str()))
        .with_text(&String::from_iter(text.chars().take(TEXT_CHARS_MAX)))
}
