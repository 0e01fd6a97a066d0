//! Liveness and readiness of a node. Both can be queried while the node is still starting.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use conclave_config::Settings;
use conclave_meta::scores::ScoreVerdict;
use conclave_node::Node;
use conclave_node::telemetry::metrics::Metrics;
use conclave_raft::PeerState;
use conclave_streams::tls::Tls;
use conclave_xmpp::Feature;
use tokio::sync::watch;
use tokio::time::sleep;

use super::adoption::AdoptionCheck;
use super::catch_up::{self, CatchUp};
use super::certificate::CertificateCheck;
use super::overview;
use crate::admin::PAUSE_MAX;
use crate::admin::node_states::StandingService;
use crate::admin::node_states::readiness::{Adopter, OwnReadiness, find_adopter};
use crate::http::{Answers, Board, Looking};

/// The pause before this node asks the groups' leaders again how far its replicas lag.
const LOOK_AGAIN: Duration = Duration::from_millis(200);

/// The pause grows to a tenth of the time waited, up to this. Each poll costs the peers work, and they may be overloaded.
const LOOK_AGAIN_MAX: Duration = Duration::from_secs(2);

/// A node with a low score is not ready if it has missed a home for this long. A home behind a single cut link moves sooner.
const HOMELESS_MAX: Duration = Duration::from_secs(10);

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum StartStage {
    /// The node is still opening its files and its listeners.
    #[default]
    Opens,
    /// The node is healthy but does not accept clients yet. The string says what it is waiting for.
    Waits(String),
    /// The node accepts clients.
    Serves,
}

/// The health of a node. It can be queried while the node is still starting.
#[derive(Default)]
pub struct Health {
    stage: watch::Sender<StartStage>,
    node: OnceLock<Weak<Node>>,
    /// The gRPC service that reports this node's state to its peers.
    pub standing: StandingService,
    /// Whether each replica has caught up once since the node started, or has no leader to catch up with.
    has_caught_up: AtomicBool,
    certificate: OnceLock<CertificateCheck>,
    adoption: AdoptionCheck,
}

impl Health {
    pub fn stage(&self) -> watch::Receiver<StartStage> {
        self.stage.subscribe()
    }

    pub fn waits(&self, why: String) {
        self.stage.send_replace(StartStage::Waits(why));
    }

    /// What the node waits for before it accepts clients; `None` once it serves.
    pub fn waits_for(&self) -> Option<String> {
        match &*self.stage.borrow() {
            StartStage::Opens => Some("for its data files to open".to_owned()),
            StartStage::Waits(why) => Some(why.clone()),
            StartStage::Serves => None,
        }
    }

    /// Records that the node accepts clients from now on.
    pub fn serves(&self, node: &Arc<Node>) {
        // Cannot fail: this is the only call of `set`, and it runs once.
        let _ = self.node.set(Arc::downgrade(node));
        self.stage.send_replace(StartStage::Serves);
    }

    /// Polls until this node's replicas have caught up with their leaders, and keeps `has_caught_up` current.
    pub async fn follow_replicas(self: Arc<Self>, node: Arc<Node>) {
        self.standing.know(&node);
        let began = Instant::now();
        let mut progress = CatchUp::default();
        loop {
            progress.observe(catch_up::observe(&node).await, Instant::now());
            self.has_caught_up.store(progress.is_ready(), Ordering::Relaxed);
            if progress.is_complete() {
                return;
            }
            sleep((began.elapsed() / 10).clamp(LOOK_AGAIN, LOOK_AGAIN_MAX)).await;
        }
    }

    /// Answers the peers' questions about this node's readiness, and waits until they have adopted the sessions of dead nodes.
    pub async fn follow_adoptions(self: Arc<Self>, node: Arc<Node>) {
        let health = Arc::downgrade(&self);
        self.standing.report_readiness(Box::new(move || health.upgrade()?.report()));

        let meta = node.cluster.meta();
        let find = || async {
            let now = meta.borrow().clone();
            if !now.has(Feature::PromptAdoption) {
                return Adopter::Absent;
            }
            find_adopter(node.cluster.raft(), now.topology().incarnations()).await
        };
        self.adoption.follow(find).await;
    }

    /// `None` until this node serves.
    fn report(&self) -> Option<OwnReadiness> {
        let node = self.node.get()?.upgrade()?;
        let is_ready = self.is_ready().is_ok();
        let certificate = self.certificate.get().filter(|_| is_ready).map(CertificateCheck::quality);
        Some(OwnReadiness { is_ready, certificate, is_adopting: node.hub.peers.standby.is_adopting() })
    }

    /// Compares this node's certificate with those of its peers. Never returns.
    pub async fn follow_certificates(self: Arc<Self>, node: Arc<Node>, tls: watch::Receiver<Tls>) {
        let check = self.certificate.get_or_init(|| CertificateCheck::new(tls, node.settings.domain.to_string()));
        check.follow_peers(node.cluster.raft()).await;
    }

    /// The callbacks with which the HTTP listener answers requests.
    pub fn answers(self: &Arc<Self>, metrics: Arc<Metrics>, settings: Arc<Settings>) -> Answers {
        let (alive, ready, seen) = (self.clone(), self.clone(), self.clone());
        let look = move || -> Looking {
            let (health, settings) = (seen.clone(), settings.clone());
            Box::pin(async move { overview::of(&health, &settings).await })
        };
        Answers {
            metrics,
            healthy: Box::new(move || alive.is_alive()),
            ready: Box::new(move || ready.is_ready()),
            board: Board::new(Box::new(look)),
        }
    }

    /// The liveness check. It passes while the node is still waiting for its peers, because a restart would not end that wait.
    fn is_alive(&self) -> Result<String, String> {
        let failure = self.node.get().and_then(Weak::upgrade).and_then(|node| node.cluster.failure());
        failure.map_or_else(|| Ok("ok".to_owned()), Err)
    }

    fn is_ready(&self) -> Result<String, String> {
        let serves = self.takes_clients()?;
        self.adoption.judge()?;
        Ok(serves)
    }

    /// The certificate comes last, because a load balancer keeps a node's connections if that is its only fault.
    pub(super) fn takes_clients(&self) -> Result<String, String> {
        let serves = self.can_serve()?;
        self.certificate.get().map_or(Ok(()), CertificateCheck::judge)?;
        Ok(serves)
    }

    pub(super) fn can_serve(&self) -> Result<String, String> {
        match &*self.stage.borrow() {
            StartStage::Opens => return Err("this node is opening its data files".to_owned()),
            StartStage::Waits(why) => return Err(format!("this node waits {why}")),
            StartStage::Serves => {}
        }
        let Some(node) = self.node.get().and_then(Weak::upgrade).filter(|node| !node.shutdown.is_cancelled()) else {
            return Err("this node is shutting down or drained".to_owned());
        };
        if is_draining(&node) {
            return Err("this node is being drained".to_owned());
        }
        if node.cluster.is_lone_twin(&node.metrics.alarms) {
            return Err("this node is alone, and a seed belongs to another cluster; see `conclave cluster status`".to_owned());
        }
        if !self.has_caught_up.load(Ordering::Relaxed) {
            return Err("the replicas on this node are catching up".to_owned());
        }

        let meta = node.cluster.meta().borrow().clone();
        let takes_clients = |peer: u32| meta.topology().nodes().get(&peer).is_some_and(|entry| entry.lives && !entry.draining);
        let verdict = node.cluster.score_verdict();
        judge_score(&verdict, &node.hub.homeless_for(HOMELESS_MAX), takes_clients)?;

        let shards = meta.topology().shards();
        let homeless: BTreeSet<u16> = node
            .hub
            .homeless_for(PAUSE_MAX)
            .into_iter()
            .chain((0..shards).filter(|shard| is_home_in_vain(&node, *shard)))
            .collect();
        judge(&homeless, shards).or_else(|missing| match common_fault(&verdict) {
            Some(fault) if reaches_majority(&node) => Ok(format!("ok, but {fault}, and {missing}")),
            _ => Err(missing),
        })
    }
}

pub(super) fn is_draining(node: &Node) -> bool {
    let me = node.cluster.me().borrow().node;
    node.cluster.meta().borrow().topology().nodes().get(&me).is_some_and(|entry| entry.draining)
}

/// A fault in which no other node does better. If all failed for it, a load balancer could drop every client.
fn common_fault(verdict: &ScoreVerdict) -> Option<&'static str> {
    if verdict.score.is_none() || verdict.is_low {
        None
    } else if verdict.is_disk_stalled {
        Some("the disks stall")
    } else {
        verdict.are_all_links_late.then_some("all links are slow")
    }
}

fn reaches_majority(node: &Node) -> bool {
    let peers = node.cluster.raft().peers();
    let connected = peers.iter().filter(|peer| peer.state == PeerState::Connected).count();
    (connected + 1) * 2 > peers.len() + 1
}

/// Whether this node is the shard's home but has lost its quorum, and so commits nothing. This state can last, because electing
/// another leader needs a quorum too.
fn is_home_in_vain(node: &Node, shard: u16) -> bool {
    let leads = || node.cluster.group(shard).is_some_and(|group| group.leads());
    node.hub.home_of(shard) == Some(node.cluster.me().borrow().node) && !leads()
}

/// Fails only if a node with a higher score takes clients, so scores never make all nodes unready.
fn judge_score(verdict: &ScoreVerdict, homeless: &[u16], takes_clients: impl Fn(u32) -> bool) -> Result<(), String> {
    if !verdict.successors.keys().copied().any(takes_clients) {
        return Ok(());
    }

    let why = match homeless.first() {
        _ if verdict.is_unfit && verdict.is_disk_stalled => "the disk of this node stalls".to_owned(),
        _ if verdict.is_unfit => "this node lacks steady links to a majority of the nodes".to_owned(),
        Some(shard) => format!("this node has a bad link, and does not reach the home of shard {shard}"),
        None => return Ok(()),
    };
    Err(why)
}

/// Decides whether this node is ready. `homeless` holds the shards without a known home.
///
/// If most shards lack a home, this node is cut off from the majority and is not ready. If only a few do, it stays ready: other
/// nodes cannot serve those shards either.
fn judge(homeless: &BTreeSet<u16>, shards: u16) -> Result<String, String> {
    let Some(first) = homeless.first() else { return Ok("ok".to_owned()) };
    let missing = format!("{} of {shards} shards have no known home, including shard {first}", homeless.len());
    if homeless.len() * 2 > usize::from(shards) { Err(missing) } else { Ok(format!("ok, but {missing}")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stalled_disk_excuses_missing_homes_only_if_no_node_does_better() {
        let stalled = ScoreVerdict { score: Some(0), is_disk_stalled: true, ..ScoreVerdict::default() };
        assert!(common_fault(&stalled).is_some());
        assert!(common_fault(&ScoreVerdict { is_low: true, ..stalled }).is_none());
    }

    #[test]
    fn a_node_with_a_low_score_is_ready_only_while_it_serves_every_shard() {
        let low = ScoreVerdict { successors: [(2, 2)].into(), ..ScoreVerdict::default() };
        assert!(judge_score(&ScoreVerdict::default(), &[3], |_| true).is_ok());
        assert!(judge_score(&low, &[], |_| true).is_ok());
        assert!(judge_score(&low, &[3], |_| true).is_err());
        assert!(judge_score(&low, &[3], |_| false).is_ok(), "the better node is drained");
        assert!(judge_score(&ScoreVerdict { is_unfit: true, ..low }, &[], |_| true).is_err());
    }

    #[test]
    fn only_a_node_that_misses_most_homes_is_not_ready() {
        let missing = |number: u16| judge(&(0..number).collect(), 16);
        assert_eq!(missing(0).as_deref(), Ok("ok"));
        assert_eq!(missing(1).as_deref(), Ok("ok, but 1 of 16 shards have no known home, including shard 0"));
        assert!(missing(8).is_ok());
        assert_eq!(missing(9).unwrap_err(), "9 of 16 shards have no known home, including shard 0");
        assert!(judge(&[0].into(), 1).is_err());
    }
}
