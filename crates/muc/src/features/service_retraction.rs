//! The service retracts a message, as a moderator would (XEP-0425). A program retries, so a repeated retraction logs nothing.

use crate::archive::Revision;
use crate::change::Retraction;
use crate::features::retraction;
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::Outcome;

pub(super) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { room, existing, payload, request, .. } = *iq;

    let id = payload.attribute("id").unwrap_or_default();
    let reason = payload.attribute("reason").filter(|reason| !reason.is_empty()).map(str::to_owned);

    // Each archived notice of a purge would push an innocent message out of the room's limit.
    let is_limited = existing.archive.is_some() && existing.config.archive_messages > 0;
    let feed_only = is_limited && payload.attribute("purge").is_some();

    // The file has the notice already.
    let feed_only = feed_only || payload.attribute("import").is_some();
    let asked = Retraction { id: id.into(), by: None, reason, revisions: Vec::new(), feed_only };
    retraction::check(iq, &asked)?;

    let lookup = retraction::lookup(room, existing, id);
    let Some(found) = retraction::revisions(existing, &lookup, request) else { return Ok(Outcome::LookUp(Box::new(lookup))) };
    retraction::check_looked_up(existing, &lookup, &found, request)?;
    retraction::check_found(existing, id, &found)?;

    if found.first().is_some_and(is_notice) {
        return Ok(iq.result(None));
    }
    Ok(retraction::log_unless_repeated(iq, asked, found))
}

/// Whether this is the room's notice of a retraction. An occupant's own retraction does not count: it can carry text.
fn is_notice(revision: &Revision) -> bool {
    revision.is_retraction && revision.message.nick.is_none()
}
