//! The sessions of an account learn of each other's availability, also when no client says so (RFC 6121 §4.2.2, §4.5.2).
//!
//! Sessions end in many ways, and each is an entry. So the home derives these presences from committed entries, in one place. If
//! it crashes before it has logged such a presence, the presence is lost.

use std::collections::VecDeque;

use conclave_accounts::sessions::{BoundSessions, SessionChange, Unannounced};
use conclave_muc::Origin;

use super::asking::direct;
use super::barrier::Soft;
use super::{Home, Output, soft_frame};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

/// The request number of an entry that no request has led to. Sessions count from 1, so it answers and overtakes nothing.
const UNASKED: u64 = 0;

/// The changes of availability that the home has yet to announce.
#[derive(Debug)]
pub(super) struct Presences {
    /// The bound sessions as they were before the entry that is committed next.
    before: BoundSessions,
    /// They wait for room in the log, because the end of a node ends thousands of sessions. The home admits no request
    /// meanwhile, so there is at most one for each bound session.
    waiting: VecDeque<Unannounced>,
}

impl Presences {
    pub fn of(shard: &Shard) -> Presences {
        Presences { before: shard.sessions.clone(), waiting: VecDeque::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }
}

impl Home {
    /// Notes what a committed entry means for the other sessions of an account.
    pub(super) fn note_availability(&mut self, shard: &Shard, change: &ShardChange, out: &mut Vec<Output>) {
        let change = match change {
            ShardChange::Session { change, .. } => change,
            ShardChange::Ended(attachment) => &SessionChange::Ended { attachment: *attachment },
            ShardChange::Moved { .. } | ShardChange::Resumed { .. } => {
                self.presences.before = shard.sessions.clone();
                return;
            }
            ShardChange::Activate { .. } | ShardChange::Room { .. } | ShardChange::Lost(_) | ShardChange::User { .. } => return,
        };
        let before = std::mem::replace(&mut self.presences.before, shard.sessions.clone());
        self.presences.waiting.extend(shard.sessions.unannounced(&before, change));
        let Some((newcomer, others)) = shard.sessions.introductions(&before, change).filter(|(_, others)| !others.is_empty())
        else {
            return;
        };
        // These follow from the committed state alone, so they need no barrier. Behind one, a newer presence could overtake them.
        // They are not logged, because one stanza would cost an entry for each session of the account.
        let (session, at) = (&newcomer.session, newcomer.attachment);
        let direct = others.iter().map(|other| (direct(session.clone(), at, other.for_receiver(session.jid.as_str())), at));
        out.push(Output::Frame(soft_frame(shard, Soft { direct: direct.collect(), ..Soft::default() }).into()));
    }

    /// Logs the presences that wait, as stanzas between users. So they also reach a session that is resumed at another node.
    pub(super) fn announce_availability(&mut self, shard: &Shard, out: &mut Vec<Output>) {
        while self.epoch.is_some()
            && self.has_room()
            && let Some(unannounced) = self.presences.waiting.pop_front()
        {
            let Some((to, presence)) = self.ahead.sessions(shard).announcement(&unannounced) else { continue };
            let (session, attachment) = (unannounced.session, self.me.attachment());
            let stanza = presence.for_receiver(session.jid.to_bare().as_str());
            let origin = Origin { session, attachment, number: UNASKED, floor: UNASKED, iq: None, presence: None };
            self.propose(ShardChange::User { origin, to, stanza }, None, out);
        }
    }
}
