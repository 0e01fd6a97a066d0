//! The recovery of an edge that has permanently missed frames (it is *astray*). Its occupants cannot know what they missed, so
//! the home removes them all. Each of them is notified once.

use std::collections::BTreeMap;

use conclave_muc::{Audience, Seats, removed_untold};
use conclave_xmpp::{BareJid, Encoded, Nick, Session};

use crate::delivery::{EncodedFrame, RoomEvent};

/// The state of an edge that is astray. It lasts until the frame arrives that removes the edge's occupants.
///
/// That frame notifies the sessions that still had a seat. The edge itself notifies the sessions that lost their seats in the
/// missed frames.
#[derive(Debug)]
pub(super) struct Astray<H> {
    /// The incarnation number with which the edge last subscribed. The edge is astray until the home has removed this
    /// incarnation's occupants. The home removes those of earlier incarnations first.
    life: u32,
    /// The seats that the edge had before it missed frames, by room and session id. An entry is dropped once its session has been
    /// told of the removal.
    believed: BTreeMap<(BareJid, u64), Believed<H>>,
    /// Lost seats that the edge has not yet reported to the node. Until then, they count against their sessions' limits.
    vacated: Vec<(BareJid, H)>,
}

#[derive(Debug)]
struct Believed<H> {
    session: Session,
    nick: Nick,
    handle: H,
}

impl<H: Clone> Astray<H> {
    pub fn new() -> Astray<H> {
        Astray { life: 0, believed: BTreeMap::new(), vacated: Vec::new() }
    }

    /// Records the number of the incarnation with which the edge has subscribed.
    pub fn note_subscription(&mut self, life: u32) {
        self.life = life;
    }

    /// Moves all seats out of `rooms` into this state, because the missed frames may have made them stale.
    pub fn take(&mut self, rooms: &mut BTreeMap<BareJid, Seats<H>>) {
        for (room, seats) in std::mem::take(rooms) {
            for (session, nick, handle) in seats.sitting() {
                let (nick, handle) = (nick.clone(), handle.clone());
                self.vacated.push((room.clone(), handle.clone()));
                self.believed.insert((room.clone(), session.id), Believed { session, nick, handle });
            }
        }
    }

    /// Returns the lost seats that the edge has yet to report to the node, and clears that list.
    pub fn take_vacated(&mut self) -> Vec<(BareJid, H)> {
        std::mem::take(&mut self.vacated)
    }

    /// Whether the session has yet to be told that it was removed from the room. Until then, it gets only replies to earlier
    /// requests from that room.
    pub fn believes(&self, room: &BareJid, session: &Session) -> bool {
        self.believed.contains_key(&(room.clone(), session.id))
    }

    /// Handles a frame that removes the occupants of this node's incarnation number `life`. Sessions that get a stanza in the
    /// frame count as notified. Returns `true` if the edge expects no further removal.
    pub fn hears(&mut self, frame: &EncodedFrame, life: u32) -> bool {
        for (room, parts) in &frame.sections {
            for part in parts {
                if let RoomEvent::Send { to: Audience::Session(session), .. } = part {
                    self.believed.remove(&(room.clone(), session.id));
                }
            }
        }
        life == self.life
    }

    /// The sessions that no frame has notified, each with the presence that announces its removal.
    pub fn untold(self) -> impl Iterator<Item = (Session, H, Encoded)> {
        self.believed.into_iter().map(|((room, _), seat)| (seat.session, seat.handle, removed_untold(&room, &seat.nick)))
    }
}
