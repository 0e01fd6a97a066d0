//! Keeps new clients from a certificate that they would reject.
//!
//! The check fails only while a ready peer has a better certificate. So certificates never make all nodes unready.

use std::sync::Mutex;
use std::time::{Duration, SystemTime};

use conclave_node::locks::Locked;
use conclave_raft::RaftNode;
use conclave_streams::tls::{Flaws, Tls};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::admin::node_states::readiness::{CertificateQuality, ReadyPeer, best_peer};

/// How often a node with a flawed certificate asks its peers. That is more often than load balancers usually check.
const ASK_EVERY: Duration = Duration::from_secs(1);

pub(super) struct CertificateCheck {
    tls: watch::Receiver<Tls>,
    domain: String,
    /// `None` while the own certificate has no flaw. An earlier answer could be of a certificate that expires together with it.
    best_peer: Mutex<Option<ReadyPeer>>,
}

impl CertificateCheck {
    pub fn new(tls: watch::Receiver<Tls>, domain: String) -> CertificateCheck {
        CertificateCheck { tls, domain, best_peer: Mutex::default() }
    }

    pub async fn follow_peers(&self, raft: &RaftNode) {
        loop {
            let best = if self.flaws().is_empty() { None } else { best_peer(raft).await };
            *self.best_peer.locked() = best;
            sleep(ASK_EVERY).await;
        }
    }

    pub fn quality(&self) -> CertificateQuality {
        CertificateQuality::of(&self.flaws())
    }

    pub fn judge(&self) -> Result<(), String> {
        let Some(peer) = *self.best_peer.locked() else { return Ok(()) };
        let flaws = self.flaws();
        if peer.certificate <= CertificateQuality::of(&flaws) {
            return Ok(());
        }

        // deploy/proxy/haproxy.cfg matches the first words.
        Err(format!("the certificate of this node {flaws}, and node {} has a better one", peer.node.0))
    }

    fn flaws(&self) -> Flaws {
        self.tls.borrow().flaws(&self.domain, SystemTime::now())
    }
}
