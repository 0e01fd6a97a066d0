//! The join port. Other nodes connect to it to find their cluster and to be admitted to that cluster.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use conclave_meta::{Meta, Newcomer, NodeEntry, NodeState};
use conclave_raft::Leader;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use super::rediscovery::{Announced, locate};
use super::secret::Secrets;
use super::{Absences, from_wire, handshake, to_wire, wire};
use crate::listeners::listen;
use crate::locks::Locked;
use crate::membership::error::ClusterError;
use crate::membership::registration::certify;
use crate::membership::{ClusterSettings, Inner, registration};
use crate::tasks;

/// The limits on concurrent connections to the join port: in total, and per IP address. They can be low, because few nodes join
/// at a time, and each asks only once a second.
const CONNECTIONS_MAX: usize = 64;
const CONNECTIONS_OF_ONE_MAX: usize = 8;

/// The timeout of a whole connection. Admitting a node needs a commit in meta, which may have to elect a leader first.
const CONNECTION_MAX: Duration = Duration::from_secs(10);

/// The pause after a wrong cluster secret. The connection still counts against the connection limits during the pause, which
/// slows down guessing.
const WRONG_SECRET_PAUSE: Duration = Duration::from_secs(1);

/// The minimum interval between warnings about nodes that connect to the join port with a wrong secret.
const COMPLAIN_EVERY: Duration = Duration::from_secs(60);

/// The listener for joining nodes. It opens even before this node has an identity, and closes when this node stops.
pub(in crate::membership) struct Door {
    secret_file: PathBuf,
    acceptor: TlsAcceptor,
    state: Mutex<State>,
    absences: Mutex<Absences>,
    announced: Arc<Announced>,
    callers: Mutex<BTreeMap<IpAddr, usize>>,
    complained: Mutex<Option<Instant>>,
}

/// Whether this node belongs to a cluster yet.
enum State {
    New(Newcomer),
    /// The node belongs to a cluster. The `Weak` points to the running node, and is empty until `open_for` is called.
    Member(wire::Member, Weak<Inner>),
}

impl Door {
    /// Opens the join port, and serves it until `stop` is cancelled. Returns `None` if the settings have no cluster secret.
    ///
    /// `cluster` is the name of this node's cluster, or `None` if it has no cluster yet. In that case, `new` describes this node
    /// to other nodes.
    pub async fn open(
        settings: &ClusterSettings,
        new: Newcomer,
        cluster: Option<&str>,
        stop: &CancellationToken,
    ) -> Result<Option<Arc<Door>>, ClusterError> {
        let Some(entering) = &settings.entering else { return Ok(None) };
        match Secrets::read(&entering.secret_file) {
            // A node that is already in a cluster can run without the cluster secret. The secret's file is reread at every use,
            // so the operator can fix it later.
            Err(cause) if cluster.is_some() => warn!("{cause}; no node can join through this one until that is corrected"),
            read => drop(read?),
        }
        let address = entering.address();
        let failed = |cause| ClusterError::EnterListen(address, cause);
        let listener = listen(address).await.map_err(failed)?;
        let listening = listener.local_addr().map_err(failed)?;
        let door = Arc::new(Door {
            secret_file: entering.secret_file.clone(),
            acceptor: handshake::acceptor().map_err(failed)?,
            state: Mutex::new(cluster.map_or(State::New(new), |cluster| joining(cluster, settings))),
            absences: Mutex::default(),
            announced: Arc::default(),
            callers: Mutex::default(),
            complained: Mutex::default(),
        });
        info!("listening for joining nodes on {listening}");
        let (answering, stop) = (door.clone(), stop.clone());
        tasks::spawn(async move { stop.run_until_cancelled(answering.answer_all(listener)).await });
        Ok(Some(door))
    }

    /// Makes the join port report this node as a member of `cluster`. The node need not have registered with meta yet.
    pub fn mark_member_of(&self, cluster: &str, settings: &ClusterSettings) {
        *self.state.locked() = joining(cluster, settings);
    }

    /// Starts admitting new nodes to the cluster. Also starts the task that finds peers whose addresses have changed.
    pub fn open_for(&self, inner: &Arc<Inner>) {
        if let State::Member(_, member) = &mut *self.state.locked() {
            *member = Arc::downgrade(inner);
        }
        inner.spawn(locate(inner.clone(), self.announced.clone()));
    }

    async fn answer_all(self: Arc<Self>, listener: TcpListener) {
        loop {
            match listener.accept().await {
                Ok((stream, from)) => {
                    // Drop the connection if the join port has too many already. The other node retries in a second.
                    let Some(place) = JoinSlot::take(&self, from.ip()) else { continue };
                    tasks::spawn(async move {
                        match timeout(CONNECTION_MAX, place.0.converse(stream, from)).await {
                            Ok(Ok(())) => {}
                            Ok(Err(cause)) => debug!(%from, "the connection from a joining node failed: {cause}"),
                            Err(_) => debug!(%from, "the connection from a joining node timed out"),
                        }
                    });
                }
                Err(cause) => {
                    warn!("could not accept a connection from a joining node: {cause}; retrying");
                    sleep(Duration::from_millis(100)).await;
                }
            }
        }
    }

    async fn converse(&self, stream: TcpStream, from: SocketAddr) -> io::Result<()> {
        let secrets = match Secrets::read(&self.secret_file) {
            Ok(secrets) => secrets,
            Err(error) => {
                warn!("no node can join: {error}");
                return Ok(());
            }
        };
        let Some(mut stream) = handshake::take(stream, &self.acceptor, &secrets).await? else {
            self.complain(from);
            sleep(WRONG_SECRET_PAUSE).await;
            return Ok(());
        };
        let wire::Question { question } = handshake::read(&mut stream).await?;
        let answer = match question {
            Some(wire::question::Question::Who(_)) => self.who(),
            Some(wire::question::Question::Enter(new)) => self.enter(&from_wire(new)).await,
            Some(wire::question::Question::Locate(asked)) => {
                self.member().map_or_else(wire::answer::Answer::Wait, |inner| self.announced.answer(&inner, asked))
            }
            None => wire::answer::Answer::Wait("the seed runs an older version that does not support this request".to_owned()),
        };
        handshake::write(&mut stream, &wire::Answer { answer: Some(answer) }).await?;
        tokio::io::AsyncWriteExt::shutdown(&mut stream).await
    }

    fn complain(&self, from: SocketAddr) {
        let mut last = self.complained.locked();
        if last.is_none_or(|last| last.elapsed() >= COMPLAIN_EVERY) {
            *last = Some(Instant::now());
            warn!(
                "{} tried to join the cluster with a wrong secret; if it is one of your nodes, compare `cluster_secret_file` on \
                 both",
                from.ip()
            );
        }
    }

    fn who(&self) -> wire::answer::Answer {
        match &*self.state.locked() {
            State::New(new) => wire::answer::Answer::New(to_wire(new)),
            State::Member(member, _) => wire::answer::Answer::Member(member.clone()),
        }
    }

    /// Returns the running node. While this node is still starting, returns an error message for the node that wants to join.
    fn member(&self) -> Result<Arc<Inner>, String> {
        let inner = match &*self.state.locked() {
            State::New(_) => None,
            State::Member(_, inner) => inner.upgrade(),
        };
        inner.ok_or_else(|| "the seed is still joining the cluster itself".to_owned())
    }

    async fn enter(&self, new: &Newcomer) -> wire::answer::Answer {
        let entered = match self.member() {
            Ok(inner) => self.let_in(&inner, new).await,
            Err(why) => Err(why),
        };
        entered.map_or_else(wire::answer::Answer::Wait, wire::answer::Answer::Token)
    }

    /// Returns the token with which the node `new` can join the cluster, or the reason why that node has to wait.
    async fn let_in(&self, inner: &Arc<Inner>, new: &Newcomer) -> Result<String, String> {
        let meta = inner.meta();
        if !meta.topology().has_begun() {
            return Err("the cluster is not initialized yet".to_owned());
        }
        // While meta has no leader, this node's replica of meta may be stale, and may show dead nodes as running.
        if inner.meta_group.leader().now() == Leader::Nobody {
            return Err(
                "no majority of the cluster's nodes is running, so no node can join: restart the others; `conclave cluster \
                 status` on the seed shows which are missing"
                    .to_owned(),
            );
        }
        if !conclave_config::is_host_and_port(&new.peer) {
            return Err(format!("`peer_advertise` is {:?}, which is not HOST:PORT", new.peer));
        }
        for (key, theirs) in [("domain", &new.domain), ("service_domain", &new.service_domain)] {
            if let Some(ours) = meta.service().get(key).filter(|ours| *ours != theirs) {
                return Err(format!("`{key}` is {theirs:?} on this node, but {ours:?} in the cluster"));
            }
        }
        let token = match self.place(&meta, &new.peer, inner.settings.timing.succeed_after)? {
            Some(node) => certify(inner, node, new.peer.clone()).map_err(|error| error.to_string())?,
            None => registration::invite(inner, new.peer.clone()).await.map_err(|error| error.to_string())?,
        };
        info!(name: "node_enters", node = token.node(), peer = new.peer, "a new node is joining");
        Ok(token.to_string())
    }

    /// Looks for a node id that is already reserved for the address `peer`. Returns `None` if the joining node needs a new id. If
    /// the node cannot join yet, the error says why.
    fn place(&self, meta: &Meta, peer: &str, succeed_after: Duration) -> Result<Option<u32>, String> {
        let same = |(_, entry): &(&u32, &NodeEntry)| entry.peer == peer && entry.state != NodeState::Leaving;
        let Some((node, entry)) = meta.topology().nodes().iter().rev().find(same) else { return Ok(None) };
        if entry.incarnation == 0 {
            // This id was issued for the same address, but no node has registered with it. The response must have been lost, so
            // return the id again.
            return Ok(Some(*node));
        }
        if entry.runs() {
            return Err(format!("node {node} already has the address {peer}, and the cluster considers it running"));
        }
        let since = *self.absences.locked().entry((*node, entry.incarnation)).or_insert_with(Instant::now);
        let left = succeed_after.saturating_sub(since.elapsed());
        if left.is_zero() {
            return Ok(None);
        }
        Err(format!(
            "node {node} was at {peer}; this node will replace it once it has been down for {} s",
            succeed_after.as_secs_f32().ceil()
        ))
    }
}

fn joining(cluster: &str, settings: &ClusterSettings) -> State {
    let Newcomer { domain, service_domain, .. } = super::newcomer(settings);
    State::Member(wire::Member { cluster: cluster.to_owned(), domain, service_domain }, Weak::new())
}

/// Counts one connection against the join port's connection limits, until this value is dropped.
struct JoinSlot(Arc<Door>, IpAddr);

impl JoinSlot {
    fn take(door: &Arc<Door>, from: IpAddr) -> Option<JoinSlot> {
        let mut callers = door.callers.locked();
        let all: usize = callers.values().sum();
        let of_one = callers.entry(from).or_default();
        if all >= CONNECTIONS_MAX || *of_one >= CONNECTIONS_OF_ONE_MAX {
            return None;
        }
        *of_one += 1;
        Some(JoinSlot(door.clone(), from))
    }
}

impl Drop for JoinSlot {
    fn drop(&mut self) {
        let mut callers = self.0.callers.locked();
        if let Some(of_one) = callers.get_mut(&self.1) {
            *of_one -= 1;
        }
        callers.retain(|_, of_one| *of_one > 0);
    }
}
