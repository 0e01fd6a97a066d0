//! I15, no false departure: a session that stays is never shown as gone, and a session that is removed is told so.

use std::collections::BTreeMap;

use super::i17_resumed::must_outlast_outage;
use crate::judge::evidence::{Evidence, Gone, Order, Room, Seat, Session, Stay, goodbyes};
use crate::judge::{Breach, Deed, Findings, HistoryLine, InvariantVerdict, Phase};

/// By the times of its entries, a grace may be short by this much, in milliseconds: a node does not read the clock for an entry
/// at the moment from which its timer runs.
const GRACE_TOLERANCE: u64 = 500;

/// A session that is removed must know it within this time, in microseconds. A fault can keep its node from knowing for 10 s,
/// other faults may follow, and clients and nodes share a machine.
const TOLD_WITHIN: u64 = 30_000_000;

/// Checks every farewell that a session was shown, and every session that was removed.
pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let rooms = evidence.rooms.values().filter(|room| !room.seating.vague);
    rooms
        .map(|room| of_room(evidence, room))
        .collect::<Findings>()
        .verdict("nobody was shown to go or removed, and nothing was broken")
}

fn of_room(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let mut findings = Findings::default();
    if room.shows_all() {
        for (session, stay) in room.stays() {
            let found = goodbyes(room, session, stay);
            // A session that is in a room during a fault tests the invariant as well: it could be shown to leave, and is not.
            findings.checked += found.matched.len() + usize::from(stay.entry.is_some() && is_troubled(evidence, stay));
            for unfounded in found.unfounded.iter().filter(|unfounded| unfounded.repeats.is_none()) {
                let what = format!("{} is shown that {} goes, who does not", session.name, unfounded.nick);
                let sits = room.seating.seats.iter().rfind(|seat| seat.nick == unfounded.nick);
                let entries: Vec<_> = sits.map(|seat| seat.taken).into_iter().collect();
                findings.breaches.push(Breach::new(what, &[unfounded.line]).with(&entries));
            }
        }
    }
    findings.extend(removed(evidence, room));
    findings.breaches.extend(cut_short(evidence, room));
    findings.breaches.extend(told_without_cause(evidence, room));
    findings.breaches.extend(told_while_it_sits(evidence, room));
    findings.breaches.extend(left_outside(evidence, room));
    findings.breaches.extend(lost_in_outage(evidence, room));
    findings
}

/// Finds sessions that get status 333 after a single fault. Most clients would stay outside. A session whose full JID has a newer
/// one is over anyway.
fn left_outside(evidence: &Evidence<'_>, room: &Room<'_>) -> Vec<Breach> {
    let reach = evidence.run.plan.grace_ms * 1000 + TOLD_WITHIN;
    let removal = |(session, stay): (&Session<'_>, &Stay<'_>)| {
        let (line, _) = stay.told.as_ref().filter(|(_, presence)| presence.is_failure())?;
        let faults = evidence.troubles.iter().filter(|trouble| trouble.touches(line.at.saturating_sub(reach), line.at));

        let end = stay.entry.and_then(|(first, _)| room.seating.end_of(session.jid, first));
        let is_over = end.is_some_and(|(entry, _)| matches!(&entry.deed, Deed::Join { jid, .. } if jid == session.jid));

        let what = || format!("{} gets status 333 after a single fault", session.name);
        (faults.count() == 1 && !is_over).then(|| Breach::new(what(), &[line]))
    };
    room.stays().filter_map(removal).collect()
}

/// Finds late clients that lose a seat. They resume within the announced time, or rejoin within the grace period.
fn lost_in_outage(evidence: &Evidence<'_>, room: &Room<'_>) -> Vec<Breach> {
    let Some(order) = evidence.order(room) else { return Vec::new() };
    let end = evidence.began(Phase::Looking).unwrap_or(u64::MAX);
    let lost = |seat: &Seat<'_>| {
        let (entry, _) = seat.until.filter(|(entry, how)| *how != Gone::Replaced && order.done(entry.index) < end)?;
        Some(Breach::new(format!("{} returns in time, and has lost its seat in {}", seat.jid, room.jid), &[]).with(&[entry]))
    };
    room.seating.seats.iter().filter(|seat| must_outlast_outage(evidence, seat.jid)).filter_map(lost).collect()
}

/// Finds sessions that are told that they are out, in any way, before their seats end.
fn told_while_it_sits(evidence: &Evidence<'_>, room: &Room<'_>) -> Vec<Breach> {
    let Some(order) = evidence.order(room) else { return Vec::new() };
    let false_farewell = |(session, stay): (&Session<'_>, &Stay<'_>)| {
        let ((line, presence), (first, _)) = (stay.told.as_ref()?, stay.entry?);
        let end = room.seating.end_of(session.jid, first).map(|(entry, _)| entry);
        if end.is_some_and(|end| order.decided(end.index) <= line.at) {
            return None;
        }
        let what = format!("{} is told {:?}, that it is out, and sits", session.name, presence.codes);
        Some(Breach::new(what, &[line]).with(&end.into_iter().collect::<Vec<_>>()))
    };
    room.stays().filter_map(false_farewell).collect()
}

fn is_troubled(evidence: &Evidence<'_>, stay: &Stay<'_>) -> bool {
    let (from, to) = (stay.joined.map_or(0, |line| line.at), stay.left.map_or(u64::MAX, |line| line.at));
    evidence.troubles.iter().any(|trouble| trouble.touches(from, to))
}

/// Finds full JIDs that are told more often that they were removed for a technical reason than seats of theirs ended: they were
/// told twice, or while they still sat.
fn told_without_cause(evidence: &Evidence<'_>, room: &Room<'_>) -> Vec<Breach> {
    let Some(order) = evidence.order(room) else { return Vec::new() };
    let mut told: BTreeMap<&str, Vec<&HistoryLine>> = BTreeMap::new();
    for (session, stay) in room.stays() {
        let farewells = stay.presences().filter(|(_, presence)| presence.is_farewell() && presence.is_failure());
        told.entry(session.jid).or_default().extend(farewells.map(|(line, _)| line));
    }
    let mut breaches = Vec::new();
    for (jid, mut lines) in told {
        lines.sort_by_key(|line| line.at);
        let ends = room.seating.seats.iter().filter(|seat| seat.jid == jid).filter_map(|seat| seat.until);
        let mut ends: Vec<u64> =
            ends.filter(|(_, how)| *how != Gone::Renamed).map(|(entry, _)| order.decided(entry.index)).collect();
        ends.sort_unstable();
        let without = lines.iter().enumerate().find(|(number, line)| ends.get(*number).is_none_or(|end| *end > line.at));
        breaches.extend(without.map(|(number, line)| {
            let what =
                format!("{jid} is told for the {}. time that it is out, and {} of its seats ended", number + 1, ends.len());
            Breach::new(what, &[line])
        }));
    }
    breaches
}

/// Checks every session that was removed, or that lost its seat without having asked to leave.
fn removed(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let mut findings = Findings::default();
    let Some(order) = evidence.order(room) else { return findings };
    let end = evidence.began(Phase::Looking).unwrap_or(u64::MAX);
    for seat in &room.seating.seats {
        let Some((entry, how)) = seat.until.filter(|(_, how)| !matches!(how, Gone::Renamed | Gone::Replaced)) else { continue };
        let Some((session, stay)) = stay_of(order, room, seat, entry.index) else { continue };
        findings.checked += usize::from(how != Gone::Left);
        let told = stay.told.as_ref().map(|(line, _)| *line);
        let knows = [told, stay.left, stay.wishes].into_iter().flatten().map(|line| line.at).min();
        let done = order.done(entry.index);
        let must_know = stay.seen > entry.index || done <= end;
        if knows.map_or(must_know, |knows| knows > done.saturating_add(TOLD_WITHIN)) {
            let what = format!("{} is removed from {} and not told", session.name, room.jid);
            findings.breaches.push(Breach::new(what, &stay.proof()).with(&[seat.taken, entry]));
        }
        findings.breaches.extend(told_wrong(order, session, stay, seat, how).map(|breach| breach.with(&[entry])));
    }
    findings
}

/// §16.6: the status code says why the session was removed. A node that has missed the reason can only say that there was a
/// technical problem.
fn told_wrong(order: &Order, session: &Session<'_>, stay: &Stay<'_>, seat: &Seat<'_>, how: Gone) -> Option<Breach> {
    let (line, presence) = stay.told.as_ref()?;
    let codes: &[u16] = match how {
        Gone::Kicked => &[307],
        Gone::Disaffiliated => &[301, 307, 321],
        Gone::Closed => &[322],
        Gone::Lost | Gone::Expired => &[333],
        Gone::Left | Gone::Destroyed | Gone::Replaced | Gone::Renamed => return None,
    };
    let was_missed = seat.missed.is_some_and(|lost| order.decided(lost.index) <= line.at);
    let says = codes.iter().any(|code| presence.codes.contains(code)) || (was_missed && presence.is_failure());
    let what = || format!("{} is removed, which has the code {codes:?}, and is told {:?}", session.name, presence.codes);
    // A session that asked to leave may have been told of another end first.
    (!says && stay.wishes.is_none()).then(|| Breach::new(what(), &[line]))
}

/// The stay to which a seat belongs. `end` is the index at which the seat ended.
fn stay_of<'r, 'a>(order: &Order, room: &'r Room<'a>, seat: &Seat<'a>, end: u64) -> Option<(&'r Session<'a>, &'r Stay<'a>)> {
    let of_jid = room.stays().filter(|(session, stay)| session.jid == seat.jid && stay.entry.is_some());
    let (session, stay) = of_jid.filter(|(_, stay)| stay.entry.is_some_and(|(_, last)| last < end)).last()?;
    // A seat that was taken and never used belongs to no stay.
    let uses = stay.entry.is_some_and(|(first, last)| first <= seat.taken.index && (last == first || seat.taken.index >= last));
    // Nor does a seat that was taken when the stay was over, by a request whose answer came too late.
    let over = stay.left.is_some_and(|left| left.at < order.decided(seat.taken.index));
    // Nor does a seat that was taken after the removal that the stay was told of.
    let since = stay.entry.map_or(0, |(_, last)| last);
    let mut ends = room.seating.seats.iter().filter(|other| other.jid == seat.jid).filter_map(|other| other.until);
    let was_removed = stay.told.is_some()
        && ends.any(|(entry, how)| {
            matches!(how, Gone::Kicked | Gone::Disaffiliated | Gone::Closed) && (since..seat.taken.index).contains(&entry.index)
        });
    (uses && !over && !was_removed).then_some((session, stay))
}

/// Finds detached sessions that did not have all of their grace to come back. Only the times of entries tell that, so runs with
/// wrong clocks are left out.
fn cut_short(evidence: &Evidence<'_>, room: &Room<'_>) -> Vec<Breach> {
    if evidence.run.plan.faults.iter().any(|class| class.contains("clock")) {
        return Vec::new();
    }
    let grace = evidence.run.plan.grace_ms;
    let early = |seat: &&Seat<'_>| {
        let (Some((entry, Gone::Expired)), Some(detached)) = (seat.until, seat.detached.last()) else { return false };
        entry.time.saturating_sub(detached.time) + GRACE_TOLERANCE < grace
    };
    let breach = |seat: &Seat<'_>| {
        let what = format!("{} has not all of its grace to come back as {}", seat.jid, seat.nick);
        let entries: Vec<_> = seat.detached.last().copied().into_iter().chain(seat.until.map(|(entry, _)| entry)).collect();
        Breach::new(what, &[]).with(&entries)
    };
    room.seating.seats.iter().filter(early).map(breach).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::run;

    crate::judge::checkers::preamble::evidence_helpers!();

    const BOTH: &str = "= create A ada\nA joined\n= join B bob\nB joined\nA sees bob\n";
    const BROKEN: &str = "- fault 1 freeze begun 1\n";
    const SAID: &str = "A invoke s1\n= say 1 s1 ada A\nA received 1 s1\n";

    #[test]
    fn who_goes_may_be_shown_to_go() {
        assert_eq!(
            judged(&format!("{BOTH}= leave B\nB left itself\nA misses bob\n{SAID}")),
            InvariantVerdict::Pass { checked: 1 }
        );
        let kick = format!("{BOTH}= role bob none\nB misses bob none 307,110\nB left removed\nA misses bob none 307\n{SAID}");
        assert_eq!(judged(&kick), InvariantVerdict::Pass { checked: 2 });
        let rename = format!("{BOTH}= rename B bob rob\nA misses bob participant 303\nA sees rob\n{SAID}");
        assert_eq!(judged(&rename), InvariantVerdict::Pass { checked: 1 });
        assert!(matches!(judged(&format!("{BOTH}{SAID}")), InvariantVerdict::Untested(_)), "nothing is broken, and nobody goes");
    }

    #[test]
    fn who_comes_back_within_the_grace_was_never_away() {
        let back = format!("{BOTH}{BROKEN}B left cut\n= detach 1\n= return B bob\nB#2 joined\n");
        assert_eq!(judged(&format!("{back}{SAID}")), InvariantVerdict::Pass { checked: 3 });
        assert_eq!(breach(&format!("{back}A misses bob\n{SAID}")), "A is shown that bob goes, who does not");
    }

    #[test]
    fn a_late_client_keeps_its_seat_through_an_outage() {
        let drained = |entries: &str| {
            let text = format!("{BOTH}- fault 1 drain_and_login begun 1\nB left cut\n{entries}\nB#2 joined\n{SAID}");
            text.replace('B', "b/late")
        };
        assert!(judged(&drained("= return B bob")).passed());
        let seen_leaving = drained("= leave B\nA misses bob\n= join B bob\nA sees bob");
        assert_eq!(breach(&seen_leaving), "b/late returns in time, and has lost its seat in r@s");
    }

    #[test]
    fn a_farewell_stands_where_the_departure_does() {
        let early = format!("{BOTH}A misses bob\n{SAID}= leave B\nB left itself\nA invoke s2\n= say 2 s2 ada A\nA received 2 s2");
        assert_eq!(breach(&early), "A is shown that bob goes, who does not");
    }

    #[test]
    fn who_is_removed_is_told_and_why() {
        let silent = format!("{BOTH}= role bob none\nA misses bob none 307\n{SAID}B received 1 s1\n");
        assert_eq!(breach(&silent), "B is removed from r@s and not told");
        let late = format!("{BOTH}= role bob none\nA misses bob none 307\n{SAID}@ 40\nB left cut");
        assert_eq!(breach(&late), "B is removed from r@s and not told");
        let wrong = format!("{BOTH}= role bob none\nB misses bob none 110\nB left removed\nA misses bob none 307\n{SAID}");
        assert_eq!(breach(&wrong), "B is removed, which has the code [307], and is told [110]");
    }

    /// Without messages and a usable clock, the judge cannot tell which entry began a stay.
    #[test]
    fn a_farewell_belongs_to_the_first_removal_of_its_stay() {
        let back = "= join B bob\nB joined\nA sees bob\n";
        let judged = |code: u16| {
            let mut run = run(&format!(
                "{BOTH}{SAID}B received 1 s1\n= affiliation B outcast bob\nB misses bob none {code},110\nB left removed\n\
                 A misses bob none 301\n{back}= role bob none\nB misses bob none 307,110\nB left removed\nA misses bob none 307\n{back}"
            ));
            run.plan.faults.push("clock_year".to_owned());
            check(&Evidence::of(&run))
        };
        assert!(judged(301).passed(), "{:?}", judged(301).breaches());
        assert_eq!(judged(333).breaches(), ["B is removed, which has the code [301, 307, 321], and is told [333, 110]"]);
    }

    #[test]
    fn a_node_that_has_missed_the_end_of_a_seat_cannot_say_how_it_was() {
        let elsewhere = "= create A ada\nA joined\n= via=2 join B bob\nB joined\nA sees bob\n";
        let told = format!("A misses bob none 307\nB misses bob none 333,110\nB left removed\n{SAID}");
        assert_eq!(judged(&format!("{elsewhere}= role bob none\n= lost 2\n{told}")), InvariantVerdict::Pass { checked: 2 });
        for knows in ["= lost 2\n= via=2 join B bob\n= role bob none", "= role bob none\n= lost 3"] {
            let wrong = format!("{elsewhere}{knows}\n{told}");
            assert_eq!(breach(&wrong), "B is removed, which has the code [307], and is told [333, 110]", "{knows}");
        }
        let before = format!("{elsewhere}= role bob none\n{told}= lost 2\n");
        assert_eq!(breach(&before), "B is removed, which has the code [307], and is told [333, 110]");
    }

    #[test]
    fn a_grace_is_not_cut_short() {
        let cut = format!("{BOTH}@ 1\nB left cut\n= detach 1\n");
        assert_eq!(
            breach(&format!("{cut}@ 20\n= expire B\nA misses bob\n{SAID}")),
            "B has not all of its grace to come back as bob"
        );
        assert!(judged(&format!("{cut}@ 31\n= expire B\nA misses bob\n{SAID}")).passed());
        let void = format!("{BROKEN}{cut}= return B bob\nB#2 joined\n@ 20\n= expire B\n{SAID}");
        assert_eq!(judged(&void), InvariantVerdict::Pass { checked: 3 });
    }

    #[test]
    fn nobody_is_told_twice_or_in_vain_that_it_is_out() {
        let lost = format!("{BOTH}= detach 1\n@ 31\n= expire B\nB misses bob none 333,110\nB left removed\n");
        assert!(judged(&format!("{lost}A misses bob\n{SAID}")).passed());
        let twice = format!("{lost}B misses bob none 333,110\nA misses bob\n{SAID}");
        assert_eq!(breach(&twice), "B is told for the 2. time that it is out, and 1 of its seats ended");
        let in_vain = format!("{BOTH}B misses bob none 333,110\nB left removed\n{SAID}");
        assert_eq!(breach(&in_vain), "B is told for the 1. time that it is out, and 0 of its seats ended");
        for codes in ["307,110", "110"] {
            let sits = format!("{BOTH}B misses bob none {codes}\nB left removed\n{SAID}");
            let codes = codes.replace(',', ", ");
            assert_eq!(breach(&sits), format!("B is told [{codes}], that it is out, and sits"));
        }
    }

    #[test]
    fn a_single_fault_brings_no_status_333() {
        let lost = format!("= detach 1\n@ 31\n= expire B\nB misses bob none 333,110\nB left removed\nA misses bob\n{SAID}");
        assert_eq!(breach(&format!("{BOTH}{BROKEN}{lost}")), "B gets status 333 after a single fault");
        assert!(judged(&format!("{BOTH}{BROKEN}- fault 2 freeze begun 2\n{lost}")).passed());
    }

    #[test]
    fn nobody_inside_tests_nothing() {
        assert!(matches!(judged("= create A ada"), InvariantVerdict::Untested(_)));
    }
}
