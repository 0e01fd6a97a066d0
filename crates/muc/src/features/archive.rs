//! XEP-0313, the archive: which messages it stores, and who may read it.

use conclave_xmpp::stanza::ID_BYTES_MAX;
use conclave_xmpp::{
    Condition, DataForm, Element, Field, FieldKind, FormError, FormKind, Head, Iq, IqKind, Jid, Limit, Timestamp, ns, result_set,
};

use crate::affiliation::Affiliation;
use crate::archive::{
    self, ArchiveRequest, Archived, ArchivedMessage, InMemory, PagePosition, Query, Selection, Sender, place_of,
};
use crate::change::{Change, Entry};
use crate::effect::{Audience, Effect, What};
use crate::features::access::{self, Viewer};
use crate::features::{message, retention, retraction};
use crate::refusal::Refusal;
use crate::request::{Context, RoomIq};
use crate::role::Role;
use crate::room::{Existing, Outcome, Room};

/// The feature level since which rooms have archives.
pub const SINCE_LEVEL: u32 = 4;

/// The default and the maximum number of messages on a page of an archive query. The default suits a chat client's screen; the
/// maximum suits programs that copy a whole archive.
const PAGE_DEFAULT: usize = 50;
const PAGE_MAX: usize = 250;

/// The size limit of `queryid`, which every result message repeats. It equals the limit of an IQ's id, because some clients use
/// one value for both.
const QUERY_ID: Limit = Limit::bytes("a queryid", ID_BYTES_MAX);

/// The disco features of a room with an archive.
pub(crate) const FEATURES: [&str; 3] = [ns::MAM, "urn:xmpp:mam:2#extended", "urn:xmpp:message-retract:1#tombstone"];

/// Whether the room has an archive, or would start one with its next message.
pub(crate) fn is_there(existing: &Existing, context: &Context) -> bool {
    context.service.feature_level >= SINCE_LEVEL && (existing.config.archiving || existing.archive.is_some())
}

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { room, existing, payload, request, context, .. } = *iq;
    if !is_there(existing, context) {
        return Err(Refusal::service_unavailable("this room has no archive"));
    }
    access::check(existing, Viewer::of(room, existing, request, context))?;
    let asked = match (payload.name(), iq.stanza.kind) {
        ("metadata", IqKind::Get) => ArchiveRequest::Metadata,
        ("query", IqKind::Get) => return Ok(iq.result(Some(&offered()))),
        ("query", IqKind::Set) => ArchiveRequest::Messages(Box::new(selection(existing, payload)?)),
        _ => {
            return Err(Refusal::bad_request(
                "an archive request must be an IQ set with a query, or an IQ get for the form or metadata",
            ));
        }
    };
    let jid = request.session.jid.to_bare();
    let is_admin = existing.authority(&jid, &context.service) >= Affiliation::Admin;
    let is_moderator = room.occupant_of(&request.session).is_some_and(|(_, occupant)| occupant.role == Role::Moderator);
    let query = Query {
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
        retention: retention::in_force(&existing.config, context),
        asked,
    };
    if existing.archive.is_some() {
        return Ok(Outcome::Archive(Box::new(query)));
    }
    // The room has archived no message yet.
    let Ok(stanzas) = archive::answer(&query, &InMemory(&[]));
    Ok(Outcome::Send(stanzas.into_iter().map(|stanza| Effect::answer(&request.session, stanza)).collect()))
}

/// The single-valued form fields of an archive query, each as its `var`, type and label.
const FILTERS: [(&str, FieldKind, &str); 5] = [
    ("with", FieldKind::JidSingle, "Only messages from this sender"),
    ("start", FieldKind::TextSingle, "Not before this time"),
    ("end", FieldKind::TextSingle, "Not after this time"),
    ("before-id", FieldKind::TextSingle, "Only before the message with this id"),
    ("after-id", FieldKind::TextSingle, "Only after the message with this id"),
];

/// The form that lists all filters of an archive query. XEP-0313 §4.1.5: `ids` is a list that takes any value (XEP-0122).
fn offered() -> Element {
    let fields = FILTERS.map(|(var, kind, label)| Field::multi(kind, var, []).label(label));
    let form = fields.into_iter().fold(DataForm::new(FormKind::Form, ns::MAM), DataForm::field);
    let open = Element::new("validate", ns::DATA_VALIDATE)
        .with("datatype", "xs:string")
        .with_child(Element::new("open", ns::DATA_VALIDATE));
    let ids = Element::new("field", ns::DATA).with("type", "list-multi").with("var", "ids").with_child(open);
    Element::new("query", ns::MAM).with_child(form.to_element().with_child(ids))
}

fn selection(existing: &Existing, query: &Element) -> Result<Selection, Refusal> {
    QUERY_ID.check(query.attribute("queryid").unwrap_or_default())?;
    let form = query.child("x", ns::DATA).map(|x| DataForm::submitted(x, ns::MAM)).transpose()?;
    // §4.1.5: refuse unknown filters, because the client could not tell that one was ignored.
    let is_unknown =
        |field: &&Field| field.var != "FORM_TYPE" && field.var != "ids" && FILTERS.iter().all(|(var, ..)| *var != field.var);
    if let Some(unknown) = form.iter().flat_map(|form| &form.fields).find(is_unknown) {
        return Err(Refusal::new(Condition::FeatureNotImplemented, format!("unknown archive filter {:?}", unknown.var)));
    }
    let field = |var: &str| match &form {
        Some(form) => form.get(var),
        None => Ok(None),
    };
    let text = |var: &str| -> Result<Option<String>, FormError> {
        let value = field(var)?.map(Field::value).transpose()?;
        Ok(value.filter(|value| !value.is_empty()).map(str::to_owned))
    };
    let time = |var: &str, parse: fn(&str) -> Option<Timestamp>| -> Result<Option<Timestamp>, FormError> {
        let read =
            |text: String| parse(&text).ok_or_else(|| FormError::new(var, "must be a timestamp such as 2026-01-31T14:05:09Z"));
        text(var)?.map(read).transpose()
    };
    let with =
        text("with")?.map(|with| Jid::parse(&with).map_err(|cause| FormError::new("with", cause.to_string()))).transpose()?;
    let ids: Vec<String> = field("ids")?.map(|field| field.values.clone()).unwrap_or_default();
    if ids.len() > PAGE_MAX {
        return Err(FormError::forbidden("ids", format!("must have at most {PAGE_MAX} ids")).into());
    }
    let (max, page) = page(query.child("set", ns::RSM))?;
    let (after_id, before_id) = (text("after-id")?, text("before-id")?);
    ids.iter().chain(&after_id).chain(&before_id).try_for_each(|id| message::ID.check(id))?;
    let paged_from = if let PagePosition::After(id) | PagePosition::Before(id) = &page { Some(id) } else { None };
    let bounds = [after_id.as_ref(), before_id.as_ref(), paged_from].into_iter().flatten();
    Ok(Selection {
        queryid: query.attribute("queryid").map(str::to_owned),
        since: time("start", Timestamp::parse_lower_bound)?,
        until: time("end", Timestamp::parse)?,
        issued: bounds.filter(|id| existing.has_sealed(id)).cloned().collect(),
        after_id,
        before_id,
        ids,
        with,
        max,
        page,
        flipped: query.child("flip-page", ns::MAM).is_some(),
    })
}

/// Parses the page size and position from an RSM `<set/>` (XEP-0059).
fn page(set: Option<&Element>) -> Result<(usize, PagePosition), Refusal> {
    let text = |name| set.and_then(|set| set.child(name, ns::RSM)).map(Element::text);
    let max = text("max").map(|max| max.trim().parse::<usize>());
    let max = max.transpose().map_err(|_| Refusal::bad_request("max in the result set is not a number"))?;
    if text("index").is_some() {
        return Err(Refusal::new(
            Condition::FeatureNotImplemented,
            "paging by index is not supported: use before or after with a message id",
        ));
    }
    let (after, before) = (text("after"), text("before"));
    after.iter().chain(&before).try_for_each(|id| result_set::KEY.check(id))?;
    let place = match (after, before) {
        (Some(_), Some(_)) => {
            return Err(Refusal::bad_request("before and after cannot be combined in a result set; use before-id and after-id"));
        }
        (Some(after), None) if after.is_empty() => PagePosition::First,
        (Some(after), None) => PagePosition::After(after),
        (None, Some(before)) if before.is_empty() => PagePosition::Last,
        (None, Some(before)) => PagePosition::Before(before),
        (None, None) => PagePosition::First,
    };
    Ok((max.unwrap_or(PAGE_DEFAULT).min(PAGE_MAX), place))
}

/// Whether a change produces a message for the archive.
fn is_archived(change: &Change) -> bool {
    match change {
        Change::Message(said) => said.historic,
        Change::Subject { .. } | Change::Announce(_) | Change::Retract(_) => true,
        _ => false,
    }
}

impl Existing {
    /// Starts the archive if `entry` is the first one to be archived. The entry's index becomes the archive's id.
    pub(crate) fn note_archive(&mut self, entry: &Entry) {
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
        let effects = self.apply(entry);
        archived.extend(self.kept(entry, &effects).map(Archived::Kept));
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
            affiliation: existing.affiliation(&occupant.jid),
            role: occupant.role,
            shown: existing.config.non_anonymous,
        });
        Some(ArchivedMessage { archive, index: entry.index, message, sender })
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
