//! One bounded step through the archives of all rooms, in the order of their addresses.
//!
//! The cursor `ROOM/ID` continues in that room after that message. `ROOM` alone continues with the next room.

use std::collections::VecDeque;
use std::time::Duration;

use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_muc::archive::MessageSearch;
use conclave_node::Node;
use conclave_xmpp::{BareJid, Feature};
use tokio::time::Instant;

use super::{PurgeFailure, SenderMessages, StepEnd};
use crate::admin::message_json::MessageJson;
use crate::admin::operations::archive::{MessagePage, search_room};
use crate::admin::operations::in_time;
use crate::admin::room_actions::NotDone;
use crate::admin::rooms::Rooms;
use crate::admin::{AdminError, Reason};

/// The maximum number of pages that one step reads. A home scans up to 10,000 messages for each.
const PAGES_MAX: u32 = 20;

/// A step begins no further work after this time, so that it ends before its caller's timeout.
const STEP_MAX: Duration = Duration::from_secs(5);

pub(super) struct Scan<'a> {
    node: &'a Node,
    /// Its `after` is the position in the first of `rooms`, and its `max` the number of messages left to this step.
    search: MessageSearch,
    rooms: VecDeque<BareJid>,
    has_more_rooms: bool,
    /// The rest of the current page, newest first.
    page: Option<MessagePage>,
    pages_left: u32,
    deadline: Instant,
    /// The id of the message that the caller works on.
    given: Option<String>,
    cursor: String,
    failures: Vec<PurgeFailure>,
}

impl<'a> Scan<'a> {
    pub async fn begin(asked: SenderMessages, max: usize, node: &'a Node) -> Result<Scan<'a>, AdminError> {
        node.cluster.meta().borrow().check_level(Feature::MessageCalls)?;
        let sender = parse_sender(&asked.account, node)?;
        let only = asked.room.map(|room| node.domains().room(&room)).transpose()?;

        let cursor = asked.cursor.unwrap_or_default();
        let (last_room, after) = cursor.split_once('/').map_or((cursor.as_str(), None), |(room, id)| (room, Some(id.to_owned())));
        let is_valid = |room: BareJid| room.as_str() == last_room && only.as_ref().is_none_or(|only| *only == room);
        if !cursor.is_empty() && !node.domains().room(last_room).is_ok_and(is_valid) {
            return Err(AdminError::invalid("the cursor is not the `next` value of a page of this call"));
        }

        let mut rooms = VecDeque::from_iter(after.is_some().then(|| BareJid::from_stored(last_room)));
        let mut has_more_rooms = false;
        match only {
            Some(room) if cursor.is_empty() => rooms.push_back(existing(room, node).await?),
            Some(_) => {}
            None => {
                let (rows, more) = in_time(node.list(WhichRooms { after: last_room.to_owned(), max: PAGES_MAX })).await?;
                rooms.extend(rows.iter().map(|row| BareJid::from_stored(&row.room)));
                has_more_rooms = more;
            }
        }

        let start = Some(asked.since);
        Ok(Scan {
            node,
            search: MessageSearch { sender: Some(sender), start, end: asked.until, after, max, ..MessageSearch::default() },
            rooms,
            has_more_rooms,
            page: None,
            pages_left: PAGES_MAX,
            deadline: Instant::now() + STEP_MAX,
            given: None,
            cursor,
            failures: Vec::new(),
        })
    }

    /// The next message and its room; `None` at the end of the step. Only the next call moves the cursor past this message.
    pub async fn next(&mut self) -> Result<Option<(BareJid, MessageJson)>, AdminError> {
        while let Some(room) = self.rooms.front().cloned() {
            let is_late = Instant::now() >= self.deadline;
            if let Some(id) = self.given.take() {
                self.advance(&room, Some(id));
                if is_late {
                    break;
                }
            }

            let Some(mut page) = self.page.take() else {
                // Even a stalled step reads a page, so that its cursor moves.
                if self.pages_left == 0 || self.search.max == 0 || (is_late && self.pages_left < PAGES_MAX) {
                    break;
                }
                self.read(&room).await?;
                continue;
            };

            match page.messages.pop() {
                Some(message) => {
                    self.given.clone_from(&message.id);
                    self.page = Some(page);
                    return Ok(Some((room, message)));
                }
                None => self.advance(&room, page.next),
            }
        }
        Ok(None)
    }

    pub fn note_failure(&mut self, room: &BareJid, id: Option<String>, error: AdminError) {
        self.failures.push(PurgeFailure { room: room.to_string(), id, error: error.text });
    }

    pub fn end(self) -> StepEnd {
        let has_more = self.has_more_rooms || !self.rooms.is_empty();
        StepEnd { failures: self.failures, next: has_more.then_some(self.cursor) }
    }

    /// Moves past the message `id`, or else past the room.
    fn advance(&mut self, room: &BareJid, id: Option<String>) {
        match &id {
            Some(id) => self.cursor = format!("{room}/{id}"),
            None => {
                self.cursor = room.to_string();
                self.rooms.pop_front();
            }
        }
        self.search.after = id;
    }

    async fn read(&mut self, room: &BareJid) -> Result<(), AdminError> {
        self.pages_left -= 1;
        let mut found = search_room(self.node, room, &self.search).await?;

        // An outage of the shard fails the step. But one unreadable archive must not keep the caller from all later rooms.
        if found.as_ref().is_err_and(|why| why.reason() == Reason::Unavailable) {
            exists(room, self.node).await?;
            found = search_room(self.node, room, &self.search).await?;
        }

        match found {
            Ok(mut page) => {
                self.search.max = self.search.max.saturating_sub(page.messages.len());
                page.messages.reverse();
                self.page = Some(page);
            }
            // The room has ended since it was listed.
            Err(NotDone::NoRoom) => self.advance(room, None),
            Err(why) => {
                self.note_failure(room, None, why.refusal(room));
                self.advance(room, None);
            }
        }
        Ok(())
    }
}

/// An account, or another server as `@example.net`. The address of a room is refused, because as a filter it would match everybody.
pub(super) fn parse_sender(text: &str, node: &Node) -> Result<BareJid, AdminError> {
    let Some(server) = text.strip_prefix('@') else { return node.domains().account(text) };
    // An older home would find nothing.
    node.cluster.meta().borrow().check_level(Feature::SpamCleanup)?;

    let server = node.domains().domain(server)?;
    if !node.hub.service().domains.is_foreign(&server) {
        return Err(AdminError::invalid(format!("{server} is this server; purge its accounts one by one")));
    }
    Ok(server)
}

async fn existing(room: BareJid, node: &Node) -> Result<BareJid, AdminError> {
    if exists(&room, node).await? { Ok(room) } else { Err(NotDone::NoRoom.refusal(&room)) }
}

/// Fails if the room's home does not answer.
async fn exists(room: &BareJid, node: &Node) -> Result<bool, AdminError> {
    match node.hub.room(room).await {
        (line, true) => Ok(line.is_some()),
        (_, false) => Err(AdminError::unavailable(format!("the home of {room} is not responding; retry"))),
    }
}
