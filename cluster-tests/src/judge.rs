//! Judges a run: a verdict for each invariant, and one outcome for all. A run passes only if every invariant that it aims at was
//! tested and kept. Otherwise it fails or is inconclusive, and both are red.
//!
//! I22 (versions side by side) has no checker of its own: in runs with nodes of two versions, the others judge it. A plan that names
//! it is inconclusive.

mod account_event;
mod act;
mod backend_event;
pub mod checkers;
pub(crate) mod columns;
mod committed;
mod conclusive;
pub(crate) mod evidence;
mod history;
pub mod journal;
pub mod linearizability;
mod phone_event;
pub mod report;
mod run_dir;
pub mod silence;
#[cfg(test)]
pub(crate) mod sketch;
pub mod sums;
mod verdict;

use std::path::Path;
use std::{fmt, fs};

use serde_json::{Value, json};

use crate::judge::checkers::*;
use crate::judge::evidence::Evidence;
use crate::judge::sums::Sums;

pub use account_event::{AccountEvent, List, Request, Via};
pub use act::{Act, ActResult};
pub use backend_event::{BackendAnswer, BackendEvent, ChosenSettings, ListedOccupant, Payload};
pub use committed::{Committed, CommittedMessage};
pub use history::{Event, FaultLine, FaultStage, History, HistoryError, HistoryLine, Phase, ResumeOutcome, by_session};
pub use journal::{Deed, FinalReplica, LoggedEntry, NewRank};
pub use phone_event::{Admission, PhoneEvent};
pub use run_dir::{Finding, NoRun, Run, RunPlan, Sample, write_lines};
pub(crate) use verdict::Findings;
pub use verdict::{Breach, InvariantVerdict};

/// At most this many breaches of one invariant are written to `verdicts.json`: a thousand tell no more than a hundred.
const WRITTEN_MAX: usize = 100;

/// One invariant of `docs/reference/guarantees.md`, and its checker.
pub(crate) struct Promise {
    pub number: &'static str,
    pub title: &'static str,
    check: fn(&Evidence<'_>) -> InvariantVerdict,
    /// Whether the checker can judge a run that has no journal.
    without_journal: bool,
}

const fn promise(number: &'static str, title: &'static str, check: fn(&Evidence<'_>) -> InvariantVerdict) -> Promise {
    Promise { number, title, check, without_journal: false }
}

impl Promise {
    const fn without_journal(self) -> Promise {
        Promise { without_journal: true, ..self }
    }
}

/// All invariants that have a checker.
pub(crate) const PROMISES: &[Promise] = &[
    promise("I1", "order", i1_order::check),
    promise("I2", "gap-free, once", i2_gap_free::check),
    promise("I3", "acknowledged is durable", i3_durable::check),
    promise("I4", "at most once per send", i4_at_most_once::check),
    promise("I5", "no phantom, no damage", i5_no_phantom::check),
    promise("I6", "honest unknown", i6_honest_unknown::check),
    promise("I7", "join cut", i7_join_cut::check),
    promise("I8", "archive", i8_archive::check),
    promise("I9", "affiliations, settings", |evidence| i9_linearizable::check(evidence.run)).without_journal(),
    promise("I10", "bans and other bars", i10_ban::check),
    promise("I11", "nicks", |evidence| i11_nick::check(evidence.run)).without_journal(),
    promise("I12", "one room", |evidence| i12_one_room::check(evidence.run)).without_journal(),
    promise("I13", "roster converges", i13_roster_converges::check),
    promise("I14", "no ghosts", i14_no_ghosts::check),
    promise("I15", "no false departure", i15_no_false_departure::check),
    promise("I16", "self-ping is honest", i16_self_ping::check),
    promise("I17", "resumed as if unbroken", i17_resumed::check),
    promise("I18", "a minority refuses", i18_minority_refuses::check),
    promise("I19", "privacy", i19_privacy::check),
    promise("I20", "recovery", i20_recovery::check).without_journal(),
    promise("I21", "replicas agree", i21_replicas_agree::check),
    promise("I23", "bounded", i23_bounded::check).without_journal(),
    promise("I24", "one whole answer", i24_answered::check).without_journal(),
    promise("I25", "direct messages", i25_direct_messages::check).without_journal(),
    promise("I26", "catching up", i26_catching_up::check).without_journal(),
    promise("I27", "contacts converge", i27_contacts_converge::check).without_journal(),
    promise("I28", "account data", i28_account_data::check).without_journal(),
    promise("I29", "no leak", i29_no_leak::check).without_journal(),
    promise("I30", "files", i30_files::check).without_journal(),
    promise("I31", "sleeping phones", i31_sleeping_phones::check).without_journal(),
    promise("I32", "spent tokens", i32_spent_tokens::check).without_journal(),
    promise("I33", "ready nodes serve", i33_ready_serves::check).without_journal(),
    promise("I35", "events", i35_events::check),
    promise("I36", "consent", i36_consent::check),
];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RunJudgement {
    /// Every invariant that was tested was kept, and every invariant that the run aims at was tested.
    Pass,
    /// An invariant was broken, or the runner itself found something wrong.
    Fail,
    /// Nothing wrong was found, but the run lacks something that a judgement needs, such as a log.
    Inconclusive,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Judgement {
    pub outcome: RunJudgement,
    /// Sentences that name what the run lacks for a judgement. For a single invariant, its verdict says that.
    pub missing: Vec<String>,
    /// Problems that the runner itself found. One of them is enough to fail the run.
    pub findings: Vec<String>,
    /// The number, the title and the verdict of each invariant.
    pub verdicts: Vec<(&'static str, &'static str, InvariantVerdict)>,
    pub totals: Sums,
}

pub fn judge(run: &Run) -> Judgement {
    let evidence = Evidence::of(run);
    let missing = conclusive::missing(&evidence);
    let verdict = |promise: &Promise| {
        let named = run.plan.promises.iter().any(|named| named == promise.number);
        let is_judged = promise.without_journal || !run.journal.is_empty();
        let verdict =
            if is_judged { (promise.check)(&evidence) } else { InvariantVerdict::Inconclusive("there is no journal".to_owned()) };
        let verdict = match verdict {
            InvariantVerdict::Untested(why) if named => InvariantVerdict::Inconclusive(why),
            verdict => verdict,
        };
        (promise.number, promise.title, verdict)
    };
    let verdicts: Vec<_> = PROMISES.iter().map(verdict).collect();
    let any = |is: fn(&InvariantVerdict) -> bool| verdicts.iter().any(|(_, _, verdict)| is(verdict));
    let findings: Vec<String> = run.findings.iter().map(|finding| finding.what.clone()).collect();
    let outcome = if !findings.is_empty() || any(|verdict| matches!(verdict, InvariantVerdict::Fail(_))) {
        RunJudgement::Fail
    } else if !missing.is_empty() || any(|verdict| matches!(verdict, InvariantVerdict::Inconclusive(_))) {
        RunJudgement::Inconclusive
    } else {
        RunJudgement::Pass
    };
    Judgement { outcome, missing, findings, verdicts, totals: Sums::of(run) }
}

impl RunJudgement {
    /// The word that tables show.
    pub fn word(self) -> &'static str {
        match self {
            RunJudgement::Pass => "pass",
            RunJudgement::Fail => "FAIL",
            RunJudgement::Inconclusive => "inconclusive",
        }
    }
}

impl Judgement {
    /// Writes `verdicts.json` into the run's directory.
    pub fn write(&self, dir: &Path) -> Result<(), NoRun> {
        let path = dir.join("verdicts.json");
        fs::write(&path, format!("{:#}\n", self.to_json())).map_err(|error| NoRun { path, why: error.to_string() })
    }

    /// The content of `verdicts.json`.
    pub fn to_json(&self) -> Value {
        let verdicts = self.verdicts.iter().map(|(number, title, verdict)| {
            let (checked, why, breaches): (_, Option<&str>, &[Breach]) = match verdict {
                InvariantVerdict::Pass { checked } => (Some(*checked), None, &[]),
                InvariantVerdict::Fail(breaches) => (None, None, breaches),
                InvariantVerdict::Inconclusive(why) | InvariantVerdict::Untested(why) => (None, Some(why), &[]),
            };
            json!({
                "promise": number, "title": title, "verdict": verdict.word().to_lowercase(), "checked": checked, "why": why,
                "breaches": breaches.iter().take(WRITTEN_MAX).map(breach_json).collect::<Vec<_>>(), "broken": breaches.len(),
            })
        });
        json!({
            "outcome": self.outcome.word().to_lowercase(), "missing": self.missing, "findings": self.findings, "verdicts": verdicts.collect::<Vec<_>>(),
            "totals": self.totals,
        })
    }

    /// The verdict on the invariant with this number; none if it has no checker.
    pub fn verdict(&self, number: &str) -> Option<&InvariantVerdict> {
        self.verdicts.iter().find(|(other, _, _)| *other == number).map(|(_, _, verdict)| verdict)
    }
}

fn breach_json(breach: &Breach) -> Value {
    json!({ "what": breach.what, "proof": breach.proof, "entries": breach.entries, "records": breach.records })
}

/// A judgement for people, in a terminal.
impl fmt::Display for Judgement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, title, verdict) in &self.verdicts {
            let rest = match verdict {
                InvariantVerdict::Pass { checked } => format!("{checked} checked"),
                InvariantVerdict::Inconclusive(why) | InvariantVerdict::Untested(why) => why.clone(),
                InvariantVerdict::Fail(breaches) => format!("{} times", breaches.len()),
            };
            writeln!(f, "{number:>4}  {title:<28} {:<13} {rest}", verdict.word())?;
        }
        let totals = &self.totals;
        writeln!(
            f,
            "      {} operations; {} messages sent, {} acknowledged, shown {} times",
            totals.operations, totals.sent, totals.acknowledged, totals.delivered
        )?;
        self.findings.iter().try_for_each(|what| writeln!(f, "      FAIL: {what}"))?;
        self.missing.iter().try_for_each(|why| writeln!(f, "      inconclusive: {why}"))?;
        writeln!(f, "      {}", self.outcome.word())?;
        let broken = self.verdicts.iter().filter(|(_, _, verdict)| matches!(verdict, InvariantVerdict::Fail(_)));
        broken.into_iter().try_for_each(|(number, title, verdict)| writeln!(f, "\n{number} {title}: {verdict}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::run;

    /// A short run that lacks nothing.
    const WHOLE: &str = "- phase setting\nA enter e1 ada\n= create A ada\nA sees ada moderator 201,110\nA made e1 ada\nA joined\n\
                         A invoke s1\n= say 1 s1 ada A\nA received 1 s1\nA ok s1 1\n- phase looking\n- phase over";

    #[test]
    fn a_run_that_is_whole_passes_and_what_it_was_not_for_is_untested() {
        let mut run = run(WHOLE);
        run.plan.promises = ["I1", "I3"].map(str::to_owned).to_vec();
        let judgement = judge(&run);
        assert_eq!((judgement.outcome, judgement.missing.as_slice()), (RunJudgement::Pass, [].as_slice()));
        assert!(matches!(judgement.verdict("I21"), Some(InvariantVerdict::Untested(_))));
        let totals = Sums { operations: 2, sent: 1, acknowledged: 1, delivered: 1, ..Sums::default() };
        assert_eq!(judgement.totals, Sums { lost: judgement.totals.lost, out_of_order: judgement.totals.out_of_order, ..totals });
        assert_eq!(judgement.to_json()["verdicts"][0]["verdict"], "pass");
        assert!(judgement.to_string().contains("  I1  order                        pass          1 checked\n"), "{judgement}");
    }

    #[test]
    fn a_breach_is_a_fail_and_is_written_with_its_proof() {
        let judgement = judge(&run(&WHOLE.replace("= say 1 s1 ada A\n", "= say 2 s2 ada A\n")));
        assert_eq!(judgement.outcome, RunJudgement::Fail);
        let dir = tempfile::tempdir().expect("a directory");
        judgement.write(dir.path()).expect("written");
        let written: Value =
            serde_json::from_str(&fs::read_to_string(dir.path().join("verdicts.json")).expect("a file")).expect("JSON");
        assert_eq!(written["outcome"], "fail");
        assert_eq!(written["verdicts"][0]["breaches"][0]["proof"][0]["stanza_id"], "1");
        let what = "I1 order: FAIL, 1 times\n  A is shown 1, which the room has not committed\n    {\"at\":9,";
        assert!(judgement.to_string().contains(what), "{judgement}");
    }

    #[track_caller]
    fn missing(text: &str, change: impl FnOnce(&mut Run)) -> String {
        let mut run = run(text);
        change(&mut run);
        let judgement = judge(&run);
        assert_eq!(judgement.outcome, RunJudgement::Inconclusive);
        judgement.missing.join("; ")
    }

    #[test]
    fn a_run_that_does_not_say_all_is_inconclusive() {
        assert_eq!(missing(&WHOLE.replace("\n- phase over", ""), |_| {}), "the run broke off before its end");
        assert_eq!(missing("- phase over", |_| {}), "there is no journal");
        let shards = missing(WHOLE, |run| {
            let of_shard = |shard| crate::judge::FinalReplica {
                node: 1,
                shard: Some(shard),
                applied: 9,
                hash: String::new(),
                entries: Some((1, 9)),
                digests: Vec::new(),
            };
            run.replicas = vec![of_shard(1), of_shard(2)];
        });
        assert_eq!(shards, "the journal has nothing of shard 2");
        let fault = format!("- fault 1 kill begun 2\n{WHOLE}");
        assert_eq!(missing(&fault, |_| {}), "fault 1, kill, was never felt: 2");
        let class = missing(WHOLE, |run| run.plan.faults.push("freeze".to_owned()));
        assert_eq!(class, "there was to be a fault freeze, and there was none");
        let waits = format!("A role r1 bob visitor\nA refused r1 wait resource-constraint\n{WHOLE}");
        assert_eq!(missing(&waits, |_| {}), "nobody who asked for role was ever answered");
        assert_eq!(
            missing(WHOLE, |run| run.plan.promises.push("I99".to_owned())),
            "I99 is to be put to the test, and nobody judges it"
        );
    }

    #[test]
    fn a_run_without_a_journal_breaks_no_promise() {
        let without: String = WHOLE.lines().filter(|line| !line.starts_with('=')).map(|line| format!("{line}\n")).collect();
        let judgement = judge(&run(&without));
        assert_eq!(judgement.outcome, RunJudgement::Inconclusive, "{judgement}");
    }

    #[test]
    fn a_promise_that_the_run_was_for_and_that_was_not_tested_is_inconclusive() {
        let mut run = run(WHOLE);
        run.plan.promises.push("I14".to_owned());
        let judgement = judge(&run);
        assert_eq!(judgement.outcome, RunJudgement::Inconclusive);
        assert!(matches!(judgement.verdict("I14"), Some(InvariantVerdict::Inconclusive(_))));
    }
}
