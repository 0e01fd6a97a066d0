//! The list of an account's conversations. The account's home names the rooms and their read positions. The session's node then
//! asks each room for its count, and puts the answers together.

use std::collections::BTreeMap;

use conclave_xmpp::stanza::ID_BYTES_MAX;
use conclave_xmpp::{BareJid, Condition, Element, ErrorKind, Fragment, StanzaError, ns};

use super::{bad_request, bookmarks, check_name};
use crate::query::AccountQuery;
use crate::{AccountData, QueryOutcome};

/// The maximum number of rooms in a request and in a page. Each costs a read of an archive.
pub const ROOMS_MAX: usize = 250;

/// The maximum length of a cursor, which can be a bare JID.
const CURSOR_BYTES_MAX: usize = 2047;

/// The maximum size of a page's rows. With the longest addresses, id and cursor, the stanza stays within 256 KiB.
pub(super) const PAGE_BYTES_MAX: usize = 224 * 1024;

/// The name of the payload by which a node asks for the rooms of a page. No client can send it.
pub(super) const POSITIONS: &str = "positions";

/// Rooms, each with the id of a message. In a list, that is the last one that the user has read.
pub type Positions = BTreeMap<BareJid, Option<String>>;

/// A request for one page of the list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListRequest {
    /// Empty for the bookmarked rooms.
    rooms: Positions,
    /// The `next` of the previous page.
    after: Option<String>,
    is_direct: bool,
}

/// The rooms of one page.
#[derive(Debug)]
pub struct RoomPage {
    /// What to ask each room.
    pub rooms: Positions,
    has_more: bool,
}

/// Why a room has no count, or cannot be searched.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RoomError {
    /// The room would refuse an archive query.
    Forbidden,
    /// There is no such room.
    Gone,
    /// The room has no archive.
    NoArchive,
    /// The room is not at this service.
    Remote,
    /// The room has not answered in time, or cannot read its archive.
    Unavailable,
}

impl ListRequest {
    /// Checks the limits. The error is for people.
    pub fn new(rooms: Positions, after: Option<String>, is_direct: bool) -> Result<ListRequest, String> {
        check_rooms(&rooms)?;
        if is_direct && !rooms.is_empty() {
            return Err("a request for direct chats cannot name rooms".to_owned());
        }
        if after.as_ref().is_some_and(|cursor| cursor.len() > CURSOR_BYTES_MAX) {
            return Err("the cursor must be the `next` of the previous page".to_owned());
        }
        Ok(ListRequest { rooms, after, is_direct })
    }

    /// Parses a client's `<conversations/>`.
    pub fn parse(payload: &Element) -> Result<ListRequest, StanzaError> {
        check_name(payload, "conversations")?;
        let is_direct = match payload.attribute("direct") {
            Some("true" | "1") => true,
            Some("false" | "0") | None => false,
            Some(_) => return Err(bad_request("direct must be true or false")),
        };

        let rooms = parse_rooms(payload, "after")?;
        ListRequest::new(rooms, payload.attribute("after").map(str::to_owned), is_direct).map_err(bad_request)
    }

    /// Whether this asks for direct chats. The account's home then answers with the finished list.
    pub fn is_direct(&self) -> bool {
        self.is_direct
    }

    /// Whether the requester has named `room`. Anybody can bookmark any room.
    pub fn names(&self, room: &BareJid) -> bool {
        self.rooms.contains_key(room)
    }

    /// The payload of the query to the account's home.
    pub fn for_home(&self) -> Element {
        let payload = if self.is_direct { list().with("direct", "true") } else { write_rooms(&self.rooms) };
        payload.with_some("after", self.after.as_deref())
    }
}

impl RoomPage {
    /// Parses the answer of the account's home.
    pub fn parse(payload: &Element) -> Result<RoomPage, StanzaError> {
        Ok(RoomPage { rooms: parse_rooms(payload, "after")?, has_more: payload.attribute("more").is_some() })
    }

    /// Builds `<conversations/>` from each room's `<unread/>`. A room that is not in `answers` is unavailable.
    pub fn finish(&self, mut answers: BTreeMap<&BareJid, Result<Element, RoomError>>) -> Element {
        let mut list = list();
        let mut bytes = 0;
        let mut last = None;

        for room in self.rooms.keys() {
            let row = row(room, answers.remove(room).unwrap_or(Err(RoomError::Unavailable)));
            bytes += Fragment::standalone(&row).as_str().len();
            if bytes > PAGE_BYTES_MAX && last.is_some() {
                return list.with_some("next", last);
            }

            list.push(row);
            last = Some(room.as_str());
        }
        list.with_some("next", last.filter(|_| self.has_more))
    }
}

impl RoomError {
    /// The reason for a room's refusal.
    pub fn of(error: &StanzaError) -> RoomError {
        match error.condition {
            _ if error.kind == ErrorKind::Wait => RoomError::Unavailable,
            Condition::Forbidden | Condition::NotAllowed => RoomError::Forbidden,
            Condition::ItemNotFound | Condition::Gone => RoomError::Gone,
            Condition::ServiceUnavailable => RoomError::NoArchive,
            _ => RoomError::Unavailable,
        }
    }

    /// The value of the attribute `error`.
    pub fn as_str(self) -> &'static str {
        match self {
            RoomError::Forbidden => "forbidden",
            RoomError::Gone => "gone",
            RoomError::NoArchive => "no-archive",
            RoomError::Remote => "remote",
            RoomError::Unavailable => "unavailable",
        }
    }
}

/// Answers [`POSITIONS`] with the named or the bookmarked rooms. An id in the request takes precedence over the marker.
pub(super) fn positions(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    let mut rooms = parse_rooms(query.payload, "after")?;
    if rooms.is_empty() {
        rooms.extend(bookmarked(&query.data).map(|room| (room, None)));
    }

    let cursor = query.payload.attribute("after").unwrap_or_default();
    let mut rest = rooms.into_iter().filter(|(room, _)| room.as_str() > cursor);
    let mut page: Positions = rest.by_ref().take(ROOMS_MAX).collect();
    for (room, id) in page.iter_mut().filter(|(_, id)| id.is_none()) {
        *id = query.data.read_marker(room).filter(|id| is_id(id));
    }
    query.result(&write_rooms(&page).with_some("more", rest.next().map(|_| "true")))
}

fn bookmarked(data: &AccountData) -> impl Iterator<Item = BareJid> {
    let items = data.items.under(ns::BOOKMARKS).iter();
    let valid = items.filter(|(_, item)| bookmarks::parsed(item).is_some_and(|xml| xml.is("conference", ns::BOOKMARKS)));
    valid.filter_map(|((_, id), _)| BareJid::parse_lenient(id).ok()).filter(|room| room.local().is_some())
}

fn is_id(id: &str) -> bool {
    (1..=ID_BYTES_MAX).contains(&id.len())
}

/// Checks the limits on the rooms of a request. The error is for people.
pub fn check_rooms(rooms: &Positions) -> Result<(), String> {
    if rooms.len() > ROOMS_MAX {
        return Err(format!("a request may name at most {ROOMS_MAX} rooms, but this one names {}", rooms.len()));
    }

    for (room, id) in rooms {
        if room.local().is_none() {
            return Err(format!("{room} is not the address of a room"));
        }
        if id.as_deref().is_some_and(|id| !is_id(id)) {
            return Err(format!("the id for {room} must have 1 to {ID_BYTES_MAX} bytes"));
        }
    }
    Ok(())
}

/// Parses the `<room/>` children of `payload`. Each may have a message's id in `id_attribute`.
pub fn parse_rooms(payload: &Element, id_attribute: &str) -> Result<Positions, StanzaError> {
    let mut rooms = Positions::new();
    for (child, number) in payload.children().zip(1..) {
        let text = child.attribute("jid").filter(|_| child.is("room", payload.namespace()));
        let text = text.ok_or_else(|| bad_request(format!("child {number} must be a <room/> with a jid")))?;
        let room = BareJid::parse_lenient(text).map_err(|cause| bad_request(format!("the jid of room {number}: {cause}")))?;
        rooms.insert(room, child.attribute(id_attribute).map(str::to_owned));
    }
    Ok(rooms)
}

fn write_rooms(rooms: &Positions) -> Element {
    let children = rooms.iter().map(|(room, id)| room_element(room).with_some("after", id.as_deref()));
    Element::new(POSITIONS, ns::UNREAD).with_children(children)
}

fn row(room: &BareJid, answer: Result<Element, RoomError>) -> Element {
    let mut row = room_element(room);
    match answer {
        Ok(unread) => {
            unread.attributes().iter().for_each(|attribute| row.push_attribute(attribute.clone()));
            row.with_children(unread.into_children())
        }
        Err(reason) => row.with("error", reason.as_str()),
    }
}

fn room_element(room: &BareJid) -> Element {
    Element::new("room", ns::UNREAD).with("jid", room.as_str())
}

fn list() -> Element {
    Element::new("conversations", ns::UNREAD)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(rooms: usize) -> RoomPage {
        let rooms = (0..rooms).map(|number| (BareJid::from_stored(&format!("{number:03}@c")), None));
        RoomPage { rooms: rooms.collect(), has_more: false }
    }

    #[test]
    fn a_room_that_has_not_answered_has_no_count() {
        let list = page(1).finish(BTreeMap::new());
        let row = list.children().next().unwrap();
        assert_eq!((row.attribute("error"), row.attribute("count")), (Some("unavailable"), None));
        assert_eq!(list.attribute("next"), None);
    }

    #[test]
    fn a_page_that_would_be_too_large_ends_with_a_cursor() {
        let page = page(ROOMS_MAX);
        let unread = Element::new("unread", ns::UNREAD).with_child(Element::new("last", ns::UNREAD).with_text(&"&".repeat(200)));
        let list = page.finish(page.rooms.keys().map(|room| (room, Ok(unread.clone()))).collect());

        assert!(Fragment::standalone(&list).as_str().len() <= PAGE_BYTES_MAX);
        assert_eq!(list.attribute("next").unwrap(), list.children().last().unwrap().attribute("jid").unwrap());
    }
}
