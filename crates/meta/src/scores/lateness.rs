//! Tells an unsteady link from a busy cluster, by comparing the late probes of all links.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::link::{LinkReport, SILENCE_WEIGHT, WINDOW};

/// With this many late probes on any link, all nodes probe five times as often. One probe a second cannot tell loss from chance.
const LATE_SOME: u32 = 2;

/// In a calm cluster, a link becomes unsteady with this many late probes at both its ends together. That is more than two pauses of
/// a node cause, and half of what a loss of 20 % does.
const LATE_MANY: u32 = 14;

/// In a calm cluster, a link is steady again with this many: what one pause of a node causes.
const LATE_FEW: u32 = 2 * SILENCE_WEIGHT;

/// Each late probe of the better links raises the limits by this many. Equal links then do not differ enough by chance.
const CONTRAST: u32 = 3;

/// The same for a link that is unsteady already. It is lower, so that the verdict does not flip.
const CONTRAST_TO_STAY: u32 = 2;

/// A link that has been down for this long has no probes to compare.
const DOWN_AFTER: Duration = Duration::from_secs(10);

/// The late probes of all links of the cluster.
#[derive(Debug, Default)]
pub(super) struct Lateness {
    links: Vec<BothEnds>,
    /// The rounds within `WINDOW`, oldest first.
    rounds: VecDeque<Round>,
}

#[derive(Debug)]
struct BothEnds {
    nodes: [u32; 2],
    late: u32,
    is_unsteady: bool,
}

#[derive(Debug)]
struct Round {
    at: Duration,
    /// The lower quartile of the links' late probes. A gray minority of the nodes does not raise it.
    usual: u32,
}

impl Lateness {
    /// `reports` has the links of each node.
    pub fn update(&mut self, reports: &BTreeMap<u32, &BTreeMap<u32, LinkReport>>, now: Duration) {
        self.links.clear();
        for (one, links) in reports {
            for (other, there) in links.range(*one..) {
                let Some(back) = reports.get(other).and_then(|links| links.get(one)) else { continue };
                if there.silent_for.max(back.silent_for) < DOWN_AFTER {
                    self.links.push(BothEnds {
                        nodes: [*one, *other],
                        late: there.late.saturating_add(back.late),
                        is_unsteady: there.is_unsteady || back.is_unsteady,
                    });
                }
            }
        }

        self.links.sort_by_key(|link| link.late);
        let usual = self.links.get(self.links.len() / 4).map_or(0, |link| link.late);
        self.rounds.retain(|round| now < round.at + WINDOW);
        self.rounds.push_back(Round { at: now, usual });
    }

    /// Whether the link between `one` and `other` is unsteady.
    ///
    /// The links of a node turn together. Otherwise the sound nodes at their other ends would differ in score for a while.
    pub fn is_unsteady(&self, one: u32, other: u32, was_unsteady: bool) -> bool {
        let Some(link) = self.links.iter().find(|link| link.nodes == [one.min(other), one.max(other)]) else { return false };
        let contrast = if was_unsteady { CONTRAST_TO_STAY } else { CONTRAST };
        let margin = self.rounds.iter().map(|round| round.usual).max().unwrap_or(0).saturating_mul(contrast);
        let excess = |link: &BothEnds| link.late.saturating_sub(margin);

        let mut adjacent = self.links.iter().filter(|link| link.nodes.contains(&one) || link.nodes.contains(&other));
        let is_suspect = adjacent.any(|link| link.is_unsteady && excess(link) > LATE_FEW);
        if is_suspect { was_unsteady || excess(link) > LATE_FEW } else { excess(link) >= LATE_MANY }
    }

    pub fn is_anywhere(&self) -> bool {
        self.links.iter().any(|link| link.late >= LATE_SOME)
    }

    /// Whether even the better links have many late probes.
    pub fn is_everywhere(&self) -> bool {
        self.rounds.back().is_some_and(|round| round.usual >= LATE_MANY)
    }
}
