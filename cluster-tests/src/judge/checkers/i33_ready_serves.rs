//! I33, ready nodes serve: some time after a lasting fault has begun, all sound nodes are ready, and every ready node serves every
//! room that has a majority. Only the loss of a machine may cost rooms their majority, and then one ready node is enough. The faulty
//! node causes at most two failovers of a shard.

use std::collections::BTreeMap;
use std::iter::once;

use super::i20_recovery::{NOISE_MAX, usual};
use crate::judge::evidence::{Asked, Evidence};
use crate::judge::{Breach, Deed, Event, Findings, HistoryLine, InvariantVerdict, LoggedEntry, Phase};
use crate::traffic::pinned::Role;

/// In normal service, a request has its answer within this many microseconds. A handover may take as long (I20).
const ANSWERED_WITHIN: u64 = 500_000;

/// The faulty node may be slow while it says ready, but its requests must not time out, which they do after 4.5 s.
const ANSWERED_AT_VICTIM_WITHIN: u64 = 5_000_000;

/// Slow requests without faults add at most this many microseconds to a limit. More would hide a missed failover.
const USUAL_MAX: u64 = 1_500_000;

/// A node is asked for its readiness this many microseconds after a change at the latest.
const READINESS_LAG: u64 = 250_000;

const FAILOVERS_MAX: usize = 2;

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let mut findings = Findings::default();
    for end in &evidence.run.history.lines {
        let Event::Outage { since, recovered_by, ref faulty, ref lost_shards } = end.event else { continue };
        let outage = Outage {
            evidence,
            readiness: Readiness::of(evidence),
            usual: usual(evidence).min(USUAL_MAX),
            since,
            recovered_by,
            faulty,
            lost_shards,
            end,
        };

        findings.extend(outage.requests());
        findings.breaches.extend(outage.unserved_rooms());
        findings.breaches.extend(outage.unready_nodes());
        findings.breaches.extend(outage.failovers());
    }

    if let Some(first) = findings.breaches.first().filter(|_| is_overloaded(evidence)) {
        return InvariantVerdict::Inconclusive(format!("the machine is too slow even without a fault; {}", first.what));
    }
    findings.verdict("no ready node was asked for anything during an outage")
}

/// Whether most requests miss the limit even after the fault. All nodes then look gray, and no breach proves anything.
fn is_overloaded(evidence: &Evidence<'_>) -> bool {
    let (Some(from), Some(to)) = (evidence.began(Phase::Liveness), evidence.began(Phase::Looking)) else { return false };
    let calm = evidence.asked.values().filter(|asked| (from..to).contains(&asked.line.at));
    let (slow, prompt): (Vec<_>, Vec<_>) =
        calm.partition(|asked| asked.end.is_none_or(|end| end.at > asked.line.at + ANSWERED_WITHIN));
    slow.len() > prompt.len()
}

struct Outage<'a> {
    evidence: &'a Evidence<'a>,
    readiness: Readiness<'a>,
    /// How much each limit grows because requests take their time even without faults.
    usual: u64,
    since: u64,
    recovered_by: u64,
    faulty: &'a [u32],
    lost_shards: &'a [u16],
    /// Its node is the faulty one.
    end: &'a HistoryLine,
}

impl Outage<'_> {
    /// Extends a deadline by the slowness of the machine since `from`.
    fn tolerant(&self, from: u64, deadline: u64) -> u64 {
        let stalls = self.evidence.stalls.within(from, deadline + self.usual + ANSWERED_WITHIN);
        deadline + (self.usual + stalls).min(NOISE_MAX)
    }

    fn recovered(&self) -> u64 {
        self.tolerant(self.since, self.recovered_by)
    }

    fn has_majority(&self, room: &str) -> bool {
        let shard = self.evidence.rooms.get(room).and_then(|room| room.shard);
        shard.is_none_or(|shard| !self.lost_shards.contains(&shard))
    }

    /// Checks each request of a pinned client whose node said ready for as long as the answer could take.
    fn requests(&self) -> Findings {
        let mut findings = Findings::default();
        let recovered = self.recovered();
        for asked in self.evidence.asked.values().filter(|asked| Role::of(&asked.line.session).is_some()) {
            let HistoryLine { at: sent, node, ref room, ref session, .. } = *asked.line;
            let limit = if self.faulty.contains(&node) { ANSWERED_AT_VICTIM_WITHIN } else { ANSWERED_WITHIN };
            let due = self.tolerant(sent, sent + limit).max(recovered);

            let is_meant = asked.end.is_none_or(|end| end.at > recovered) && due <= self.end.at && self.has_majority(room);
            let is_ready = self.readiness.holds(node, sent.max(recovered), due + READINESS_LAG);
            if !is_meant || !is_ready || self.evidence.naps.touch(session, sent, due) {
                continue;
            }

            findings.checked += 1;
            if asked.answer().and(asked.end).is_none_or(|answer| answer.at > due) {
                let after = (due - self.since) / 1000;
                let what = format!("node {node} says ready, and does not serve {room} {after} ms after the fault began");
                let proof: Vec<_> = [Some(asked.line), asked.end, Some(self.end)].into_iter().flatten().collect();
                findings.breaches.push(Breach::new(what, &proof));
            }
        }
        findings
    }

    /// Finds canaries that achieve nothing in a room. One that cannot log in has no request that could be late.
    fn unserved_rooms(&self) -> Vec<Breach> {
        let span = self.recovered_by..=self.end.at;
        let succeeds = |asked: &Asked<'_>| asked.answer().is_some() && asked.end.is_some_and(|end| span.contains(&end.at));

        let mut served: BTreeMap<(u32, &str), bool> = BTreeMap::new();
        for asked in self.evidence.asked.values().filter(|asked| Role::of(&asked.line.session) == Some(Role::Canary)) {
            *served.entry((asked.line.node, &asked.line.room)).or_default() |= succeeds(asked);
        }

        served.retain(|(_, room), is_served| !*is_served && self.has_majority(room));
        served.retain(|(node, _), _| self.readiness.holds(*node, self.recovered(), self.end.at));
        let breach = |(node, room)| Breach::new(format!("node {node} says ready, and never serves {room}"), &[self.end]);
        served.into_keys().map(breach).collect()
    }

    fn unready_nodes(&self) -> Option<Breach> {
        let span = self.recovered()..=self.end.at;
        let changes = self.readiness.0.iter().map(|line| line.at).filter(|at| span.contains(at));
        // While the machine stalls, no node answers in time.
        let is_calm = |at: &u64| self.evidence.stalls.within(*at, at + 2 * ANSWERED_WITHIN) <= ANSWERED_WITHIN;

        once(*span.start()).chain(changes).chain(once(*span.end())).filter(is_calm).find_map(|at| self.unready_at(at))
    }

    fn unready_at(&self, at: u64) -> Option<Breach> {
        let sound = (1..=self.evidence.run.plan.nodes).filter(|node| !self.faulty.contains(node));
        let (ready, unready): (Vec<u32>, Vec<u32>) = sound.partition(|node| self.readiness.holds(*node, at, at));
        let are_enough = if self.lost_shards.is_empty() { unready.is_empty() } else { !ready.is_empty() };

        let what = format!("the sound nodes {unready:?} are not ready {} ms after the fault began", (at - self.since) / 1000);
        (!are_enough).then(|| Breach::new(what, &[self.end]))
    }

    fn failovers(&self) -> Vec<Breach> {
        let victim = self.end.node;
        let mut homes = BTreeMap::new();
        let mut failovers: BTreeMap<u16, Vec<&LoggedEntry>> = BTreeMap::new();
        for entry in &self.evidence.run.journal {
            let (Deed::Activate { node, .. }, Some(order)) = (&entry.deed, self.evidence.orders.get(&entry.shard)) else {
                continue;
            };
            let leaves_victim = homes.insert(entry.shard, *node) == Some(victim) && *node != victim;
            if leaves_victim && (self.since..=self.end.at).contains(&order.decided(entry.index)) {
                failovers.entry(entry.shard).or_default().push(entry);
            }
        }

        failovers.retain(|_, entries| entries.len() > FAILOVERS_MAX);
        let breach = |(shard, entries): (u16, Vec<&LoggedEntry>)| {
            Breach::new(format!("node {victim} loses the home of shard {shard} {} times", entries.len()), &[self.end])
                .with(&entries)
        };
        failovers.into_iter().map(breach).collect()
    }
}

/// The changes of all nodes' readiness, in the order of time.
struct Readiness<'a>(Vec<&'a HistoryLine>);

impl<'a> Readiness<'a> {
    fn of(evidence: &Evidence<'a>) -> Readiness<'a> {
        Readiness(evidence.run.history.lines.iter().filter(|line| matches!(line.event, Event::Readiness { .. })).collect())
    }

    /// Whether a node said ready during a whole span.
    fn holds(&self, node: u32, from: u64, to: u64) -> bool {
        let last = self.0.iter().rfind(|line| line.node == node && line.at <= to);
        last.is_some_and(|line| line.at <= from && line.event == Event::Readiness { ready: true })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    const SERVED: &str = "@ 28\nC invoke s9\nC ok s9 9";

    /// The canary `C` is on node 1. Node 2 has a fault from 1 s to 30 s, and the cluster has until 16 s to recover.
    fn outage(text: &str) -> String {
        let before = "- ready 1\n- ready 2\n- ready 3\nC invoke s0\n= say 0 s0 ada C\nC ok s0 0\n@ 1";
        let after = "@ 30\n- outage 2 1 16\n- phase liveness\nA invoke q\nA ok q 99\n- phase looking";
        format!("{before}\n{text}\n{after}").replace('C', "a/canary")
    }

    #[test]
    fn requests_may_fail_only_until_the_recovery() {
        let refused = |at: u32| outage(&format!("@ {}\nC invoke s1\n@ {at}\nC refused s1 wait x\n{SERVED}", at - 4));
        assert_eq!(judged(&refused(15)), InvariantVerdict::Pass { checked: 1 });
        assert_eq!(breach(&refused(17)), "node 1 says ready, and does not serve r@s 15000 ms after the fault began");
    }

    #[test]
    fn an_answer_is_prompt_unless_the_machine_stalls_or_the_node_is_the_faulty_one() {
        let answered = |pause: &str| outage(&format!("@ 20\nC invoke s1\n{pause}\nC ok s1 1"));
        assert!(judged(&answered("@ 20.4")).passed());
        assert_eq!(breach(&answered("@ 21")), "node 1 says ready, and does not serve r@s 19500 ms after the fault began");
        assert!(judged(&answered("@ 21\nmachine stalled 20")).passed());
        assert!(judged(&answered("@ 24").replace("outage 2", "outage 1")).passed());
        assert_eq!(judged(&answered("@ 26").replace("outage 2", "outage 1")).breaches().len(), 1);
    }

    #[test]
    fn an_overloaded_machine_proves_nothing() {
        let slow_without_fault = outage("@ 20\nC invoke s1").replace("A ok q", "@ 31\nA ok q");
        assert!(matches!(judged(&slow_without_fault), InvariantVerdict::Inconclusive(_)));
    }

    #[test]
    fn only_a_ready_node_has_to_serve() {
        let at_victim = |text: &str| judged(&outage(&format!("{text}\n@ 20\nC invoke s1")).replace("outage 2", "outage 1"));
        assert!(matches!(at_victim("- unready 1"), InvariantVerdict::Untested(_)));
        assert_eq!(at_victim("- unready 1\n@ 19\n- ready 1").breaches().len(), 1);
    }

    #[test]
    fn only_a_room_with_a_majority_has_to_be_served() {
        let lost = |shard: u16| judged(&outage("@ 20\nC invoke s1").replace("outage 2 1 16", &format!("outage 2 1 16 {shard}")));
        assert!(matches!(lost(1), InvariantVerdict::Untested(_)));
        assert_eq!(lost(2).breaches().len(), 2);
    }

    #[test]
    fn service_after_the_fault_does_not_count() {
        let afterwards = outage("") + "\na/canary invoke s1\na/canary ok s1 1";
        assert_eq!(breach(&afterwards), "node 1 says ready, and never serves r@s");
    }

    #[test]
    fn sound_nodes_are_ready_after_the_recovery() {
        let unready = |at: u32| outage(&format!("@ {at}\n- unready 3\n@ {}\n- ready 3\n{SERVED}", at + 2));
        assert!(judged(&unready(10)).passed());
        assert_eq!(breach(&unready(15)), "the sound nodes [3] are not ready 15000 ms after the fault began");
        assert_eq!(breach(&unready(20)), "the sound nodes [3] are not ready 19000 ms after the fault began");

        let with_lost_shard = unready(20).replace("outage 2 1 16", "outage 2 1 16 5");
        assert!(judged(&with_lost_shard).passed());
        let nobody = with_lost_shard.replace("- ready 1\n", "");
        assert_eq!(breach(&nobody), "the sound nodes [1, 3] are not ready 19000 ms after the fault began");
    }

    #[test]
    fn a_node_causes_two_failovers_at_most() {
        let flaps = |times: usize| outage(&format!("@ 5\n{}{SERVED}", "= activate 2\n= activate 3\n".repeat(times)));
        assert!(judged(&flaps(2)).passed());
        assert_eq!(breach(&flaps(3)), "node 2 loses the home of shard 1 3 times");
    }
}
