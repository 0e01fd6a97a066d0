//! A cluster for tests: an [`Arena`] in which every error ends the test, with a sentence that says what is wrong.

use std::path::PathBuf;

use conclave_cluster::shard::map::ShardMap;
use conclave_daemon::admin::cluster::{ClusterStatus, NodeStands};
use conclave_xmpp::BareJid;

use super::doors::Doors;
use super::net::between;
use super::passage::Passage;
use super::wait::{LIMIT, START_LIMIT, awaited, within};
use super::{Arena, Ground};
use crate::ClusterClient;

/// The number under which a test breaks wires. See [`Flow::lay`](super::flow::Flow::lay).
const CUT: u32 = 1;

/// The processes of a cluster. All of them end when this is dropped.
pub struct ProcessCluster {
    arena: Arena,
}

impl ProcessCluster {
    /// Founds a cluster with this number of nodes, and waits until it is whole. `settings` are variables of the nodes'
    /// environment.
    pub fn start(program: &str, nodes: u32, settings: &[(&str, &str)]) -> ProcessCluster {
        let ground = settings.iter().fold(Ground::new(program, nodes), |ground, (name, value)| ground.with(name, value));
        ProcessCluster::on(ground)
    }

    /// As [`ProcessCluster::start`], for any ground.
    pub fn on(ground: Ground) -> ProcessCluster {
        ProcessCluster { arena: must(Arena::start(ground)) }
    }

    /// The nodes that have a process.
    pub fn nodes(&self) -> Vec<u32> {
        self.arena.up()
    }

    /// The addresses for clients. They change as nodes come and go.
    pub fn doors(&self) -> Doors {
        self.arena.doors()
    }

    /// The address of a node for clients.
    pub fn door(&self, node: u32) -> String {
        self.arena.doors().of(node).unwrap_or_else(|| panic!("node {node} does not run"))
    }

    pub async fn client(&self, node: u32, user: &str, resource: &str) -> ClusterClient {
        ClusterClient::must_open(&self.door(node), user, resource).await
    }

    /// The address at which a node serves metrics and health.
    pub fn http(&self, node: u32) -> String {
        must(self.arena.http(node)).to_string()
    }

    pub fn node_dir(&self, node: u32) -> PathBuf {
        self.arena.node_dir(node)
    }

    /// What all nodes have written to standard error.
    pub fn said(&self) -> String {
        self.arena.nodes_ever().into_iter().map(|node| self.arena.said(node)).collect()
    }

    /// The home of a room. A room that does not exist has a home, too.
    pub fn home(&self, room: &str) -> u32 {
        awaited(&format!("the home of {room}"), || self.arena.home(room))
    }

    /// The home of an account, as the node `by` knows it. An account that does not exist has a home, too.
    pub fn home_of_account(&self, by: u32, name: &str) -> u32 {
        let groups = self.await_status(by, "all homes", |status| status.groups.iter().all(|group| group.leader.is_some())).groups;
        let account = BareJid::parse(&format!("{name}@localhost")).expect("it is a name");
        let shard = ShardMap::new(groups.len() as u16 - 1).shard_of(&account);
        groups.iter().find(|group| group.shard == Some(shard)).and_then(|group| group.leader).expect("each shard has a home")
    }

    /// The node that this node takes for the home of a room.
    pub fn home_as_seen_by(&self, node: u32, room: &str) -> Option<u32> {
        self.arena.room(node, room).ok()?.home
    }

    /// Whether the room exists, as its home says.
    pub fn has_room(&self, room: &str) -> bool {
        awaited(&format!("the room {room}, or that there is none"), || {
            let shown = self.arena.awake().into_iter().filter_map(|node| self.arena.room(node, room).ok());
            shown.filter(|shown| shown.home_answered).map(|shown| shown.exists.is_some()).next()
        })
    }

    /// Sends SIGKILL, and waits until the process is gone.
    pub fn kill(&self, node: u32) {
        must(self.arena.kill(node));
    }

    /// Kills a node, and takes back all writes that it has not synced.
    pub fn lose_power(&self, node: u32) {
        must(self.arena.lose_power(node, None));
    }

    /// Sends SIGTERM: the process hands over and ends by itself. Does not wait for the end; see [`ProcessCluster::await_end`].
    pub fn tell_to_end(&self, node: u32) {
        must(self.arena.tell_to_end(node));
    }

    /// Waits until the process of a node is gone. The node was told to end, or ends by itself.
    pub fn await_end(&self, node: u32) {
        must(self.arena.await_end(node, LIMIT));
    }

    /// Sends SIGSTOP, and waits until the process does nothing any more. The process keeps its connections.
    pub fn freeze(&self, node: u32) {
        must(self.arena.freeze(node));
    }

    /// Sends SIGCONT.
    pub fn thaw(&self, node: u32) {
        must(self.arena.thaw(node));
    }

    /// Starts a node that has ended, and waits until it serves.
    pub fn restart(&self, node: u32) {
        self.restart_all(&[node]);
    }

    /// As [`ProcessCluster::restart`], for several nodes at once: a node alone does not serve before a majority runs.
    pub fn restart_all(&self, nodes: &[u32]) {
        must(self.arena.restart_all(nodes, START_LIMIT));
    }

    /// Waits until every node that runs says that nothing is missing; see [`Arena::await_whole`].
    pub fn await_whole(&self) {
        must(self.arena.await_whole(START_LIMIT));
    }

    /// Waits until the status of the cluster is as `is` demands. Node `by` reports the status.
    pub fn await_status(&self, by: u32, what: &str, is: impl Fn(&ClusterStatus) -> bool) -> ClusterStatus {
        must(within(START_LIMIT, &format!("{what}, as seen by node {by}"), || {
            let status = self.arena.status_at(by)?;
            if is(&status) { Ok(status) } else { Err(format!("{status:#?}")) }
        }))
    }

    /// Waits until node `by` reports this state of a node.
    pub fn await_stands(&self, by: u32, node: u32, stands: NodeStands) {
        let is = |status: &ClusterStatus| status.nodes.iter().any(|line| line.node == node && line.stands == stands);
        self.await_status(by, &format!("node {node} is {stands:?}"), is);
    }

    /// Lays this passage on the wires between two nodes, in both directions, until [`ProcessCluster::mend`].
    pub fn cut(&self, one: u32, other: u32, passage: Passage) {
        self.arena.net().lay(CUT, &between(&[one], &[other]), passage);
    }

    /// Makes all wires whole again that the test has cut.
    pub fn mend(&self) {
        self.arena.net().lift(CUT);
    }

    /// Adds a node: another node invites it, and it joins and serves. Its number must be `node`.
    pub fn grow(&self, by: u32, node: u32) {
        let invitation = must(self.arena.invite(by));
        assert_eq!(invitation.node, node, "the number of the new node");
        must(self.arena.join(&invitation));
        self.restart(node);
    }

    /// Runs a command of `conclave` at the node `by`, and returns its output or its error.
    pub fn tell(&self, by: u32, words: &[&str]) -> Result<String, String> {
        self.arena.tell(by, words)
    }

    /// Runs `conclave cluster drain` at the node `by`.
    pub fn drain(&self, by: u32, node: u32) {
        must(self.arena.drain(by, node));
    }

    /// Runs `conclave cluster remove` at the node `by`.
    pub fn remove(&self, by: u32, node: u32) {
        must(self.arena.remove(by, node));
    }

    /// Runs `conclave settings set` at the node `by`.
    pub fn set(&self, by: u32, key: &str, value: &str) {
        must(self.arena.tell(by, &["settings", "set", key, value]));
    }

    /// The value of a setting, as `conclave settings list` shows it at the node `by`.
    pub fn setting(&self, by: u32, key: &str) -> String {
        let listed = must(self.arena.tell(by, &["settings", "list"]));
        let line = listed.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(' '));
        line.unwrap_or_else(|| panic!("node {by} lists no {key}:\n{listed}")).trim().to_owned()
    }

    /// Runs `conclave user add` at the node `by`. All accounts have the same password.
    pub fn add_account(&self, by: u32, name: &str) {
        must(self.arena.add_account(by, name));
    }

    /// Runs `conclave user del --now` at the node `by`.
    pub fn delete_account(&self, by: u32, name: &str) {
        must(self.arena.tell(by, &["user", "del", name, "--now"]));
    }
}

/// The test also fails if a node has ended by itself.
impl Drop for ProcessCluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the nodes said:\n{}", self.said());
        } else {
            assert_eq!(self.arena.deaths(), [], "nodes that ended by themselves");
        }
    }
}

#[track_caller]
fn must<T>(done: Result<T, String>) -> T {
    done.unwrap_or_else(|error| panic!("{error}"))
}
