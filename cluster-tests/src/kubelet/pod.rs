//! A pod, for everybody but its kubelet.

use std::net::Ipv4Addr;
use std::time::Instant;

use rustix::process::Pid;
use tokio::sync::watch;

use super::container::Blueprint;

/// How a pod stands, for everybody who looks.
#[derive(Clone, Default, Debug)]
pub struct PodStatus {
    /// The running program.
    pub pid: Option<Pid>,
    /// Since when the readiness probe is content.
    pub ready_since: Option<Instant>,
    /// What `/readyz` said last.
    pub ready_words: String,
    /// How often the container ended by itself.
    pub restarts: u32,
    /// How often the liveness probe had it killed.
    pub probe_kills: u32,
    pub is_gone: bool,
}

/// What shall become of a pod.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum PodOrder {
    Run,
    /// `kubectl delete pod`.
    Delete,
    /// Its machine loses power and network.
    Lose,
}

pub struct Pod {
    pub ordinal: u32,
    pub name: String,
    pub address: Ipv4Addr,
    pub revision: u32,
    pub blueprint: Blueprint,
    pub standing: watch::Sender<PodStatus>,
    order: watch::Sender<PodOrder>,
}

impl Pod {
    pub fn new(ordinal: u32, name: String, address: Ipv4Addr, revision: u32, blueprint: Blueprint) -> Pod {
        let (standing, order) = (watch::Sender::default(), watch::Sender::new(PodOrder::Run));
        Pod { ordinal, name, address, revision, blueprint, standing, order }
    }

    /// An order stands until a harder one comes.
    pub fn order(&self, order: PodOrder) {
        self.order.send_if_modified(|old| {
            let is_harder = *old < order;
            *old = order.max(*old);
            is_harder
        });
    }

    pub fn is_leaving(&self) -> bool {
        *self.order.borrow() != PodOrder::Run
    }

    /// Waits for an order that is at least as hard.
    pub async fn ordered(&self, least: PodOrder) -> PodOrder {
        let mut order = self.order.subscribe();
        order.wait_for(|order| *order >= least).await.map_or(PodOrder::Lose, |order| *order)
    }
}
