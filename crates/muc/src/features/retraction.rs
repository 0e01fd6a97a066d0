//! XEP-0424 and XEP-0425: users retract their own messages, and moderators retract those of others. A retracted message leaves
//! the history, and the archive wipes its content. The occupants are notified.

use std::collections::BTreeSet;
use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::archive::joined::{LIVE, older_part};
use conclave_xmpp::content::retracted_id;
use conclave_xmpp::{
    BareJid, Condition, Element, ErrorKind, Feature, Fragment, IqKind, Message as MessageStanza, StanzaName, StanzaWriter, ns,
};

use crate::archive::{LookedUp, Lookup, Revision, Tombstone, place_of};
use crate::change::{Change, Entry, Retracted, Retraction, Said, Slowed};
use crate::effect::{Audience, Effect, GroupchatMessage, What};
use crate::features::mention::Members;
use crate::features::{admin, correction, history, mention, message};
use crate::legacy;
use crate::occupant::Occupant;
use crate::planted::{self, Bug};
use crate::refusal::Refusal;
use crate::render::occupant_id;
use crate::request::{Context, RoomIq, RoomMessage, RoomRequest};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};

/// XEP-0425 §5: refuses a client's message that contains a moderation notice or a tombstone. Only the room may create those.
pub(crate) fn check_not_forged(stanza: &MessageStanza) -> Result<(), Refusal> {
    let is_the_rooms = |element: &Element| match element.namespace() {
        ns::RETRACT | ns::RETRACT_OLD => element.name() == "retracted",
        namespace => matches!(namespace, ns::MODERATE | ns::MODERATE_OLD),
    };
    if stanza.payloads.iter().any(|payload| is_the_rooms(payload) || payload.children().any(is_the_rooms)) {
        return Err(Refusal::forbidden("only the room may announce a moderation; moderators request one with an IQ"));
    }
    Ok(())
}

/// The message with this stanza id, if it is in the room's history or has set the current subject.
pub(super) fn shown<'a>(existing: &'a RoomState, id: &str) -> Option<&'a Arc<GroupchatMessage>> {
    let subject = existing.subject.as_ref().map(|subject| &subject.message);
    existing.history.iter().chain(subject).find(|message| message.stanza_id == id)
}

/// Builds the archive lookup for the message that `stanza` retracts; `None` if `stanza` is not a retraction. Some clients name
/// the message by its client-assigned id instead of its stanza id.
pub(crate) fn named(sent: &RoomMessage, existing: &RoomState, occupant: &Occupant) -> Result<Option<Lookup>, Refusal> {
    let RoomMessage { room, stanza, .. } = *sent;
    let (mut retracted, mut given) = (None, None);
    for id in stanza.payloads.iter().filter_map(retracted_id) {
        let is_own = match shown(existing, id) {
            Some(message) => message.occupant_id.as_ref() == Some(&occupant.id),
            None if existing.has_sealed(id) => existing.is_sent_by(id, &occupant.id),
            None => {
                given.get_or_insert(id);
                continue;
            }
        };
        if !is_own {
            return Err(Refusal::forbidden("you can retract only your own messages; moderators can retract those of others"));
        }
        if retracted.replace(id).is_some_and(|other| other != id) {
            return Err(Refusal::bad_request("a message can retract only one other message"));
        }
    }
    let given_by = retracted.is_none().then(|| occupant.id.clone());

    // An imported message may be of an earlier account with this name.
    let is_first_holder = !existing.derived.generations.contains_key(&occupant.jid);
    let account = (is_first_holder && sent.context.service.has(Feature::OlderParts)).then(|| occupant.jid.clone());
    Ok(retracted.or(given).map(|id| Lookup { given_by, account, ..lookup(room, existing, id) }))
}

pub(super) fn lookup(room: &Room, existing: &RoomState, id: &str) -> Lookup {
    Lookup {
        room: room.jid().clone(),
        archive: existing.archive.unwrap_or_default(),
        id: id.into(),
        given_by: None,
        account: None,
    }
}

/// Lists a message's revisions: the original and its corrections. They come from the archive and the room's history. The revision
/// named by `lookup` is first. Returns `None` if the archive must be searched first.
///
/// An uncommitted revision may still get a different stanza id. Wiping the id listed here then erases nothing.
pub(super) fn revisions(existing: &RoomState, lookup: &Lookup, request: &RoomRequest) -> Option<Vec<Revision>> {
    let archived = match &request.revisions {
        Some(LookedUp::Found(found)) => found.clone(),
        None if existing.archive.is_some() => return None,
        None | Some(LookedUp::OutOfReach | LookedUp::NotOwn | LookedUp::Failed) => Vec::new(),
    };
    let recent = existing.history.iter().chain(existing.subject.as_ref().map(|subject| &subject.message));
    let mut revisions = lookup.among(recent.map(|message| Revision::of(message)).chain(archived).collect());

    let copied = existing.subject.as_ref().filter(|subject| revisions.iter().any(|revision| revision.is_source_of(subject)));
    revisions.extend(copied.map(|subject| Revision::of(&subject.message)));

    for revision in &mut revisions {
        revision.is_wiped |= is_noted_as_retracted(existing, &revision.message.stanza_id);
    }
    Some(revisions)
}

/// Refuses a retraction that would succeed and leave text, because its lookup has not seen all that it had to.
pub(super) fn check_looked_up(
    existing: &RoomState,
    lookup: &Lookup,
    found: &[Revision],
    request: &RoomRequest,
) -> Result<(), Refusal> {
    let digest = correction::digest(existing, lookup.given_by.as_deref().unwrap_or_default(), &lookup.id);
    if !found.is_empty() || existing.retracted.iter().any(|known| *known == digest) {
        return Ok(());
    }

    match request.revisions {
        Some(LookedUp::OutOfReach) => {
            Err(Refusal::item_not_found("no recent message of yours has this id; use the stanza-id that the room assigned"))
        }
        Some(LookedUp::NotOwn) => {
            Err(Refusal::forbidden("this imported message does not name you as its sender; ask a moderator"))
        }
        Some(LookedUp::Failed) => {
            let text = "the room's archive cannot be read now, so nothing was retracted; retry later";
            Err(Refusal::new(Condition::InternalServerError, text).kind(ErrorKind::Wait))
        }
        Some(LookedUp::Found(_)) | None => Ok(()),
    }
}

/// The archive does not show every earlier retraction: a room may have none, it may have a gap, or that retraction may be in
/// flight. So the room also keeps a digest of each retracted stanza id.
fn is_noted_as_retracted(existing: &RoomState, stanza_id: &str) -> bool {
    let digest = stanza_id_digest(existing, stanza_id);
    existing.retracted.iter().any(|known| *known == digest)
}

/// No occupant id is empty. So no user can plant this digest by retracting a message with a chosen id.
fn stanza_id_digest(existing: &RoomState, stanza_id: &str) -> u64 {
    correction::digest(existing, "", stanza_id)
}

/// What the entry of a retraction names.
struct Wipe {
    /// The requested message. If that is retracted already, one of its revisions that is not.
    id: CompactString,
    revisions: Vec<Retracted>,
}

/// What is not yet retracted of the message `id`; `None` if nothing is left. An entry that named a message again would make a
/// second event. If the lookup has `found` no revision, the message itself still counts.
fn left_to_wipe(room: &BareJid, existing: &RoomState, id: &str, found: Vec<Revision>, context: &Context) -> Option<Wipe> {
    let is_unknown = found.is_empty() && !is_noted_as_retracted(existing, id);
    let mut revisions = to_wipe(room, existing, found, context);

    revisions.extend(is_unknown.then(|| as_remembered(existing, id)));
    for revision in &mut revisions {
        revision.id_digests.push(stanza_id_digest(existing, &revision.stanza_id));
    }
    Some(Wipe { id: revisions.first()?.stanza_id.clone(), revisions })
}

/// The maximum number of members who get a copy of one retraction. Their JIDs must fit into its log entry.
const MENTIONED_MAX: usize = 50;

fn to_wipe(room: &BareJid, existing: &RoomState, revisions: Vec<Revision>, context: &Context) -> Vec<Retracted> {
    let members = if context.service.has(Feature::DirectWipes) { Members::All } else { Members::Absent };
    let mut told = BTreeSet::new();
    let to_log = |revision: Revision| {
        let id_digests = correction::id_digests(existing, &revision);
        let mut mentioned =
            revision.content.map(|content| mention::receivers(room, existing, &content, members)).unwrap_or_default();
        mentioned.retain(|member| told.len() < MENTIONED_MAX && told.insert(member.clone()));
        Retracted { mentioned, id_digests, ..revision.message }
    };

    revisions.into_iter().filter(|revision| !revision.is_wiped).map(to_log).collect()
}

/// The size limit for a retraction's content while a disk is full. A larger retraction keeps only the elements that identify the
/// retracted message. The usual fallback body fits within the limit.
const FULL_DISK_BYTES_MAX: usize = 1024;

/// Decides an occupant's retraction of its own message.
///
/// `turn` says whether the sender could send an ordinary message now. `Err` means that it lacks voice or must wait for slow mode.
/// `Ok` holds the send time to record for slow mode, or `None` if slow mode does not apply.
pub(crate) fn decide_own(
    existing: &RoomState,
    lookup: Lookup,
    said: Said,
    turn: Result<Option<Slowed>, Refusal>,
    request: &RoomRequest,
    context: &Context,
) -> Result<Outcome, Refusal> {
    let Some(revisions) = revisions(existing, &lookup, request) else { return Ok(Outcome::LookUp(Box::new(lookup))) };
    check_looked_up(existing, &lookup, &revisions, request)?;

    // Always archive the retraction, even if its target is not found: offline clients must learn of it (XEP-0424 §5).
    let mut said = Said { historic: true, skips_history: false, ..said };
    let named = revisions.first();
    let target =
        named.map(|named| named.message.stanza_id.clone()).or_else(|| lookup.given_by.is_none().then(|| lookup.id.clone()));
    // A retraction that wipes a message is accepted even if the voice or slow-mode check (`turn`) failed. Any other retraction
    // must pass these checks. Otherwise a muted user could post endlessly by retracting its own retractions.
    match (wipes_a_message(&revisions, context)?, turn) {
        (true, Ok(None)) if !context.disk_full || said.content.as_str().len() <= FULL_DISK_BYTES_MAX => {}
        (true, _) => said.content = without_text(&lookup.id),
        (false, turn) => said.slowed = turn?,
    }
    if corrects_another(&said.content, &revisions) {
        said.content = without_text(&lookup.id);
    }

    // The backend is not asked about a retraction, so that users can retract while it is down.
    if request.guard.messages {
        said.content = without_text(&lookup.id);
        said.dated = false;
    }

    if let Some(wipe) = target.and_then(|id| left_to_wipe(&lookup.room, existing, &id, revisions, context)) {
        said.retracts = Some(wipe.id);
        said.revisions = wipe.revisions;
    }
    Ok(Outcome::Log(Change::Message(said)))
}

/// Whether a retraction also corrects a message that it does not wipe. That would bypass [`correction::check`]. A correction of the
/// wiped message itself is a fallback for clients that know no retractions.
fn corrects_another(content: &Fragment, revisions: &[Revision]) -> bool {
    let Some(replace) = content.start_tag("replace", ns::CORRECT) else { return false };
    let corrected = replace.attribute("id");
    let is_corrected = |revision: &Revision| revision.ids().any(|id| Some(id.as_str()) == corrected);
    !revisions.iter().any(|revision| !revision.is_wiped && is_corrected(revision))
}

/// Whether the retraction wipes a message. It does unless its target is missing, already wiped, or itself a retraction.
///
/// A retraction that wipes nothing only grows the archive, so it is refused while a disk is full.
fn wipes_a_message(revisions: &[Revision], context: &Context) -> Result<bool, Refusal> {
    let wipes = revisions.first().is_some_and(|named| !named.is_wiped && !named.is_retraction);
    if context.disk_full && !wipes {
        return Err(Refusal::new(
            Condition::ResourceConstraint,
            "the server's disk is full, and this retraction would wipe no message",
        ));
    }
    Ok(wipes)
}

/// Builds a retraction in both versions of XEP-0424. It has no fallback body, because the sender could use that text to bypass a
/// mute or slow mode.
fn without_text(id: &str) -> Fragment {
    let old = Element::new("apply-to", ns::FASTEN).with("id", id).with_child(Element::new("retract", ns::RETRACT_OLD));
    Fragment::of([&Element::new("retract", ns::RETRACT).with("id", id), &old])
}

/// Whether a message is a retraction and nothing else.
pub(super) fn is_without_text(content: &Fragment) -> bool {
    let retract = content.start_tag("retract", ns::RETRACT);
    retract.as_ref().and_then(|retract| retract.attribute("id")).is_some_and(|id| *content == without_text(id))
}

/// Removes a message and its corrections from the history. If one of them set the room's subject, clears the subject.
pub(crate) fn forget(existing: &mut RoomState, id: &str, revisions: &[Retracted]) {
    forget_copies(existing, id, revisions);
    correction::note_retracted(existing, revisions);
}

fn forget_copies(existing: &mut RoomState, id: &str, revisions: &[Retracted]) {
    let is_gone =
        |message: &GroupchatMessage| message.stanza_id == id || revisions.iter().any(|gone| gone.stanza_id == message.stanza_id);
    history::keep_hidden_out(existing);
    history::forget(existing, is_gone);
    existing.subject.take_if(|subject| is_gone(&subject.message));
}

impl Room {
    /// Call this when another room has retracted a message of the archive that this one shares.
    pub fn follow_retraction(&mut self, retraction: &Retraction) {
        if let Some(existing) = self.existing.as_deref_mut() {
            forget_copies(existing, &retraction.id, &retraction.revisions);
        }
    }
}

/// Decides a moderator's retraction request, in either version of XEP-0425.
pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { room, payload, request, context, .. } = *iq;
    let (existing, occupant) = room.must_be_occupant(&request.session)?;
    let asked = if payload.name() == "apply-to" { payload.child("moderate", ns::MODERATE_OLD) } else { Some(payload) };
    let asked = asked.filter(|asked| asked.children().any(|child| child.name() == "retract"));
    let (Some(asked), IqKind::Set) = (asked, iq.stanza.kind) else {
        return Err(Refusal::bad_request("a moderation request must be an IQ set with the message id and a retract element"));
    };
    if occupant.role < Role::Moderator {
        return Err(Refusal::forbidden("only moderators can retract the messages of others"));
    }
    let id = payload.attribute("id").unwrap_or_default();
    let reason = asked.children().find(|child| child.name() == "reason").map(Element::text).filter(|reason| !reason.is_empty());
    let retraction =
        Retraction { id: id.into(), by: Some(occupant.nick.clone()), reason, revisions: Vec::new(), feed_only: false };
    check(iq, &retraction)?;

    let lookup = lookup(room, existing, id);
    let Some(found) = revisions(existing, &lookup, request) else { return Ok(Outcome::LookUp(Box::new(lookup))) };
    check_looked_up(existing, &lookup, &found, request)?;
    check_found(existing, id, &found)?;
    wipes_a_message(&found, context)?;
    Ok(log_unless_repeated(iq, retraction, found))
}

/// A repeated moderation succeeds without an entry. That of a moderator still notifies the occupants, because some clients may
/// not have understood the sender's own retraction.
pub(super) fn log_unless_repeated(iq: &RoomIq, asked: Retraction, found: Vec<Revision>) -> Outcome {
    match left_to_wipe(iq.room.jid(), iq.existing, &asked.id, found, iq.context) {
        Some(Wipe { id, revisions }) => Outcome::Log(Change::Retract(Retraction { id, revisions, ..asked })),
        None if asked.by.is_some() => {
            let notice = unarchived_announcement(iq.room, iq.existing, &asked);
            Outcome::Send(vec![notice, Effect::answer(&iq.request.session, iq.stanza.result(None))])
        }
        None => iq.result(None),
    }
}

/// Refuses an id that no message of the room can have, and a reason that is too long.
pub(super) fn check(iq: &RoomIq, retraction: &Retraction) -> Result<(), Refusal> {
    let (existing, id) = (iq.existing, retraction.id.as_str());
    let may_be_imported =
        iq.context.service.has(Feature::OlderParts) && existing.archive.is_some() && message::ID.check(id).is_ok();
    if !may_be_imported {
        check_found(existing, id, &[])?;
    }

    admin::REASON.check(retraction.reason.as_deref().unwrap_or_default())?;
    message::check_size(&announcement(iq.room, existing, retraction), iq.context)
}

/// Refuses an id that the room has not issued, unless the lookup has `found` its message.
pub(super) fn check_found(existing: &RoomState, id: &str, found: &[Revision]) -> Result<(), Refusal> {
    let may_be_old = legacy::may_be_unsealed_id(existing, id);
    if found.is_empty() && shown(existing, id).is_none() && !existing.has_sealed(id) && !may_be_old {
        return Err(Refusal::item_not_found("this room has no message with this id; use the stanza-id that the room assigned"));
    }
    Ok(())
}

/// Adds the moderator and the reason to two elements: `new` in the current format of XEP-0425, and `old` in the earlier one.
fn moderated(room: &Room, existing: &RoomState, retraction: &Retraction, [new, old]: [Element; 2]) -> [Element; 2] {
    let by = retraction.by.as_ref().map_or_else(|| room.jid().to_string(), |nick| room.jid().with_nick(nick).to_string());
    let moderator =
        retraction.by.as_ref().and_then(|nick| existing.occupants.get(nick)).map(|occupant| occupant_id(&occupant.id));
    let reason = |namespace| retraction.reason.as_deref().map(|reason| Element::new("reason", namespace).with_text(reason));
    let moderated = |namespace| Element::new("moderated", namespace).with("by", &by);
    [
        new.with_child(moderated(ns::MODERATE).with_children(moderator)).with_children(reason(ns::RETRACT)),
        moderated(ns::MODERATE_OLD).with_child(old).with_children(reason(ns::MODERATE_OLD)),
    ]
}

/// The moderation notice for the occupants, in both versions of XEP-0425.
pub(super) fn announcement(room: &Room, existing: &RoomState, retraction: &Retraction) -> Fragment {
    let retract = [Element::new("retract", ns::RETRACT).with("id", &retraction.id), Element::new("retract", ns::RETRACT_OLD)];
    let [new, old] = moderated(room, existing, retraction, retract);
    Fragment::of([&new, &Element::new("apply-to", ns::FASTEN).with("id", &retraction.id).with_child(old)])
}

pub(crate) fn apply(room: &mut Room, retraction: &Retraction, entry: &Entry) -> Vec<Effect> {
    let Some(existing) = room.existing.as_deref() else { return Vec::new() };
    let message = Arc::new(GroupchatMessage {
        room: room.jid().clone(),
        nick: None,
        occupant_id: None,
        id: None,
        stanza_id: existing.stanza_id(entry, true, None),
        lang: None,
        content: announcement(room, existing, retraction),
        time: entry.time,
        dated: false,
    });
    let mut effects = vec![Effect::Send { to: Audience::Everyone, what: What::Message { message, delayed: false } }];
    effects.extend(further_announcements(room, existing, retraction));
    if let Some(existing) = room.existing.as_deref_mut() {
        forget(existing, &retraction.id, &retraction.revisions);
    }
    effects
}

/// Builds extra moderation notices for a message that has corrections. Clients know such a message by the id of the original or
/// of the latest correction. The moderator may have used another id, so both of these need a notice.
///
/// The extra notices have no stanza id, because a log entry archives only one message.
fn further_announcements(room: &Room, existing: &RoomState, retraction: &Retraction) -> Vec<Effect> {
    let ids = || retraction.revisions.iter().map(|revision| (revision.position(), &revision.stanza_id));
    let ends: BTreeSet<_> = ids().min().into_iter().chain(ids().max()).filter(|(_, id)| **id != retraction.id).collect();
    let announce =
        |id: &CompactString| unarchived_announcement(room, existing, &Retraction { id: id.clone(), ..retraction.clone() });
    ends.into_iter().map(|(_, id)| announce(id)).collect()
}

fn unarchived_announcement(room: &Room, existing: &RoomState, retraction: &Retraction) -> Effect {
    let stanza = StanzaWriter::new(StanzaName::Message)
        .attribute("from", room.jid().as_str())
        .attribute("id", &format!("moderated-{}", retraction.id))
        .attribute("type", "groupchat")
        .fragment(&announcement(room, existing, retraction))
        .finish();
    Effect::Send { to: Audience::Everyone, what: What::Stanza(stanza) }
}

/// The tombstones that an entry puts into the archive (XEP-0424 §4, XEP-0425 §4). `room` is the room before the entry.
pub(crate) fn tombstones(room: &Room, entry: &Entry) -> Vec<Tombstone> {
    let Some(existing) = room.existing.as_deref().filter(|_| !planted::is(Bug::RetractionUnwiped)) else { return Vec::new() };
    let retracted = |by: &str| {
        let stamped = |namespace| Element::new("retracted", namespace).with("stamp", &entry.time.to_string());
        [stamped(ns::RETRACT).with("id", by), stamped(ns::RETRACT_OLD)]
    };
    let (id, revisions, content) = match &entry.change {
        Change::Message(said @ Said { retracts: Some(id), .. }) => {
            let Some(by) = message::record(room, said, entry) else { return Vec::new() };
            (id, &said.revisions, retracted(by.id.as_ref().unwrap_or(&by.stanza_id)))
        }
        Change::Retract(retraction) => {
            let content = moderated(room, existing, retraction, retracted(&existing.stanza_id(entry, true, None)));
            (&retraction.id, &retraction.revisions, content)
        }
        _ => return Vec::new(),
    };
    let content = Fragment::of(&content);
    let tombstone = |Retracted { stanza_id, nick, occupant_id, id, imported_at, .. }| {
        let (archive, of) = match imported_at {
            None => (existing.archive?, place_of(&stanza_id)?),
            Some(position @ ..LIVE) => (older_part(existing.archive?), position),
            Some(position) => (existing.archive?, position - LIVE),
        };

        let (room, content) = (room.jid().clone(), content.clone());
        let message =
            GroupchatMessage { room, nick, occupant_id, id, stanza_id, lang: None, content, time: entry.time, dated: false };
        Some(Tombstone { archive, index: entry.index, of, message: Arc::new(message) })
    };
    let unlisted = revisions.is_empty().then(|| as_remembered(existing, id));
    revisions.iter().cloned().chain(unlisted).filter_map(tombstone).collect()
}

/// Reconstructs the tombstone fields of the retracted message `id` from the room's state. This is the fallback for log entries
/// without these fields. The sender is known only if the message is recent or the sender is in the room.
///
/// The archive cannot be used here: all replicas must build the same tombstone, and some may lack part of the archive.
fn as_remembered(existing: &RoomState, id: &str) -> Retracted {
    if let Some(message) = shown(existing, id) {
        let GroupchatMessage { stanza_id, nick, occupant_id, id, .. } = GroupchatMessage::clone(message);
        return Retracted { stanza_id, nick, occupant_id, id, ..Retracted::default() };
    }
    let sender = existing.occupants.values().find(|occupant| existing.is_sent_by(id, &occupant.id));
    let (nick, occupant_id) = sender.map(|sender| (sender.nick.clone(), sender.id.clone())).unzip();
    Retracted { stanza_id: id.into(), nick, occupant_id, ..Retracted::default() }
}
