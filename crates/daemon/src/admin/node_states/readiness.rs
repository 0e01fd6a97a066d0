//! Nodes tell each other whether they are ready, with what kind of certificate, and whether they adopt sessions.

use std::collections::BTreeMap;

use conclave_meta::Lives;
use conclave_node::peer_calls::call_all;
use conclave_raft::{NodeId, RaftNode};
use conclave_streams::tls::Flaws;

use super::{ANSWER_MAX, StandingClient, StandingService, peer_ids, wire};

/// The greater is the better. The dates come first, because clients may have been told to accept another name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CertificateQuality {
    has_valid_dates: bool,
    covers_domain: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct ReadyPeer {
    pub node: NodeId,
    pub certificate: CertificateQuality,
}

/// What a node tells its peers.
pub struct OwnReadiness {
    pub is_ready: bool,
    /// `None` unless the node is ready, and has a certificate.
    pub certificate: Option<CertificateQuality>,
    pub is_adopting: bool,
}

/// What the peers say about adoptions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Adopter {
    /// This peer is ready, and has yet to adopt sessions.
    Ready(NodeId),
    /// A peer that should run has not answered, or one that adopts is not ready.
    Unclear,
    Absent,
}

/// Returns `None` until this node serves.
pub type Report = Box<dyn Fn() -> Option<OwnReadiness> + Send + Sync>;

impl StandingService {
    pub(crate) fn report_readiness(&self, report: Report) {
        // Cannot fail: this is called once.
        let _ = self.0.readiness.set(report);
    }
}

/// The ready peer with the best certificate.
pub async fn best_peer(raft: &RaftNode) -> Option<ReadyPeer> {
    let with_certificate = |(node, reply): (NodeId, wire::ReadinessReply)| {
        let wire::CertificateQuality { has_valid_dates, covers_domain } = reply.certificate?;
        Some(ReadyPeer { node, certificate: CertificateQuality { has_valid_dates, covers_domain } })
    };
    ask_all(raft).await.into_iter().filter_map(with_certificate).max_by_key(|peer| peer.certificate)
}

/// Looks for a peer that has yet to adopt sessions. `lives` has the nodes that should answer.
pub async fn find_adopter(raft: &RaftNode, lives: Lives) -> Adopter {
    let replies = ask_all(raft).await;
    if let Some((node, _)) = replies.iter().find(|(_, reply)| reply.is_adopting && reply.is_ready) {
        return Adopter::Ready(*node);
    }

    let is_silent = |node: NodeId| node != raft.id() && !replies.contains_key(&node);
    let is_any_silent = lives.nodes().any(|node| is_silent(NodeId(node.into())));
    let is_any_adopting = replies.values().any(|reply| reply.is_adopting);
    if is_any_silent || is_any_adopting { Adopter::Unclear } else { Adopter::Absent }
}

/// The replies of the peers that answer in time, by node.
async fn ask_all(raft: &RaftNode) -> BTreeMap<NodeId, wire::ReadinessReply> {
    let send = async |channel| StandingClient::new(channel).readiness(wire::ReadinessRequest {}).await;
    let replies = call_all(raft, &peer_ids(raft), ANSWER_MAX, send).await;
    replies.into_iter().filter_map(|(node, reply)| Some((node, reply.ok()?))).collect()
}

impl From<OwnReadiness> for wire::ReadinessReply {
    fn from(OwnReadiness { is_ready, certificate, is_adopting }: OwnReadiness) -> wire::ReadinessReply {
        wire::ReadinessReply { certificate: certificate.map(Into::into), is_adopting, is_ready }
    }
}

impl CertificateQuality {
    pub fn of(flaws: &Flaws) -> CertificateQuality {
        CertificateQuality { has_valid_dates: !flaws.has_wrong_dates(), covers_domain: !flaws.has_wrong_name() }
    }
}

impl From<CertificateQuality> for wire::CertificateQuality {
    fn from(CertificateQuality { has_valid_dates, covers_domain }: CertificateQuality) -> wire::CertificateQuality {
        wire::CertificateQuality { has_valid_dates, covers_domain }
    }
}
