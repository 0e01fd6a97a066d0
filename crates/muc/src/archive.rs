//! The archive of a room (XEP-0313): what goes into it, what a client may ask of it, and how the answer looks. Where the messages
//! lie is no business of this crate: it reads them from a [`Source`].

mod kept;
mod revisions;
mod source;

use std::sync::Arc;

use conclave_xmpp::{
    BareJid, Condition, Element, Encoded, Fragment, Iq, Jid, Stanza, StanzaError, StanzaName, StanzaWriter, Timestamp, ns,
};

pub use crate::features::archive::SINCE_LEVEL;
use crate::render::occupant_id;
pub use crate::stanza_id::place_of;
pub use kept::{Archived, Kept, Sender, Tombstone};
pub use revisions::{Lookup, Revision, look_up};
pub use source::{Extent, InMemory, Page, Retention, Source, Wanted};
use source::{Retained, SCANNED_AT_ONCE, scan};

/// Bytes of the messages of one page together. A page with more ends early, so that one answer never fills a client's queue.
const PAGE_BYTES_MAX: usize = 256 * 1024;

/// Messages that the room looks at for one page of those of a single sender, at most. Ten thousand take some hundredths of a second.
const LOOKED_AT_MAX: usize = 10_000;

/// An authorized archive query.
#[derive(Clone, PartialEq, Debug)]
pub struct Query {
    /// The room.
    pub room: BareJid,
    /// The archive.
    pub archive: u64,
    /// The IQ that asks, without its content.
    pub iq: Iq,
    /// The occupant id of the asker. Unlike its JID, no former account of the same name had it.
    pub asker: Arc<str>,
    /// Whether the asker sees who sent what.
    pub sees_jids: bool,
    /// Whether the room now shows real JIDs to everybody.
    pub is_non_anonymous: bool,
    /// Which messages the archive still shows.
    pub retention: Retention,
    /// What is asked.
    pub asked: Asked,
}

/// What can be asked of an archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Asked {
    /// Its first and its last message.
    Metadata,
    /// Messages.
    Messages(Box<Selection>),
}

/// Which messages are asked for, and in which pages.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Selection {
    /// The client's name for its question. Each message of the answer repeats it.
    pub queryid: Option<String>,
    /// None from before this time.
    pub since: Option<Timestamp>,
    /// None from after this time.
    pub until: Option<Timestamp>,
    /// Only those behind the message with this id.
    pub after_id: Option<String>,
    /// Only those in front of the message with this id.
    pub before_id: Option<String>,
    /// Those bounds that are stanza ids of this room, whether it has archived their messages or not.
    pub issued: Vec<String>,
    /// Only these.
    pub ids: Vec<String>,
    /// Only those of this sender: an occupant's address, or an account.
    pub with: Option<Jid>,
    /// Messages of a page, at most.
    pub max: usize,
    /// Which page.
    pub page: Place,
    /// Whether the newest of the page comes first.
    pub flipped: bool,
}

impl Selection {
    /// Whether all messages are asked for, if in pages.
    fn takes_all(&self) -> bool {
        let bounds = self.since.is_some() || self.until.is_some() || self.after_id.is_some() || self.before_id.is_some();
        !bounds && self.ids.is_empty() && self.with.is_none()
    }

    /// §4.1.1: the bare JID of the room matches every occupant's address, so it filters nothing.
    fn is_by_sender(&self, room: &BareJid) -> bool {
        self.with.as_ref().is_some_and(|with| with.as_str() != room.as_str())
    }
}

/// The place of a page among all messages that are asked for.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Place {
    /// The first one.
    #[default]
    First,
    /// The one behind the message with this id.
    After(String),
    /// The one in front of the message with this id.
    Before(String),
    /// The last one.
    Last,
}

/// The answer to a question: the messages, and behind them the result, or an error alone.
///
/// # Errors
/// Those of the source. Nothing of the answer may leave then.
pub fn answer<S: Source>(query: &Query, all: &S) -> Result<Vec<Encoded>, S::Damage> {
    let source = &Retained { all, extent: all.extent(query.retention)? };
    let selection = match &query.asked {
        Asked::Metadata => return metadata(query, source).map(|answer| vec![answer]),
        Asked::Messages(selection) => selection,
    };
    let Found { page: found, count } = match find(query, selection, source)? {
        Ok(found) => found,
        Err(error) => return Ok(Stanza::Iq(query.iq.clone()).error_reply(&error).into_iter().collect()),
    };
    let mut answer: Vec<Encoded> = found.messages.iter().map(|kept| result(query, selection, kept)).collect();
    if selection.flipped {
        answer.reverse();
    }
    answer.push(query.iq.result(Some(&fin(&found, count))));
    Ok(answer)
}

fn metadata<S: Source>(query: &Query, source: &Retained<S>) -> Result<Encoded, S::Damage> {
    let end = |newest| source.page(&Wanted { newest, max: 1, ..Wanted::default() });
    let element = |name, kept: &Kept| {
        let stamp = kept.message.time.to_string();
        Element::new(name, ns::MAM).with("id", &kept.message.stanza_id).with("timestamp", &stamp)
    };
    let (first, last) = (end(false)?, end(true)?);
    let ends = first.messages.first().map(|kept| element("start", kept)).into_iter();
    let ends = ends.chain(last.messages.last().map(|kept| element("end", kept)));
    Ok(query.iq.result(Some(&Element::new("metadata", ns::MAM).with_children(ends))))
}

/// A page, and the number of messages on all pages if that is known.
struct Found {
    page: Page,
    count: Option<u64>,
}

/// The result of a search, or the error for the client, or that of the source.
type Searched<T, S> = Result<Result<T, StanzaError>, <S as Source>::Damage>;

fn find<S: Source>(query: &Query, selection: &Selection, source: &Retained<S>) -> Searched<Found, S> {
    let wanted = match wanted(query, selection, source)? {
        Ok(wanted) => wanted,
        Err(error) => return Ok(Err(error)),
    };
    if !selection.ids.is_empty() {
        return by_ids(query, selection, &wanted, source);
    }
    // XEP-0059 §2.7: a client that wants no message asks for their number.
    if selection.max == 0 && !selection.takes_all() {
        let mut count = 0;
        let is_all =
            scan(wanted, LOOKED_AT_MAX, |wanted| source.page(wanted), |kept| count += u64::from(is_of(query, selection, kept)))?;
        let page = Page { messages: Vec::new(), complete: is_all && count == 0 };
        return Ok(Ok(Found { page, count: is_all.then_some(count) }));
    }
    let page = match selection.is_by_sender(&query.room) {
        true => of_one_sender(query, selection, wanted, source)?,
        false => Ok(cut(source.page(&wanted)?, wanted.newest, selection.max)),
    };
    Ok(page.map(|page| Found { page, count: source.extent.count.filter(|_| selection.takes_all()) }))
}

/// The bounds of the page. Every id that a client names must be known, or its next page would not follow the one before.
fn wanted<S: Source>(query: &Query, selection: &Selection, source: &Retained<S>) -> Searched<Wanted, S> {
    let (after, before, newest) = match &selection.page {
        Place::First => (None, None, false),
        Place::After(id) => (Some(id), None, false),
        Place::Before(id) => (None, Some(id), true),
        Place::Last => (None, None, true),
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

/// The place in the log that a bound names. Clients catch up from the last id that they saw, also if the room did not archive that
/// message. Such an id is a place as long as no later message has expired: otherwise the client has to learn of the gap.
fn bound<S: Source>(query: &Query, selection: &Selection, id: &str, source: &Retained<S>) -> Result<Option<u64>, S::Damage> {
    let Some(place) = place_of(id) else { return Ok(None) };
    if !selection.issued.iter().any(|issued| issued == id) {
        return Ok(named(id, source)?.map(|kept| kept.index));
    }
    // The number of an archive is the place of its first message.
    let before = Some(place.max(query.archive).saturating_add(1));
    let is_whole =
        query.archive == 0 || !source.page(&Wanted { before, newest: true, max: 1, ..Wanted::default() })?.messages.is_empty();
    Ok(is_whole.then_some(place))
}

fn named<S: Source>(id: &str, source: &Retained<S>) -> Result<Option<Kept>, S::Damage> {
    let kept = place_of(id).map(|index| source.at(index)).transpose()?.flatten();
    Ok(kept.filter(|kept| kept.message.stanza_id == id))
}

fn unknown(id: &str) -> StanzaError {
    StanzaError::new(Condition::ItemNotFound).text(format!("there is no message {id:?} in this archive"))
}

fn by_ids<S: Source>(query: &Query, selection: &Selection, wanted: &Wanted, source: &Retained<S>) -> Searched<Found, S> {
    let mut messages = Vec::new();
    for id in &selection.ids {
        let Some(kept) = named(id, source)? else { return Ok(Err(unknown(id))) };
        messages.push(kept);
    }
    messages.sort_by_key(|kept| kept.index);
    messages.dedup_by_key(|kept| kept.index);
    messages.retain(|kept| wanted.takes(kept) && is_of(query, selection, kept));
    let count = (selection.max == 0).then_some(messages.len() as u64);
    Ok(Ok(Found { page: cut(Page { messages, complete: true }, wanted.newest, selection.max), count }))
}

/// Looks through the archive page by page, because it is not sorted by senders.
fn of_one_sender<S: Source>(query: &Query, selection: &Selection, mut wanted: Wanted, source: &Retained<S>) -> Searched<Page, S> {
    let (mut found, mut looked_at) = (Vec::new(), 0);
    wanted.max = selection.max.max(SCANNED_AT_ONCE);
    loop {
        let Page { messages, complete } = source.page(&wanted)?;
        looked_at += messages.len();
        wanted.pass(&messages);
        let here = messages.into_iter().filter(|kept| is_of(query, selection, kept));
        if wanted.newest {
            found.splice(0..0, here);
        } else {
            found.extend(here);
        }
        if complete || found.len() > selection.max {
            return Ok(Ok(cut(Page { messages: found, complete }, wanted.newest, selection.max)));
        }
        if looked_at >= LOOKED_AT_MAX {
            if !found.is_empty() {
                return Ok(Ok(cut(Page { messages: found, complete: false }, wanted.newest, selection.max)));
            }
            let text = format!(
                "none of the {looked_at} messages searched is from this sender; narrow the time range with start and end"
            );
            return Ok(Err(StanzaError::wait(&text)));
        }
    }
}

/// Leaves what fits into one page. The rest is on the next one.
fn cut(mut page: Page, newest: bool, max: usize) -> Page {
    let mut bytes = 0;
    let mut fits = |kept: &Kept| {
        bytes += kept.message.content.as_str().len();
        bytes <= PAGE_BYTES_MAX
    };
    // The first one fits in any case: a room takes no message that is as long.
    let mut count = |all: &mut dyn Iterator<Item = &Kept>| all.take(max).take_while(|kept| fits(kept)).count();
    let len = page.messages.len();
    let kept = if newest { count(&mut page.messages.iter().rev()) } else { count(&mut page.messages.iter()) };
    let kept = kept.max(len.min(max).min(1));
    if kept < len {
        page.complete = false;
        if newest { drop(page.messages.drain(..len - kept)) } else { page.messages.truncate(kept) }
    }
    page
}

/// An occupant's address means the nick. Any other one means the account or its session, and counts only where the asker sees it.
fn is_of(query: &Query, selection: &Selection, kept: &Kept) -> bool {
    let Some(with) = selection.with.as_ref().filter(|_| selection.is_by_sender(&query.room)) else { return true };
    if with.to_bare() == query.room {
        return kept.message.nick.as_ref().is_some_and(|nick| query.room.with_nick(nick).as_str() == with.as_str());
    }
    shown(query, kept).is_some_and(|sender| match with.to_full().zip(sender.session.as_ref()) {
        Some((with, session)) => with == *session,
        None => sender.jid == with.to_bare(),
    })
}

/// §6.1.2: everybody sees the sender only if the room showed it then, and shows real JIDs now.
fn shown<'a>(query: &Query, kept: &'a Kept) -> Option<&'a Sender> {
    let is_own = kept.message.occupant_id.as_ref() == Some(&query.asker);
    kept.sender.as_ref().filter(|sender| (sender.shown && query.is_non_anonymous) || query.sees_jids || is_own)
}

/// One message of the answer.
fn result(query: &Query, selection: &Selection, kept: &Kept) -> Encoded {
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
        // XEP-0313 §3: a message whose tombstone cannot be read keeps its id and its time.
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

/// Writes the start tag of an element that has no content of its own.
fn open(out: &mut String, element: &Element, context: &str) {
    element.write(out, context);
    out.truncate(out.len() - "/>".len());
    out.push('>');
}

impl Sender {
    /// As in the presences of rooms that show accounts.
    fn to_element(&self) -> Element {
        let item = Element::new("item", ns::MUC_USER)
            .with("affiliation", self.affiliation.as_str())
            .with("jid", self.session.as_ref().map_or(self.jid.as_str(), |session| session.as_str()))
            .with("role", self.role.as_str());
        Element::new("x", ns::MUC_USER).with_child(item)
    }
}

fn fin(page: &Page, count: Option<u64>) -> Element {
    let text = |name, text: &str| Element::new(name, ns::RSM).with_text(text);
    let end = |name, kept: Option<&Kept>| kept.map(|kept| text(name, &kept.message.stanza_id));
    let set = Element::new("set", ns::RSM)
        .with_children(end("first", page.messages.first()))
        .with_children(end("last", page.messages.last()))
        .with_children(count.map(|count| text("count", &count.to_string())));
    Element::new("fin", ns::MAM).with_some("complete", page.complete.then_some("true")).with_child(set)
}
