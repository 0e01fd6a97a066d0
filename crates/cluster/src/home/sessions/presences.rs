//! Tells an account's other sessions when one of its sessions becomes available or unavailable (RFC 6121 §4.2.2, §4.5.2).
//!
//! This serves only sessions from before feature level 10; `Decision::change_binding` covers the others.
//!
//! A session may end without sending a presence, but its end is always logged. So the home derives these presences from committed
//! entries. A derived presence is lost if the home crashes before logging it.

use std::collections::VecDeque;

use conclave_accounts::SessionChange;
use conclave_accounts::sessions::{BoundSessions, Unannounced};
use conclave_muc::Origin;

use super::Sessions;
use crate::home::HomeOutput;
use crate::home::answers::direct;
use crate::home::barrier::{Unlogged, soft_frame};
use crate::home::context::HomeContext;
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

/// The request number for entries that the home proposes on its own. Real requests are numbered from 1, so 0 does not disturb the
/// detection of duplicates and late retries.
const UNASKED: u64 = 0;

/// Tracks which sessions have become available or unavailable, and queues the presences that announce this.
#[derive(Debug, Default)]
pub(super) struct Presences {
    /// The bound sessions as of the previous entry. The home compares them with the new state, to find changes of availability.
    before: BoundSessions,
    /// Presences that wait for capacity in the log. The loss of one node can cause thousands at once.
    ///
    /// The queue has at most one item per bound session, because the home admits no request until the queue is empty.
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

impl Sessions {
    /// Derives the presences that a committed entry causes for the other sessions of an account.
    pub fn note_availability(&mut self, home: &mut HomeContext, change: &ShardChange) {
        let change = match change {
            ShardChange::Session { change, .. } => change,
            ShardChange::Ended(attachment) => &SessionChange::Ended { attachment: *attachment },
            ShardChange::Moved { .. } | ShardChange::Resumed { .. } | ShardChange::Account { .. } => {
                self.presences.before = home.shard.sessions.clone();
                return;
            }
            ShardChange::Activate { .. }
            | ShardChange::Pack { .. }
            | ShardChange::BackendSettings(_)
            | ShardChange::TeamRevision(_)
            | ShardChange::Trash(_)
            | ShardChange::Room { .. }
            | ShardChange::Lost(_)
            | ShardChange::User { .. } => return,
        };

        let before = std::mem::replace(&mut self.presences.before, home.shard.sessions.clone());
        self.presences.waiting.extend(home.shard.sessions.unannounced(&before, change));
        let Some((newcomer, others)) =
            home.shard.sessions.introductions(&before, change).filter(|(_, others)| !others.is_empty())
        else {
            return;
        };

        // Send the newly available session the presences of the account's other sessions. Do it at once, so that no newer
        // presence arrives first. These presences derive from committed state, so they need no barrier. Logging them would cost
        // an entry each.
        let session = &newcomer.session;
        let at = newcomer.attachment;
        let direct = others.iter().map(|other| (direct(session.clone(), at, other.for_receiver(session.jid.as_str())), at));

        home.out
            .push(HomeOutput::Frame(soft_frame(home.shard, Unlogged { direct: direct.collect(), ..Unlogged::default() }).into()));
    }

    /// Proposes each queued presence as a log entry, like a direct message. Because it is logged, the presence reaches even a
    /// session that is resumed on another node.
    pub fn announce_availability(&mut self, home: &mut HomeContext) {
        while home.serves()
            && home.has_capacity()
            && let Some(unannounced) = self.presences.waiting.pop_front()
        {
            let Some((to, presence)) = home.speculative_accounts().announcement(&unannounced) else { continue };
            let session = unannounced.session;
            let attachment = home.shared.me.attachment();
            let stanza = presence.for_receiver(session.jid.to_bare().as_str());
            let origin = Origin { session, attachment, number: UNASKED, floor: UNASKED, iq: None, presence: None };
            home.propose(ShardChange::User { origin, to, stanza }, None);
        }
    }
}
