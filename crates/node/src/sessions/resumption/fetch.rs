//! Calls to the other nodes about their sessions. `fetch` executes the outputs of a [`FetchDriver`].

use std::collections::BTreeSet;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::journal::fetch::{ANSWER_MAX, FetchDriver, FetchOutput, Fetched, Given, Wanted};
use conclave_cluster::journal::holder;
use conclave_cluster::wire::journal::decode_snapshot;
use conclave_meta::{Incarnation, Meta};
use conclave_raft::{NodeId, Progress, RaftNode, TrackedChannel};
use conclave_xmpp::{BareJid, Session};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tonic::Status;

use super::standby::Standby;
use super::wire::keeper_client::KeeperClient;
use super::{MESSAGE_BYTES_MAX, wire};
use crate::peer_calls::{call, call_all};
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

    /// A gRPC client for long messages. It reports each transferred chunk to `progress`.
    pub(super) fn tracked_client(&self, node: u32, progress: &Progress) -> Result<KeeperClient<TrackedChannel>, Status> {
        let channel = self.raft.channel(NodeId(node.into()));
        let channel = channel.ok_or_else(|| Status::not_found("the target node is not a known peer"))?;
        Ok(KeeperClient::new(progress.track(channel)).max_decoding_message_size(MESSAGE_BYTES_MAX))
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
        let others: Vec<u32> = lives.nodes().filter(|node| ![me, holder].contains(node)).collect();

        let send = async move |channel| KeeperClient::new(channel).list(wire::Holder { node: holder }).await;
        let replies = call_all(&self.raft, &others, ANSWER_MAX, send).await;
        replies.into_iter().map(|(_, reply)| reply.ok().map(|copies| copies.sessions)).collect()
    }

    /// Asks the other nodes for an ended session's XEP-0198 count: how many of the client's stanzas the server has handled.
    /// `None` if no node reports the count in time.
    pub async fn handled(&self, session: u64) -> Option<u64> {
        let me = self.me.borrow().node;
        let others: Vec<u32> = self.meta.borrow().topology().incarnations().nodes().filter(|node| *node != me).collect();
        let ask = |node: u32| async move {
            let send = async move |channel| KeeperClient::new(channel).count(wire::Ended { session }).await;
            call(&self.raft, node, COUNT_MAX, send).await.ok()?.handled
        };
        let mut counts = others.into_iter().map(ask).collect::<FuturesUnordered<_>>().filter_map(ready);
        counts.next().await
    }

    /// Asks `node` to end a parked session of `account`. Returns whether it has confirmed that.
    pub(super) async fn evict(&self, node: u32, account: &BareJid) -> bool {
        let eviction = wire::Eviction { account: account.to_string() };
        call(&self.raft, node, ANSWER_MAX, async move |channel| KeeperClient::new(channel).evict(eviction).await).await.is_ok()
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
