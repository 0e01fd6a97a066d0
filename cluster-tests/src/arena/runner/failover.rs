//! Kills or freezes the home of a scenario's room right after a step. The scenario must still pass, in exact mode.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use conclave_scansion::{FailureReason, Hook, Options, Script, ScriptStep, Targets};
use conclave_xmpp::Jid;
use tokio::runtime::Runtime;
use tokio::sync::Notify;
use tokio::task::spawn_blocking;

use super::upgrade::scenarios::spec;
use crate::arena::wait::{LIMIT, within};
use crate::arena::{Arena, Ground};
use crate::traffic::client::SERVICE;

/// How long a frozen home sleeps: long enough to be replaced, short enough to wake up while the scenario still runs.
const FROZEN: Duration = Duration::from_secs(3);

/// Sometimes the shard changes its home by itself in the middle of a play. Such a play tests nothing, and is tried again.
const TRIES_MAX: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    Kill,
    Freeze,
}

/// One play of a scenario. The clients use the nodes that are not the home.
#[derive(Clone, Debug)]
pub struct Case {
    pub script: PathBuf,
    /// The step after which the home fails, from 1.
    pub step: usize,
    pub fault: Fault,
}

/// The end of a play that found no failure.
enum Attempt {
    Passed,
    Inconclusive(String),
}

impl Case {
    /// Plays on a new cluster each time, until the home did not move by itself.
    pub fn play(&self, ground: &Ground) -> Result<(), String> {
        let script = Script::read(&self.script).map_err(|error| error.to_string())?;
        let room = room_of(&script)?;
        let runtime = Runtime::new().map_err(|error| error.to_string())?;

        let mut moved = String::new();
        for _ in 0..TRIES_MAX {
            let arena = Arena::start(ground.clone())?;
            let node = home_of(&arena, &room)?;
            let home = Arc::new(Home { arena, room: room.clone(), node, frozen: Notify::new() });

            match runtime.block_on(self.play_once(&script, &home)) {
                Ok(Attempt::Passed) => return Ok(()),
                Ok(Attempt::Inconclusive(why)) => moved = why,
                Err(report) => {
                    let logs: String = home.arena.nodes_ever().into_iter().map(|node| home.arena.said(node)).collect();
                    return Err(format!("node {node} was the home; the nodes said:\n{logs}\n{report}"));
                }
            }
        }
        Err(format!("inconclusive, {TRIES_MAX} times: {moved}"))
    }

    async fn play_once(&self, script: &Script, home: &Arc<Home>) -> Result<Attempt, String> {
        let options = Options {
            targets: home.other_nodes()?,
            timeout: LIMIT,
            exact: true,
            extra_dir: Some(spec().join("extra")),
            after_step: Some((self.step, hook(home.clone(), self.fault))),
            ..Options::default()
        };
        let outcome = tokio::select! {
            outcome = conclave_scansion::play(script, &options) => outcome.map_err(|error| error.to_string())?,
            Err(error) = home.thaw_later() => return Err(error),
        };

        let deaths = home.arena.deaths();
        if !deaths.is_empty() {
            return Err(format!("nodes that ended by themselves: {deaths:?}"));
        }

        match outcome.failure.as_ref().map(|failure| &failure.reason) {
            None => Ok(Attempt::Passed),
            Some(FailureReason::Hook(why)) => Ok(Attempt::Inconclusive(why.clone())),
            Some(_) => Err(outcome.to_string()),
        }
    }
}

/// The home of a room when a play begins.
struct Home {
    arena: Arena,
    room: String,
    node: u32,
    frozen: Notify,
}

impl Home {
    fn other_nodes(&self) -> Result<Targets, String> {
        let others = self.arena.doors().beginning_with(1).into_iter().filter(|(node, _)| *node != self.node);
        let addresses: Vec<String> = others.map(|(_, address)| address).collect();
        Targets::parse(&addresses.join(",")).map_err(|error| error.to_string())
    }

    fn inject(&self, fault: Fault) -> Result<(), String> {
        let now = home_of(&self.arena, &self.room)?;
        if now != self.node {
            return Err(format!("the home of {} has moved from node {} to node {now}", self.room, self.node));
        }

        match fault {
            Fault::Kill => self.arena.kill(self.node)?,
            Fault::Freeze => {
                self.arena.freeze(self.node)?;
                self.frozen.notify_one();
            }
        }
        Ok(())
    }

    /// Never returns unless the node is frozen.
    async fn thaw_later(&self) -> Result<(), String> {
        self.frozen.notified().await;
        tokio::time::sleep(FROZEN).await;
        self.arena.thaw(self.node)
    }
}

fn hook(home: Arc<Home>, fault: Fault) -> Hook {
    let name = format!("{fault:?} of node {}", home.node);
    Hook::new(&name, move || {
        let home = home.clone();
        async move { spawn_blocking(move || home.inject(fault)).await.map_err(|error| error.to_string())? }
    })
}

fn home_of(arena: &Arena, room: &str) -> Result<u32, String> {
    within(LIMIT, &format!("the home of {room}"), || arena.home(room).ok_or_else(|| "no node knows it".to_owned()))
}

/// The first room that the script speaks to.
pub fn room_of(script: &Script) -> Result<String, String> {
    let sent = script.steps.iter().flat_map(ScriptStep::sent);
    let addresses = sent.filter_map(|stanza| Jid::parse(stanza.attribute("to")?).ok());
    let room = addresses.map(|jid| jid.to_bare()).find(|jid| jid.domain() == SERVICE && jid.local().is_some());
    room.map(|room| room.as_str().to_owned()).ok_or_else(|| format!("{} speaks to no room at {SERVICE}", script.path.display()))
}
