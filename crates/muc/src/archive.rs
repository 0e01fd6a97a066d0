//! The archive of a room (XEP-0313): its records, the queries that clients can make, and their replies. This crate stores no
//! archive; it reads messages from a [`MessageSource`].

mod feed_only;
mod kept;
mod revisions;
mod search;
mod with_history;

use std::sync::Arc;

pub use conclave_xmpp::archive::joined::{live_part, older_part};
use conclave_xmpp::archive::{self, ArchiveQuery, PartyName, ScannedMessage};
pub use conclave_xmpp::archive::{
    ArchiveRequest, Extent, InMemory, Joined, MessagePage, MessageSource, PagePosition, Retention, Selection, Wanted,
};
use conclave_xmpp::content::classify;
use conclave_xmpp::{BareJid, Element, Encoded, Iq, Jid, Timestamp, ns};

use crate::affiliation::Affiliation;
use crate::import_export;
use crate::render::occupant_id;
use crate::role::Role;
pub use crate::stanza_id::place_of;
use crate::trimming::PartEnds;
pub use feed_only::{both_archives, feed_only_archive, room_archive, whole_archive};
pub use kept::{Archived, ArchivedMessage, Sender, Tombstone};
pub use revisions::{LookedUp, Lookup, Revision, look_up};
pub use search::{MessageSearch, SearchPage};
use with_history::WithHistory;

/// The maximum number of messages to scan in one search, for example when filtering by kind. Scanning 10,000 takes some tens of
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
    /// Older messages count as read: they are from before the requester's membership.
    pub unread_since: Option<Timestamp>,
    /// What the room's limits have erased. Each part of the source must begin after these messages.
    pub trimmed: PartEnds,
    /// Whether a merge has given the archive an older part.
    pub is_merged: bool,
    /// What the client requests.
    pub asked: ArchiveRequest,
    /// The log index of the one message that the service requests by its id. That message may be feed-only: nobody can guess the
    /// id, and a backend must be able to fetch what a truncated event omits.
    pub fetched: Option<u64>,
    /// Messages of the room's history that the query sees too, oldest first.
    pub history: Vec<ArchivedMessage>,
}

/// The reply to a query: the matching messages followed by the IQ result, or a single error stanza.
///
/// # Errors
/// Fails if the source cannot be read. The caller must then send no part of the reply.
pub fn answer<S: MessageSource<Record = ArchivedMessage>>(query: &Query, all: &S) -> Result<Vec<Encoded>, S::Damage> {
    let older = all.older();
    if query.history.is_empty() {
        return archive::answer(query, &query.asked, &Joined::of(all, older.as_ref(), query.retention)?);
    }

    let live = WithHistory { archive: all, history: &query.history };
    let older = older.as_ref().map(|archive| WithHistory { archive, history: &[] });
    archive::answer(query, &query.asked, &Joined::of(&live, older.as_ref(), query.retention)?)
}

impl Query {
    fn is_of_service(&self) -> bool {
        self.iq.head.from.as_ref().is_some_and(|asker| asker.to_bare().as_str() == self.room.domain())
    }

    /// Whether it asks for an unread count.
    pub fn is_count(&self) -> bool {
        matches!(self.asked, ArchiveRequest::Unread { .. })
    }
}

impl ArchiveQuery for Query {
    type Record = ArchivedMessage;
    const SCANNED_MAX: usize = LOOKED_AT_MAX;

    fn archive(&self) -> (&BareJid, u64) {
        (&self.room, self.archive)
    }

    fn iq(&self) -> &Iq {
        &self.iq
    }

    fn filters(&self, selection: &Selection) -> bool {
        wanted_sender(self, selection).is_some()
            || selection.content_kind.is_some()
            || !selection.words.is_empty()
            || selection.contains.is_some()
    }

    fn matches(&self, selection: &Selection, kept: &ArchivedMessage) -> bool {
        is_of(self, selection, kept)
            && selection.content_kind.is_none_or(|kind| classify(&kept.payloads()).kind == kind)
            && selection.words.are_in(kept.message.content.as_str())
            && selection.contains.as_deref().is_none_or(|text| archive::contains_phrase(&kept.message.content, text))
    }

    fn party(&self, selection: &Selection) -> Option<PartyName> {
        let with = wanted_sender(self, selection)?;
        if with.to_bare() == self.room {
            return Some(PartyName::Nick(with.resource()?.to_owned()));
        }

        // The cursor of an empty page names the last record that was read. With the index, that would reveal its hidden sender.
        let local = with.local().filter(|_| self.sees_jids)?;
        Some(PartyName::LocalPart(local.to_owned()))
    }

    fn hides(&self, index: u64, message: &ScannedMessage) -> bool {
        self.fetched != Some(index) && feed_only::is_archived_despite_hint(message.content)
    }

    fn own_sender(&self) -> &str {
        &self.asker
    }

    fn unread_since(&self) -> Option<Timestamp> {
        self.unread_since
    }

    fn write(&self, kept: &ArchivedMessage, out: &mut String) {
        // XEP-0313 §3: a retracted message still appears if its tombstone is unreadable. The result then has only an id and a
        // time.
        if !kept.message.content.is_empty() {
            write_message(self, kept, out);
        }
    }
}

/// The `with` filter. XEP-0313 §4.1.1: the room's bare JID matches all messages.
fn wanted_sender<'a>(query: &Query, selection: &'a Selection) -> Option<&'a Jid> {
    selection.with.as_ref().filter(|with| query.room != **with)
}

/// Whether the message passes the `with` filter. An occupant JID matches by nick. Any other JID matches the sender's account or
/// session, but only if the requester may see the sender's real JID. For the service, a domain matches all its accounts.
fn is_of(query: &Query, selection: &Selection, kept: &ArchivedMessage) -> bool {
    let Some(with) = wanted_sender(query, selection) else { return true };
    if with.to_bare() == query.room {
        return kept.message.nick.as_ref().is_some_and(|nick| query.room.with_nick(nick).as_str() == with.as_str());
    }
    shown(query, kept).is_some_and(|sender| match with.to_full().zip(sender.session.as_ref()) {
        Some((with, session)) => with.is_same(session),
        None if with.local().is_none() && query.is_of_service() => {
            BareJid::from_stored(sender.jid.domain()).is_same(&with.to_bare())
        }
        None => sender.jid.is_same(&with.to_bare()),
    })
}

/// Returns the sender if the requester may see the sender's real JID. For an ordinary user to see another's JID, the room must be
/// non-anonymous both now and at the time of the message (§6.1.2).
fn shown<'a>(query: &Query, kept: &'a ArchivedMessage) -> Option<&'a Sender> {
    let is_own = kept.message.occupant_id.as_ref() == Some(&query.asker);
    kept.sender.as_ref().filter(|sender| (sender.shown && query.is_non_anonymous) || query.sees_jids || is_own)
}

fn write_message(query: &Query, kept: &ArchivedMessage, out: &mut String) {
    let (message, room) = (&kept.message, query.room.as_str());
    let from = message.nick.as_ref().map_or_else(|| room.to_owned(), |nick| query.room.with_nick(nick).to_string());
    let mut forwarded = Element::new("message", ns::CLIENT)
        .with("from", &from)
        .with("id", message.id.as_deref().unwrap_or(&message.stanza_id))
        .with("type", "groupchat");
    if let Some(lang) = message.lang.as_deref() {
        forwarded = forwarded.in_language(lang);
    }

    forwarded.write_start(out, ns::FORWARD);
    out.push_str(message.content.as_str());
    message.occupant_id.iter().for_each(|id| occupant_id(id).write(out, ns::CLIENT));
    if let Some(sender) = shown(query, kept) {
        // An import must not reveal the senders from the time when the room was anonymous.
        let anonymous = (query.is_of_service() && query.is_non_anonymous && !sender.shown)
            .then(|| Element::new("anonymous", import_export::NS));
        sender.to_element().with_children(anonymous).write(out, ns::CLIENT);
    }
    out.push_str("</message>");
}

impl Sender {
    /// A sender of whom only the account is known. The room has not shown its JID.
    pub fn of_account(jid: BareJid) -> Sender {
        Sender { jid, session: None, affiliation: Affiliation::None, role: Role::None, shown: false }
    }

    /// The `<x/>` element with the sender's real JID, as in the presences of a non-anonymous room.
    fn to_element(&self) -> Element {
        let item = Element::new("item", ns::MUC_USER)
            .with("affiliation", self.affiliation.as_str())
            .with("jid", self.session.as_ref().map_or(self.jid.as_str(), |session| session.as_str()))
            .with("role", self.role.as_str());
        Element::new("x", ns::MUC_USER).with_child(item)
    }
}
