//! XEP-0308: a room refuses the correction of a retracted message, because clients would show the message again.
//!
//! A tombstone has no origin id, and a room without an archive has no tombstones. So the room also keeps digests of the ids.

use conclave_xmpp::{Message as MessageStanza, keyed_hash, ns};

use crate::archive::{Lookup, Revision};
use crate::change::Retracted;
use crate::features::retraction;
use crate::refusal::Refusal;
use crate::request::RoomRequest;
use crate::room::{Room, RoomState};

/// How many digests a room keeps: those of 225 messages or more, in 7 KiB of its header record. Replicas apply this limit, so
/// changing it needs a feature level.
const DIGESTS_MAX: usize = 900;

/// The id of the message that `stanza` corrects. Clients differ in which of several `<replace/>` they read, so all must agree.
pub(super) fn target(stanza: &MessageStanza) -> Result<Option<&str>, Refusal> {
    let replaces = stanza.payloads.iter().filter(|payload| payload.is("replace", ns::CORRECT));
    let mut ids = replaces.map(|replace| replace.attribute("id"));

    let first = ids.next().flatten();
    if ids.any(|other| other != first) {
        return Err(Refusal::bad_request("a message can correct only one other message"));
    }
    Ok(first)
}

/// Refuses a correction of the sender's message `id` if that is retracted. Returns a lookup if the archive must be searched first.
pub(super) fn check(room: &Room, id: &str, request: &RoomRequest) -> Result<Option<Lookup>, Refusal> {
    // Most corrections follow at once, and the history has no retracted messages.
    let (existing, occupant) = room.must_be_occupant(&request.session)?;
    let mut own = existing.history.iter().filter(|message| message.occupant_id.as_ref() == Some(&occupant.id));
    if own.any(|message| message.id.as_deref() == Some(id)) {
        return Ok(None);
    }

    let lookup = Lookup { given_by: Some(occupant.id.clone()), ..retraction::lookup(room, existing, id) };
    let Some(revisions) = retraction::revisions(existing, &lookup, request) else { return Ok(Some(lookup)) };

    // The digests come last, because the sender may have used the id again.
    let is_retracted = match revisions.first() {
        Some(corrected) => corrected.is_wiped,
        None => {
            let wanted = digest(existing, &occupant.id, id);
            existing.retracted.iter().any(|digest| *digest == wanted)
        }
    };
    if is_retracted {
        return Err(Refusal::not_allowed("this message was retracted, so it cannot be corrected"));
    }
    Ok(None)
}

/// See [`Retracted::id_digests`].
pub(super) fn id_digests(existing: &RoomState, revision: &Revision) -> Vec<u64> {
    let Some(sender) = revision.message.occupant_id.as_deref() else { return Vec::new() };
    revision.ids().map(|id| digest(existing, sender, id)).collect()
}

pub(super) fn note_retracted(existing: &mut RoomState, revisions: &[Retracted]) {
    for digest in revisions.iter().flat_map(|revision| &revision.id_digests) {
        existing.retracted.enqueue_mut(*digest);
    }

    while existing.retracted.len() > DIGESTS_MAX {
        existing.retracted.dequeue_mut();
    }
}

pub(super) fn digest(existing: &RoomState, sender: &str, id: &str) -> u64 {
    let hash = keyed_hash(&existing.occupant_key, &format!("retracted {sender} {id}"));
    u64::from_be_bytes(std::array::from_fn(|place| hash[place]))
}
