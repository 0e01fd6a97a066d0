//! When a node that is down counts as absent, so that other nodes replace its replicas. It stays a member, and may return.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::{Incarnation, MetaChange, MetaRequest, NodeEntry, Topology};

pub(super) const REPAIR_AFTER_SECONDS: &str = "repair_after_seconds";

/// When several nodes were down, the last one gets this long to start too, unless `repair_after_seconds` is shorter.
const LAST_START_MAX: Duration = Duration::from_secs(5 * 60);

/// The stages of a long outage of one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Absence {
    /// The node has been down for `repair_after_seconds`.
    Absent,
    /// The node is back. It gets its share of replicas again once it has run for as long.
    Returned,
}

impl Topology {
    /// How long a node must be down before its replicas are replaced; `None` if they never are.
    pub fn repair_after(&self) -> Option<Duration> {
        let seconds = self.repair_after_seconds?;
        (seconds > 0).then(|| Duration::from_secs(seconds))
    }

    pub(super) fn absence(&self, node: u32) -> Option<Absence> {
        self.nodes.get(&node)?.absence
    }

    pub(crate) fn is_absent(&self, node: u32) -> bool {
        self.absence(node) == Some(Absence::Absent)
    }

    /// Whether a node is down, and a repair has left it no replica of a shard.
    pub fn is_replaced(&self, node: u32) -> bool {
        self.absence(node).is_some() && !self.runs(node) && !self.has_shards(node)
    }

    /// Does nothing if the node has started or stopped since the leader's timer ran out.
    pub(crate) fn mark_absent(&self, incarnation: Incarnation, is_absent: bool) -> Vec<MetaChange> {
        let Some(entry) = self.nodes.get(&incarnation.node) else { return Vec::new() };
        let absence = is_absent.then_some(Absence::Absent);

        let is_current = entry.incarnation == incarnation.number && entry.runs() != is_absent;
        if !is_current || entry.absence == absence {
            return Vec::new();
        }
        vec![MetaChange::Node(incarnation.node, NodeEntry { absence, ..entry.clone() })]
    }
}

/// How long each node has been up or down, in the monotonic time of meta's leader. Each leader counts from zero, so that a power
/// loss of all nodes repairs nothing.
#[derive(Debug, Default)]
pub struct AbsenceTimers {
    term: u64,
    periods: BTreeMap<u32, Period>,
    /// When several nodes were last down at once.
    several_down_at: Option<Duration>,
}

#[derive(Debug, Clone, Copy)]
struct Period {
    incarnation: u32,
    runs: bool,
    since: Duration,
}

/// What the timers ask of meta's leader.
#[derive(Debug, Default, PartialEq)]
pub struct DueAbsences {
    /// The requests to decide.
    pub requests: Vec<MetaRequest>,
    /// The nodes that are down, if a repair is due but there are several. A lost zone or a partition may end at any time, and the
    /// remaining nodes may not bear all replicas.
    pub several_down: Vec<u32>,
}

impl AbsenceTimers {
    /// Advances the timers of the leader of Raft term `term`.
    pub fn tick(&mut self, topology: &Topology, term: u64, now: Duration) -> DueAbsences {
        if self.term != term {
            *self = AbsenceTimers { term, ..AbsenceTimers::default() };
        }
        self.periods.retain(|node, period| {
            topology.nodes.get(node).is_some_and(|entry| entry.incarnation == period.incarnation && entry.runs() == period.runs)
        });

        let members = topology.members().map(|(node, _)| node);
        let down: Vec<u32> = members.filter(|node| !topology.runs(*node) && !topology.is_replaced(*node)).collect();
        if down.len() > 1 {
            self.several_down_at = Some(now);
        }

        let delay = topology.repair_after().unwrap_or_default();
        let is_alone = self.several_down_at.is_none_or(|at| now.saturating_sub(at) >= delay.min(LAST_START_MAX));

        let mut due = DueAbsences::default();
        for (node, entry) in topology.members() {
            let new = Period { incarnation: entry.incarnation, runs: entry.runs(), since: now };
            if now.saturating_sub(self.periods.entry(node).or_insert(new).since) < delay {
                continue;
            }

            let incarnation = Incarnation { node, number: entry.incarnation };
            // An operator who has drained a node knows that it is down.
            let needs_repair = !entry.runs() && !entry.draining && !topology.is_absent(node) && !delay.is_zero();
            if needs_repair && is_alone {
                due.requests.push(MetaRequest::MarkAbsent { incarnation, is_absent: true });
            } else if needs_repair && down.len() > 1 {
                due.several_down.clone_from(&down);
            } else if entry.runs() && entry.absence.is_some() {
                due.requests.push(MetaRequest::MarkAbsent { incarnation, is_absent: false });
            }
        }
        due
    }
}
