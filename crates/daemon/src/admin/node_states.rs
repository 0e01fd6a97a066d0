//! Collects the state of all nodes and groups. Each node reports on itself and on the groups that it leads; see
//! `proto/standing.proto`.

pub(super) mod handovers;
mod installed;
pub mod parked;
pub(crate) mod readiness;
pub(super) mod witness;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, UNIX_EPOCH};

use conclave_node::Node;
use conclave_node::accounts::source_health::{self, LoginProbe};
use conclave_node::locks::Locked;
use conclave_node::peer_calls::{CallError, call, call_all};
use conclave_node::sessions::gateway_state::GatewayStatus;
use conclave_node::shards::probes::Probes;
use conclave_node::start_gate::StartGate;
use conclave_node::storage::space;
use conclave_node::telemetry::about::{EVENTS_MAX, NodeEvent};
use conclave_node::ticks::wall_clock;
use conclave_raft::{Group, GroupId, NodeId, RaftNode};
use rustix::fs::statvfs;
use tonic::{Code, Request, Response, Status};

use super::cluster::{Behind, NodeFigures, RaftGroupRow, ScoreFigures};
use super::cluster_of_node::own_view;
use super::operations::undrain;
use crate::open_rooms;

pub use super::cluster_of_node::overview;

/// The generated gRPC code through which nodes report their state to each other.
#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.standing.v1");
}

use wire::standing_client::StandingClient;
pub use wire::standing_server::StandingServer;

/// How long to wait for another node to report its state. Without a timeout, a frozen node would block the caller.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(1);

/// The timeout for asking a node to end its drain. The node reads its settings file before it responds.
const UNDRAIN_MAX: Duration = Duration::from_secs(5);

/// The gRPC service that reports this node's state to its peers. While the node is starting, it reports only the Raft groups.
#[derive(Clone, Default)]
pub struct StandingService(Arc<Answering>);

#[derive(Default)]
struct Answering {
    raft: StartGate<RaftNode>,
    /// Weak, because the node owns this service.
    node: StartGate<Weak<Node>>,
    readiness: OnceLock<readiness::Report>,
}

impl StandingService {
    /// Starts reporting the node's Raft groups.
    pub fn open(&self, raft: &RaftNode) {
        self.0.raft.open(raft.clone());
    }

    /// Starts reporting the node's statistics (`NodeFigures`) and events.
    pub fn know(&self, node: &Arc<Node>) {
        self.0.node.open(Arc::downgrade(node));
    }

    /// The running node; `None` before it has started and after it was dropped.
    pub fn node(&self) -> Option<Arc<Node>> {
        self.0.node.upgrade().ok()
    }
}

#[tonic::async_trait]
impl wire::standing_server::Standing for StandingService {
    async fn groups(&self, _: Request<wire::GroupsRequest>) -> Result<Response<wire::GroupsReply>, Status> {
        let raft = self.0.raft.get()?;
        let figures = match self.node() {
            Some(node) => Some(NodeFigures::of(&node).await.into()),
            None => None,
        };
        Ok(Response::new(wire::GroupsReply { groups: led(raft), figures }))
    }

    async fn events(&self, request: Request<wire::EventsRequest>) -> Result<Response<wire::EventsReply>, Status> {
        let node = self.0.node.upgrade()?;
        let most = usize::try_from(request.into_inner().most).unwrap_or(EVENTS_MAX);
        Ok(Response::new(wire::EventsReply { events: node.about.newest(most).into_iter().map(wire::Event::from).collect() }))
    }

    async fn undrain(&self, request: Request<wire::UndrainRequest>) -> Result<Response<wire::UndrainReply>, Status> {
        let node = self.0.node.upgrade()?;
        undrain::obey(&node, request.into_inner().incarnation).map_err(Status::failed_precondition)?;
        Ok(Response::new(wire::UndrainReply {}))
    }

    async fn view(&self, _: Request<wire::ViewRequest>) -> Result<Response<wire::ViewReply>, Status> {
        let node = self.0.node.upgrade()?;
        let status = serde_json::to_vec(&own_view(&node).await).map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(wire::ViewReply { status }))
    }

    async fn try_disks(&self, request: Request<wire::TryDisksRequest>) -> Result<Response<wire::TryDisksReply>, Status> {
        let node = self.0.node.upgrade()?;
        let hung = Probes::try_disks(&node.cluster, &request.get_ref().nodes).await;
        Ok(Response::new(wire::TryDisksReply { hung }))
    }

    async fn parked(&self, request: Request<wire::ParkedRequest>) -> Result<Response<wire::ParkedReply>, Status> {
        let node = self.0.node.upgrade()?;
        Ok(Response::new(parked::answer(&node, request.get_ref())))
    }

    async fn readiness(&self, _: Request<wire::ReadinessRequest>) -> Result<Response<wire::ReadinessReply>, Status> {
        let report = self.0.readiness.get().and_then(|report| report());
        Ok(Response::new(report.map(Into::into).unwrap_or_default()))
    }
}

/// The states that the nodes of the cluster have reported.
pub struct Gathered {
    /// The status of each Raft group, by group id. A group is missing if its leader did not answer.
    pub groups: BTreeMap<u32, RaftGroupRow>,
    /// The statistics of each node that responded, including this node. The value is `None` for a node that is starting.
    pub nodes: BTreeMap<u32, Option<NodeFigures>>,
}

/// Collects the statistics of all peers, and the state of each group from its leader.
pub async fn gather(raft: &RaftNode) -> Gathered {
    let mut nodes: BTreeMap<u32, Option<NodeFigures>> = number(raft.id().0).map(|me| (me, None)).into_iter().collect();
    let mut groups: BTreeMap<u32, RaftGroupRow> = led(raft).into_iter().filter_map(|group| line(raft.id(), group)).collect();
    let send = async |channel| StandingClient::new(channel).groups(wire::GroupsRequest {}).await;
    for (node, reply) in call_all(raft, &peer_ids(raft), ANSWER_MAX, send).await {
        let Ok(reply) = reply else { continue };
        nodes.extend(number(node.0).map(|node| (node, reply.figures.map(NodeFigures::from))));
        groups.extend(reply.groups.into_iter().filter_map(|group| line(node, group)));
    }
    Gathered { groups, nodes }
}

/// Whether `node` answers a request for its state before the timeout `within` expires.
pub async fn answers(raft: &RaftNode, node: u32, within: Duration) -> bool {
    call(raft, node, within, async |channel| StandingClient::new(channel).groups(wire::GroupsRequest {}).await).await.is_ok()
}

fn peer_ids(raft: &RaftNode) -> Vec<NodeId> {
    raft.peers().into_iter().map(|peer| peer.node).collect()
}

/// Asks another node to end its drain.
pub(super) async fn undrain(raft: &RaftNode, node: u32, incarnation: u32) -> Result<(), String> {
    let silent =
        |why: &str| format!("node {node} has not confirmed the request ({why}); check `conclave cluster status`, and retry");

    let send = async move |channel| StandingClient::new(channel).undrain(wire::UndrainRequest { incarnation }).await;
    match call(raft, node, UNDRAIN_MAX, send).await {
        Ok(_) => Ok(()),
        Err(CallError::UnknownPeer) => Err(silent("it is not a known peer")),
        Err(CallError::TimedOut) => Err(silent("timed out")),
        Err(CallError::Failed(status)) if status.code() == Code::FailedPrecondition => Err(status.message().to_owned()),
        Err(CallError::Failed(status)) => Err(silent(status.message())),
    }
}

/// Asks each other node for up to `most` of its newest events. Returns the events, and the nodes for which the request failed.
pub(crate) async fn gather_events(raft: &RaftNode, most: u32) -> (Vec<NodeEvent>, BTreeSet<u32>) {
    let send = async move |channel| StandingClient::new(channel).events(wire::EventsRequest { most }).await;
    let (mut all, mut missing) = (Vec::new(), BTreeSet::new());
    for (node, reply) in call_all(raft, &peer_ids(raft), ANSWER_MAX, send).await {
        let Some(node) = number(node.0) else { continue };
        match reply {
            // Bound the memory use: a peer of a newer version may send more than `EVENTS_MAX` events.
            Ok(reply) => all.extend(reply.events.into_iter().take(EVENTS_MAX).map(|event| event.seen_by(node))),
            Err(_) => {
                missing.insert(node);
            }
        }
    }
    (all, missing)
}

impl NodeFigures {
    pub async fn of(node: &Node) -> NodeFigures {
        let disk = statvfs(&node.settings.dir).ok();
        let (files_missing, files_lost) = node.transfers.files.missing_and_lost().await;
        let disk_size = disk.as_ref().map(|disk| disk.f_blocks.saturating_mul(disk.f_frsize));
        let count = |gauge: &conclave_node::telemetry::metrics::Gauge| u64::try_from(gauge.get()).unwrap_or(0);
        let expiry = (node.about.certificate_end)();
        NodeFigures {
            began_ms: node.about.began_ms,
            counted_ms: wall_clock().0,
            stanzas: node.metrics.stanzas_in.get(),
            commits: node.metrics.commits.get(),
            commit_micros: node.metrics.commit_seconds.sum_micros(),
            sessions: count(&node.metrics.sessions),
            rooms: count(&node.metrics.rooms),
            disk_free: disk.as_ref().map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize)),
            disk_size,
            disk_reserve: space::reserve_bytes(node.settings.limits.disk_reserve_bytes, disk_size.unwrap_or(0)),
            archive_ceiling: node.archives.ceiling(),
            abuse_reports: node.metrics.reports.get(),
            files_missing,
            files_lost,
            certificate_end: expiry.map(|expiry| expiry.end.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())),
            certificate_warning: expiry.map(|expiry| expiry.warn_before.as_secs()),
            installed: installed::instead_of_this_program().await,
            alarms: node.metrics.alarms.raised(),
            is_adopting: !node.shutdown.is_cancelled() && node.hub.peers.standby.is_adopting(),
            has_only_own_users: !open_rooms::admits_strangers(node),
            login_settings: source_health::setting_digests(&node.settings),
            login_probe: Some(node.outside.login_probe()),
            gateway: node.hub.gateway.status.locked().clone(),
            score: ScoreFigures::of(&node.cluster.score_verdict()),
        }
    }
}

fn encode_probe(probe: Option<LoginProbe>) -> wire::LoginProbe {
    match probe {
        None => wire::LoginProbe::Unspecified,
        Some(LoginProbe::Good) => wire::LoginProbe::Good,
        Some(LoginProbe::Pending) => wire::LoginProbe::Pending,
        Some(LoginProbe::Failed) => wire::LoginProbe::Failed,
    }
}

fn decode_probe(probe: i32) -> Option<LoginProbe> {
    match wire::LoginProbe::try_from(probe).ok()? {
        wire::LoginProbe::Unspecified => None,
        wire::LoginProbe::Good => Some(LoginProbe::Good),
        wire::LoginProbe::Pending => Some(LoginProbe::Pending),
        wire::LoginProbe::Failed => Some(LoginProbe::Failed),
    }
}

impl From<NodeFigures> for wire::Figures {
    fn from(figures: NodeFigures) -> wire::Figures {
        wire::Figures {
            began_ms: figures.began_ms,
            counted_ms: figures.counted_ms,
            stanzas: figures.stanzas,
            commits: figures.commits,
            commit_micros: figures.commit_micros,
            sessions: figures.sessions,
            rooms: figures.rooms,
            disk_free: figures.disk_free,
            disk_size: figures.disk_size,
            disk_reserve: figures.disk_reserve,
            archive_ceiling: figures.archive_ceiling,
            abuse_reports: figures.abuse_reports,
            files_missing: figures.files_missing,
            files_lost: figures.files_lost,
            certificate_end: figures.certificate_end,
            certificate_warning: figures.certificate_warning,
            installed: figures.installed,
            alarms: figures.alarms.into_iter().collect(),
            is_adopting: figures.is_adopting,
            has_only_own_users: figures.has_only_own_users,
            login_settings: figures.login_settings.into_iter().collect(),
            login_probe: encode_probe(figures.login_probe).into(),
            gateway: figures.gateway.map(|GatewayStatus { is_taking_over, warnings }| wire::Gateway { is_taking_over, warnings }),
            score: figures.score.map(|ScoreFigures { value, bad_links, held_down, are_all_links_late }| wire::Score {
                value,
                bad_links,
                held_down,
                are_all_links_late,
            }),
        }
    }
}

impl From<wire::Figures> for NodeFigures {
    fn from(figures: wire::Figures) -> NodeFigures {
        NodeFigures {
            began_ms: figures.began_ms,
            counted_ms: figures.counted_ms,
            stanzas: figures.stanzas,
            commits: figures.commits,
            commit_micros: figures.commit_micros,
            sessions: figures.sessions,
            rooms: figures.rooms,
            disk_free: figures.disk_free,
            disk_size: figures.disk_size,
            disk_reserve: figures.disk_reserve,
            archive_ceiling: figures.archive_ceiling,
            abuse_reports: figures.abuse_reports,
            files_missing: figures.files_missing,
            files_lost: figures.files_lost,
            certificate_end: figures.certificate_end,
            certificate_warning: figures.certificate_warning,
            installed: figures.installed,
            alarms: figures.alarms.into_iter().collect(),
            is_adopting: figures.is_adopting,
            has_only_own_users: figures.has_only_own_users,
            login_settings: figures.login_settings.into_iter().collect(),
            login_probe: decode_probe(figures.login_probe),
            gateway: figures.gateway.map(|wire::Gateway { is_taking_over, warnings }| GatewayStatus { is_taking_over, warnings }),
            score: figures.score.map(|wire::Score { value, bad_links, held_down, are_all_links_late }| ScoreFigures {
                value,
                bad_links,
                held_down,
                are_all_links_late,
            }),
        }
    }
}

impl wire::Event {
    fn seen_by(self, node: u32) -> NodeEvent {
        let wire::Event { time_ms, event, about, life, text } = self;
        NodeEvent { time_ms, node, event, about, life, text }
    }
}

impl From<NodeEvent> for wire::Event {
    fn from(event: NodeEvent) -> wire::Event {
        let NodeEvent { time_ms, node: _, event, about, life, text } = event;
        wire::Event { time_ms, event, about, life, text }
    }
}

fn led(raft: &RaftNode) -> Vec<wire::Group> {
    let running = raft.stored_groups().into_iter().filter_map(|group| raft.group(group));
    running.filter(|group| group.leads()).map(|group| said(&group)).collect()
}

fn said(group: &Group) -> wire::Group {
    let status = group.status();
    let last = status.last.map_or(0, |last| last + 1);
    let behind = status.matched.iter().map(|(node, matched)| {
        let entries = last.saturating_sub(matched.map_or(0, |matched| matched + 1));
        wire::Behind { node: node.0, entries }
    });
    let GroupId(number) = group.id();
    wire::Group {
        group: number,
        voters: status.voters.iter().map(|node| node.0).collect(),
        learners: status.learners.iter().map(|node| node.0).collect(),
        committed: status.committed,
        applied: status.applied,
        behind: behind.filter(|behind| behind.entries > 0).collect(),
    }
}

fn line(leader: NodeId, group: wire::Group) -> Option<(u32, RaftGroupRow)> {
    let nodes = |nodes: Vec<u64>| nodes.into_iter().filter_map(number).collect();
    let behind =
        group.behind.into_iter().filter_map(|behind| Some(Behind { node: number(behind.node)?, entries: behind.entries }));
    let line = RaftGroupRow {
        shard: group.group.checked_sub(1).map(u16::try_from).transpose().ok()?,
        leader: number(leader.0),
        preferred: None,
        voters: nodes(group.voters),
        learners: nodes(group.learners),
        incoming: Vec::new(),
        committed: group.committed,
        applied: group.applied,
        behind: behind.collect(),
    };
    Some((group.group, line))
}

fn number(node: u64) -> Option<u32> {
    u32::try_from(node).ok()
}
