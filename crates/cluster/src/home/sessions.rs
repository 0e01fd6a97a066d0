//! The part of a home that follows sessions: they bind, lose their node, move to another, and end.

mod bindings;
mod bounces;
mod detached_sessions;
mod lives;
pub(super) mod resumption;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use conclave_meta::Incarnation;
use conclave_muc::ClockTime;
use conclave_xmpp::{Attachment, Timestamp};

use super::accounts::Accounts;
use super::context::{Commit, HomeContext};
use super::deadlines::NEXT_TICK;
use crate::shard::entry::ShardChange;
use crate::shard::repeats::Holder;
use detached_sessions::DetachedSession;

/// What a home knows about sessions and their nodes beyond the log.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    /// Bound sessions of nodes that have stopped or were declared dead. They are ordered by the start of their grace period.
    detached_sessions: VecDeque<DetachedSession>,
    /// The new holder of each session that an uncommitted entry moves to another node, by session id.
    moving: BTreeMap<u64, Holder>,
    /// The attachments of nodes that have stopped or were declared dead. This home has already proposed to detach their sessions,
    /// or to move the sessions to the node's next incarnation.
    ending: BTreeSet<Attachment>,
    /// The last log index that each dead node acknowledged; `None` if this home does not know it. After detaching the node's
    /// sessions, the home uses this index to decide which stanzas to bounce.
    last_heard: BTreeMap<Attachment, Option<u64>>,
    /// The astray edges for which the removal of occupants is proposed but not yet committed.
    losing: BTreeSet<Incarnation>,
    /// By node id: the first incarnation of the node's current or next process.
    restarts: BTreeMap<u32, u32>,
    /// The wall-clock time at which the home began to serve requests in this activation.
    served_since: Timestamp,
}

impl Sessions {
    /// Starts the grace period of the sessions that are already detached. `time` is that of the `Activate` entry.
    pub fn activated(&mut self, home: &mut HomeContext, time: Timestamp, now: u64) {
        self.served_since = time;
        self.await_clients(home, home.shard.sessions.iter(), None, now);
    }

    pub fn committed(&mut self, home: &mut HomeContext, commit: &Commit) {
        let shard = home.shard;
        match commit.change {
            ShardChange::Lost(attachment) => {
                self.losing.remove(&Incarnation::of(*attachment));
            }
            ShardChange::Ended(attachment) => {
                let had = self.last_heard.get(attachment).copied().unwrap_or(Some(commit.index));
                let bound = shard.sessions.of_attachment(*attachment);
                self.await_clients(home, bound.iter().filter_map(|session| shard.sessions.get(session)), had, commit.now);
                self.give_back(home, *attachment, commit.index);
            }
            ShardChange::Resumed { session, .. } if self.moving.get(&session.id).copied() == shard.repeats.holder(session.id) => {
                self.moving.remove(&session.id);
            }
            _ => {}
        }
    }

    pub fn tick(&mut self, home: &mut HomeContext, accounts: &mut Accounts, now: u64) {
        self.end_detached_sessions(home, accounts, now);
    }

    /// When a tick next has work for this part. The pattern names each field, so that a new timer cannot be forgotten here.
    pub fn next_deadline(&self) -> Option<ClockTime> {
        let Sessions { detached_sessions, moving: _, ending: _, last_heard: _, losing: _, restarts: _, served_since: _ } = self;

        (!detached_sessions.is_empty()).then_some(NEXT_TICK)
    }
}
