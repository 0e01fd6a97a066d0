//! I30: every node serves an acknowledged file unchanged.
//!
//! * No download has other bytes than the upload, whether that was acknowledged or not.
//! * No node ever denies that an acknowledged file exists.
//! * A download succeeds after the last fault, and while only one other node is dead.

use std::collections::BTreeMap;

use super::i17_resumed::AFTERMATH;
use crate::judge::evidence::{Evidence, Trouble};
use crate::judge::{Breach, Findings, HistoryLine, InvariantVerdict, Phase, PhoneEvent};

/// A download may fail for this many microseconds after a kill begins, because it may be reading from the victim.
const DYING: u64 = 1_000_000;

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let (mut findings, mut acknowledged) = (Findings::default(), BTreeMap::new());
    for (line, event) in &evidence.phones {
        if let PhoneEvent::Put { file, status: Some(201), .. } = event {
            acknowledged.insert(file, *line);
        }
        let PhoneEvent::Got { file, since, status, is_intact } = event else { continue };
        let put = acknowledged.get(file).copied();
        let wrong = match status {
            Some(200) if *is_intact => {
                findings.checked += usize::from(put.is_some());
                continue;
            }
            Some(200) => "serves other bytes for",
            Some(..500) if put.is_some() => "denies the acknowledged file",
            _ if put.is_some() && must_serve(evidence, *since, line) => "does not serve",
            _ => continue,
        };
        findings.breaches.push(Breach::new(format!("node {} {wrong} {file}", line.node), &[put.as_slice(), &[line]].concat()));
    }
    findings.verdict("nobody downloaded a file")
}

fn must_serve(evidence: &Evidence<'_>, since: u64, got: &HistoryLine) -> bool {
    if evidence.began(Phase::Liveness).is_some_and(|whole| whole <= since) {
        return true;
    }
    let from = since.saturating_sub(AFTERMATH);
    let is_masked = |trouble: &Trouble<'_>| {
        matches!(trouble.class, "kill_home" | "kill_follower") && trouble.node != got.node && trouble.begun.at + DYING < since
    };
    let mut troubles = evidence.troubles.iter().filter(|trouble| trouble.touches(from, got.at));
    evidence.stalls.within(from, got.at) == 0 && troubles.next().is_none_or(is_masked) && troubles.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    const STORED: &str = "a * put f 201\na * got f 200\n";

    #[test]
    fn no_fault_excuses_other_bytes_or_a_denial() {
        let during = |got| format!("{STORED}- fault 1 kill_all begun 0\na * got f {got}");
        assert_eq!(judged(&during("503")), InvariantVerdict::Pass { checked: 1 });
        assert_eq!(breach(&during("404")), "node 1 denies the acknowledged file f");
        assert_eq!(breach(&during("200 damaged")), "node 1 serves other bytes for f");
    }

    #[test]
    fn an_unacknowledged_file_is_whole_or_absent() {
        assert!(matches!(judged("a * put f -\na * got f 404\na * got f 200"), InvariantVerdict::Untested(_)));
        assert_eq!(breach("a * put f 503\na * got f 200 damaged"), "node 1 serves other bytes for f");
    }

    #[test]
    fn a_file_is_served_while_another_node_is_dead_and_after_all_faults() {
        let after_kill = |node, then| format!("{STORED}- fault 1 kill_home begun {node}\n{then}\na * got f -");
        assert_eq!(breach(&after_kill(2, "@ 2")), "node 1 does not serve f");
        assert_eq!(breach(&after_kill(1, "- phase liveness")), "node 1 does not serve f");
        for (node, then) in [(1, "@ 2"), (2, "@ 0.5"), (2, "- fault 2 partition begun 3\n@ 2")] {
            assert!(judged(&after_kill(node, then)).passed(), "{node}, {then}");
        }
    }
}
