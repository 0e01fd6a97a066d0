//! Tracks parked sessions (XEP-0198), so that an IQ to a nick can prefer a connected session.
//!
//! Connections break too often to log each break. Instead, the node notifies the home, and notifies each new home again. The
//! notice has the form of an IQ result to a room, so homes of earlier releases ignore it. A client that forges the notice affects
//! only itself.

use conclave_muc::RelayedIq;
use conclave_xmpp::{BareJid, Element, Head, Iq, IqKind, Stanza};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::Verdict;
use crate::delivery::request::RequestKind;
use crate::shard::Shard;

const NS: &str = "urn:conclave:parked:1";

/// The request that tells a room's home whether a session is parked. That matters only if the session shares a nick with another
/// session. For any other parked session, the home answers [`Verdict::Declined`].
pub fn parking_notice(room: &BareJid, is_parked: bool) -> RequestKind {
    let head = Head { to: Some(room.clone().into()), id: Some("parking".into()), ..Head::default() };
    let payloads = is_parked.then(|| Element::new("parked", NS)).into_iter().collect();
    RequestKind::Room(room.clone(), Stanza::Iq(Iq { head, kind: IqKind::Result, payloads }))
}

pub(super) fn says_parked(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Iq(iq) if iq.kind == IqKind::Result && iq.payload().is_some_and(|payload| payload.is("parked", NS)))
}

impl Home {
    /// Records a session as parked, but only if it shares a nick with another session. If another session joins under the nick
    /// later, IQs go to that session anyway, because its presence is newer.
    pub(super) fn note_parked(&mut self, shard: &Shard, asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        let session = &asking.request.session;
        let mut rooms = shard.rooms_by_session.get(&session.jid).into_iter().flatten();
        if !rooms.any(|room| self.speculative_room(shard, room).shares_nick(session)) {
            return self.tell(asking, Verdict::Declined, out);
        }
        self.parked.insert(session.id, asking.at.node());
        self.done(asking, out);
    }

    /// Redirects an IQ to a connected session of the same nick, if the room has chosen a parked one.
    pub(super) fn redirected(&self, shard: &Shard, (room, stanza): (&BareJid, &Stanza), chosen: &RelayedIq) -> Option<RelayedIq> {
        let Stanza::Iq(iq) = stanza else { return None };
        self.speculative_room(shard, room).redirected(iq, chosen, |session| self.parked.contains_key(&session.id))
    }
}
