//! Clients that talk in rooms, and resume their sessions when a node fails. The demo and the live drill share them.

mod entrance;
mod ledger;
mod speaker;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use conclave_node::locks::Locked;
use conclave_xmpp::{BareJid, FullJid};
use futures_util::future::try_join_all;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use ledger::Ledger;
use speaker::Speaker;

pub(super) use entrance::Entrance;
pub(super) use ledger::Findings;

/// How often a wait looks at the ledger.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// The timeout for the clients' goodbye.
const END_MAX: Duration = Duration::from_secs(5);

/// Who talks, and where.
pub(super) struct Cast {
    pub people: Vec<Person>,
    pub password: String,
    /// Each person joins all of them.
    pub rooms: Vec<BareJid>,
    pub entrance: Entrance,
    /// How long a client tries to come back, and how long a message may take.
    pub patience: Duration,
}

pub(super) struct Person {
    pub jid: FullJid,
    pub nick: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Listen,
    Speak,
    Leave,
}

/// What the clients share.
struct Scene {
    cast: Cast,
    ledger: Mutex<Ledger>,
}

/// A running talk. Dropping it cuts the connections.
pub(super) struct Talk {
    scene: Arc<Scene>,
    mode: watch::Sender<Mode>,
    /// A task ends early only with an error.
    speakers: JoinSet<Result<(), String>>,
    /// The errors of the addresses that the first logins have passed over.
    pub unreachable: BTreeSet<String>,
}

impl Talk {
    /// Returns when everybody is in all rooms. Nobody speaks yet, so that nobody misses a message.
    pub async fn begin(cast: Cast) -> Result<Talk, String> {
        let ledger = Ledger::new(cast.people.iter().map(|person| person.nick.clone()).collect());
        let scene = Arc::new(Scene { cast, ledger: Mutex::new(ledger) });

        // One after the other, so that a load balancer spreads them.
        let mut speakers = Vec::new();
        for number in 0..scene.cast.people.len() {
            speakers.push(Speaker::log_in(scene.clone(), number).await?);
        }
        try_join_all(speakers.iter_mut().map(Speaker::join_rooms)).await?;

        let unreachable = speakers.iter().flat_map(|speaker| speaker.unreachable.clone()).collect();
        let mode = watch::Sender::new(Mode::Listen);
        let speakers = speakers.into_iter().map(|speaker| speaker.run(mode.subscribe())).collect();
        Ok(Talk { scene, mode, speakers, unreachable })
    }

    pub fn cast(&self) -> &Cast {
        &self.scene.cast
    }

    pub fn speak(&self) {
        self.mode.send_replace(Mode::Speak);
    }

    /// Waits for `work`, but fails as soon as a client gives up.
    pub async fn during<T>(&mut self, work: impl Future<Output = T>) -> Result<T, String> {
        tokio::select! {
            done = work => Ok(done),
            Some(ended) = self.speakers.join_next() => match ended {
                Ok(ended) => Err(ended.err().unwrap_or_else(|| "a client has left".to_owned())),
                Err(panicked) => Err(panicked.to_string()),
            },
        }
    }

    /// Talks for this time, and until each room has had a message.
    pub async fn go_on(&mut self, time: Duration) -> Result<(), String> {
        self.speak();
        let scene = self.scene.clone();
        let said = scene.ledger.locked().said();
        self.during(sleep(time)).await?;

        let has_reached_all = |ledger: &Ledger| ledger.said() >= said + scene.cast.rooms.len();
        self.until(Duration::MAX, has_reached_all).await.map(drop)
    }

    /// Waits until these people, by index, have resumed their sessions. A client that cannot do so gives up first.
    pub async fn await_return(&mut self, people: &[usize]) -> Result<(), String> {
        let limit = self.scene.cast.patience + speaker::SILENCE_MAX * 3;
        match self.until(limit, |ledger| people.iter().all(|person| ledger.has_returned(*person))).await? {
            true => Ok(()),
            false => Err("the node's clients have not lost their connections".to_owned()),
        }
    }

    /// Stops the speaking, and waits until everybody has all messages, or the patience ends. Returns whether they have.
    pub async fn settle(&mut self) -> Result<bool, String> {
        self.mode.send_replace(Mode::Listen);
        self.until(self.scene.cast.patience, Ledger::is_complete).await
    }

    /// Judges what has happened since the last call.
    pub fn take_findings(&self) -> Findings {
        self.scene.ledger.locked().take_findings()
    }

    /// Closes the streams.
    pub async fn end(self) {
        self.mode.send_replace(Mode::Leave);
        let _ = timeout(END_MAX, self.speakers.join_all()).await;
    }

    async fn until(&mut self, limit: Duration, is_so: impl Fn(&Ledger) -> bool) -> Result<bool, String> {
        let began = Instant::now();
        while !is_so(&self.scene.ledger.locked()) {
            if began.elapsed() > limit {
                return Ok(false);
            }
            self.during(sleep(LOOK_AGAIN)).await?;
        }
        Ok(true)
    }
}
