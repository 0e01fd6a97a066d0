//! A session arrives from another node (XEP-0198), whether that node is alive or not.
//!
//! 1. The shard of the account says which node has the session.
//! 2. That node or its standby sends the session snapshot ([`super::fetch`]).
//! 3. This node puts the session into its own journal. From here on, the session survives a crash of this node.
//! 4. The shard of the account makes this node the holder. If two nodes ask at once, it refuses one. It also refuses a snapshot
//!    with an outdated [`SnapshotHeader::revision`].
//! 5. The shards of the session's rooms move its seats to this node. Each shard replays what it has sent since the snapshot.

use std::collections::VecDeque;
use std::time::Duration;

use conclave_xmpp::Timestamp;

use super::fetch::NotResumed;
use super::{SessionSnapshot, SnapshotHeader};
use crate::delivery::answer::HomeReply;
use crate::delivery::request::Resume;
use crate::planted::{self, Bug};

/// The timeout for this node's standby to confirm an arriving session. Without a confirmation, this node may be cut off from the
/// cluster. It must not take the session then, so the resumption fails.
pub const ARRIVING_MAX: Duration = Duration::from_secs(5);

/// How long another node may take to move a session after fetching its snapshot. During that time, an attempt to resume the
/// session at its holder waits. Then the holder revokes the snapshot.
pub const MOVING_MAX: Duration = Duration::from_secs(1);

/// Actions for the node or the simulation, which must execute them in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MoveOutput {
    /// Let the edges find the session.
    List,
    /// Put the session into the journal, with the driver's header.
    StartMirroring,
    /// Wait until the standby has confirmed the journal, and call `flushed`. After [`ARRIVING_MAX`], call `abort`.
    Flush,
    /// Send each request to its shard, and call `answered` with all verdicts.
    Ask(Vec<(u16, Resume)>),
    /// Note that the session is bound at this node.
    Bound,
    /// Remove the session from the journal.
    StopMirroring,
    /// End the queue's arrival, so that the stanzas that it holds back can bounce.
    OpenQueue,
    /// Within one journal batch: fail the open IQs, end the queue's arrival, and call [`SnapshotHeader::follow_edges`].
    Complete,
    /// End this node's copy of the session, but leave its seats and its JID to another node.
    Abandon,
    /// The move is over.
    Done(Result<(), NotResumed>),
}

/// Moves one session to this node, from step 3 on.
#[derive(Debug)]
pub struct MoveDriver {
    header: SnapshotHeader,
    /// The shard of the session's account.
    account: u16,
    has_client: bool,
    /// Whether the account's shard has made this node the holder.
    is_bound: bool,
    /// Whether a shard cannot replay all stanzas that the session has missed.
    has_gap: bool,
    out: VecDeque<MoveOutput>,
}

impl MoveDriver {
    /// Begins the move, unless the client's count `has` does not fit the snapshot. `account` is the shard of the session's account.
    /// Also returns how long the caller must wait before it makes a session from the snapshot and executes the outputs.
    pub fn new(
        snapshot: &SessionSnapshot,
        has: Option<u32>,
        account: u16,
        time: Timestamp,
    ) -> Result<(MoveDriver, Duration), NotResumed> {
        if has.is_some_and(|has| !snapshot.backlog.fits(has)) {
            return Err(NotResumed::Lost);
        }

        let mut header = snapshot.header.clone();
        let has_client = has.is_some();
        let pause = Duration::from_millis(header.count_move(time));
        let list = (!planted::is(Bug::DeafAfterMove)).then_some(MoveOutput::List);
        let out = list.into_iter().chain([MoveOutput::StartMirroring, MoveOutput::Flush]).collect();
        let driver = MoveDriver { header, account, has_client, is_bound: false, has_gap: false, out };
        Ok((driver, if has_client { pause } else { Duration::ZERO }))
    }

    /// The session's header, which counts this move.
    pub fn header(&self) -> &SnapshotHeader {
        &self.header
    }

    /// The next output for the caller to execute.
    pub fn next_output(&mut self) -> Option<MoveOutput> {
        self.out.pop_front()
    }

    /// Handles the standby's confirmation. A client that has given up may have resumed the session at another node meanwhile.
    pub fn flushed(&mut self, has_client_given_up: bool) {
        match has_client_given_up {
            true => self.abort(),
            false => self.out.push_back(MoveOutput::Ask(vec![self.request(self.account)])),
        }
    }

    /// Handles the verdicts on all requests of an `Ask`. A verdict is `None` if the outcome is unknown.
    pub fn answered(&mut self, verdicts: impl IntoIterator<Item = Option<HomeReply>>) {
        for verdict in verdicts {
            match verdict {
                Some(HomeReply::CaughtUp { .. }) => {}
                Some(HomeReply::Missed) => self.has_gap = true,
                _ => return self.abort(),
            }
        }

        if !std::mem::replace(&mut self.is_bound, true) {
            let others = self.header.shards.keys().filter(|shard| **shard != self.account);
            let requests = others.map(|shard| self.request(*shard)).collect();
            self.out.extend([MoveOutput::Bound, MoveOutput::Ask(requests)]);
        } else if self.has_gap {
            self.out.extend([MoveOutput::StopMirroring, MoveOutput::OpenQueue]);
            self.finish(Err(NotResumed::Lost));
        } else {
            self.out.push_back(MoveOutput::Complete);
            self.finish(Ok(()));
        }
    }

    /// Gives up. The caller does so if the session ends during a `Flush` or an `Ask`.
    pub fn abort(&mut self) {
        self.out.push_back(MoveOutput::Abandon);
        self.finish(Err(NotResumed::NotNow));
    }

    fn request(&self, shard: u16) -> (u16, Resume) {
        let header = &self.header;
        let after = header.shards.get(&shard).copied().flatten().unwrap_or(0);
        (shard, Resume { moves: header.moves, after, of_account: shard == self.account, revision: header.revision() })
    }

    fn finish(&mut self, outcome: Result<(), NotResumed>) {
        if planted::is(Bug::DeafAfterMove) {
            self.out.push_back(MoveOutput::List);
        }
        if planted::is(Bug::TargetWithoutStandby) && !self.has_client {
            self.out.push_back(MoveOutput::StopMirroring);
        }
        self.out.push_back(MoveOutput::Done(outcome));
    }
}
