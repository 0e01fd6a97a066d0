//! The archive of a room (XEP-0313): what goes into it, what a client may ask of it, and how the answer looks. Where the messages
//! lie is no business of this crate: it reads them from a [`Source`].

mod kept;
mod source;

use conclave_xmpp::{
    BareJid, Condition, Element, Encoded, Fragment, FullJid, Iq, Jid, Stanza, StanzaError, StanzaName, StanzaWriter, Timestamp,
    ns,
};

pub use crate::features::archive::SINCE_LEVEL;
use crate::render::occupant_id;
pub use crate::stanza_id::place_of;
pub use kept::{Archived, Kept, Sender, Tombstone};
use source::Retained;
pub use source::{Extent, InMemory, Page, Retention, Source, Wanted};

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
    /// Who asks.
    pub asker: FullJid,
    /// Whether the asker sees who sent what.
    pub sees_jids: bool,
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
    let found = match find(query, selection, source)? {
        Ok(found) => found,
        Err(error) => return Ok(Stanza::Iq(query.iq.clone()).error_reply(&error).into_iter().collect()),
    };
    let mut answer: Vec<Encoded> = found.messages.iter().map(|kept| result(query, selection, kept)).collect();
    if selection.flipped {
        answer.reverse();
    }
    answer.push(query.iq.result(Some(&fin(&found, source.extent.count.filter(|_| selection.takes_all())))));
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

type Found<S> = Result<Result<Page, StanzaError>, <S as Source>::Damage>;

fn find<S: Source>(query: &Query, selection: &Selection, source: &Retained<S>) -> Found<S> {
    // Every id that a client names must be there, or its next page would not follow the one before.
    let mut missing = None;
    let mut place = |id: &str| -> Result<Option<Kept>, S::Damage> {
        let kept = place_of(id).map(|index| source.at(index)).transpose()?.flatten();
        let kept = kept.filter(|kept| kept.message.stanza_id == id);
        if kept.is_none() && missing.is_none() {
            missing = Some(id.to_owned());
        }
        Ok(kept)
    };
    let mut named = Vec::new();
    for id in &selection.ids {
        named.extend(place(id)?);
    }
    let mut bound = |id: Option<&String>| -> Result<Option<u64>, S::Damage> {
        let kept = id.map(|id| place(id)).transpose()?.flatten();
        Ok(kept.map(|kept| kept.index))
    };
    let (after_id, before_id) = (bound(selection.after_id.as_ref())?, bound(selection.before_id.as_ref())?);
    let (after, before, newest) = match &selection.page {
        Place::First => (None, None, false),
        Place::After(id) => (bound(Some(id))?, None, false),
        Place::Before(id) => (None, bound(Some(id))?, true),
        Place::Last => (None, None, true),
    };
    if let Some(id) = missing {
        return Ok(Err(StanzaError::new(Condition::ItemNotFound).text(format!("there is no message {id:?} in this archive"))));
    }
    let wanted = Wanted {
        after: after.max(after_id),
        before: [before, before_id].into_iter().flatten().min(),
        since: selection.since,
        until: selection.until,
        newest,
        max: selection.max,
    };
    if !selection.ids.is_empty() {
        named.sort_by_key(|kept| kept.index);
        named.dedup_by_key(|kept| kept.index);
        named.retain(|kept| wanted.takes(kept) && is_of(query, selection, kept));
        return Ok(Ok(cut(Page { messages: named, complete: true }, newest, selection.max)));
    }
    if selection.with.is_none() {
        return Ok(Ok(cut(source.page(&wanted)?, newest, selection.max)));
    }
    of_one_sender(query, selection, wanted, source)
}

/// Looks through the archive page by page, because it is not sorted by senders.
fn of_one_sender<S: Source>(query: &Query, selection: &Selection, mut wanted: Wanted, source: &Retained<S>) -> Found<S> {
    let (mut found, mut looked_at) = (Vec::new(), 0);
    wanted.max = selection.max.max(100);
    loop {
        let Page { messages, complete } = source.page(&wanted)?;
        looked_at += messages.len();
        if wanted.newest {
            wanted.before = messages.first().map(|kept| kept.index).or(wanted.before);
        } else {
            wanted.after = messages.last().map(|kept| kept.index).or(wanted.after);
        }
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

/// An address of the room means the nick. Any other one means the account, and counts only where the asker sees it.
fn is_of(query: &Query, selection: &Selection, kept: &Kept) -> bool {
    let Some(with) = &selection.with else { return true };
    if with.to_bare() == query.room {
        let nick = kept.message.nick.as_ref().map(|nick| query.room.with_nick(nick).to_string());
        return nick.unwrap_or_else(|| query.room.to_string()) == with.to_string();
    }
    shown(query, kept).is_some_and(|sender| sender.jid == with.to_bare())
}

fn shown<'a>(query: &Query, kept: &'a Kept) -> Option<&'a Sender> {
    kept.sender.as_ref().filter(|sender| sender.shown || query.sees_jids || sender.jid == query.asker.to_bare())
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
            .with("jid", self.jid.as_str())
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
