//! Announces each session's availability to the other sessions of its account, even when the client sends no presence (RFC 6121
//! §4.2.2, §4.5.2).
//!
//! The home derives these presences from committed entries, because every end of a session is logged, whatever its cause. A
//! presence is lost if the home crashes before logging it.

use std::collections::VecDeque;

use conclave_accounts::sessions::{BoundSessions, SessionChange, Unannounced};
use conclave_muc::Origin;

use super::barrier::{Unlogged, soft_frame};
use super::requests::direct;
use super::{Home, HomeOutput};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

/// The request number for an entry that no request caused. Real numbers start at 1, so this number never matches a real request,
/// and never counts as later than one.
const UNASKED: u64 = 0;

/// The changes of availability that the home has yet to announce.
#[derive(Debug)]
pub(super) struct Presences {
    /// The bound sessions before the next entry is applied, for comparison.
    before: BoundSessions,
    /// Presences that wait for capacity in the log, because the loss of one node can end thousands of sessions. The home admits
    /// no request while they wait, so the queue has at most one item per bound session.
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
    /// Derives the presences that a committed entry causes for the other sessions of an account.
    pub(super) fn note_availability(&mut self, shard: &Shard, change: &ShardChange, out: &mut Vec<HomeOutput>) {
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
        // Send these presences at once, so that no newer presence can overtake them. They need no barrier, because they follow
        // from committed state alone. They are not logged, because that would cost one entry per session of the account.
        let (session, at) = (&newcomer.session, newcomer.attachment);
        let direct = others.iter().map(|other| (direct(session.clone(), at, other.for_receiver(session.jid.as_str())), at));
        out.push(HomeOutput::Frame(soft_frame(shard, Unlogged { direct: direct.collect(), ..Unlogged::default() }).into()));
    }

    /// Logs the queued presences as stanzas between users, so that they also reach a session that is resumed on another node.
    pub(super) fn announce_availability(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>) {
        while self.epoch.is_some()
            && self.has_capacity()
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
