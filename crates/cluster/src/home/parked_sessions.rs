//! Sessions that wait at their node for a new connection (XEP-0198). An IQ to a nick prefers a session that is not parked.
//!
//! Connections break too often to log that. The node sends the home a notice, and repeats it to the next home. The notice is an
//! IQ result to one room of the shard, which homes of earlier releases ignore. A client that forges it misleads only itself.

use conclave_muc::RelayedIq;
use conclave_xmpp::{BareJid, Element, Head, Iq, IqKind, Stanza};

use super::asking::Asking;
use super::{Home, Output};
use crate::delivery::answer::Verdict;
use crate::delivery::request::Ask;
use crate::shard::Shard;

const NS: &str = "urn:conclave:parked:1";

/// The request by which a node tells the shard of a room whether a session is parked. If it is, the verdict is
/// [`Verdict::Declined`] where that makes no difference.
pub fn parking_notice(room: &BareJid, is_parked: bool) -> Ask {
    let head = Head { to: Some(room.clone().into()), id: Some("parking".into()), ..Head::default() };
    let payloads = is_parked.then(|| Element::new("parked", NS)).into_iter().collect();
    Ask::Room(room.clone(), Stanza::Iq(Iq { head, kind: IqKind::Result, payloads }))
}

pub(super) fn says_parked(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Iq(iq) if iq.kind == IqKind::Result && iq.payload().is_some_and(|payload| payload.is("parked", NS)))
}

impl Home {
    /// Notes that a session is parked, if it shares a nick. A session that takes its nick later is preferred in any case, because
    /// its presence is the newer one.
    pub(super) fn note_parked(&mut self, shard: &Shard, asking: Asking<'_>, out: &mut Vec<Output>) {
        let session = &asking.request.session;
        let mut rooms = shard.rooms_by_session.get(&session.jid).into_iter().flatten();
        if !rooms.any(|room| self.judged(shard, room).shares_nick(session)) {
            return self.tell(asking, Verdict::Declined, out);
        }
        self.parked.insert(session.id, asking.at.node());
        self.done(asking, out);
    }

    /// The same question to a connected session, if the room has chosen a parked one.
    pub(super) fn redirected(&self, shard: &Shard, (room, stanza): (&BareJid, &Stanza), chosen: &RelayedIq) -> Option<RelayedIq> {
        let Stanza::Iq(iq) = stanza else { return None };
        self.judged(shard, room).redirected(iq, chosen, |session| self.parked.contains_key(&session.id))
    }
}
