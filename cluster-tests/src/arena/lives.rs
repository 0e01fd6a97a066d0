//! Starts, kills and freezes the processes of nodes, and makes the cluster whole again.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use conclave_preload::Orders;
use rustix::process::Signal;

use super::flow::lock;
use super::place::settings_file;
use super::process::Process;
use super::wait::within;
use super::{Arena, queries, sockets};

/// The most bytes of a node's standard error that an error quotes.
const LAST_WORDS_BYTES: usize = 600;

impl Arena {
    /// Sends SIGKILL, and waits until the process is gone.
    pub fn kill(&self, node: u32) -> Result<(), String> {
        self.doors.close(node);
        self.with_process(node, Process::kill)
    }

    /// Sends SIGSTOP, and waits until the process does nothing any more. The process keeps its connections.
    pub fn freeze(&self, node: u32) -> Result<(), String> {
        self.with_process(node, Process::freeze)
    }

    /// Sends SIGCONT.
    pub fn thaw(&self, node: u32) -> Result<(), String> {
        self.with_process(node, Process::thaw)
    }

    /// Whether all threads of a node are stopped.
    pub fn stands_still(&self, node: u32) -> bool {
        self.with_process(node, |process| Ok(process.stands_still())).unwrap_or(false)
    }

    /// Sends SIGTERM: the process hands over and ends by itself. Does not wait for the end.
    pub fn tell_to_end(&self, node: u32) -> Result<(), String> {
        self.expect_end(node)?;
        self.with_process(node, |process| process.signal(Signal::TERM))
    }

    /// Allows the node to end by itself, until it is started again. Such an end is no [`Death`](super::Death).
    pub fn expect_end(&self, node: u32) -> Result<(), String> {
        self.set_may_end(node, true)
    }

    /// Forbids the node to end by itself from now on.
    pub fn expect_life(&self, node: u32) -> Result<(), String> {
        self.set_may_end(node, false)
    }

    fn set_may_end(&self, node: u32, may_end: bool) -> Result<(), String> {
        self.with_process(node, |process| {
            process.may_end = may_end;
            Ok(())
        })
    }

    fn with_process<T>(&self, node: u32, work: impl FnOnce(&mut Process) -> Result<T, String>) -> Result<T, String> {
        self.with(node, |node| work(node.process.as_mut().ok_or("it does not run")?))
    }

    /// Waits until a node has no process.
    pub fn await_end(&self, node: u32, limit: Duration) -> Result<(), String> {
        within(limit, &format!("the end of node {node}"), || {
            if self.up().contains(&node) { Err("it runs".to_owned()) } else { Ok(()) }
        })
    }

    /// Starts a node's process. Does not wait until it serves.
    pub fn begin(&self, node: u32) -> Result<(), String> {
        self.is_member(node)?;
        self.spawn(node, false)
    }

    /// As [`Arena::begin`], for a node that may end by itself at once.
    pub fn begin_expecting_end(&self, node: u32) -> Result<(), String> {
        self.is_member(node)?;
        self.spawn(node, true)
    }

    fn is_member(&self, node: u32) -> Result<(), String> {
        self.with(node, |life| if life.gone { Err("it is no member any more".to_owned()) } else { Ok(()) })
    }

    pub(super) fn spawn(&self, node: u32, may_end: bool) -> Result<(), String> {
        self.with(node, |life| {
            if life.process.is_some() {
                return Err("it runs".to_owned());
            }
            let program = self.program_of(life)?;
            let mut command = program.serve(&settings_file(&life.place.dir), &self.said_by(node))?;
            command.envs(self.node_settings.get(&node).into_iter().flatten().cloned());
            life.base.disk.preload(&mut command, &life.orders).map_err(|error| format!("its disk: {error}"))?;
            life.base.clock.preload(&mut command);
            (life.started, life.exit_code) = (true, None);
            let child = command.spawn().map_err(|error| format!("cannot start {}: {error}", program.path))?;
            life.process.insert(Process::new(child)).may_end = may_end;
            Ok(())
        })
    }

    /// Waits until a node's process serves and its front lets clients in. Then adds the node to the
    /// [`Doors`](super::doors::Doors).
    pub fn await_serving(&self, node: u32, limit: Duration) -> Result<(), String> {
        let started = self.pid(node);
        let door = self.with(node, |node| Ok(node.place.clients.found_at))?;
        within(limit, &format!("node {node} serves"), || {
            let pid = self.pid(node);
            if pid.is_none() || pid != started {
                return Ok(Err(format!("node {node} did not start: {}", self.last_words(node))));
            }
            let status = queries::status(&self.node_dir(node))?;
            let is_it = pid.is_some_and(|pid| u32::try_from(pid.as_raw_nonzero().get()).is_ok_and(|pid| pid == status.pid));
            match (is_it, sockets::is_listened_at(door)) {
                (true, true) => Ok(Ok(())),
                (true, false) => Err("its front does not listen yet".to_owned()),
                (false, _) => Err("another process answers".to_owned()),
            }
        })??;
        self.doors.open(node, door.to_string());
        Ok(())
    }

    /// Starts a node, and waits until it serves.
    pub fn restart(&self, node: u32, limit: Duration) -> Result<(), String> {
        self.restart_all(&[node], limit)
    }

    /// Starts several nodes at once, because none serves before a majority runs.
    pub fn restart_all(&self, nodes: &[u32], limit: Duration) -> Result<(), String> {
        let start = Instant::now();
        nodes.iter().try_for_each(|node| self.begin(*node))?;
        nodes.iter().try_for_each(|node| self.await_serving(*node, limit.saturating_sub(start.elapsed())))
    }

    /// Starts those of these nodes that do not run, and waits until all of these nodes serve.
    pub fn revive(&self, nodes: &[u32], limit: Duration) -> Result<(), String> {
        let (start, up) = (Instant::now(), self.up());
        nodes.iter().filter(|node| !up.contains(node)).try_for_each(|node| self.begin(*node))?;
        nodes.iter().try_for_each(|node| self.await_serving(*node, limit.saturating_sub(start.elapsed())))
    }

    /// Tells all nodes to end, and waits until they have.
    pub fn end(&self, limit: Duration) -> Result<(), String> {
        let up = self.up();
        up.iter().try_for_each(|node| self.tell_to_end(*node))?;
        let start = Instant::now();
        up.iter().try_for_each(|node| self.await_end(*node, limit.saturating_sub(start.elapsed())))
    }

    fn said_by(&self, node: u32) -> PathBuf {
        self.said.join(format!("stderr{node}"))
    }

    /// What all processes of a node have written to standard error.
    pub fn said(&self, node: u32) -> String {
        std::fs::read_to_string(self.said_by(node)).unwrap_or_default()
    }

    /// The end of what a node has said.
    pub fn last_words(&self, node: u32) -> String {
        let said = self.said(node).into_bytes();
        let last = said.len().saturating_sub(LAST_WORDS_BYTES);
        String::from_utf8_lossy(&said[last..]).trim().to_owned()
    }

    /// Takes all faults back, starts all nodes that do not run, and waits until the cluster is whole. The error says what did not
    /// come back.
    pub fn heal(&self, limit: Duration) -> Result<(), String> {
        let start = Instant::now();
        self.net.lift_all();
        let entrances: Vec<_> = lock(&self.nodes).values().map(|node| node.entrance.clone()).collect();
        entrances.iter().for_each(|entrance| entrance.lift_all());
        for node in self.nodes() {
            self.order(node, |orders| *orders = Orders::default())?;
            self.set_clock(node, 0, 0)?;
        }
        let (up, awake) = (self.up(), self.awake());
        up.iter().filter(|node| !awake.contains(node)).try_for_each(|node| self.thaw(*node))?;
        let down: Vec<u32> = self.nodes().into_iter().filter(|node| !up.contains(node)).collect();
        self.restart_all(&down, limit)?;
        // A fault may have started some of these nodes without waiting until they served.
        up.iter().try_for_each(|node| self.await_serving(*node, limit.saturating_sub(start.elapsed())))?;
        self.await_whole(limit.saturating_sub(start.elapsed()))
    }

    /// Waits until every node that runs says that nothing is missing: all nodes serve, all shards have their replicas, no replica
    /// lags, and every shard is led by the node that should lead it. Then one more node may fail, and no home moves by itself,
    /// except to a node that is held down. The status prefers no such node, so this does not wait for it.
    pub fn await_whole(&self, limit: Duration) -> Result<(), String> {
        self.await_health(limit, |node| Ok(Err(format!("node {node} ended by itself: {}", self.last_words(node)))))
    }

    /// As [`Arena::await_whole`], while faults go on: nodes may be killed meanwhile and come back, or leave the cluster.
    pub fn await_whole_again(&self, limit: Duration) -> Result<(), String> {
        let absent = |node| if self.nodes().contains(&node) { Err(format!("node {node} does not run")) } else { Ok(Ok(())) };
        self.await_health(limit, absent)
    }

    /// Waits for the health of all nodes that run now. `absent` judges a node that ends meanwhile.
    fn await_health(&self, limit: Duration, absent: impl Fn(u32) -> Result<Result<(), String>, String>) -> Result<(), String> {
        let start = Instant::now();
        self.up().into_iter().try_for_each(|node| {
            let left = limit.saturating_sub(start.elapsed());
            within(left, &format!("health at node {node}"), || match self.pid(node) {
                None => absent(node),
                Some(_) => queries::complaint(&self.node_dir(node)).map_or(Ok(Ok(())), Err),
            })?
        })
    }
}
