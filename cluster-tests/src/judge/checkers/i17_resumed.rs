//! I17, a resumed stream equals an unbroken one. A session keeps its name in the history when it is resumed, so all other checkers
//! hold it to that: a hole, a repeat or a departure after a break is a breach of their invariants. This one adds:
//!
//! * No count of the server goes back, or is above what the client has sent.
//! * A request that is under way at a break gets its answer, although the client only repeats what is not acknowledged.
//! * A client that comes in time is not refused, unless a fault has taken more than one node or hindered the wires between nodes.
//! * In an outage, a client is in time until the announced time, also after the grace period.
//! * Without faults, a client that comes too late is refused.

use std::time::Duration;

use crate::arena::faults::Class;
use crate::judge::evidence::{Evidence, Trouble};
use crate::judge::{Breach, Event, Findings, HistoryLine, InvariantVerdict, ResumeOutcome};
use crate::traffic::pinned::{ANNOUNCED, Role};

/// For how long people ask to be waited for. A dead node's standby waits as long, so their seats end within a run (I14).
pub(crate) const RESUMABLE_FOR: Duration = Duration::from_secs(4);

/// A client is in time if it has its answer within this many microseconds after the break, besides the stalls of the machine.
const IN_TIME: u64 = 3_000_000;

/// A request without an answer for this many microseconds is lost. A node answers after 4.5 s if no home does.
const ANSWERED_WITHIN: u64 = 20_000_000;

/// A fault counts for this many microseconds after its end: the nodes reconnect, and a new standby gets the journal.
pub(super) const AFTERMATH: u64 = 3_000_000;

/// These take one node, or hinder only clients. Every session survives one of them at a time.
pub(super) const SURVIVED: [&str; 7] =
    ["kill_home", "kill_follower", "drain", "sigterm", "client_resets", "client_half_open", "client_slow"];

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let mut findings = Findings::default();
    for line in &evidence.run.history.lines {
        let Event::Resumed { since, outcome, .. } = line.event else { continue };
        let session = &line.session;
        let troubles: Vec<&Trouble<'_>> =
            evidence.troubles.iter().filter(|trouble| trouble.touches(since.saturating_sub(AFTERMATH), line.at)).collect();
        let is_calm = evidence.stalls.within(since.saturating_sub(AFTERMATH), line.at) == 0;
        let is_survived = troubles.len() <= 1 && troubles.iter().all(|trouble| SURVIVED.contains(&trouble.class));
        let what = match outcome {
            ResumeOutcome::Done => {
                findings.checked += 1;
                findings.breaches.extend(unanswered(evidence, line));
                continue;
            }
            ResumeOutcome::Miscounted => format!("{session} is told a count that goes back, or is too high"),
            ResumeOutcome::Refused | ResumeOutcome::Unanswered if is_of_deleted_account(evidence, line) => continue,
            ResumeOutcome::Refused
                if must_outlast_outage(evidence, session) && Duration::from_micros(line.at - since) < ANNOUNCED =>
            {
                format!("{session} comes within the announced time, and is refused")
            }
            ResumeOutcome::Unanswered if must_outlast_outage(evidence, session) => format!("{session} is not answered"),
            ResumeOutcome::Refused if is_calm && is_survived && line.at - since < IN_TIME => {
                format!("{session} comes in time, and is refused")
            }
            ResumeOutcome::Unanswered if is_calm && troubles.is_empty() => format!("{session} is not answered"),
            ResumeOutcome::Overdue if is_calm && troubles.is_empty() => format!("{session} comes too late, and is resumed"),
            ResumeOutcome::Refused | ResumeOutcome::Unanswered | ResumeOutcome::Overdue | ResumeOutcome::TooLate => continue,
        };
        findings.breaches.push(Breach::new(what, &[line]));
    }

    if findings.breaches.is_empty() && lacks_late_return(evidence) {
        return InvariantVerdict::Untested("no client resumed after the grace period".to_owned());
    }
    findings.verdict("nobody resumed a session")
}

/// Whether the run was to have a resumption after the grace period, and had none.
fn lacks_late_return(evidence: &Evidence<'_>) -> bool {
    let classes = [Class::PowerCut, Class::ZoneLoss, Class::SecondDeath].map(Class::name);
    let grace = evidence.run.plan.grace_ms * 1000;
    let is_late = |line: &HistoryLine| match line.event {
        Event::Resumed { since, outcome: ResumeOutcome::Done, .. } => line.at - since > grace,
        _ => false,
    };
    evidence.troubles.iter().any(|trouble| classes.contains(&trouble.class)) && !evidence.run.history.lines.iter().any(is_late)
}

/// Whether this session or full JID is a late client that must keep its session and its seats. Two nodes that die at once may be
/// its holder and its standby, unless they are one zone.
pub(super) fn must_outlast_outage(evidence: &Evidence<'_>, session: &str) -> bool {
    let may_take_both = [Class::TwoDeaths, Class::MachineLoss].map(Class::name);
    Role::of(session) == Some(Role::Late) && evidence.troubles.iter().all(|trouble| !may_take_both.contains(&trouble.class))
}

fn is_of_deleted_account(evidence: &Evidence<'_>, line: &HistoryLine) -> bool {
    let accounts = &evidence.accounts;
    accounts.sessions.get(line.session.as_str()).is_some_and(|session| accounts.is_deleted(session.life, line.at))
}

/// The requests that were under way at a resumption, and that the client gave up long afterwards.
fn unanswered(evidence: &Evidence<'_>, resumed: &HistoryLine) -> Vec<Breach> {
    let earlier = evidence.asked.iter().filter(|(_, asked)| asked.line.session == resumed.session && asked.line.at < resumed.at);
    let lost = earlier.filter_map(|(send, asked)| {
        let end = asked.end.filter(|end| matches!(end.event, Event::Unknown { .. }) && end.at > resumed.at + ANSWERED_WITHIN)?;
        Some(Breach::new(format!("{} gets no answer to {send} after its break", resumed.session), &[asked.line, resumed, end]))
    });
    lost.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::run;

    fn judged(text: &str) -> InvariantVerdict {
        check(&Evidence::of(&run(&format!("= create A ada\nA joined\n{text}"))))
    }

    #[test]
    fn a_request_gets_its_answer_after_a_break() {
        let broken = "A invoke s1\n@ 2\nA resumed 1 done\n";
        assert_eq!(judged(&format!("{broken}A ok s1 1")), InvariantVerdict::Pass { checked: 1 });
        assert_eq!(judged(&format!("{broken}@ 30\nA unknown s1")).breaches(), ["A gets no answer to s1 after its break"]);
    }

    #[test]
    fn a_late_client_resumes_until_the_announced_time() {
        let refused = |class: &str, at: u32| judged(&format!("- fault 1 {class} begun 1\n@ {at}\na/late#1 resumed 1 refused"));
        assert_eq!(refused("power_cut", 25).breaches(), ["a/late#1 comes within the announced time, and is refused"]);
        assert!(matches!(refused("power_cut", 32), InvariantVerdict::Untested(_)));
        assert!(matches!(refused("two_deaths", 25), InvariantVerdict::Untested(_)));
    }

    #[test]
    fn a_power_cut_needs_a_client_that_returns_late() {
        let resumed = |at: u32| judged(&format!("- fault 1 power_cut begun 1\n@ {at}\nA resumed 1 done"));
        assert!(matches!(resumed(2), InvariantVerdict::Untested(_)));
        assert!(resumed(40).passed());
    }

    #[test]
    fn a_refusal_needs_a_reason_and_a_wrong_count_has_none() {
        assert_eq!(judged("@ 2\nA resumed 1 refused").breaches(), ["A comes in time, and is refused"]);
        assert!(matches!(judged("@ 9\nA resumed 1 refused"), InvariantVerdict::Untested(_)));
        assert_eq!(judged("@ 9\nA resumed 1 overdue").breaches(), ["A comes too late, and is resumed"]);
        assert_eq!(judged("@ 9\nA resumed 1 miscounted").breaches(), ["A is told a count that goes back, or is too high"]);
    }
}
