//! This node's [`Scores`]. The probes feed them; balancing, failure detection and readiness read them.

use std::collections::BTreeSet;
use std::sync::Mutex;

use conclave_meta::scores::{ScoreVerdict, Scores};
use tokio::sync::watch;

use super::Cluster;
use super::watches::send_if_new;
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

    /// See [`Cluster::gray_nodes`].
    pub(super) fn gray_nodes(&self, me: u32) -> BTreeSet<u32> {
        let verdict = self.verdict.borrow();
        // Scores also differ for a moment after each join, and a hold-down outlasts its cause by minutes.
        let low = verdict.lower.intersection(&verdict.held_down);
        low.chain(&verdict.cut).copied().chain(verdict.is_disk_stalled.then_some(me)).collect()
    }

    pub fn publish(&self, mut verdict: ScoreVerdict) {
        if planted::is(Bug::ScoresIgnored) {
            verdict.successors.clear();
        }

        send_if_new(&self.last_choices, verdict.last_choices());
        send_if_new(&self.verdict, verdict);
    }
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

    /// The nodes that have a bad link or disk now. They receive no shards.
    pub(crate) fn gray_nodes(&self) -> BTreeSet<u32> {
        self.0.scoreboard.gray_nodes(self.0.node)
    }

    pub(crate) fn scoreboard(&self) -> &Scoreboard {
        &self.0.scoreboard
    }
}
