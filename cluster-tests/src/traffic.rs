//! People who talk, come and go, and throw each other out. Dice decide what they do, and a recorder keeps all that they do and
//! see.
//!
//! A [`Profile`] is a kind of traffic. It has rooms ([`cast::TrafficRoom`]), each of a [`kind`](kind::TrafficKind) with a script, and people
//! ([`cast::Persona`]), who have one connection after the other. [`Traffic::begin`] starts the people. From then on they follow the
//! phase of the run. *Race rooms* are those of the kind [`Race`](kind::TrafficKind::Race), which no owner keeps.
//!
//! | phase | what they do |
//! |---|---|
//! | setting | owners make their rooms and put them in order, then all enter: [`Traffic::arrived`] |
//! | safety | all do what their dice say; they come back if their connection breaks, but to some race rooms only later |
//! | heal | the same, but nobody enters race rooms, and people who are in one only speak |
//! | liveness | owners put rooms in order again, all enter, and everything that the profile does must work: [`Traffic::proved`] |
//! | looking | nobody asks for anything more: [`Traffic::quiet`], then [`Traffic::look`] |
//! | over | all leave: [`Traffic::ended`] |
//!
//! Every send ends as `ok`, `refused` or `unknown`. A message is settled by its reflection, a presence by the session's own
//! presence, and an IQ by its answer. A room does not confirm that it has passed on a private message, and does not answer a
//! session that leaves without being in. After these two acts the client sends a ping, which the room answers in its turn.

mod answers;
pub(crate) mod backend;
pub mod cast;
pub mod client;
pub mod contacts;
mod errand;
mod finale;
pub mod kind;
mod look;
pub(crate) mod payload;
mod person;
pub mod phones;
pub mod pinned;
pub mod profile;
pub mod recorder;
mod requests;
mod scripts;
mod seat;
mod sends;
mod session;
pub mod simulated;
pub mod speaker;
mod stage;

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Duration, timeout};

pub use cast::ACCOUNTS;
pub use profile::Profile;

use self::person::Person;
use self::stage::{Board, Stage};
use crate::arena::doors::Doors;
use crate::judge::Phase;
use crate::traffic::recorder::Recorder;

/// What the traffic of a run is like.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Manner {
    pub profile: Profile,
    /// Whether some people resume their sessions.
    pub resumes: bool,
    /// Whether a backend guards some rooms. Where it guards messages, people ping instead of setting a status and retracting.
    pub has_backend: bool,
    /// All chance of the traffic comes from this seed.
    pub seed: u64,
    /// How many things all people together ask for in a second.
    pub rate: u32,
    /// How many messages of history a room keeps, if it is not the server's default.
    pub kept: Option<usize>,
}

/// The people of a profile, at work.
pub struct Traffic {
    stage: Arc<Stage>,
    people: JoinSet<()>,
}

impl Traffic {
    /// Connects everybody. The cluster must have all [`ACCOUNTS`].
    pub fn begin(manner: Manner, doors: Doors, recorder: Recorder, phase: watch::Receiver<Phase>) -> Traffic {
        let cast = manner.profile.cast();
        let pause = Duration::from_secs_f64(cast.parts.len() as f64 / f64::from(manner.rate.max(1)));
        let stage = Arc::new(Stage { cast, manner, pause, doors, recorder, phase, board: watch::Sender::default() });
        let people = (0..stage.cast.parts.len()).map(|at| Person::new(stage.clone(), at).play()).collect();
        Traffic { stage, people }
    }

    /// The bare JIDs of all rooms, also of those that do not exist at the moment.
    pub fn rooms(&self) -> Vec<String> {
        self.stage.cast.rooms.iter().map(cast::TrafficRoom::jid).collect()
    }

    /// Waits until all rooms are made and everybody is in them.
    pub async fn arrived(&self, limit: Duration) -> Result<(), String> {
        self.all("in all its rooms", limit, |board| &board.arrived).await
    }

    /// Waits until everybody has done everything that must work. The phase must be liveness.
    ///
    /// # Errors
    ///
    /// Sentences that say what did not work, or who has not finished in time.
    pub async fn proved(&self, limit: Duration) -> Result<(), String> {
        self.all("through with all that must work", limit, |board| &board.proved).await?;
        let failed = self.stage.board.borrow().failed.clone();
        if failed.is_empty() { Ok(()) } else { Err(failed.join("\n")) }
    }

    /// Waits until nobody waits for an answer any more. The phase must be looking.
    pub async fn quiet(&self, limit: Duration) -> Result<(), String> {
        self.all("quiet", limit, |board| &board.quiet).await
    }

    /// Asks about every room through every node, and then enters the rooms to be shown what was said.
    ///
    /// # Errors
    ///
    /// A sentence that says which node lets nobody in, or breaks the connection.
    pub async fn look(&self) -> Result<(), String> {
        look::look(&self.stage).await
    }

    /// Waits until everybody has left. The phase must be over.
    ///
    /// # Errors
    ///
    /// If somebody panicked, or has not left in time.
    pub async fn ended(mut self, limit: Duration) -> Result<(), String> {
        let all = async {
            while let Some(one) = self.people.join_next().await {
                one.map_err(|error| error.to_string())?;
            }
            Ok(())
        };
        timeout(limit, all).await.unwrap_or_else(|_| Err("not everybody has left in time".to_owned()))
    }

    async fn all(&self, what: &str, limit: Duration, list: fn(&Board) -> &BTreeSet<usize>) -> Result<(), String> {
        let parts = &self.stage.cast.parts;
        let mut board = self.stage.board.subscribe();
        let all = timeout(limit, board.wait_for(|board| list(board).len() >= parts.len())).await.is_ok_and(|all| all.is_ok());
        if all {
            return Ok(());
        }
        let there = list(&self.stage.board.borrow()).clone();
        let missing = parts.iter().enumerate().filter(|(at, _)| !there.contains(at)).map(|(_, part)| part.jid());
        let missing: Vec<String> = missing.collect();
        Err(format!("not {what} after {} s: {}; {:?}", limit.as_secs(), missing.join(", "), self.stage.board.borrow().failed))
    }
}
