//! One bounded step through the archives of all rooms.
//!
//! Each room has two passes: one finds the account's messages, and one the old messages that name only a nick.
//!
//! The cursor `PLACE/ID` continues the first pass in that room after that message, and `nicks:PLACE/ID` the second. `PLACE` alone
//! continues with the next room.

use std::time::{Duration, UNIX_EPOCH};

use conclave_cluster::clocks::is_ahead;
use conclave_muc::archive::MessageSearch;
use conclave_muc::service_request::ServiceRequest;
use conclave_node::Node;
use conclave_node::ticks::wall_clock;
use conclave_xmpp::{BareJid, Nick, Stamp, Timestamp};
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, timeout_at};

use super::places::{Place, Places, Scope, exists};
use super::{PurgeFailure, SenderMessages, StepEnd, nicks};
use crate::admin::message_json::MessageJson;
use crate::admin::operations::archive::{MessagePage, search_room};
use crate::admin::room_actions::NotDone;
use crate::admin::rooms::Rooms as _;
use crate::admin::{AdminError, LIST_MAX, Reason};

/// The maximum number of pages that one step reads. A home scans up to 10,000 messages for each. Probes do not count: the
/// number of listed rooms and [`STEP_MAX`] bound them.
const PAGES_MAX: u32 = 20;

/// A step begins no further work after this time, so that it ends before its caller's timeout.
const STEP_MAX: Duration = Duration::from_secs(5);

/// How many rooms are probed for a match at once. Their requests then share the wake-ups of the node's threads, which cost more
/// than a search without a match. This is half of a node's archive readers, so clients keep the others.
const PROBES_ABREAST: usize = 4;

/// No address of a room begins like this.
const NICKS_PREFIX: &str = "nicks:";

const NICK_NEEDED: &str = "messages of that period name only a nick; give the sender's with `room purge --nick`";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    Account,
    Nicks,
}

pub(super) struct Scan<'a> {
    node: &'a Node,
    nick: Option<Nick>,
    pass: Pass,
    /// Its `after` is the position in the present place, and its `max` the number of messages left to this step.
    search: MessageSearch,
    places: Places<'a>,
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
        let sender = parse_sender(&asked.account, node)?;
        let nick = asked.nick.as_deref().map(parse_nick).transpose()?;
        let only = asked.room.map(|room| node.domains().room(&room)).transpose()?;
        let scope = Scope { only, since: start_of(&asked.since, asked.until.as_deref()) };
        if let Some(since) = scope.since {
            check_reached(since)?;
        }

        let cursor = asked.cursor.unwrap_or_default();
        let (pass, position) = cursor.strip_prefix(NICKS_PREFIX).map_or((Pass::Account, &*cursor), |rest| (Pass::Nicks, rest));
        let (last, after) = position.split_once('/').map_or((position, None), |(place, id)| (place, Some(id.to_owned())));
        let mut places = Places::after(last, after.is_some(), scope, node).await?;

        // The unfinished room may have left the trash.
        let is_same_place = places.current().await?.is_some_and(|place| place.to_string() == last);
        let search = MessageSearch {
            sender: Some(sender),
            start: Some(asked.since),
            end: asked.until,
            after: after.filter(|_| is_same_place),
            with_hidden: true,
            max,
            ..MessageSearch::default()
        };
        Ok(Scan {
            node,
            nick,
            pass: if is_same_place { pass } else { Pass::Account },
            search,
            places,
            page: None,
            pages_left: PAGES_MAX,
            deadline: Instant::now() + STEP_MAX,
            given: None,
            cursor,
            failures: Vec::new(),
        })
    }

    /// The next message and its room; `None` at the end of the step. Only the next call moves the cursor past this message.
    pub async fn next(&mut self) -> Result<Option<(Place, MessageJson)>, AdminError> {
        while let Some(place) = self.places.current().await? {
            let is_late = Instant::now() >= self.deadline;
            if let Some(id) = self.given.take() {
                self.advance(&place, Some(id));
                if is_late {
                    break;
                }
            }

            let Some(mut page) = self.page.take() else {
                // Even a stalled step reads a page, so that its cursor moves.
                let is_spent = self.pages_left == 0 || (is_late && self.pages_left < PAGES_MAX);
                if self.search.max == 0 || (is_spent && !self.is_between_passes()) {
                    break;
                }
                self.read(&place).await?;
                continue;
            };

            match page.messages.pop() {
                Some(message) => {
                    self.given.clone_from(&message.id);
                    self.page = Some(page);
                    return Ok(Some((place, message)));
                }
                None => self.advance(&place, page.next),
            }
        }
        Ok(None)
    }

    pub fn note_failure(&mut self, room: &BareJid, id: Option<String>, error: AdminError) {
        self.failures.push(PurgeFailure { room: room.to_string(), id, error: error.text });
    }

    pub fn end(self) -> StepEnd {
        StepEnd { failures: self.failures, next: self.places.has_more().then_some(self.cursor) }
    }

    /// Moves past the message `id`, or else past the present pass.
    fn advance(&mut self, place: &Place, id: Option<String>) {
        match (self.pass, &id) {
            (Pass::Account, Some(id)) => self.cursor = format!("{place}/{id}"),
            (Pass::Account, None) => self.pass = Pass::Nicks,
            (Pass::Nicks, Some(id)) => self.cursor = format!("{NICKS_PREFIX}{place}/{id}"),
            (Pass::Nicks, None) => self.leave(place),
        }
        self.search.after = id;
    }

    fn leave(&mut self, place: &Place) {
        self.cursor = place.to_string();
        self.places.advance();
        self.pass = Pass::Account;
        self.search.after = None;
    }

    /// No cursor names this position, so the step goes on. The next read is only a probe.
    fn is_between_passes(&self) -> bool {
        self.pass == Pass::Nicks && self.search.after.is_none()
    }

    async fn read(&mut self, place: &Place) -> Result<(), AdminError> {
        self.pages_left -= u32::from(!self.is_between_passes());

        let search = self.pass.search(&self.search);
        let room = &place.room;
        let request = place.ask(ServiceRequest::Search(Box::new(search.clone())));
        let mut found = search_room(self.node, room, &search, &request).await?;

        // An outage of the shard fails the step. But one unreadable archive must not keep the caller from all later rooms.
        if found.as_ref().is_err_and(|why| why.reason() == Reason::Unavailable) {
            exists(room, self.node).await?;
            found = search_room(self.node, room, &search, &request).await?;
        }

        match found.map(|page| self.select(room, page)) {
            // The next rooms probably have no match either.
            Ok(page) if self.pass == Pass::Nicks && is_empty_end(&page) => {
                self.leave(place);
                self.skip_rooms_without_match().await;
            }
            Ok(mut page) => {
                self.search.max = self.search.max.saturating_sub(page.messages.len());
                page.messages.reverse();
                self.page = Some(page);
            }
            // The room has ended since it was listed.
            Err(NotDone::NoRoom) => self.leave(place),
            Err(why) => {
                self.note_failure(room, None, why.refusal(room));
                self.leave(place);
            }
        }
        Ok(())
    }

    /// The sender's messages on a page of the present pass.
    fn select(&mut self, room: &BareJid, page: MessagePage) -> MessagePage {
        if self.pass == Pass::Account {
            return page;
        }

        let page = nicks::without_account(page);
        match &self.nick {
            Some(nick) => nicks::of_nick(page, nick.as_str(), self.search.max),
            None if page.messages.is_empty() => page,
            None => {
                self.note_failure(room, None, AdminError::invalid(format!("{room}: {NICK_NEEDED}")));
                MessagePage { messages: Vec::new(), next: None }
            }
        }
    }

    /// Stops at a room that may have a match, or whose search fails. The step then reads that room like any other.
    async fn skip_rooms_without_match(&mut self) {
        let node = self.node;
        let search = MessageSearch { max: 1, ..self.search.clone() };
        let places = self.places.listed();
        let mut probes = stream::iter(places).map(|place| without_match(place, &search, node)).buffered(PROBES_ABREAST);

        while let Ok(Some(Some(place))) = timeout_at(self.deadline, probes.next()).await {
            self.leave(&place);
        }
    }
}

impl Pass {
    /// What this pass asks a room, given the search for the account.
    fn search(self, of_account: &MessageSearch) -> MessageSearch {
        if self == Pass::Account {
            return of_account.clone();
        }

        // In most rooms, the first message shows that nothing of the period is that old.
        let max = if of_account.after.is_none() { 1 } else { LIST_MAX };
        MessageSearch { sender: None, max, ..of_account.clone() }
    }
}

/// Returns `place` if it certainly has no match.
async fn without_match(place: Place, search: &MessageSearch, node: &Node) -> Option<Place> {
    if !is_empty_end(&probe(&place, search, node).await?) {
        return None;
    }

    let first = probe(&place, &Pass::Nicks.search(search), node).await?;
    is_empty_end(&nicks::without_account(first)).then_some(place)
}

async fn probe(place: &Place, search: &MessageSearch, node: &Node) -> Option<MessagePage> {
    let request = place.ask(ServiceRequest::Search(Box::new(search.clone())));
    search_room(node, &place.room, search, &request).await.ok()?.ok()
}

fn is_empty_end(page: &MessagePage) -> bool {
    page.messages.is_empty() && page.next.is_none()
}

/// `None` for a malformed period. The scan then visits idle rooms too, so that their refusals name the fault.
fn start_of(since: &str, until: Option<&str>) -> Option<Timestamp> {
    let is_end_valid = until.is_none_or(|until| Stamp::parse_end(until).is_some());
    Stamp::parse_start(since).filter(|_| is_end_valid).map(|start| start.time)
}

/// After a long downtime, the cluster's time can lag behind the system clock. New messages are then dated before a recent `since`.
fn check_reached(since: Timestamp) -> Result<(), AdminError> {
    let now = wall_clock();
    let has_passed = UNIX_EPOCH.elapsed().is_ok_and(|system| u128::from(since.0) <= system.as_millis());
    if has_passed && is_ahead(since, now) {
        return Err(AdminError::conflict(format!(
            "the cluster ignores this system clock, and dates new messages {now}. Give a time by that date, \
             or see `conclave cluster status`"
        )));
    }
    Ok(())
}

fn parse_nick(text: &str) -> Result<Nick, AdminError> {
    Nick::parse(text).map_err(|_| AdminError::invalid(format!("{text:?} is not a valid nick")))
}

/// An account, or another server as `@example.net`. The address of a room is refused, because as a filter it would match everybody.
pub(super) fn parse_sender(text: &str, node: &Node) -> Result<BareJid, AdminError> {
    let Some(server) = text.strip_prefix('@') else { return node.domains().account(text) };

    let server = node.domains().domain(server)?;
    if !node.hub.service().domains.is_foreign(&server) {
        return Err(AdminError::invalid(format!("{server} is this server; purge its accounts one by one")));
    }
    Ok(server)
}
