//! The service retracts a message, as a moderator would (XEP-0425). A program retries, so a repeated retraction logs nothing.
//!
//! The archive does not show every earlier retraction: a room may have none, it may have a gap, or that retraction may be in
//! flight. So the room also keeps a digest of each stanza id that the service has retracted.

use conclave_xmpp::Feature;

use crate::archive::Revision;
use crate::change::{Change, Retracted, Retraction};
use crate::features::{correction, retraction};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::{Existing, Outcome};

pub(super) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { room, existing, payload, request, context, .. } = *iq;
    context.check_level(Feature::MessageCalls)?;

    let id = payload.attribute("id").unwrap_or_default();
    let reason = payload.attribute("reason").filter(|reason| !reason.is_empty()).map(str::to_owned);
    let asked = Retraction { id: id.into(), by: None, reason, revisions: Vec::new() };
    retraction::check(iq, &asked)?;

    let lookup = retraction::lookup(room, existing, id);
    let Some(found) = retraction::revisions(existing, &lookup, request) else { return Ok(Outcome::LookUp(Box::new(lookup))) };

    if found.first().is_some_and(is_notice) {
        return Ok(iq.result(None));
    }

    let revisions = left_to_wipe(iq, id, found);
    if revisions.is_empty() {
        return Ok(iq.result(None));
    }
    Ok(Outcome::Log(Change::Retract(Retraction { revisions, ..asked })))
}

/// Whether this is the room's notice of a retraction. An occupant's own retraction does not count: it can carry text.
fn is_notice(revision: &Revision) -> bool {
    revision.is_retraction && revision.message.nick.is_none()
}

/// The revisions of the message `id` that are not retracted yet. If the lookup has `found` none, the message itself still counts.
fn left_to_wipe(iq: &RoomIq, id: &str, found: Vec<Revision>) -> Vec<Retracted> {
    let existing = iq.existing;
    let unwiped = match found.is_empty() {
        true => vec![retraction::as_remembered(existing, id)],
        false => retraction::to_wipe(iq.room.jid(), existing, found, iq.context),
    };
    unwiped.into_iter().filter_map(|revision| with_new_digest(existing, revision)).collect()
}

/// Adds the digest of the stanza id to a revision. `None` if the room has that digest already.
fn with_new_digest(existing: &Existing, mut revision: Retracted) -> Option<Retracted> {
    // No occupant id is empty. So no user can plant this digest by retracting a message with a chosen id.
    let digest = correction::digest(existing, "", &revision.stanza_id);
    if existing.retracted.iter().any(|known| *known == digest) {
        return None;
    }

    revision.id_digests.push(digest);
    Some(revision)
}
