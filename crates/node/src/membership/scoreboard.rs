//! This node's [`Scores`]. The probes feed them; balancing, failure detection and readiness read them.

use std::collections::BTreeSet;
use std::sync::Mutex;

use conclave_cluster::scores::{ScoreVerdict, Scores};
use tokio::sync::watch;

use super::Cluster;
use crate::planted::{self, Bug};

pub(crate) struct Scoreboard {
    /// Its times are those of [`crate::ticks::elapsed`].
    pub scores: Mutex<Scores>,
    pub(super) verdict: watch::Sender<ScoreVerdict>,
    last_choices: watch::Sender<BTreeSet<u32>>,
}

impl Scoreboard {
    pub(super) fn new(me: u32) -> Scoreboard {
        Scoreboard {
            scores: Mutex::new(Scores::new(me)),
            verdict: watch::Sender::default(),
            last_choices: watch::Sender::default(),
        }
    }

    pub fn publish(&self, mut verdict: ScoreVerdict) {
        if planted::is(Bug::ScoresIgnored) {
            verdict.successors.clear();
        }

        send_if_new(&self.last_choices, verdict.last_choices());
        send_if_new(&self.verdict, verdict);
    }
}

fn send_if_new<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|last| std::mem::replace(last, value) != *last);
}

impl Cluster {
    /// What this node concludes from its score and those of its peers.
    pub fn score_verdict(&self) -> ScoreVerdict {
        self.0.scoreboard.verdict.borrow().clone()
    }

    /// Follows [`Cluster::score_verdict`].
    pub fn score_verdicts(&self) -> watch::Receiver<ScoreVerdict> {
        self.0.scoreboard.verdict.subscribe()
    }

    /// The peers that have a low score, flap, or have a bad link to this node. It fires only when the set changes.
    pub fn low_scored(&self) -> watch::Receiver<BTreeSet<u32>> {
        self.0.scoreboard.last_choices.subscribe()
    }

    pub(crate) fn scoreboard(&self) -> &Scoreboard {
        &self.0.scoreboard
    }
}
