//! Tells a session that one of its account's rooms has new talk, with the payload of XEP-0437. The app then asks for its list of
//! conversations.

use std::collections::{BTreeMap, BTreeSet};

use conclave_xmpp::{BareJid, Element, Encoded, Session, StanzaName, StanzaWriter, ns};

use crate::{Decision, Delivery};

/// The maximum number of notices between two lists of a session. One list takes as many rooms, and a parked queue holds them.
const ROOMS_MAX: usize = 250;

/// The notices that each session has got since its last list, by session id. A new home starts without them.
#[derive(Debug, Default)]
pub struct ActivityNotices(BTreeMap<u64, Notified>);

#[derive(Debug)]
struct Notified {
    session: Session,
    rooms: BTreeSet<BareJid>,
}

impl ActivityNotices {
    /// The session begins a list. That may miss all later talk, so each room notifies it again.
    pub fn note_list(&mut self, session: &Session) {
        self.0.remove(&session.id);
    }

    pub(super) fn notify(&mut self, decision: &mut Decision, account: &BareJid, room: &BareJid) {
        let mut sessions =
            decision.sessions(account, |bound| bound.is_available() && bound.is(|state| state.wants(ns::ROOM_ACTIVITY)));
        sessions.retain(|session| self.insert(session, room));
        if sessions.is_empty() {
            return;
        }

        decision.send(&sessions, Delivery::Session, &notice(room));
        self.forget_ended(decision);
    }

    /// Returns whether the session is to get the notice.
    fn insert(&mut self, session: &Session, room: &BareJid) -> bool {
        let notified = self.0.entry(session.id).or_insert_with(|| Notified { session: session.clone(), rooms: BTreeSet::new() });
        notified.rooms.len() < ROOMS_MAX && notified.rooms.insert(room.clone())
    }

    /// Scans only when it can remove half of the entries, so a notice costs constant time on average.
    fn forget_ended(&mut self, decision: &Decision) {
        if self.0.len() > 2 * decision.state.len() {
            self.0.retain(|_, notified| decision.state.get(&notified.session).is_some());
        }
    }
}

/// It comes from the domain of the rooms, which no user can forge.
fn notice(room: &BareJid) -> Encoded {
    let activity = Element::new("activity", ns::ROOM_ACTIVITY).with_text(room.as_str());
    StanzaWriter::new(StanzaName::Message)
        .attribute("from", room.domain())
        .attribute("type", "headline")
        .element(&Element::new("rai", ns::ROOM_ACTIVITY).with_child(activity))
        .finish()
}
