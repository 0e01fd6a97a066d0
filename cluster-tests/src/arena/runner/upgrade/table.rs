//! The result of a rolling upgrade as a short table.

use std::fmt::Write as _;

use crate::judge::silence::{Silence, silences};
use crate::judge::{Event, FaultLine, FaultStage, History, HistoryLine, Phase};
use crate::traffic::client::{codes, is_unavailable, stanza};

/// The longest silence that an upgrade may cause, in microseconds. People in a chat do not notice a shorter one.
const SILENCE_MAX: u64 = 300_000;

/// One node's change to the other program. Times are in microseconds since the run began.
struct Step<'a> {
    node: u32,
    begun: u64,
    drained: u64,
    ended: u64,
    versions: &'a str,
}

/// A line for each step, with the longest silence of an occupant while the node handed over, and from then until the cluster was
/// whole again. A star says that the machine itself was late during that silence. Then the number of times that somebody was shown
/// that an occupant had left.
pub fn table(history: &History) -> String {
    let (silences, stalls) = (silences(history), stalls(history));
    let longest = |from: u64, to: u64| {
        let meets = |silence: &&Silence<'_>| silence.from < to && silence.to > from;
        let Some(longest) = silences.iter().filter(meets).max_by_key(|silence| silence.length()) else {
            return "0 ms".to_owned();
        };
        format!("{} ms{}", longest.length() / 1000, if was_late(&stalls, longest) { "*" } else { "" })
    };
    let mut text =
        format!("{:<5}{:>9}{:>13}{:>11}{:>13}  {}\n", "NODE", "DRAINED", "SILENCE", "RESTARTED", "SILENCE", "VERSIONS THEN");
    for step in steps(history) {
        let seconds = |from: u64, to: u64| format!("{:.1} s", to.saturating_sub(from) as f64 / 1e6);
        // Writing to a string does not fail.
        let _ = writeln!(
            text,
            "{:<5}{:>9}{:>13}{:>11}{:>13}  {}",
            step.node,
            seconds(step.begun, step.drained),
            longest(step.begun, step.drained),
            seconds(step.drained, step.ended),
            longest(step.drained, step.ended),
            step.versions
        );
    }
    let _ = writeln!(text, "occupants that somebody saw leaving: {}", seen_leaving(history));
    text
}

/// Names the longest silence above [`SILENCE_MAX`] since the first step began, of those during which the machine was not late.
pub(super) fn too_long(history: &History) -> Option<String> {
    let (begun, stalls) = (steps(history).first()?.begun, stalls(history));
    let counts = |silence: &Silence<'_>| silence.to > begun && silence.length() > SILENCE_MAX && !was_late(&stalls, silence);
    let Silence { session, node, from, to, .. } = silences(history).into_iter().filter(counts).max_by_key(Silence::length)?;
    let (length, second, limit) = ((to - from) / 1000, from as f64 / 1e6, SILENCE_MAX / 1000);
    Some(format!("{session} at node {node} heard nothing for {length} ms from second {second:.1}; an upgrade allows {limit} ms"))
}

fn was_late(stalls: &[(u64, u64)], silence: &Silence<'_>) -> bool {
    stalls.iter().any(|(since, until)| *since < silence.to && *until > silence.from)
}

/// When the machine or its disk was late.
fn stalls(history: &History) -> Vec<(u64, u64)> {
    let stall = |line: &HistoryLine| if let Event::Stalled { since } = line.event { Some((since, line.at)) } else { None };
    history.lines.iter().filter_map(stall).collect()
}

fn steps(history: &History) -> Vec<Step<'_>> {
    let mut steps: Vec<Step<'_>> = Vec::new();
    for line in &history.lines {
        let Event::Fault(FaultLine { stage, detail, .. }) = &line.event else { continue };
        match (stage, steps.last_mut()) {
            (FaultStage::Begun, _) => {
                steps.push(Step { node: line.node, begun: line.at, drained: line.at, ended: line.at, versions: detail });
            }
            (FaultStage::Felt, Some(step)) => (step.drained, step.ended) = (line.at, line.at),
            (FaultStage::Ended, Some(step)) => (step.ended, step.versions) = (line.at, detail),
            _ => {}
        }
    }
    steps
}

/// How many times a session was shown that another occupant had left, before the end of the traffic.
pub(super) fn seen_leaving(history: &History) -> usize {
    let is_phase = |event: &Event, wanted: Phase| matches!(event, Event::Phase { phase } if *phase == wanted);
    let talked = history.lines.iter().skip_while(|line| !is_phase(&line.event, Phase::Safety));
    let talked = talked.take_while(|line| !is_phase(&line.event, Phase::Looking));
    let left = talked.filter(|line| match &line.event {
        Event::Seen { stanza: text } if text.starts_with("<presence") => {
            let seen = stanza(text);
            is_unavailable(&seen) && !codes(&seen).contains(&"110")
        }
        _ => false,
    });
    left.count()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::judge::sketch::run;

    #[test]
    fn each_step_has_the_longest_silence_of_its_two_parts() {
        let text = "B joined\n- phase safety\n@ 1\n- fault 1 drain begun 2\nA invoke s1\n@ 1.1\nB received 1 s1\n@ 1.2\n\
                    - fault 1 drain felt 2\n@ 2.2\nA invoke s2\n@ 2.4\nmachine stalled 2\n@ 2.5\nB received 2 s2\n@ 3\n\
                    - fault 1 drain ended 2\nB misses C ada";
        expect![[r#"
            NODE   DRAINED      SILENCE  RESTARTED      SILENCE  VERSIONS THEN
            2        0.2 s        99 ms      1.8 s      300 ms*  2
            occupants that somebody saw leaving: 1
        "#]]
        .assert_eq(&table(&run(text).history));
    }

    #[test]
    fn a_long_silence_is_excused_only_by_a_stall_during_it() {
        let complaint = |rest: &str| {
            let text = format!("B joined\n- phase safety\n@ 1\n- fault 1 drain begun 2\n@ 2\nA invoke s1\n{rest}");
            too_long(&run(&text).history)
        };
        assert_eq!(complaint("@ 2.29\nB received 1 s1"), None);
        assert!(complaint("@ 2.31\nB received 1 s1").is_some());
        let stalled = "@ 3\nmachine stalled 2\n@ 4\nB received 1 s1";
        assert_eq!(complaint(stalled), None);
        let shorter = complaint(&format!("{stalled}\n@ 5\nA invoke s2\n@ 5.5\nB received 2 s2")).unwrap();
        assert!(shorter.contains("500 ms from second 5.0"), "{shorter}");
    }
}
