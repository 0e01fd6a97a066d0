//! XEP-0313, the archive: which messages it stores, and who may read it.

use std::sync::Arc;

use conclave_xmpp::archive::{form, searchable};
use conclave_xmpp::content::ContentKind;
use conclave_xmpp::{Condition, Head, Iq, Jid, ns};

use crate::affiliation::Affiliation;
use crate::archive::{self, ArchiveRequest, Archived, ArchivedMessage, InMemory, Query, Selection, Sender, place_of};
use crate::change::{Change, Entry, Retraction};
use crate::effect::{Audience, Effect, GroupchatMessage, What};
use crate::features::access::{self, Viewer};
use crate::features::{announcement, membership_dates, retention, retraction, trimming};
use crate::import_export::ImportedMessage;
use crate::message_view::is_tombstone;
use crate::refusal::Refusal;
use crate::request::{Context, RoomIq};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};

/// The disco features of a room with an archive.
const FEATURES: [&str; 5] =
    [ns::MAM, "urn:xmpp:mam:2#extended", "urn:xmpp:message-retract:1#tombstone", ns::FULLTEXT, ns::UNREAD];

/// What the room announces of its archive.
pub(crate) fn features(existing: &RoomState) -> &'static [&'static str] {
    if is_there(existing) { &FEATURES } else { &[] }
}

/// Whether the room has an archive, or would start one with its next message.
fn is_there(existing: &RoomState) -> bool {
    existing.config.archiving || existing.archive.is_some()
}

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { room, existing, payload, request, context, .. } = *iq;
    if !is_there(existing) {
        return Err(Refusal::service_unavailable("this room has no archive"));
    }
    access::check(existing, Viewer::of(room, existing, request, context))?;

    if payload.namespace() == ns::UNREAD {
        // The old archive would pass an old count off as the present one.
        if !existing.config.archiving {
            return Err(Refusal::service_unavailable("this room no longer archives its messages"));
        }

        let asked = ArchiveRequest::parse_unread(iq.stanza.kind, payload)?;
        return Ok(read(query(iq, asked), iq));
    }

    let Some(asked) = ArchiveRequest::parse(iq.stanza.kind, payload, |id| existing.has_sealed(id))? else {
        return Ok(iq.result(Some(&form())));
    };
    // The service asks this for an export.
    let query = query(iq, asked);
    Ok(read(if room.is_asked_by_its_service(request) { with_hidden(query, context) } else { query }, iq))
}

/// Makes a query see what the room's own limits hide, as long as they have not erased it.
fn with_hidden(query: Query, context: &Context) -> Query {
    Query { retention: retention::of_service(context), ..query }
}

/// Decides the service's [`archive::MessageSearch`]. A search by sender also finds messages that only the history has.
pub(super) fn decide_search(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let payload = iq.payload.child("query", ns::MAM);
    let asked = payload.map(|query| ArchiveRequest::parse(iq.stanza.kind, query, |id| iq.existing.has_sealed(id))).transpose()?;
    let Some(ArchiveRequest::Messages(mut selection)) = asked.flatten() else {
        return Err(Refusal::bad_request("a search must be an IQ set with a query"));
    };

    selection.contains = iq.payload.attribute("contains").map(searchable);
    let content_kind = iq.payload.attribute("content-kind").map(ContentKind::parse);
    selection.content_kind = content_kind.transpose().map_err(Refusal::bad_request)?;

    let fetched = selection.ids.first().and_then(|id| place_of(id));
    let history = history_of_sender(iq.existing, &selection)?;
    let query = Query { fetched, history, ..query(iq, ArchiveRequest::Messages(selection)) };
    Ok(read(if iq.payload.attribute("with-hidden").is_some() { with_hidden(query, iq.context) } else { query }, iq))
}

/// The messages that the sender in `with` has in the history. That knows senders only by their occupant ids.
fn history_of_sender(existing: &RoomState, selection: &Selection) -> Result<Vec<ArchivedMessage>, Refusal> {
    let Some(jid) = selection.with.as_ref().map(Jid::to_bare) else { return Ok(Vec::new()) };
    let mut lines = existing.history.iter().filter(|message| message.occupant_id.is_some() && !is_tombstone(&message.content));

    if jid.local().is_none() {
        let is_blind =
            !existing.config.archiving && lines.any(|line| selection.since.is_none_or(|since| line.time >= since.time));
        let text = "the room has no archive, and its history does not say from which server a message is; purge each address";
        return if is_blind { Err(Refusal::new(Condition::NotAcceptable, text)) } else { Ok(Vec::new()) };
    }

    // The deletion of an account changes the occupant id of its name.
    let first_ids = jid.spellings().map(|spelling| existing.occupant_id_of(spelling.as_str()));
    let ids = Vec::from_iter(first_ids.chain([existing.occupant_id(&jid)]));
    let sender = Sender::of_account(jid);
    let kept = |message: &Arc<GroupchatMessage>| {
        let index = place_of(&message.stanza_id).filter(|_| existing.has_sealed(&message.stanza_id))?;
        Some(ArchivedMessage { archive: 0, index, message: message.clone(), sender: Some(sender.clone()) })
    };
    Ok(lines.filter(|message| message.occupant_id.as_ref().is_some_and(|id| ids.contains(id))).filter_map(kept).collect())
}

/// The query for an authorized request.
fn query(iq: &RoomIq, asked: ArchiveRequest) -> Query {
    let RoomIq { room, existing, request, context, .. } = *iq;
    let jid = request.session.jid.to_bare();
    let is_admin = existing.authority(&jid, &context.service) >= Affiliation::Admin;
    let is_moderator = room.occupant_of(&request.session).is_some_and(|(_, occupant)| occupant.role == Role::Moderator);
    Query {
        room: room.jid().clone(),
        archive: existing.archive.unwrap_or_default(),
        iq: Iq {
            head: Head { from: Some(request.session.jid.clone().into()), ..iq.stanza.head.clone() },
            kind: iq.stanza.kind,
            payloads: Vec::new(),
        },
        asker: existing.occupant_id(&jid),
        sees_jids: is_admin || is_moderator,
        is_non_anonymous: existing.config.non_anonymous,
        retention: retention::for_reader(existing, &jid, context),
        unread_since: membership_dates::unread_since(existing, &jid, context.now),
        trimmed: existing.trimmed(),
        is_merged: existing.merged.is_some(),
        asked,
        fetched: None,
        history: Vec::new(),
    }
}

/// Answers a query, or has the home's node read the archive for it.
fn read(query: Query, iq: &RoomIq) -> Outcome {
    let RoomIq { existing, request, .. } = *iq;
    if existing.archive.is_some() {
        return Outcome::Archive(Box::new(query));
    }
    // The room has archived no message yet.
    let Ok(stanzas) = archive::answer(&query, &InMemory(&[]));
    Outcome::Send(stanzas.into_iter().map(|stanza| Effect::answer(&request.session, stanza)).collect())
}

/// Whether a change produces a message for the archive, or one that is stored for the feed alone.
pub(crate) fn is_archived(change: &Change) -> bool {
    match change {
        Change::Message(said) => said.historic || said.feed_only,
        Change::Subject { .. } | Change::Announce(_) | Change::Retract(_) => true,
        _ => false,
    }
}

impl Retraction {
    /// Whether it wipes an imported message, and adds nothing to the live part.
    fn is_quiet_for_import(&self) -> bool {
        self.feed_only && self.revisions.iter().any(|revision| revision.imported_at.is_some())
    }
}

impl RoomState {
    /// Starts the archive if `entry` is the first one to be archived. The entry's index becomes the archive's id.
    pub(crate) fn note_archive(&mut self, entry: &Entry) {
        // Imported messages must precede all others.
        let follows_file = matches!(&entry.change, Change::Retract(retraction) if retraction.is_quiet_for_import());
        self.imported.take_if(|_| is_archived(&entry.change) && !follows_file);
        if entry.archives && self.config.archiving && self.archive.is_none() && is_archived(&entry.change) {
            self.archive = Some(entry.index);
        }
    }
}

impl Room {
    /// The id of the room's archive, if it has one.
    pub fn archive(&self) -> Option<u64> {
        self.existing.as_deref()?.archive
    }

    /// Applies `entry` with [`Room::apply`], and appends the resulting changes to the archive to `archived`.
    pub fn apply_and_archive(&mut self, entry: &Entry, archived: &mut Vec<Archived>) -> Vec<Effect> {
        let (archive, tombstones) = (self.archive(), retraction::tombstones(self, entry));
        archived.extend(trimming::wipes(self, entry));

        let effects = self.apply(entry);
        archived.extend(self.kept(entry, &effects).map(Archived::Kept));
        if let (Change::Import(ImportedMessage { message, sender, is_older }), Some(archive)) = (&entry.change, self.archive()) {
            let (message, sender) = (message.clone(), sender.clone());
            let archive = if *is_older { archive::older_part(archive) } else { archive };
            archived.push(Archived::Imported(ArchivedMessage { archive, index: entry.index, message, sender }));
        }
        archived.extend(tombstones.into_iter().map(Archived::Retracted));
        let ended = archive.filter(|_| self.is_absent() && self.archive_to_inherit(entry.time).is_none());
        archived.extend(ended.map(|archive| Archived::Ended { archive, index: entry.index, time: entry.time }));
        effects
    }

    /// The message that `entry` adds to the archive, if any. `effects` is the result of applying `entry`.
    fn kept(&self, entry: &Entry, effects: &[Effect]) -> Option<ArchivedMessage> {
        let existing = self.existing.as_deref().filter(|existing| entry.archives && existing.config.archiving)?;
        let archive = existing.archive.filter(|_| is_archived(&entry.change))?;
        let message = effects.iter().find_map(|effect| match effect {
            Effect::Send { to: Audience::Everyone, what: What::Message { message, delayed: false } } => Some(message.clone()),
            _ => None,
        })?;
        let names_session = matches!(&entry.change, Change::Message(said) | Change::Subject { said, .. } if said.names_session);
        let session = entry.origin.as_ref().filter(|_| names_session).map(|origin| origin.session.jid.clone());
        let sender = message.nick.as_ref().and_then(|nick| existing.occupants.get(nick)).map(|occupant| Sender {
            jid: occupant.jid.clone(),
            session,
            affiliation: existing.literal_affiliation(&occupant.jid),
            role: occupant.role,
            shown: existing.config.non_anonymous,
        });
        let sender = announcement::sender(existing, &entry.change).or(sender);
        Some(ArchivedMessage { archive: entry.change.target_archive(archive), index: entry.index, message, sender })
    }

    /// Starts the archive of a room that has none. Returns the history messages, which become the first records. They have no
    /// `sender`, because the history stores no real JIDs.
    pub fn begin_archive(&mut self) -> Vec<ArchivedMessage> {
        let Some(existing) = self.existing.as_deref_mut().filter(|existing| existing.config.archiving) else { return Vec::new() };
        if existing.archive.is_some() || existing.history.is_empty() {
            return Vec::new();
        }
        let mut places = existing.history.iter().filter_map(|message| Some((place_of(&message.stanza_id)?, message)));
        // The first message's log index becomes the archive id. The id is unique, because that log entry belongs to this room
        // alone.
        let Some((archive, first)) = places.next() else { return Vec::new() };
        let kept = |(index, message)| ArchivedMessage { archive, index, message: std::sync::Arc::clone(message), sender: None };
        let kept = std::iter::once((archive, first)).chain(places).map(kept).collect();
        existing.archive = Some(archive);
        kept
    }

    /// Whether the room has no archive yet, although archiving is enabled and its history has messages.
    pub fn lacks_archive(&self) -> bool {
        let existing = self.existing.as_deref();
        existing.is_some_and(|existing| existing.archive.is_none() && existing.config.archiving && !existing.history.is_empty())
    }
}
