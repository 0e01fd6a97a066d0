//! How the nodes of a cluster find each other when all their addresses have changed. Meta cannot record the new addresses until a
//! majority is connected again. So a node that cannot reach a peer sends its own address to the configured seed nodes. They reply
//! with the addresses that other nodes have sent.
//!
//! The node and the seed both prove that they know the cluster secret. An address is still only a hint: the transport checks the
//! peer's certificate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_raft::PeerState;
use futures_util::future::join_all;
use tracing::debug;

use super::discovery::{ANSWER_MAX, ask};
use super::secret::Secrets;
use super::wire::{self, answer::Answer, question::Question};
use crate::locks::Locked;
use crate::membership::{Inner, number_of, raft_id};
use crate::ticks;

const ASK_EVERY: Duration = Duration::from_secs(1);

/// The maximum length of an address that a peer reports: a DNS name, a colon and a port.
const ADDRESS_BYTES_MAX: usize = 253 + 6;

/// The address that each peer last announced to this node.
#[derive(Default)]
pub(super) struct Announced(Mutex<BTreeMap<u32, String>>);

impl Announced {
    /// Records the address of the calling node, and replies with all node addresses that this node knows.
    pub fn answer(&self, inner: &Inner, wire::Locate { cluster, caller }: wire::Locate) -> Answer {
        if cluster != inner.identity.record.cluster {
            return Answer::Wait(format!("the seed belongs to the cluster {}", inner.identity.record.cluster));
        }
        let mut announced = self.0.locked();
        announced.extend(caller.and_then(read));
        announced.retain(|node, _| inner.raft.channel(raft_id(*node)).is_some());
        let meta = inner.meta();
        let registered = meta.topology().nodes().iter().map(|(node, entry)| (node, &entry.peer));
        let all: BTreeSet<_> = registered.chain(announced.iter()).chain([(&inner.node, &inner.advertised)]).collect();
        let nodes = all.into_iter().map(|(node, peer)| wire::NodeAt { node: *node, peer: peer.clone() }).collect();
        Answer::Located(wire::Located { nodes })
    }
}

/// Periodically asks the seed nodes for the addresses of disconnected peers, and gives those addresses to the transport to try.
pub(super) async fn locate(inner: Arc<Inner>, announced: Arc<Announced>) {
    let mut ticks = ticks::every(ASK_EVERY);
    loop {
        ticks.tick().await;
        let away: Vec<_> = inner.raft.peers().into_iter().filter(|peer| peer.state != PeerState::Connected).collect();
        if away.is_empty() {
            continue;
        }
        let mut found = ask_seeds(&inner).await;
        found.extend(announced.0.locked().clone());
        for peer in away {
            let hints = found.iter().filter(|(node, _)| Some(*node) == number_of(peer.node));
            inner.raft.set_hints(peer.node, hints.map(|(_, address)| address.clone()).collect());
        }
    }
}

async fn ask_seeds(inner: &Inner) -> BTreeSet<(u32, String)> {
    let Some(entering) = &inner.settings.entering else { return BTreeSet::new() };
    // Do not log an unreadable secret file here: the listener for joining nodes (`Door`) already does.
    let Ok(secrets) = &Secrets::read(&entering.secret_file) else { return BTreeSet::new() };
    let asked = entering.seeds.iter().map(|seed| async move {
        let caller = Some(wire::NodeAt { node: inner.node, peer: inner.advertised.clone() });
        let question = Question::Locate(wire::Locate { cluster: inner.identity.record.cluster.clone(), caller });
        let why = match ask(seed, secrets, question, ANSWER_MAX).await {
            Ok(Answer::Located(located)) => return located.nodes,
            Ok(Answer::Wait(why)) | Err(why) => why,
            Ok(_) => "unexpected response".to_owned(),
        };
        debug!(seed, "could not ask a seed for the addresses of the other nodes: {why}");
        Vec::new()
    });
    join_all(asked).await.into_iter().flatten().filter_map(read).collect()
}

fn read(wire::NodeAt { node, peer }: wire::NodeAt) -> Option<(u32, String)> {
    (peer.len() <= ADDRESS_BYTES_MAX && conclave_config::is_host_and_port(&peer)).then_some((node, peer))
}
