//! How a node fetches a session snapshot (parcel): from the node that holds the session, or else from that node's standby.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::Incarnation;
use conclave_cluster::journal::{Journal, Parcel};
use conclave_cluster::meta::Meta;
use conclave_cluster::wire::journal::decode;
use conclave_raft::{Channel, Node, NodeId, Progress, TrackedChannel};
use conclave_xmpp::Session;
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::keeper::{Keeper, SETTLING_MAX};
use super::wire::keeper_client::KeeperClient;
use super::{MESSAGE_BYTES_MAX, wire};
use crate::session::arriving::NotResumed;

/// Timeout for each chunk of a node's answer. The snapshot of a session with a long queue has some megabytes.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// Timeout for the count of an ended session: a few round trips between distant nodes. A client waits for it only if a node is
/// silent, meta has not noticed yet, and no other node knows the count.
const COUNT_MAX: Duration = Duration::from_millis(500);

/// The other nodes of the cluster, and this node's own part as a standby.
#[derive(Clone)]
pub struct Peers {
    pub raft: Node,
    pub meta: watch::Receiver<Arc<Meta>>,
    pub me: watch::Receiver<Incarnation>,
    pub keeper: Keeper,
}

/// A node that may have the newest state of a session does not answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Unreachable;

/// The answer of one node.
enum Given {
    /// With the number of the batch that it is from.
    Parcel(u64, Box<Parcel>),
    Nothing,
    Refused,
    /// The holder has sent only this many stanzas.
    TooHigh(u64),
}

impl Peers {
    /// The other living nodes, beginning with the next one. Nodes that are being drained count only if all are.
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

    /// A client for messages that may be long.
    pub(super) fn tracked_client(&self, node: u32, progress: &Progress) -> Result<KeeperClient<TrackedChannel>, Status> {
        Ok(KeeperClient::new(progress.track(self.channel(node)?)).max_decoding_message_size(MESSAGE_BYTES_MAX))
    }

    fn channel(&self, node: u32) -> Result<Channel, Status> {
        self.raft.channel(NodeId(node.into())).ok_or_else(|| Status::not_found("the target node is not a known peer"))
    }

    /// The parcel of a session that has come to the node `holder` by its Nth move; `None` if no node has it. A
    /// client that resumes it `has` so many stanzas.
    pub(crate) async fn fetch(
        &self,
        session: &Session,
        (holder, moves): (u32, u32),
        has: Option<u32>,
    ) -> Result<Option<Parcel>, NotResumed> {
        let wanted = wire::Wanted { session: Some(session.into()), node: holder, moves, has };
        let living: Vec<u32> = self.meta.borrow().incarnations().nodes().collect();
        let keepers = join_all(living.iter().filter(|node| **node != holder).map(|node| self.ask(*node, &wanted)));
        let mut of_holder = std::pin::pin!(self.ask(holder, &wanted));
        // A running holder has the answers that were in flight, so it gets a head start. A frozen one delays nothing.
        let early = tokio::select! {
            given = &mut of_holder => Some(given),
            () = sleep(2 * SETTLING_MAX) => None,
        };
        let (of_holder, kept) = match early {
            Some(Ok(Given::Parcel(_, parcel))) => return Ok(Some(*parcel)),
            Some(Ok(Given::Refused)) => return Ok(None),
            Some(Ok(Given::TooHigh(sent))) => return Err(NotResumed::TooHigh(sent)),
            Some(given) => (given, newest(keepers.await)),
            None => match newest(keepers.await) {
                Ok(Some(parcel)) => return Ok(Some(parcel)),
                kept => (of_holder.await, kept),
            },
        };
        match (of_holder, kept) {
            (Ok(Given::Parcel(_, parcel)), _) => Ok(Some(*parcel)),
            (Ok(Given::TooHigh(sent)), _) => Err(NotResumed::TooHigh(sent)),
            (Err(Unreachable), Ok(None)) if living.contains(&holder) => Err(NotResumed::NotNow),
            (_, kept) => Ok(kept?),
        }
    }

    /// How many stanzas of a session were handled, if it has ended at another living node that says so in time.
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
                true => self.keeper.give_to(wanted.clone()).await,
                false => Ok(self.tracked_client(node, &progress)?.give(wanted.clone()).await?.into_inner()),
            }
        };
        let given = progress.timeout(ANSWER_MAX, asked).await.and_then(Result::ok).ok_or(Unreachable)?;
        if let Some(sent) = given.sent {
            return Ok(Given::TooHigh(sent));
        }
        let Some(batch) = given.parcel else { return Ok(if given.is_refused { Given::Refused } else { Given::Nothing }) };
        let mut journal = Journal::default();
        journal.fold(decode(&batch).map_err(|_| Unreachable)?);
        let (number, parcel) = (journal.number(), wanted.session.as_ref().and_then(|session| journal.parcel(session.id)));
        Ok(parcel.map_or(Given::Nothing, |parcel| Given::Parcel(number, Box::new(parcel))))
    }
}

/// The snapshot from the latest standby. A former standby may not know yet that it was replaced, so all nodes have to answer.
fn newest(answers: Vec<Result<Given, Unreachable>>) -> Result<Option<Parcel>, Unreachable> {
    let parcels = answers.into_iter().collect::<Result<Vec<_>, _>>()?.into_iter().filter_map(|given| match given {
        Given::Parcel(number, parcel) => Some((number, parcel)),
        Given::Nothing | Given::Refused | Given::TooHigh(_) => None,
    });
    Ok(parcels.max_by_key(|(number, _)| *number).map(|(_, parcel)| *parcel))
}

impl From<&Session> for wire::Session {
    fn from(session: &Session) -> wire::Session {
        wire::Session { jid: session.jid.to_string(), id: session.id }
    }
}
