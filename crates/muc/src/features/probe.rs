//! Presence probes (RFC 6121 §4.3) to occupants.

use std::sync::Arc;

use conclave_xmpp::Presence;

use crate::effect::{Effect, Shown, View, What};
use crate::features::presence;
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::RoomRequest;
use crate::role::Role;
use crate::room::{Outcome, Room, addressed_nick};

/// Answers a presence probe to a nick. If the sender may see an occupant with that nick, the answer is the occupant's presence.
/// Otherwise the answer is an unavailable presence if the nick is reserved. Any other probe is ignored.
pub(crate) fn decide(room: &Room, stanza: &Presence, request: &RoomRequest) -> Result<Outcome, Refusal> {
    let (existing, asker) = room.must_be_occupant(&request.session)?;
    let Some(nick) = addressed_nick(stanza.head.to.as_ref())? else { return Ok(Outcome::Nothing) };
    // A moderator may also probe occupants whose presence is not broadcast, because it can list them anyway (§8.5).
    let sees_all = asker.role == Role::Moderator;
    let is_seen = |occupant: &&Arc<Occupant>| {
        sees_all || occupant.nick == asker.nick || existing.config.presence_broadcast.shows(occupant.role)
    };
    let what = match (existing.occupants.get(&nick).filter(is_seen), existing.derived.reserved.get(&nick)) {
        (Some(occupant), _) => {
            let what = What::Presence(Box::new(Shown::of(room.jid(), existing, occupant)));
            // Omit status 110 when an occupant probes itself. That code marks the echo of a presence that was just sent, but this
            // reply repeats an older presence.
            if occupant.nick == asker.nick { What::Stanza(what.encode(View::RealJids)) } else { what }
        }
        (None, Some(jid)) => presence::absent(room.jid(), existing, jid, existing.affiliation(jid), Some(nick)),
        (None, None) => return Ok(Outcome::Nothing),
    };
    Ok(Outcome::Send(vec![Effect::to_session(&request.session, what)]))
}
