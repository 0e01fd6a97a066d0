//! The archive of a room (XEP-0313): what goes into it, what a client may ask of it, and how the answer looks. Where the messages
//! lie is no business of this crate: it reads them from a [`Source`].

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
pub use kept::{Archived, Kept, Sender, Tombstone};
use page::Found;
pub use revisions::{Lookup, Revision, look_up};
use source::Retained;
pub use source::{Extent, InMemory, Page, Retention, Source, Wanted};

/// Messages that the room looks at for one page of those of a single sender, at most. Ten thousand take some hundredths of a second.
const LOOKED_AT_MAX: usize = 10_000;

/// An authorized archive query.
#[derive(Clone, PartialEq, Debug)]
pub struct Query {
    /// The room.
    pub room: BareJid,
    /// The archive.
    pub archive: u64,
    /// The IQ that asks, without its content. Each message of the answer goes to its `from`.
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
    Ok(match find(query, selection, source)? {
        Ok(found) => found.into_stanzas(),
        Err(error) => Stanza::Iq(query.iq.clone()).error_reply(&error).into_iter().collect(),
    })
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

/// The result of a search, or the error for the client, or that of the source.
type Searched<T, S> = Result<Result<T, StanzaError>, <S as Source>::Damage>;

fn find<'a, S: Source>(query: &'a Query, selection: &'a Selection, source: &Retained<S>) -> Searched<Found<'a>, S> {
    let wanted = match wanted(query, selection, source)? {
        Ok(wanted) => wanted,
        Err(error) => return Ok(Err(error)),
    };
    if !selection.ids.is_empty() {
        return by_ids(query, selection, &wanted, source);
    }
    let found = Found::nothing(query, selection);
    // XEP-0059 §2.7: a client that wants no message asks for their number.
    let counts = selection.max == 0 && !selection.takes_all();
    Ok(Ok(if counts { found.counted(wanted, source)? } else { found.read(wanted, source)? }))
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

/// Reads one message at a time, and keeps only those that fit into the page.
fn by_ids<'a, S: Source>(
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
