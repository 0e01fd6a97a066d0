//! Recovers an edge that is astray, that is, has permanently missed frames. The occupants on that edge cannot know which stanzas
//! they missed, so the home removes them from their rooms. Each occupant is notified once.

use std::collections::BTreeMap;

use conclave_muc::{Audience, Seats, removed_untold};
use conclave_xmpp::{BareJid, Encoded, Nick, Session};

use crate::delivery::{EncodedFrame, RoomEvent};

/// The state of an edge that is astray. It lasts until the edge receives the frame that removes its occupants from their rooms.
///
/// That frame tells each removed session. It omits the sessions that had already lost their seats in the missed frames, so the
/// edge tells those itself.
#[derive(Debug)]
pub(super) struct Astray<H> {
    /// The incarnation number with which the edge last subscribed. The home removes the edge's occupants one incarnation at a
    /// time, and this incarnation comes last.
    life: u32,
    /// The seats that the edge had before it missed frames, by room and session id. A seat stays here until its session has been
    /// told that it is no longer in the room.
    believed: BTreeMap<(BareJid, u64), Believed<H>>,
    /// The seats that the edge dropped when it went astray, and has yet to report through `Sessions::seated`. An unreported seat
    /// still counts against its session's limit of rooms.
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

    /// Empties `rooms`, because the missed frames may have made its seats stale. Remembers the seats, so that their sessions can
    /// be notified later.
    pub fn take(&mut self, rooms: &mut BTreeMap<BareJid, Seats<H>>) {
        for (room, seats) in std::mem::take(rooms) {
            for (session, nick, handle) in seats.sitting() {
                let (nick, handle) = (nick.clone(), handle.clone());
                self.vacated.push((room.clone(), handle.clone()));
                self.believed.insert((room.clone(), session.id), Believed { session, nick, handle });
            }
        }
    }

    /// Returns the seats that `take` has removed since the last call, each as its room and its session's handle.
    pub fn take_vacated(&mut self) -> Vec<(BareJid, H)> {
        std::mem::take(&mut self.vacated)
    }

    /// Whether the session has yet to be told that it was removed from the room. While this is true, the only stanzas that it
    /// gets from the room are replies to its earlier requests.
    pub fn believes(&self, room: &BareJid, session: &Session) -> bool {
        self.believed.contains_key(&(room.clone(), session.id))
    }

    /// Handles a frame that removes the occupants of this node's incarnation number `life`, and records which sessions the frame
    /// tells of their removal. Returns `true` if the edge expects no further such frame.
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

    /// The sessions that have not been told of their removal from a room, each with the presence that tells it.
    pub fn untold(self) -> impl Iterator<Item = (Session, H, Encoded)> {
        self.believed.into_iter().map(|((room, _), seat)| (seat.session, seat.handle, removed_untold(&room, &seat.nick)))
    }
}
