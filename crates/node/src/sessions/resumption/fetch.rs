//! How a node fetches a session snapshot: from the node that holds the session, or else from that node's standby.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::Incarnation;
use conclave_cluster::journal::{Journal, SessionSnapshot};
use conclave_cluster::meta::Meta;
use conclave_cluster::wire::journal::decode;
use conclave_raft::{Channel, NodeId, Progress, RaftNode, TrackedChannel};
use conclave_xmpp::Session;
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::standby::{SETTLING_MAX, Standby};
use super::wire::keeper_client::KeeperClient;
use super::{MESSAGE_BYTES_MAX, wire};
use crate::sessions::session::arrival::NotResumed;

/// Timeout for each chunk of another node's answer. It does not cover the whole answer, because a session snapshot can have
/// several megabytes.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// Timeout for asking the other nodes how many stanzas they handled for an ended session (XEP-0198). It allows a few round trips
/// between distant nodes.
///
/// It expires only if no node reports the count, and some node hangs but is not yet declared dead.
const COUNT_MAX: Duration = Duration::from_millis(500);

/// Access to the other nodes of the cluster, and to the standby service of this node.
#[derive(Clone)]
pub struct Peers {
    pub raft: RaftNode,
    pub meta: watch::Receiver<Arc<Meta>>,
    pub me: watch::Receiver<Incarnation>,
    pub standby: Standby,
}

/// A node did not answer, and it may have the newest state of the session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Unreachable;

enum Given {
    /// The number of a journal batch, and the session snapshot as of that batch.
    SessionSnapshot(u64, Box<SessionSnapshot>),
    Nothing,
    Refused,
    /// The client acknowledges more stanzas than the holder has sent. The value is the number sent.
    TooHigh(u64),
}

impl Peers {
    /// The other live nodes, in cyclic order of their numbers, starting after this node. Draining nodes are left out, unless all
    /// are draining.
    pub(super) fn successors(&self) -> Vec<Incarnation> {
        let (meta, me) = (self.meta.borrow(), self.me.borrow().node);
        let others = || meta.nodes().range(me + 1..).chain(meta.nodes().range(..me)).filter(|(_, entry)| entry.lives);
        let all_drain = others().all(|(_, entry)| entry.draining);
        let others = others().filter(|(_, entry)| all_drain || !entry.draining);
        others.map(|(node, entry)| Incarnation { node: *node, number: entry.incarnation }).collect()
    }

    pub(super) fn client(&self, node: u32) -> Result<KeeperClient<Channel>, Status> {
        Ok(KeeperClient::new(self.channel(node)?))
    }

    /// A gRPC client for long messages. It reports each transferred chunk to `progress`.
    pub(super) fn tracked_client(&self, node: u32, progress: &Progress) -> Result<KeeperClient<TrackedChannel>, Status> {
        Ok(KeeperClient::new(progress.track(self.channel(node)?)).max_decoding_message_size(MESSAGE_BYTES_MAX))
    }

    fn channel(&self, node: u32) -> Result<Channel, Status> {
        self.raft.channel(NodeId(node.into())).ok_or_else(|| Status::not_found("the target node is not a known peer"))
    }

    /// Fetches a session snapshot from the node `holder` or from its standby; `None` if no node has it.
    ///
    /// `moves` is how often the session has moved between nodes; the snapshot must have the same count. `has` is the number of
    /// stanzas that the resuming client has received.
    pub(crate) async fn fetch(
        &self,
        session: &Session,
        (holder, moves): (u32, u32),
        has: Option<u32>,
    ) -> Result<Option<SessionSnapshot>, NotResumed> {
        let wanted = wire::Wanted { session: Some(session.into()), node: holder, moves, has };
        let living: Vec<u32> = self.meta.borrow().incarnations().nodes().collect();
        let standbys = join_all(living.iter().filter(|node| **node != holder).map(|node| self.ask(*node, &wanted)));
        let mut of_holder = std::pin::pin!(self.ask(holder, &wanted));
        // Prefer the holder: it waits for the answers to the session's pending requests, so its snapshot is more complete than a
        // standby's. Ask the standbys after a short delay, so that a frozen holder does not block the resumption.
        let early = tokio::select! {
            given = &mut of_holder => Some(given),
            () = sleep(2 * SETTLING_MAX) => None,
        };
        let (of_holder, kept) = match early {
            Some(Ok(Given::SessionSnapshot(_, snapshot))) => return Ok(Some(*snapshot)),
            Some(Ok(Given::Refused)) => return Ok(None),
            Some(Ok(Given::TooHigh(sent))) => return Err(NotResumed::TooHigh(sent)),
            Some(given) => (given, newest(standbys.await)),
            None => match newest(standbys.await) {
                Ok(Some(snapshot)) => return Ok(Some(snapshot)),
                kept => (of_holder.await, kept),
            },
        };
        match (of_holder, kept) {
            (Ok(Given::SessionSnapshot(_, snapshot)), _) => Ok(Some(*snapshot)),
            (Ok(Given::TooHigh(sent)), _) => Err(NotResumed::TooHigh(sent)),
            (Err(Unreachable), Ok(None)) if living.contains(&holder) => Err(NotResumed::NotNow),
            (_, kept) => Ok(kept?),
        }
    }

    /// Asks the other nodes for an ended session's XEP-0198 count: how many of the client's stanzas the server has handled.
    /// `None` if no node reports the count in time.
    pub async fn handled(&self, session: u64) -> Option<u64> {
        let me = self.me.borrow().node;
        let others: Vec<u32> = self.meta.borrow().incarnations().nodes().filter(|node| *node != me).collect();
        let ask = |node| async move { self.client(node).ok()?.count(wire::Ended { session }).await.ok()?.into_inner().handled };
        let mut counts = others.into_iter().map(ask).collect::<FuturesUnordered<_>>().filter_map(ready);
        timeout(COUNT_MAX, counts.next()).await.ok()?
    }

    async fn ask(&self, node: u32, wanted: &wire::Wanted) -> Result<Given, Unreachable> {
        let (is_me, progress) = (node == self.me.borrow().node, Progress::default());
        let asked = async {
            match is_me {
                true => self.standby.give_to(wanted.clone()).await,
                false => Ok(self.tracked_client(node, &progress)?.give(wanted.clone()).await?.into_inner()),
            }
        };
        let given = progress.timeout(ANSWER_MAX, asked).await.and_then(Result::ok).ok_or(Unreachable)?;
        if let Some(sent) = given.sent {
            return Ok(Given::TooHigh(sent));
        }
        let Some(batch) = given.parcel else { return Ok(if given.is_refused { Given::Refused } else { Given::Nothing }) };
        let mut journal = Journal::default();
        journal.apply(decode(&batch).map_err(|_| Unreachable)?);
        let (number, snapshot) = (journal.number(), wanted.session.as_ref().and_then(|session| journal.snapshot(session.id)));
        Ok(snapshot.map_or(Given::Nothing, |snapshot| Given::SessionSnapshot(number, Box::new(snapshot))))
    }
}

/// Picks the newest session snapshot, by journal batch number; `None` if no node gave one. Fails if any node was unreachable,
/// because that node may have the newest snapshot. A former standby's snapshot can be outdated.
fn newest(answers: Vec<Result<Given, Unreachable>>) -> Result<Option<SessionSnapshot>, Unreachable> {
    let snapshots = answers.into_iter().collect::<Result<Vec<_>, _>>()?.into_iter().filter_map(|given| match given {
        Given::SessionSnapshot(number, snapshot) => Some((number, snapshot)),
        Given::Nothing | Given::Refused | Given::TooHigh(_) => None,
    });
    Ok(snapshots.max_by_key(|(number, _)| *number).map(|(_, snapshot)| *snapshot))
}

impl From<&Session> for wire::Session {
    fn from(session: &Session) -> wire::Session {
        wire::Session { jid: session.jid.to_string(), id: session.id }
    }
}
