//! An edge that has missed frames for good. Its occupants cannot know what they missed, so the home removes them all, and each of
//! them is told once.

use std::collections::BTreeMap;

use conclave_muc::{Audience, Seats, removed_untold};
use conclave_xmpp::{BareJid, Encoded, Nick, Session};

use crate::delivery::{EncodedFrame, Part};

/// The notes of the edge from the moment in which it learns of the loss, until it gets the frame of the entry that removes its
/// occupants.
///
/// That frame tells the sessions that still had a seat. The edge tells the sessions that had lost theirs before, in the frames
/// that it missed.
#[derive(Debug)]
pub(super) struct Astray<H> {
    /// The number of the incarnation whose entry the edge waits for. The entries of its earlier incarnations come before that
    /// one.
    life: u32,
    /// The seats that the edge knew of, by room and session id.
    believed: BTreeMap<(BareJid, u64), Believed<H>>,
    /// The same seats, until the node has heard that they do not count against the limits of their sessions any more.
    vacated: Vec<(BareJid, H)>,
}

/// A seat that the edge knew of.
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

    /// The edge attends the home as this incarnation.
    pub fn attends(&mut self, life: u32) {
        self.life = life;
    }

    /// Takes over the edge's seats, which may be out of date.
    pub fn take(&mut self, rooms: &mut BTreeMap<BareJid, Seats<H>>) {
        for (room, seats) in std::mem::take(rooms) {
            for (session, nick, handle) in seats.sitting() {
                let (nick, handle) = (nick.clone(), handle.clone());
                self.vacated.push((room.clone(), handle.clone()));
                self.believed.insert((room.clone(), session.id), Believed { session, nick, handle });
            }
        }
    }

    /// The seats that were taken over since the last call.
    pub fn take_vacated(&mut self) -> Vec<(BareJid, H)> {
        std::mem::take(&mut self.vacated)
    }

    /// Whether a session has yet to be told that it was removed from a room. Until then, the room sends it nothing but answers to
    /// earlier requests.
    pub fn believes(&self, room: &BareJid, session: &Session) -> bool {
        self.believed.contains_key(&(room.clone(), session.id))
    }

    /// Takes the frame of an entry that removes occupants of this edge. The sessions to which the frame sends a stanza are told
    /// by it. Returns whether this is the last such entry.
    pub fn hears(&mut self, frame: &EncodedFrame, life: u32) -> bool {
        for (room, parts) in &frame.sections {
            for part in parts {
                if let Part::Send { to: Audience::Session(session), .. } = part {
                    self.believed.remove(&(room.clone(), session.id));
                }
            }
        }
        life == self.life
    }

    /// The sessions that no frame has told, and the presence that tells them.
    pub fn untold(self) -> impl Iterator<Item = (Session, H, Encoded)> {
        self.believed.into_iter().map(|((room, _), seat)| (seat.session, seat.handle, removed_untold(&room, &seat.nick)))
    }
}
