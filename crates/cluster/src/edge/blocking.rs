//! Invariant I29 in rooms: a session does not get what a blocked user sends to it alone. The room's home knows no blocklist, so the
//! edge drops those stanzas. All others keep their way and their order.
//!
//! For the same reason, the edge drops a room's carbon for a session that has not enabled them.

use conclave_muc::{Audience, Seats, is_carbon};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{Encoded, Jid, StanzaName};

use super::{Bounce, EdgeOutput, Sessions, Undelivered};
use crate::delivery::answer::Replayed;
use crate::planted::{self, Bug};

/// Sends a stanza to those of the audience who do not block `sender`. A blocked IQ bounces as if its receiver had left (I24).
pub(super) fn relay<S: Sessions>(
    stanza: &Encoded,
    sender: &[Jid],
    to: &Audience,
    seats: &Seats<S::Handle>,
    sessions: &S,
    out: &mut Vec<EdgeOutput>,
) {
    seats.each(to, None, |handle, _| {
        if is_carbon(stanza, sender) {
            if sessions.has_carbons(handle) {
                sessions.send(handle, stanza);
            }
        } else if !sessions.blocks(handle, sender) || planted::is(Bug::BlockedOccupantHeard) {
            sessions.send(handle, stanza);
        } else if let (Audience::Session(session), StanzaName::Iq) = (to, stanza.name) {
            let stanza = stanza.for_receiver(session.jid.as_str());
            out.push(EdgeOutput::Bounce(Bounce { session: session.clone(), stanza, why: Undelivered::Gone }));
        }
    });
}

/// The missed stanzas that a moved session may get. The account's shard moves the session first, so its blocklist is here.
pub(super) fn unblocked<S: Sessions>(mut missed: Vec<Replayed>, handle: &S::Handle, sessions: &S) -> Vec<Outgoing> {
    missed.retain(|Replayed { stanza, sender }| match stanza {
        _ if sender.is_empty() => true,
        Outgoing::Stanza(stanza) if is_carbon(stanza, sender) => sessions.has_carbons(handle),
        _ => !sessions.blocks(handle, sender) || planted::is(Bug::BlockedOccupantReplayed),
    });
    missed.into_iter().map(|replayed| replayed.stanza).collect()
}
