//! Nodes tell each other whether they are ready, and with what kind of certificate.

use conclave_raft::{NodeId, RaftNode};
use conclave_streams::tls::Flaws;
use futures_util::future::join_all;
use tokio::time::timeout;

use super::{ANSWER_MAX, StandingClient, StandingService, wire};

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

/// Returns the quality of this node's certificate; `None` unless the node is ready.
pub type Report = Box<dyn Fn() -> Option<CertificateQuality> + Send + Sync>;

impl StandingService {
    pub(crate) fn report_readiness(&self, report: Report) {
        // Cannot fail: this is called once.
        let _ = self.0.readiness.set(report);
    }
}

/// The ready peer with the best certificate.
pub async fn best_peer(raft: &RaftNode) -> Option<ReadyPeer> {
    let asked = raft.peers().into_iter().map(|peer| ask(raft, peer.node));
    join_all(asked).await.into_iter().flatten().max_by_key(|peer| peer.certificate)
}

async fn ask(raft: &RaftNode, node: NodeId) -> Option<ReadyPeer> {
    let mut client = StandingClient::new(raft.channel(node)?);
    let reply = timeout(ANSWER_MAX, client.readiness(wire::ReadinessRequest {})).await.ok()?.ok()?;

    let wire::CertificateQuality { has_valid_dates, covers_domain } = reply.into_inner().certificate?;
    Some(ReadyPeer { node, certificate: CertificateQuality { has_valid_dates, covers_domain } })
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
