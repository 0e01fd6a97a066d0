//! I20, recovery: when a node is killed, frozen or cut off, messages through the other nodes are acknowledged again within three
//! seconds. When a node is drained or ends by SIGTERM, no message waits for more than half a second.
//!
//! Clients and nodes share a machine that does other things as well. So two times are added to each limit: ten times what the
//! slowest of a hundred sends took in the same run without faults, and the time for which the machine itself was late just then.

use crate::judge::evidence::{Asked, Evidence, Trouble, bare};
use crate::judge::{Act, BackendEvent, Breach, Event, Findings, HistoryLine, InvariantVerdict, Phase};

/// The limit after a node has failed, in microseconds.
const KILL_MAX: u64 = 3_000_000;

/// The limit while a node hands over, in microseconds.
const DRAIN_MAX: u64 = 500_000;

/// The limits grow by this many times what a slow send takes without faults.
const NOISE_FACTOR: u64 = 10;

/// The limits grow by no more than this, in microseconds.
pub(super) const NOISE_MAX: u64 = 5_000_000;

/// Messages that are sent within this time after a kill are judged, in microseconds.
const MEETS: u64 = 1_000_000;

/// Checks every fault that takes a node away or makes it hand over, if there is no other fault at that time.
pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let usual = usual(evidence);
    let noise = |from: u64, to: u64| (usual + evidence.stalls.within(from, to)).min(NOISE_MAX);
    let of_trouble = |trouble: &Trouble<'_>| match trouble.class {
        "kill_home" | "kill_follower" | "freeze" | "isolate_home" if evidence.run.plan.nodes >= 3 => {
            let begun = trouble.begun.at;
            killed(evidence, trouble, KILL_MAX + noise(begun, begun + MEETS + KILL_MAX + usual))
        }
        "drain" | "sigterm" if evidence.run.plan.nodes >= 3 => {
            let over = trouble.felt.map_or(trouble.begun.at, |felt| felt.at + DRAIN_MAX + usual);
            drained(evidence, trouble, DRAIN_MAX + noise(trouble.begun.at, over))
        }
        _ => Findings::default(),
    };
    let troubles = evidence.troubles.iter();
    troubles.map(of_trouble).collect::<Findings>().verdict("nobody sent while a node went, or something else was broken too")
}

/// How much the limits grow because sends take their time even without faults.
pub(super) fn usual(evidence: &Evidence<'_>) -> u64 {
    let (Some(from), Some(to)) = (evidence.began(Phase::Liveness), evidence.began(Phase::Looking)) else { return NOISE_MAX };
    let quiet = evidence.asked.values().filter(|asked| (from..to).contains(&asked.line.at) && is_message(asked));
    let mut took: Vec<u64> = quiet.filter_map(|asked| Some(asked.decision()?.at - asked.line.at)).collect();
    took.sort_unstable();
    let slow = took.get(took.len() * 99 / 100).copied();
    slow.map_or(NOISE_MAX, |slow| (slow * NOISE_FACTOR).min(NOISE_MAX))
}

fn is_message(asked: &Asked<'_>) -> bool {
    matches!(asked.act, Act::Say { .. })
}

/// Whether the client waited for the cluster. It did not if its connection ended, if it did not read, or if the backend failed it.
fn waits(evidence: &Evidence<'_>, asked: &Asked<'_>, limit: u64) -> bool {
    let broke_off = asked.end.is_some_and(|end| matches!(end.event, Event::Unknown { .. }) && end.at < asked.line.at + limit);
    !broke_off && !evidence.naps.are_in(asked, limit) && !is_failed_by_backend(evidence, asked)
}

/// Whether the backend failed a question about the sender while the send was open. A session's requests wait for each other.
fn is_failed_by_backend(evidence: &Evidence<'_>, asked: &Asked<'_>) -> bool {
    evidence.backend.iter().any(|(line, event)| {
        let BackendEvent::Answered { question, since, answer } = event else { return false };
        let overlaps = asked.line.at <= line.at && asked.end.is_some_and(|end| *since <= end.at);
        overlaps && answer.is_failure() && question.data["jid"] == bare(&asked.line.session)
    })
}

fn is_alone(evidence: &Evidence<'_>, trouble: &Trouble<'_>, from: u64, to: u64) -> bool {
    evidence.troubles.iter().all(|other| other.begun == trouble.begun || !other.touches(from, to))
}

/// In every room, messages through the other nodes must be answered in time: 99 of a hundred, or all if there are fewer.
fn killed(evidence: &Evidence<'_>, trouble: &Trouble<'_>, limit: u64) -> Findings {
    let begun = trouble.begun.at;
    let mut findings = Findings::default();
    if !is_alone(evidence, trouble, begun, begun + limit) {
        return findings;
    }
    for room in evidence.rooms.values() {
        let sends = evidence.asked.values().filter(|asked| asked.line.room == room.jid && is_message(asked));
        let meet = sends.filter(|asked| asked.line.node != trouble.node && (begun..begun + MEETS).contains(&asked.line.at));
        let waited: Vec<&Asked<'_>> = meet.filter(|asked| waits(evidence, asked, limit)).collect();
        findings.checked += usize::from(!waited.is_empty());
        let is_late = |asked: &&&Asked<'_>| asked.decision().is_none_or(|line| line.at > asked.line.at + limit);
        let late: Vec<&&Asked<'_>> = waited.iter().filter(is_late).collect();
        if late.len() > waited.len() / 100 {
            let (of, number) = (waited.len(), late.len());
            let (room, limit, node) = (room.jid, limit / 1000, trouble.node);
            let what = format!("{number} of {of} sends to {room} are not answered within {limit} ms when node {node} fails");
            let first = late.first().copied();
            let proof = [Some(trouble.begun), first.map(|asked| asked.line), first.and_then(|asked| asked.end)];
            findings.breaches.push(Breach::new(what, &proof.into_iter().flatten().collect::<Vec<_>>()));
        }
    }
    findings
}

/// Every message that is sent through another node during the handover must be acknowledged in time.
fn drained(evidence: &Evidence<'_>, trouble: &Trouble<'_>, limit: u64) -> Findings {
    let mut findings = Findings::default();
    let Some(felt) = trouble.felt else {
        return findings;
    };
    let sends = evidence.asked.values().filter(|asked| is_message(asked) && asked.line.node != trouble.node);
    for asked in sends.filter(|asked| (trouble.begun.at..felt.at).contains(&asked.line.at)) {
        // On a slow machine, the limit reaches into the next fault. That excuses only the sends that still wait then.
        let deadline = asked.line.at + limit;
        let over = asked.decision().map_or(deadline, |end| end.at.min(deadline));
        if !waits(evidence, asked, limit) || !is_alone(evidence, trouble, trouble.begun.at, over) {
            continue;
        }
        findings.checked += 1;
        let what = match asked.decision() {
            Some(end) if end.at <= deadline => continue,
            Some(_) => format!("a send takes more than {} ms while node {} hands over", limit / 1000, trouble.node),
            None => format!("a send is not acknowledged while node {} hands over", trouble.node),
        };
        let proof: Vec<&HistoryLine> =
            [Some(trouble.begun), Some(asked.line), asked.end, Some(felt)].into_iter().flatten().collect();
        findings.breaches.push(Breach::new(what, &proof));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::checkers::preamble::first_breach as breach;
    use crate::judge::sketch::run;

    /// The sessions of a sketch are on node 1. Without faults a send takes 1 µs, so the limits grow by 10 µs.
    fn under(class: &str, text: &str) -> InvariantVerdict {
        let quiet = "- phase liveness\nA invoke q1\nA ok q1 9\n- phase looking\n";
        check(&Evidence::of(&run(&format!("@ 1\n- fault 1 {class} begun 2\n{text}\n@ 30\n- fault 1 {class} ended 2\n{quiet}"))))
    }

    fn kill(text: &str) -> InvariantVerdict {
        under("kill_home", text)
    }

    fn drain(text: &str) -> InvariantVerdict {
        under("drain", &format!("{text}\n@ 3\n- fault 1 drain felt 2"))
    }

    #[test]
    fn a_later_fault_excuses_no_send_that_was_answered_or_late_before_it() {
        let next = "@ 3\n- fault 1 drain felt 2\n- fault 2 freeze begun 3";
        assert_eq!(under("drain", &format!("A invoke s1\nA ok s1 1\n{next}")), InvariantVerdict::Pass { checked: 1 });
        assert!(breach(under("drain", &format!("A invoke s1\n{next}"))).contains("not acknowledged"));
    }

    #[test]
    fn a_failed_question_excuses_only_the_open_sends_of_its_account() {
        let slow = |answer, jid| kill(&format!("A invoke s1\nb > {answer} message.requested jid:{jid}\n@ 9\nA ok s1 1"));
        assert!(matches!(slow("late", "A"), InvariantVerdict::Untested(_)));

        let earlier = kill("b > late message.requested jid:A\nA invoke s1\n@ 9\nA ok s1 1");
        for verdict in [slow("late", "B"), slow("yes", "A"), earlier] {
            assert!(breach(verdict).contains("not answered"));
        }
    }

    #[test]
    fn whoever_sleeps_waits_for_nothing() {
        assert!(matches!(kill("A invoke s1\n@ 9\nA slept 2\nA ok s1 1"), InvariantVerdict::Untested(_)));
        assert!(matches!(drain("A invoke s1\n@ 2\nA slept 1\nA ok s1 1"), InvariantVerdict::Untested(_)));
        assert!(!kill("A invoke s1\n@ 9\nA ok s1 1\n@ 20\nA slept 10").passed(), "it was awake then");
    }

    #[test]
    fn who_is_answered_soon_after_a_kill_passes() {
        assert_eq!(kill("A invoke s1\n@ 3\nA ok s1 1"), InvariantVerdict::Pass { checked: 1 });
        let many: String = (0..99).map(|at| format!("A invoke s{at}\nA ok s{at} {at}\n")).collect();
        assert_eq!(kill(&format!("{many}A invoke s99\n@ 9\nA ok s99 99")), InvariantVerdict::Pass { checked: 1 });
    }

    #[test]
    fn who_waits_for_long_after_a_kill_fails() {
        assert_eq!(
            breach(kill("A invoke s1\n@ 5\nA ok s1 1")),
            "1 of 1 sends to r@s are not answered within 3000 ms when node 2 fails"
        );
        assert!(matches!(kill("A invoke s1\nA unknown s1"), InvariantVerdict::Untested(_)), "it went by itself");
        assert!(matches!(kill("- fault 2 freeze begun 3\nA invoke s1\n@ 5\nA ok s1 1"), InvariantVerdict::Untested(_)));
    }

    #[test]
    fn a_silent_node_has_the_limit_of_a_dead_one() {
        for class in ["freeze", "isolate_home"] {
            let late = format!("@ 1\n- fault 1 {class} begun 2\nA invoke s1\n@ 20\nA ok s1 1\n- fault 1 {class} ended 2\n");
            assert_eq!(check(&Evidence::of(&run(&late))).breaches().len(), 1, "{class}");
        }
    }

    #[test]
    fn a_machine_that_was_late_excuses_as_much() {
        assert!(kill("A invoke s1\n@ 3\nmachine stalled 2\n@ 4.9\nA ok s1 1").passed());
        assert_eq!(
            breach(kill("A invoke s1\n@ 3\nmachine stalled 2\n@ 5.1\nA ok s1 1")),
            "1 of 1 sends to r@s are not answered within 4000 ms when node 2 fails"
        );
        assert!(!kill("@ 1\nmachine stalled 0\nA invoke s1\n@ 5\nA ok s1 1").passed(), "it was over then");
        assert!(!kill("A invoke s1\n@ 20\nmachine stalled 2\nA ok s1 1").passed(), "but for no more than 5 s");
        assert!(drain("A invoke s1\n@ 2\nmachine stalled 1\n@ 2.4\nA ok s1 1").passed());
        assert!(!drain("A invoke s1\n@ 2\nmachine stalled 1\n@ 2.6\nA ok s1 1").passed());
    }

    #[test]
    fn two_of_a_hundred_are_too_many() {
        let many: String = (0..98).map(|at| format!("A invoke s{at}\nA ok s{at} {at}\n")).collect();
        let late = kill(&format!("{many}A invoke s98\nA invoke s99\n@ 9\nA ok s98 98\nA unknown s99"));
        assert_eq!(breach(late), "2 of 100 sends to r@s are not answered within 3000 ms when node 2 fails");
    }

    #[test]
    fn nobody_waits_in_vain_while_a_node_hands_over() {
        assert_eq!(breach(drain("A invoke s1\n@ 20\nA unknown s1")), "a send is not acknowledged while node 2 hands over");
        assert!(matches!(drain("A invoke s1\n@ 1.3\nA unknown s1"), InvariantVerdict::Untested(_)), "it went by itself");
    }

    #[test]
    fn nobody_waits_for_long_while_a_node_hands_over() {
        assert_eq!(drain("A invoke s1\n@ 1.4\nA ok s1 1"), InvariantVerdict::Pass { checked: 1 });
        assert_eq!(breach(drain("A invoke s1\n@ 1.6\nA ok s1 1")), "a send takes more than 500 ms while node 2 hands over");
    }

    #[test]
    fn without_a_node_that_goes_nothing_is_tested() {
        assert!(matches!(under("X", "- fault 1 X felt 2\nA invoke s1\n@ 3\nA ok s1 1"), InvariantVerdict::Untested(_)));
    }
}
