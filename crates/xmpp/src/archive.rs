//! Message archives (XEP-0313): the queries, paging and replies that rooms and accounts share. This crate stores no archive; it
//! reads messages from a [`MessageSource`].

mod account_message;
mod batches;
pub mod file_retractions;
mod folding;
pub mod joined;
mod later_edits;
mod page;
mod request;
mod scanned;
mod search;
mod sieve;
mod source;
mod ties;
pub mod unread;

use crate::element::write_plain_attribute;
use crate::{BareJid, Condition, Element, Encoded, Iq, Stamp, Stanza, StanzaError, StanzaName, StanzaWriter, Timestamp, ns};
pub use account_message::AccountMessage;
pub use folding::searchable;
pub use joined::{Joined, Placed};
use page::Found;
pub use request::{ArchiveRequest, InvalidQuery, PagePosition, SEARCH_FIELD, SEARCH_FIELDS, Selection, form, search_offer};
pub use scanned::ScannedMessage;
pub use search::{Words, contains_phrase};
pub use sieve::{PartyName, Sieve};
pub use source::{Extent, InMemory, MessagePage, MessageSource, Retention, Wanted, scan};

/// Every stanza id begins with its log index, in this many hexadecimal digits.
const PLACE_DIGITS: usize = 16;

/// A usual `<result/>` message adds fewer bytes than this to the content of its record.
const RESULT_FRAME_BYTES: usize = 768;

/// A message of an archive.
pub trait ArchiveRecord: Clone {
    /// The log index of the message. It is unique within the archive.
    fn index(&self) -> u64;
    /// When the message was archived.
    fn time(&self) -> Timestamp;
    /// The id by which clients name the message.
    fn stanza_id(&self) -> &str;
    /// The size of the message's content, in bytes.
    fn bytes(&self) -> usize;
    /// The bare JID that has sent a room's message, if that is known.
    fn account(&self) -> Option<&str> {
        None
    }
    /// What a count or a search needs to know of the message.
    fn scanned(&self) -> ScannedMessage<'_>;
}

/// An authorized query, with the rules that differ between rooms and accounts.
pub trait ArchiveQuery {
    /// The messages of the archive.
    type Record: ArchiveRecord;
    /// The maximum number of messages that one query scans for matches, unless it has words.
    const SCANNED_MAX: usize;
    /// The room or account that has the archive, and the archive's id.
    fn archive(&self) -> (&BareJid, u64);
    /// The request. Its `from` is the requester.
    fn iq(&self) -> &Iq;
    /// Whether `matches` can reject a message.
    fn filters(&self, selection: &Selection) -> bool;
    /// Whether a message passes the filters `with`, `words` and `contains`.
    fn matches(&self, selection: &Selection, record: &Self::Record) -> bool;
    /// A nick or a local part that each message has which passes the filter `with`. An archive's index knows these names.
    fn party(&self, selection: &Selection) -> Option<PartyName> {
        Some(PartyName::LocalPart(selection.with.as_ref()?.local()?.to_owned()))
    }
    /// Whether no query may return the message at this log index. Such messages are rare, so each just leaves its page shorter.
    fn hides(&self, _index: u64, _message: &ScannedMessage) -> bool {
        false
    }
    /// The [`ScannedMessage::sender`] of the requester's own messages.
    fn own_sender(&self) -> &str;
    /// Older messages count as read.
    fn unread_since(&self) -> Option<Timestamp> {
        None
    }
    /// Writes the `<message/>` inside `<forwarded/>`.
    fn write(&self, record: &Self::Record, out: &mut String);
}

/// Extracts the log index from a stanza id. This also succeeds for another archive's id, so the caller must check that the message
/// at that index has this id.
pub fn place_of(id: &str) -> Option<u64> {
    let digits = id.get(..PLACE_DIGITS).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
    u64::from_str_radix(digits, 16).ok()
}

/// The reply to a query: the matching messages followed by the IQ result, or a single error stanza.
///
/// # Errors
/// Fails if the source cannot be read. The caller must then send no part of the reply.
pub fn answer<Q: ArchiveQuery, S: MessageSource<Record = Q::Record>>(
    query: &Q,
    asked: &ArchiveRequest,
    source: &Joined<S>,
) -> Result<Vec<Encoded>, S::Damage> {
    let selection = match asked {
        ArchiveRequest::Metadata => return metadata(query, source).map(|answer| vec![answer]),
        ArchiveRequest::Unread { after } => {
            let count = unread::count(query, after.clone(), source)?;
            return Ok(vec![query.iq().result(Some(&count))]);
        }
        ArchiveRequest::Messages(selection) => selection,
    };
    Ok(match find(query, selection, source)? {
        Ok(found) => found.into_stanzas(),
        Err(error) => Stanza::Iq(query.iq().clone()).error_reply(&error).into_iter().collect(),
    })
}

fn metadata<S: MessageSource>(query: &impl ArchiveQuery, source: &Joined<S>) -> Result<Encoded, S::Damage> {
    let mut ends = Vec::new();
    for (name, newest) in [("start", false), ("end", true)] {
        if let Some(kept) = source.page(&Wanted { newest, max: 1, ..Wanted::default() })?.messages.first() {
            let stamp = ties::stamp(kept, source)?.to_string();
            ends.push(Element::new(name, ns::MAM).with("id", kept.stanza_id()).with("timestamp", &stamp));
        }
    }
    Ok(query.iq().result(Some(&Element::new("metadata", ns::MAM).with_children(ends))))
}

/// The result of a search. The outer error means that the archive could not be read; the inner one is sent to the client.
type Searched<T, S> = Result<Result<T, StanzaError>, <S as MessageSource>::Damage>;

fn find<'a, Q: ArchiveQuery, S: MessageSource<Record = Q::Record>>(
    query: &'a Q,
    selection: &'a Selection,
    source: &Joined<S>,
) -> Searched<Found<'a, Q>, S> {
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

/// Converts the page's boundaries from stanza ids to positions. An unknown id is an error, because a guessed position could
/// make the client miss messages between two pages.
fn wanted<S: MessageSource>(query: &impl ArchiveQuery, selection: &Selection, source: &Joined<S>) -> Searched<Wanted, S> {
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
    let wanted = Wanted { after, before, newest, max: selection.max, ..Wanted::default() };
    ties::within_times(wanted, selection, source).map(Ok)
}

/// The position that the stanza id `id` refers to; `None` if the id is unknown.
///
/// Clients catch up from the last id that they saw, so even the id of an unarchived message is accepted. But the id counts as
/// unknown if later messages may have expired. The client then gets an error, and so learns that it has missed messages.
fn bound<S: MessageSource>(
    query: &impl ArchiveQuery,
    selection: &Selection,
    id: &str,
    source: &Joined<S>,
) -> Result<Option<u64>, S::Damage> {
    let issued_at = place_of(id).filter(|_| selection.issued.iter().any(|issued| issued == id));

    // A merge can bring back a message with an id that this archive has issued.
    if (issued_at.is_none() || source.has_older_part())
        && let Some((_, position)) = source.positions(&[id])?.pop_first()
    {
        return Ok(Some(position));
    }
    let Some(place) = issued_at else { return Ok(None) };

    let (_, archive) = query.archive();
    let is_whole = archive == 0 || source.is_whole_after(place, archive)?;
    Ok(joined::position_of(id).filter(|_| is_whole))
}

fn unknown(id: &str) -> StanzaError {
    StanzaError::new(Condition::ItemNotFound).text(format!("there is no message {id:?} in this archive"))
}

/// Answers a query with an `ids` filter. It reads one message at a time, and keeps only those that fit into the page.
fn by_ids<'a, Q: ArchiveQuery, S: MessageSource<Record = Q::Record>>(
    query: &'a Q,
    selection: &'a Selection,
    wanted: &Wanted,
    source: &Joined<S>,
) -> Searched<Found<'a, Q>, S> {
    let places = source.positions(&Vec::from_iter(selection.ids.iter().map(String::as_str)))?;
    let mut ids: Vec<_> = selection.ids.iter().map(|id| (places.get(id), id)).collect();
    ids.sort_unstable();
    ids.dedup();
    if wanted.newest {
        ids.reverse();
    }
    let (mut found, mut count, mut has_all) = (Found::nothing(query, selection), 0, true);
    for (place, id) in ids {
        let kept = place.map(|place| source.at(*place)).transpose()?.flatten();
        let Some(kept) = kept.filter(|kept| !query.hides(kept.record.index(), &kept.scanned())) else {
            return Ok(Err(unknown(id)));
        };
        if wanted.takes(&kept) && found.takes(&kept, source)? {
            count += 1;
            has_all = has_all && found.add(&kept, ties::stamp(&kept, source)?);
        }
    }
    (found.complete, found.count) = (has_all, (selection.max == 0).then_some(count));
    Ok(Ok(found))
}

/// Wraps an archived message in a `<result/>` message.
fn result<Q: ArchiveQuery>(query: &Q, selection: &Selection, kept: &Q::Record, stamp: Stamp) -> Encoded {
    StanzaWriter::with_capacity(StanzaName::Message, RESULT_FRAME_BYTES + kept.bytes())
        .attribute("from", query.archive().0.as_str())
        .content(|out| write_result(query, selection, kept, stamp, out))
        .finish()
}

/// An export does this for each message of a site, so it builds no elements.
fn write_result<Q: ArchiveQuery>(query: &Q, selection: &Selection, kept: &Q::Record, stamp: Stamp, out: &mut String) {
    out.extend(["<result xmlns='", ns::MAM, "'"]);
    if let Some(queryid) = &selection.queryid {
        write_plain_attribute(out, "queryid", queryid);
    }
    write_plain_attribute(out, "id", kept.stanza_id());

    out.extend(["><forwarded xmlns='", ns::FORWARD, "'><delay xmlns='", ns::DELAY, "' stamp='", &stamp.to_string(), "'/>"]);
    query.write(kept, out);
    out.push_str("</forwarded></result>");
}
