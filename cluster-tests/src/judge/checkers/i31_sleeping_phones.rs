//! I31: a parked session with push keeps its seats when its node is killed, and an important message causes a push.
//!
//! A push has no content, so any push during a sleep counts. A phone wakes at the first one.

use std::collections::BTreeMap;
use std::time::Duration;

use super::i17_resumed::{AFTERMATH, SURVIVED};
use crate::judge::evidence::Evidence;
use crate::judge::{Breach, Findings, HistoryLine, InvariantVerdict, Phase, PhoneEvent};

/// A push comes within this time after its message and after the last fault.
pub(crate) const PUSHED_WITHIN: Duration = Duration::from_secs(60);

/// Within this many microseconds after the loss of a node, its sessions have a new holder and a new standby.
const ADOPTED_WITHIN: u64 = 5_000_000;

/// If the machine stalls for this many microseconds during an adoption, the short grace period of a run may end first.
const STALLS_MAX: u64 = 1_000_000;

struct Sleep<'a> {
    since: u64,
    asleep: &'a HistoryLine,
    written: Option<&'a HistoryLine>,
    acknowledged: Option<&'a HistoryLine>,
}

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let (mut findings, mut sleeps) = (Findings::default(), BTreeMap::new());
    for (line, event) in evidence.phones.iter().copied() {
        if let PhoneEvent::Asleep { since } = *event {
            sleeps.insert(&line.session, Sleep { since, asleep: line, written: None, acknowledged: None });
        }
        let Some(sleep) = sleeps.get_mut(&line.session) else { continue };
        match event {
            PhoneEvent::Written { .. } => (sleep.written, sleep.acknowledged) = (Some(line), None),
            PhoneEvent::Acknowledged => sleep.acknowledged = Some(line),
            PhoneEvent::Awake => {
                findings.checked += 1;
                findings.breaches.extend(missing_push(evidence, sleep, line));
            }
            PhoneEvent::Returned { has_seat: false } if must_keep_seat(evidence, sleep.since, line.at) => {
                findings
                    .breaches
                    .push(Breach::new(format!("{} loses its seat in its sleep", line.session), &[sleep.asleep, line]));
            }
            _ => {}
        }
    }
    findings.verdict("no phone has slept")
}

fn missing_push(evidence: &Evidence<'_>, sleep: &Sleep<'_>, awake: &HistoryLine) -> Option<Breach> {
    let due = evidence.began(Phase::Liveness).max(sleep.written.map(|line| line.at)).unwrap_or(sleep.since);
    let in_time = sleep.since..=awake.at.min(due + PUSHED_WITHIN.as_micros() as u64);
    let is_pushed = evidence.phones.iter().any(|(line, event)| {
        matches!(event, PhoneEvent::Pushed { phone } if *phone == awake.session) && in_time.contains(&line.at)
    });
    let what = if sleep.acknowledged.is_some() { "gets no push for a message" } else { "cannot be written to" };
    let proof: Vec<_> = [Some(sleep.asleep), sleep.written, sleep.acknowledged, Some(awake)].into_iter().flatten().collect();
    (!is_pushed).then(|| Breach::new(format!("{} {what}", awake.session), &proof))
}

/// Whether the faults of a span took only one node at a time, each after the adoption before it.
fn must_keep_seat(evidence: &Evidence<'_>, from: u64, to: u64) -> bool {
    let troubles: Vec<_> =
        evidence.troubles.iter().filter(|trouble| trouble.touches(from.saturating_sub(AFTERMATH), to)).collect();
    let is_calm = |begun: u64| evidence.stalls.within(begun, begun + ADOPTED_WITHIN) < STALLS_MAX;
    troubles.iter().all(|trouble| SURVIVED.contains(&trouble.class) && is_calm(trouble.begun.at))
        && troubles.is_sorted_by(|one, next| one.begun.at + ADOPTED_WITHIN <= next.begun.at)
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    #[test]
    fn a_message_causes_a_push_to_its_phone_in_time() {
        let sleep = |push| {
            format!("s * pushed a\na * asleep\na * written m a\na * acknowledged\n@ 20\n- phase liveness\n{push}\na * awake")
        };
        assert_eq!(judged(&sleep("@ 79\ns * pushed a")), InvariantVerdict::Pass { checked: 1 });
        for push in ["@ 81", "@ 81\ns * pushed a", "s * pushed b\n@ 81"] {
            assert_eq!(breach(&sleep(push)), "a gets no push for a message");
        }
        assert_eq!(breach("a * asleep\na * written m a\n@ 81\na * awake"), "a cannot be written to");
    }

    #[test]
    fn a_seat_survives_one_kill_after_the_other() {
        let sleep =
            |more, end| format!("a * asleep\n- fault 1 kill_home begun 1\n{more}\ns * pushed a\na * awake\na * returned {end}");
        assert!(judged(&sleep("", "seated")).passed());
        for more in ["", "@ 6\n- fault 2 kill_home begun 2"] {
            assert_eq!(breach(&sleep(more, "out")), "a loses its seat in its sleep");
        }
        for excuse in ["@ 2\n- fault 2 kill_home begun 2", "@ 6\n- fault 2 kill_two begun 2", "@ 3\nmachine stalled 1"] {
            assert!(judged(&sleep(excuse, "out")).passed(), "{excuse}");
        }
    }
}
