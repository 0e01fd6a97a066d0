//! Recovers an edge that has permanently missed frames (is *astray*). Its occupants cannot know which stanzas they missed, so the
//! home removes them from their rooms. Each occupant is notified once.

use std::collections::BTreeMap;

use conclave_muc::{Audience, Seats, removed_untold};
use conclave_xmpp::{BareJid, Encoded, Nick, Session};

use crate::delivery::{EncodedFrame, RoomEvent};

/// The state of an edge that has permanently missed frames. It lasts until a frame removes the edge's occupants from their rooms.
///
/// That frame notifies the sessions that it removes. Other sessions may have lost their seats earlier, in the missed frames. The
/// edge must notify those itself.
#[derive(Debug)]
pub(super) struct Astray<H> {
    /// This node's incarnation number when the edge last subscribed. The home sends one removal frame for each incarnation with
    /// occupants to remove. The frame with this number is the last one.
    life: u32,
    /// The seats that the edge had before it missed frames, by room and session id. A seat stays here until its session has been
    /// told that it is no longer in the room.
    believed: BTreeMap<(BareJid, u64), Believed<H>>,
    /// The seats that the edge dropped after missing frames. Each still counts against its session's room limit, until the edge
    /// reports the loss through `Sessions::seated`.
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

    /// Records `life`, the incarnation number that this node had when the edge subscribed to the home.
    pub fn note_subscription(&mut self, life: u32) {
        self.life = life;
    }

    /// Moves all seats out of `rooms`, because they may be stale after the missed frames. Keeps them in `self`, so that their
    /// sessions can be notified later.
    pub fn take(&mut self, rooms: &mut BTreeMap<BareJid, Seats<H>>) {
        for (room, seats) in std::mem::take(rooms) {
            for (session, nick, handle) in seats.sitting() {
                let nick = nick.clone();
                let handle = handle.clone();
                self.vacated.push((room.clone(), handle.clone()));
                self.believed.insert((room.clone(), session.id), Believed { session, nick, handle });
            }
        }
    }

    /// Drains the list of seats that `Self::take` has removed. Each item is the seat's room and the session's handle.
    pub fn take_vacated(&mut self) -> Vec<(BareJid, H)> {
        std::mem::take(&mut self.vacated)
    }

    /// Whether the session is still unaware of its removal from `room`. Until it is told, it receives nothing from the room
    /// except replies to its earlier requests.
    pub fn believes(&self, room: &BareJid, session: &Session) -> bool {
        self.believed.contains_key(&(room.clone(), session.id))
    }

    /// Handles a frame that removes this node's occupants from their rooms. `life` is the incarnation that they belonged to.
    /// Records which sessions the frame notifies. Returns `true` if this was the last removal frame.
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

    /// The sessions that still need to learn of their removal from a room. Each comes with its handle and the presence to send.
    pub fn untold(self) -> impl Iterator<Item = (Session, H, Encoded)> {
        self.believed.into_iter().map(|((room, _), seat)| (seat.session, seat.handle, removed_untold(&room, &seat.nick)))
    }
}
