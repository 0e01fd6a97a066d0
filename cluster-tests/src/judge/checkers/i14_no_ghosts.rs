//! I14, no ghosts: everybody who stays in a room is shown every departure, exactly once. A session that is cut off and does not
//! come back goes within the grace and five seconds.

use std::collections::BTreeMap;

use crate::judge::evidence::{Evidence, Gone, Room, Seat, goodbyes};
use crate::judge::{Breach, Deed, FaultStage, Findings, HistoryLine, InvariantVerdict, Phase};

/// Everybody is shown the end of a grace within this time, in microseconds.
const SHOWN_WITHIN: u64 = 5_000_000;

/// Checks that every departure was shown to those who stayed, and that every session that was cut off went in time.
pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let rooms = evidence.rooms.values().filter(|room| room.shows_all());
    rooms.map(|room| of_room(evidence, room)).collect::<Findings>().verdict("nobody went while somebody stayed")
}

fn of_room(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let mut findings = ghosts(evidence, room);
    findings.extend(late(evidence, room));
    if room.seating.vague {
        return findings;
    }
    for (session, stay) in room.stays() {
        let found = goodbyes(room, session, stay);
        findings.checked += found.matched.len();
        for departure in found.missed {
            let what = format!("{} is not shown that {} goes", session.name, departure.nick);
            findings.breaches.push(Breach::new(what, &stay.proof()).with(&[departure.entry]));
        }
        for unfounded in found.unfounded {
            let Some(earlier) = unfounded.repeats else { continue };
            let what = format!("{} is shown twice that {} goes", session.name, unfounded.nick);
            findings.breaches.push(Breach::new(what, &[earlier, unfounded.line]));
        }
    }
    findings
}

/// Finds seats that are still taken when the phase `Looking` begins, although their sessions ended long before.
fn ghosts(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let mut findings = Findings::default();
    let (Some(end), Some(order)) = (evidence.began(Phase::Looking), evidence.order(room)) else { return findings };
    let grace = evidence.run.plan.grace_ms * 1000 + SHOWN_WITHIN;
    let to = order.possibly_at(end);
    let last = last_lines(room);
    let activated = room.shard.map_or(0, |shard| activated(evidence, shard, to)).min(end);
    for seat in room.seating.seats.iter().filter(|seat: &&Seat<'_>| seat.covers(to)) {
        let Some((line, false)) = last.get(seat.jid) else { continue };
        let since = line.at.max(activated).max(quiet_since(evidence));
        if end <= since + grace {
            continue;
        }
        findings.checked += 1;
        let what =
            format!("{} is still there as {}, {} s after its last session ended", seat.jid, seat.nick, (end - since) / 1_000_000);
        findings.breaches.push(Breach::new(what, &[line]).with(&[seat.taken]));
    }
    findings
}

/// Finds detached sessions whose grace took too long. A new home starts its timers again, and they wait during faults.
fn late(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let mut findings = Findings::default();
    let Some(order) = evidence.order(room) else { return findings };
    let grace = evidence.run.plan.grace_ms * 1000 + SHOWN_WITHIN;
    for seat in &room.seating.seats {
        let (Some((entry, Gone::Expired)), Some(detached)) = (seat.until, seat.detached.last()) else { continue };
        let over = order.decided(entry.index);
        let broken = evidence.troubles.iter().filter(|trouble| trouble.begun.at <= over);
        let quiet = broken.map(|trouble| trouble.ended.map_or(u64::MAX, |line| line.at)).max().unwrap_or(0);
        let since = order.done(detached.index).max(activated(evidence, entry.shard, entry.index)).max(quiet);
        findings.checked += usize::from(since != u64::MAX);
        if over > since.saturating_add(grace) {
            let what = format!("{} has its grace for {} s as {}", seat.jid, (over - since) / 1_000_000, seat.nick);
            findings.breaches.push(Breach::new(what, &[]).with(&[detached, entry]));
        }
    }
    findings
}

/// For each full JID the last line of its sessions, and whether one of them is still in the room.
fn last_lines<'a>(room: &Room<'a>) -> BTreeMap<&'a str, (&'a HistoryLine, bool)> {
    let mut last: BTreeMap<&str, (&HistoryLine, bool)> = BTreeMap::new();
    for (session, stay) in room.stays() {
        let Some((line, _)) = stay.lines.last() else { continue };
        let known = last.entry(session.jid).or_insert((line, false));
        let later = if line.at > known.0.at { line } else { known.0 };
        // A session that has asked to enter may be let in at any moment.
        let asks = || stay.lines.iter().any(|(line, _)| line.event.asks_to_enter());
        *known = (later, known.1 || (stay.left.is_none() && (stay.joined.is_some() || asks())));
    }
    last
}

/// When the last home of a shard, up to an index, had surely begun to serve. It started its timers again.
fn activated(evidence: &Evidence<'_>, shard: u16, index: u64) -> u64 {
    let Some(order) = evidence.orders.get(&shard) else { return 0 };
    let of_shard = evidence.run.journal.iter().filter(|entry| entry.shard == shard && entry.index <= index);
    let homes = of_shard.filter(|entry| matches!(entry.deed, Deed::Activate { .. }));
    homes.map(|entry| order.done(entry.index)).max().unwrap_or(0)
}

/// The time from which on there were no faults.
fn quiet_since(evidence: &Evidence<'_>) -> u64 {
    let ends = evidence.faults.iter().filter(|(_, fault)| fault.stage == FaultStage::Ended).map(|(line, _)| line.at);
    ends.chain(evidence.began(Phase::Liveness)).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    const BOTH: &str = "= create A ada\nA joined\n= join B bob\nB joined\nA sees bob\n";

    #[test]
    fn who_goes_is_shown_to_go_once() {
        let text = format!("{BOTH}= leave B\nB left itself\nA misses bob\nA invoke s1\n= say 1 s1 ada A\nA received 1 s1");
        assert_eq!(judged(&text), InvariantVerdict::Pass { checked: 1 });
    }

    #[test]
    fn who_is_not_shown_that_somebody_goes_is_left_with_a_ghost() {
        let text = format!("{BOTH}= leave B\nB left itself\nA invoke s1\n= say 1 s1 ada A\nA received 1 s1");
        assert_eq!(breach(&text), "A is not shown that bob goes");
    }

    #[test]
    fn nobody_goes_twice() {
        let text =
            format!("{BOTH}= leave B\nB left itself\nA misses bob\nA misses bob\nA invoke s1\n= say 1 s1 ada A\nA received 1 s1");
        assert_eq!(breach(&text), "A is shown twice that bob goes");
    }

    #[test]
    fn a_grace_that_is_over_is_not_late() {
        let gone = |broken: &str, at: u64| {
            let cut = "= create A ada\nA joined\n= via=2 join B bob\nB joined\nA sees bob\n@ 1\nB left cut\n= detach 2\n";
            let said = "@ 2\nA invoke s1\n= say 1 s1 ada A\nA received 1 s1\n";
            judged(&format!(
                "{cut}{said}{broken}@ {at}\n= expire B\nA misses bob\nA invoke s2\n= say 2 s2 ada A\nA received 2 s2"
            ))
        };
        assert_eq!(gone("", 36), InvariantVerdict::Pass { checked: 2 });
        assert_eq!(gone("", 39).breaches(), ["B has its grace for 36 s as bob"]);
        assert!(gone("@ 5\n- fault 1 freeze begun 1\n- fault 1 freeze ended 1\n", 39).passed());
    }

    #[test]
    fn who_does_not_come_back_goes_when_the_grace_is_over() {
        let cut = format!("{BOTH}@ 1\nB left cut\n= detach 1\n- phase liveness\n");
        assert!(matches!(judged(&format!("{cut}@ 35\n- phase looking")), InvariantVerdict::Untested(_)));
        assert_eq!(breach(&format!("{cut}@ 38\n- phase looking")), "B is still there as bob, 36 s after its last session ended");
        assert!(matches!(
            judged(&format!("{cut}@ 32\n= expire B\n@ 33\nA misses bob\n@ 45\n- phase looking")),
            InvariantVerdict::Pass { .. }
        ));
    }

    #[test]
    fn an_answer_after_an_earlier_leaving_is_no_stay() {
        let earlier =
            "= leave B\nB left itself\nA misses bob\nB refused p1 cancel not-acceptable\n= join B bob\nB#2 joined\nA sees bob\n";
        let ghost = format!("{BOTH}{earlier}@ 1\nB#2 left cut\n= detach 1\n- phase liveness\n@ 38\n- phase looking");
        assert_eq!(breach(&ghost), "B is still there as bob, 36 s after its last session ended");
    }

    #[test]
    fn nobody_goes_nothing_is_tested() {
        assert!(matches!(judged(BOTH), InvariantVerdict::Untested(_)));
    }
}
