//! The recovery of an edge that has permanently missed frames (it is *astray*). Its occupants cannot know what they missed, so
//! the home removes them all. Each of them is notified once.

use std::collections::BTreeMap;

use conclave_muc::{Audience, Seats, removed_untold};
use conclave_xmpp::{BareJid, Encoded, Nick, Session};

use crate::delivery::{EncodedFrame, RoomEvent};

/// The edge's state from the moment it learns of the loss until it gets the frame that removes its occupants.
///
/// That frame notifies the sessions that still had a seat. The edge itself notifies those that lost their seats in the missed
/// frames.
#[derive(Debug)]
pub(super) struct Astray<H> {
    /// The number of the incarnation whose removal entry the edge waits for. The entries for its earlier incarnations come first.
    life: u32,
    /// The seats that the edge had before the loss, by room and session id. A seat is removed here once its session is notified.
    believed: BTreeMap<(BareJid, u64), Believed<H>>,
    /// Seats that still count against their sessions' limits, until the edge reports them to the node as vacated.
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

    /// Moves the edge's seats here, because they may be stale.
    pub fn take(&mut self, rooms: &mut BTreeMap<BareJid, Seats<H>>) {
        for (room, seats) in std::mem::take(rooms) {
            for (session, nick, handle) in seats.sitting() {
                let (nick, handle) = (nick.clone(), handle.clone());
                self.vacated.push((room.clone(), handle.clone()));
                self.believed.insert((room.clone(), session.id), Believed { session, nick, handle });
            }
        }
    }

    /// The seats that `take` has moved here since the last call.
    pub fn take_vacated(&mut self) -> Vec<(BareJid, H)> {
        std::mem::take(&mut self.vacated)
    }

    /// Whether the notice of a session's removal from a room is pending. Until it is sent, the session gets nothing from the room
    /// but replies to earlier requests.
    pub fn believes(&self, room: &BareJid, session: &Session) -> bool {
        self.believed.contains_key(&(room.clone(), session.id))
    }

    /// Handles a frame that removes occupants of this edge's incarnation `life`. Sessions that get a stanza in the frame count as
    /// notified. Returns whether this is the last such frame.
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
