//! Calls to the other nodes about their sessions. `fetch` executes the outputs of a [`FetchDriver`].

use std::collections::BTreeSet;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::Incarnation;
use conclave_cluster::journal::fetch::{ANSWER_MAX, FetchDriver, FetchOutput, Fetched, Given, Wanted};
use conclave_cluster::journal::holder;
use conclave_cluster::meta::Meta;
use conclave_cluster::wire::journal::decode_snapshot;
use conclave_raft::{Channel, NodeId, Progress, RaftNode, TrackedChannel};
use conclave_xmpp::{BareJid, Session};
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::Status;

use super::standby::Standby;
use super::wire::keeper_client::KeeperClient;
use super::{MESSAGE_BYTES_MAX, wire};
use crate::ticks;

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
    pub low_scored: watch::Receiver<BTreeSet<u32>>,
    pub standby: Standby,
}

impl Peers {
    /// The other live nodes: the safest first, and otherwise in cyclic order of their numbers, starting after this node. Draining
    /// nodes are left out, unless all are draining.
    pub fn successors(&self) -> Vec<Incarnation> {
        let meta = self.meta.borrow().clone();
        let living = meta.topology().nodes().iter().filter(|(_, entry)| entry.lives);
        let living = living.map(|(node, entry)| (Incarnation { node: *node, number: entry.incarnation }, entry.draining));

        let me = self.me.borrow().node;
        let mut successors = holder::successors(me, living);
        holder::sort_by_risk(&mut successors, me, meta.topology().nodes().keys().copied(), |node| self.risk(node));
        successors
    }

    pub(super) fn risk(&self, node: u32) -> holder::StandbyRisk {
        let me = self.me.borrow().node;
        let has_low_score = self.low_scored.borrow().contains(&node);

        let meta = self.meta.borrow();
        let entries = meta.topology().nodes().get(&me).zip(meta.topology().nodes().get(&node));
        entries.map(|(own, other)| holder::StandbyRisk::of(&own.location, &other.location, has_low_score)).unwrap_or_default()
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

    /// Fetches a session snapshot from its holder or from that node's standby.
    pub(crate) async fn fetch(&self, wanted: &Wanted) -> Fetched {
        let living = self.meta.borrow().topology().incarnations().nodes().collect();
        let (mut driver, mut calls) = (FetchDriver::new(wanted.holder, living, ticks::elapsed()), FuturesUnordered::new());
        loop {
            match driver.next_output() {
                Some(FetchOutput::Ask(node)) => calls.push(async move { (node, self.ask(node, wanted.into()).await) }),
                Some(FetchOutput::Done(fetched)) => return fetched,
                None => tokio::select! {
                    Some((node, given)) = calls.next() => driver.answered(node, given),
                    () = ticks::reaches(driver.deadline()) => driver.wake(ticks::elapsed()),
                },
            }
        }
    }

    /// Asks each other living node which sessions of the node `holder` it has as a standby. `None` stands for no answer.
    pub(super) async fn copies_of(&self, holder: u32) -> Vec<Option<Vec<u64>>> {
        let me = self.me.borrow().node;
        let lives = self.meta.borrow().topology().incarnations();
        let others = lives.nodes().filter(|node| ![me, holder].contains(node));

        let ask = |node| async move {
            let mut client = self.client(node).ok()?;
            let copies = timeout(ANSWER_MAX, client.list(wire::Holder { node: holder })).await.ok()?.ok()?;
            Some(copies.into_inner().sessions)
        };
        let calls: Vec<_> = others.map(ask).collect();
        join_all(calls).await
    }

    /// Asks the other nodes for an ended session's XEP-0198 count: how many of the client's stanzas the server has handled.
    /// `None` if no node reports the count in time.
    pub async fn handled(&self, session: u64) -> Option<u64> {
        let me = self.me.borrow().node;
        let others: Vec<u32> = self.meta.borrow().topology().incarnations().nodes().filter(|node| *node != me).collect();
        let ask = |node| async move { self.client(node).ok()?.count(wire::Ended { session }).await.ok()?.into_inner().handled };
        let mut counts = others.into_iter().map(ask).collect::<FuturesUnordered<_>>().filter_map(ready);
        timeout(COUNT_MAX, counts.next()).await.ok()?
    }

    /// Asks `node` to end a parked session of `account`. Returns whether it has confirmed that.
    pub(super) async fn evict(&self, node: u32, account: &BareJid) -> bool {
        let Ok(mut client) = self.client(node) else { return false };
        let eviction = wire::Eviction { account: account.to_string() };
        matches!(timeout(ANSWER_MAX, client.evict(eviction)).await, Ok(Ok(_)))
    }

    /// Returns `None` if the node gives no readable answer.
    pub(super) async fn ask(&self, node: u32, wanted: wire::Wanted) -> Option<Given> {
        let id = wanted.session.as_ref()?.id;
        let (is_me, progress) = (node == self.me.borrow().node, Progress::default());
        let asked = async {
            match is_me {
                true => self.standby.give_to(wanted).await,
                false => Ok(self.tracked_client(node, &progress)?.give(wanted).await?.into_inner()),
            }
        };
        match progress.timeout(ANSWER_MAX, asked).await?.ok()? {
            wire::Given { sent: Some(sent), .. } => Some(Given::TooHigh(sent)),
            wire::Given { parcel: Some(bytes), .. } => decode_snapshot(id, &bytes).ok(),
            wire::Given { is_refused, .. } => Some(if is_refused { Given::Refused } else { Given::Nothing }),
        }
    }
}

impl From<&Wanted> for wire::Wanted {
    fn from(Wanted { session, holder, moves, has }: &Wanted) -> wire::Wanted {
        wire::Wanted { session: Some(session.into()), node: *holder, moves: *moves, has: *has, written: None }
    }
}

impl From<&Session> for wire::Session {
    fn from(session: &Session) -> wire::Session {
        wire::Session { jid: session.jid.to_string(), id: session.id }
    }
}
