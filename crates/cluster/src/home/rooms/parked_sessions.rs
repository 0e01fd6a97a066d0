//! Tracks parked sessions (XEP-0198). If several sessions share a nick, an IQ to that nick should go to a connected one.
//!
//! Parking is too frequent for the Raft log. Instead, the session's node sends a notice to the room's home, and repeats it to
//! each new home. The notice has the form of an IQ result to the room. A client that forges the notice affects only itself.

use conclave_muc::RelayedIq;
use conclave_xmpp::{BareJid, Element, Head, Iq, IqKind, Stanza};

use super::Rooms;
use crate::delivery::answer::HomeReply;
use crate::delivery::request::RequestKind;
use crate::home::answers::Asking;
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;

const NS: &str = "urn:conclave:parked:1";

/// Builds the request that tells a room's home whether a session is parked.
///
/// The home redirects a parked session's IQs to another session with the same nick. If there is no such session, it answers
/// [`HomeReply::Declined`].
pub fn parking_notice(room: &BareJid, is_parked: bool) -> RequestKind {
    let head = Head { to: Some(room.clone().into()), id: Some("parking".into()), ..Head::default() };
    let payloads = is_parked.then(|| Element::new("parked", NS)).into_iter().collect();
    RequestKind::Room(room.clone(), Stanza::Iq(Iq { head, kind: IqKind::Result, payloads }).into())
}

pub(in crate::home) fn says_parked(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Iq(iq) if iq.kind == IqKind::Result && iq.payload().is_some_and(|payload| payload.is("parked", NS)))
}

impl Rooms {
    /// Records a session as parked, so that IQs go to another session with the same nick.
    ///
    /// Declines if no other session shares the nick. If one joins later, it gets the IQs anyway, because the room prefers the
    /// newest presence.
    pub fn note_parked(&mut self, home: &mut HomeContext, asking: Asking<'_>) {
        let session = &asking.request.session;
        let mut rooms = home.shard.rooms_by_session.get(&session.jid).into_iter().flatten();
        if !rooms.any(|room| home.speculative_room(room).shares_nick(session)) {
            return home.tell(asking, HomeReply::Declined);
        }

        self.parked.insert(session.id, asking.at.node());

        // This needs no barrier: if this home is deposed, the node tells the next one anyway.
        home.send_now(Unlogged { answers: vec![asking.answer(HomeReply::Done)], ..Unlogged::default() });
    }

    /// Lets the session with this id get its IQs again.
    pub fn unpark(&mut self, session: u64) {
        self.parked.remove(&session);
    }

    /// Redirects an IQ from a parked session to a connected session with the same nick. `chosen` is the IQ as the room addressed
    /// it. Returns `None` if the IQ keeps its receiver.
    pub(super) fn redirected(
        &self,
        home: &HomeContext,
        room: &BareJid,
        stanza: &Stanza,
        chosen: &RelayedIq,
    ) -> Option<RelayedIq> {
        let Stanza::Iq(iq) = stanza else { return None };
        home.speculative_room(room).redirected(iq, chosen, |session| self.parked.contains_key(&session.id))
    }
}
