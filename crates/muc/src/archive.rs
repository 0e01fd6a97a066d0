//! The archive of a room (XEP-0313): its records, the queries that clients can make, and their replies. This crate stores no
//! archive; it reads messages from a [`MessageSource`].

mod kept;
mod page;
mod revisions;
mod source;

use std::sync::Arc;

use conclave_xmpp::{
    BareJid, Condition, Element, Encoded, Fragment, Iq, Jid, Stanza, StanzaError, StanzaName, StanzaWriter, Timestamp, ns,
};

pub use crate::features::archive::SINCE_LEVEL;
use crate::render::occupant_id;
pub use crate::stanza_id::place_of;
pub use kept::{Archived, ArchivedMessage, Sender, Tombstone};
use page::Found;
pub use revisions::{Lookup, Revision, look_up};
use source::Retained;
pub use source::{Extent, InMemory, MessagePage, MessageSource, Retention, Wanted};

/// The maximum number of messages to scan in one search, for example when filtering by sender. Scanning 10,000 takes some tens of
/// milliseconds.
const LOOKED_AT_MAX: usize = 10_000;

/// An authorized archive query.
#[derive(Clone, PartialEq, Debug)]
pub struct Query {
    /// The room whose archive is queried.
    pub room: BareJid,
    /// The id of the room's archive.
    pub archive: u64,
    /// The request IQ, without its payload. Every stanza of the reply is addressed to its `from`.
    pub iq: Iq,
    /// The requester's occupant id (XEP-0421). It distinguishes the requester from a deleted account that had the same JID.
    pub asker: Arc<str>,
    /// Whether the requester may see the real JIDs of all senders.
    pub sees_jids: bool,
    /// Whether the room now shows real JIDs to everybody.
    pub is_non_anonymous: bool,
    /// The limits on the age and the number of messages. The query does not see messages beyond them.
    pub retention: Retention,
    /// What the client requests.
    pub asked: ArchiveRequest,
}

/// The kinds of archive requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ArchiveRequest {
    /// A request for the ids and timestamps of the archive's first and last message.
    Metadata,
    /// A request for one page of messages.
    Messages(Box<Selection>),
}

/// The filters and paging parameters of an archive query.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Selection {
    /// The client's id for the query. Each result message repeats it.
    pub queryid: Option<String>,
    /// Excludes messages before this time.
    pub since: Option<Timestamp>,
    /// Excludes messages after this time.
    pub until: Option<Timestamp>,
    /// Selects only messages after the one with this stanza id.
    pub after_id: Option<String>,
    /// Selects only messages before the one with this stanza id.
    pub before_id: Option<String>,
    /// Those ids in `after_id`, `before_id` and `page` that are verified as this room's own stanza ids. The archive need not have
    /// a message for each of them.
    pub issued: Vec<String>,
    /// Selects only the messages with these stanza ids. If empty, this filter does not apply.
    pub ids: Vec<String>,
    /// Selects only messages from this sender, given as an occupant JID or a real JID.
    pub with: Option<Jid>,
    /// The maximum number of messages on the page.
    pub max: usize,
    /// Which page of the results to return.
    pub page: PagePosition,
    /// Whether to send the page's messages newest first.
    pub flipped: bool,
}

impl Selection {
    /// Whether the query has no filters. Paging does not count as a filter.
    fn takes_all(&self) -> bool {
        let bounds = self.since.is_some() || self.until.is_some() || self.after_id.is_some() || self.before_id.is_some();
        !bounds && self.ids.is_empty() && self.with.is_none()
    }

    /// Whether the query filters by sender. `with` is such a filter unless it is the room's bare JID, which matches all messages
    /// (XEP-0313 §4.1.1).
    fn is_by_sender(&self, room: &BareJid) -> bool {
        self.with.as_ref().is_some_and(|with| with.as_str() != room.as_str())
    }
}

/// The position of a page in the results of a query.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum PagePosition {
    /// The first page.
    #[default]
    First,
    /// The page after the message with this id.
    After(String),
    /// The page before the message with this id.
    Before(String),
    /// The last page.
    Last,
}

/// The reply to a query: the matching messages followed by the IQ result, or a single error stanza.
///
/// # Errors
/// Fails if the source cannot be read. The caller must then send no part of the reply.
pub fn answer<S: MessageSource>(query: &Query, all: &S) -> Result<Vec<Encoded>, S::Damage> {
    let source = &Retained { all, extent: all.extent(query.retention)? };
    let selection = match &query.asked {
        ArchiveRequest::Metadata => return metadata(query, source).map(|answer| vec![answer]),
        ArchiveRequest::Messages(selection) => selection,
    };
    Ok(match find(query, selection, source)? {
        Ok(found) => found.into_stanzas(),
        Err(error) => Stanza::Iq(query.iq.clone()).error_reply(&error).into_iter().collect(),
    })
}

fn metadata<S: MessageSource>(query: &Query, source: &Retained<S>) -> Result<Encoded, S::Damage> {
    let end = |newest| source.page(&Wanted { newest, max: 1, ..Wanted::default() });
    let element = |name, kept: &ArchivedMessage| {
        let stamp = kept.message.time.to_string();
        Element::new(name, ns::MAM).with("id", &kept.message.stanza_id).with("timestamp", &stamp)
    };
    let (first, last) = (end(false)?, end(true)?);
    let ends = first.messages.first().map(|kept| element("start", kept)).into_iter();
    let ends = ends.chain(last.messages.last().map(|kept| element("end", kept)));
    Ok(query.iq.result(Some(&Element::new("metadata", ns::MAM).with_children(ends))))
}

/// The result of a search. The outer error means that the archive could not be read; the inner one is sent to the client.
type Searched<T, S> = Result<Result<T, StanzaError>, <S as MessageSource>::Damage>;

fn find<'a, S: MessageSource>(query: &'a Query, selection: &'a Selection, source: &Retained<S>) -> Searched<Found<'a>, S> {
    let wanted = match wanted(query, selection, source)? {
        Ok(wanted) => wanted,
        Err(error) => return Ok(Err(error)),
    };
    if !selection.ids.is_empty() {
        return by_ids(query, selection, &wanted, source);
    }
    let found = Found::nothing(query, selection);
    // XEP-0059 §2.7: with a `max` of 0, the client asks only for the number of matches.
    let counts = selection.max == 0 && !selection.takes_all();
    Ok(Ok(if counts { found.counted(wanted, source)? } else { found.read(wanted, source)? }))
}

/// Converts the page's boundaries from stanza ids to log indexes. An unknown id is an error, because a guessed position could
/// make the client miss messages between two pages.
fn wanted<S: MessageSource>(query: &Query, selection: &Selection, source: &Retained<S>) -> Searched<Wanted, S> {
    let (after, before, newest) = match &selection.page {
        PagePosition::First => (None, None, false),
        PagePosition::After(id) => (Some(id), None, false),
        PagePosition::Before(id) => (None, Some(id), true),
        PagePosition::Last => (None, None, true),
    };
    let mut places = [None; 4];
    for (place, id) in places.iter_mut().zip([selection.after_id.as_ref(), after, selection.before_id.as_ref(), before]) {
        let Some(id) = id else { continue };
        *place = bound(query, selection, id, source)?;
        if place.is_none() {
            return Ok(Err(unknown(id)));
        }
    }
    let [after_id, after, before_id, before] = places;
    let (after, before) = (after.max(after_id), [before, before_id].into_iter().flatten().min());
    Ok(Ok(Wanted { after, before, since: selection.since, until: selection.until, newest, max: selection.max }))
}

/// The log index that the stanza id `id` refers to; `None` if the id is unknown.
///
/// Clients catch up from the last id that they saw, so even the id of an unarchived message is accepted. But the id counts as
/// unknown if later messages may have expired. The client then gets an error, and so learns that it has missed messages.
fn bound<S: MessageSource>(
    query: &Query,
    selection: &Selection,
    id: &str,
    source: &Retained<S>,
) -> Result<Option<u64>, S::Damage> {
    let Some(place) = place_of(id) else { return Ok(None) };
    if !selection.issued.iter().any(|issued| issued == id) {
        return Ok(named(id, source)?.map(|kept| kept.index));
    }
    // Check that no message after `place` has expired. Messages expire oldest first, so finding one at or before `place` proves
    // it. So does finding the archive's very first message, at the log index `query.archive`.
    let before = Some(place.max(query.archive).saturating_add(1));
    let is_whole =
        query.archive == 0 || !source.page(&Wanted { before, newest: true, max: 1, ..Wanted::default() })?.messages.is_empty();
    Ok(is_whole.then_some(place))
}

fn named<S: MessageSource>(id: &str, source: &Retained<S>) -> Result<Option<ArchivedMessage>, S::Damage> {
    let kept = place_of(id).map(|index| source.at(index)).transpose()?.flatten();
    Ok(kept.filter(|kept| kept.message.stanza_id == id))
}

fn unknown(id: &str) -> StanzaError {
    StanzaError::new(Condition::ItemNotFound).text(format!("there is no message {id:?} in this archive"))
}

/// Answers a query with an `ids` filter. It reads one message at a time, and keeps only those that fit into the page.
fn by_ids<'a, S: MessageSource>(
    query: &'a Query,
    selection: &'a Selection,
    wanted: &Wanted,
    source: &Retained<S>,
) -> Searched<Found<'a>, S> {
    let mut ids: Vec<_> = selection.ids.iter().map(|id| (place_of(id), id)).collect();
    ids.sort_unstable();
    ids.dedup();
    if wanted.newest {
        ids.reverse();
    }
    let (mut found, mut count, mut has_all) = (Found::nothing(query, selection), 0, true);
    for (_, id) in ids {
        let Some(kept) = named(id, source)? else { return Ok(Err(unknown(id))) };
        if wanted.takes(&kept) && is_of(query, selection, &kept) {
            count += 1;
            has_all = has_all && found.add(&kept);
        }
    }
    (found.complete, found.count) = (has_all, (selection.max == 0).then_some(count));
    Ok(Ok(found))
}

/// Whether the message passes the `with` filter. An occupant JID matches by nick. Any other JID matches the sender's account or
/// session, but only if the requester may see the sender's real JID.
fn is_of(query: &Query, selection: &Selection, kept: &ArchivedMessage) -> bool {
    let Some(with) = selection.with.as_ref().filter(|_| selection.is_by_sender(&query.room)) else { return true };
    if with.to_bare() == query.room {
        return kept.message.nick.as_ref().is_some_and(|nick| query.room.with_nick(nick).as_str() == with.as_str());
    }
    shown(query, kept).is_some_and(|sender| match with.to_full().zip(sender.session.as_ref()) {
        Some((with, session)) => with == *session,
        None => sender.jid == with.to_bare(),
    })
}

/// Returns the sender if the requester may see the sender's real JID. For an ordinary user to see another's JID, the room must be
/// non-anonymous both now and at the time of the message (§6.1.2).
fn shown<'a>(query: &Query, kept: &'a ArchivedMessage) -> Option<&'a Sender> {
    let is_own = kept.message.occupant_id.as_ref() == Some(&query.asker);
    kept.sender.as_ref().filter(|sender| (sender.shown && query.is_non_anonymous) || query.sees_jids || is_own)
}

/// Wraps an archived message in a `<result/>` message.
fn result(query: &Query, selection: &Selection, kept: &ArchivedMessage) -> Encoded {
    let message = &kept.message;
    let is_wiped = message.content.is_empty();
    let (mut out, room) = (String::new(), query.room.as_str());
    let finished =
        |out: &str| StanzaWriter::new(StanzaName::Message).attribute("from", room).fragment(&Fragment::from_stored(out)).finish();
    let result = Element::new("result", ns::MAM).with_some("queryid", selection.queryid.as_deref());
    open(&mut out, &result.with("id", &message.stanza_id), ns::CLIENT);
    open(&mut out, &Element::new("forwarded", ns::FORWARD), ns::MAM);
    Element::new("delay", ns::DELAY).with("stamp", &message.time.to_string()).write(&mut out, ns::FORWARD);
    if is_wiped {
        // XEP-0313 §3: a retracted message still appears if its tombstone is unreadable. The result then has only an id and a
        // time.
        out.push_str("</forwarded></result>");
        return finished(&out);
    }
    let from = message.nick.as_ref().map_or_else(|| room.to_owned(), |nick| query.room.with_nick(nick).to_string());
    let forwarded = Element::new("message", ns::CLIENT)
        .with("from", &from)
        .with("id", message.id.as_deref().unwrap_or(&message.stanza_id))
        .with("type", "groupchat");
    let forwarded = message.lang.as_deref().map_or(forwarded.clone(), |lang| forwarded.in_language(lang));
    open(&mut out, &forwarded, ns::FORWARD);
    out.push_str(message.content.as_str());
    message.occupant_id.iter().for_each(|id| occupant_id(id).write(&mut out, ns::CLIENT));
    shown(query, kept).iter().for_each(|sender| sender.to_element().write(&mut out, ns::CLIENT));
    out.push_str("</message></forwarded></result>");
    finished(&out)
}

/// Writes the start tag of `element`, which must have no children.
fn open(out: &mut String, element: &Element, context: &str) {
    element.write(out, context);
    out.truncate(out.len() - "/>".len());
    out.push('>');
}

impl Sender {
    /// The `<x/>` element with the sender's real JID, as in the presences of a non-anonymous room.
    fn to_element(&self) -> Element {
        let item = Element::new("item", ns::MUC_USER)
            .with("affiliation", self.affiliation.as_str())
            .with("jid", self.session.as_ref().map_or(self.jid.as_str(), |session| session.as_str()))
            .with("role", self.role.as_str());
        Element::new("x", ns::MUC_USER).with_child(item)
    }
}
