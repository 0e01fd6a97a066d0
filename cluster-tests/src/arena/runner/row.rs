//! What a soak keeps of each run, and the table of all runs.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use super::Order;
use crate::judge::{InvariantVerdict, Judgement, PROMISES, RunJudgement, RunPlan};

/// This many runs together put every invariant to the test. The rarest invariant is tested in one run of ten or fifteen.
const ALL_TESTED_IN: usize = 100;

/// Only the traffic `phones`, the outages and a backend test these, and no ordinary seed chooses them.
const OF_OTHER_RUNS: [&str; 6] = ["I30", "I31", "I32", "I33", "I35", "I36"];

/// The result of one run.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub struct Row {
    pub seed: u64,
    /// What the clients did.
    pub traffic: String,
    /// What was done to the nodes.
    pub faults: Vec<String>,
    /// `pass`, `FAIL` or `inconclusive`.
    pub outcome: String,
    /// What is red about the run, in short.
    pub red: Vec<String>,
    /// How many things the clients asked for.
    pub operations: usize,
    /// How many messages the clients sent to rooms.
    pub sent: usize,
    /// How many of these messages were acknowledged.
    pub acknowledged: usize,
    /// How many times an occupant was shown a message.
    pub delivered: usize,
    /// Breaches of I2 and I3: messages that are in no log, and messages that an occupant was not shown exactly once.
    pub lost: usize,
    /// Sends that are several entries of the log, and messages that an occupant was shown again. The latter are breaches of I2,
    /// too. The history that a newcomer is shown does not count.
    pub doubled: usize,
    /// How many times an occupant was shown a message after another one that is later in the log. The history that a newcomer is
    /// shown does not count.
    pub out_of_order: usize,
    /// How often a session went on after a break, how often it did so at another node, and how often it could not.
    #[serde(default)]
    pub resumptions: [usize; 3],
    /// The numbers of the invariants that were put to the test.
    #[serde(default)]
    pub tested: Vec<String>,
}

impl Row {
    /// The row of a run that was judged.
    pub fn of(plan: &RunPlan, judgement: &Judgement) -> Row {
        let broken = |numbers: &[&str]| {
            let of = judgement.verdicts.iter().filter(|(number, _, _)| numbers.contains(number));
            of.map(|(_, _, verdict)| if let InvariantVerdict::Fail(breaches) = verdict { breaches.len() } else { 0 }).sum()
        };
        let red = judgement.verdicts.iter().filter_map(|(number, _, verdict)| match verdict {
            InvariantVerdict::Fail(breaches) => Some(format!("{number}: {}", breaches.first().map_or("", |breach| &breach.what))),
            InvariantVerdict::Inconclusive(why) => Some(format!("{number} inconclusive: {why}")),
            _ => None,
        });
        let is_tested = |verdict: &InvariantVerdict| matches!(verdict, InvariantVerdict::Pass { .. } | InvariantVerdict::Fail(_));
        let tested = judgement.verdicts.iter().filter(|(_, _, verdict)| is_tested(verdict));
        let totals = &judgement.totals;
        Row {
            seed: plan.seed,
            traffic: plan.traffic.clone(),
            faults: plan.faults.clone(),
            outcome: judgement.outcome.word().to_owned(),
            red: judgement.findings.iter().chain(&judgement.missing).cloned().chain(red).collect(),
            operations: totals.operations,
            sent: totals.sent,
            acknowledged: totals.acknowledged,
            delivered: totals.delivered,
            lost: broken(&["I2", "I3"]),
            doubled: totals.doubled,
            out_of_order: totals.out_of_order.unwrap_or_else(|| broken(&["I1"])),
            resumptions: [totals.resumed, totals.moved, totals.not_resumed],
            tested: tested.map(|(number, _, _)| (*number).to_owned()).collect(),
        }
    }

    /// Whether nothing about the run is red.
    pub fn passed(&self) -> bool {
        self.outcome == RunJudgement::Pass.word()
    }

    /// The row of an order that led to no run.
    pub fn without_a_run(order: &Order, why: String) -> Row {
        Row {
            seed: order.seed,
            traffic: order.traffic.name().to_owned(),
            faults: order.faults.iter().map(|class| class.name().to_owned()).collect(),
            outcome: RunJudgement::Inconclusive.word().to_owned(),
            red: vec![why],
            ..Row::default()
        }
    }

    /// The runs of each class of faults, and then all runs. A run counts for each of its classes.
    pub fn by_class(rows: &[Row]) -> impl Iterator<Item = (&str, Vec<&Row>)> {
        let mut classes: BTreeMap<&str, Vec<&Row>> = BTreeMap::new();
        for row in rows {
            row.faults.iter().for_each(|class| classes.entry(class).or_default().push(row));
        }
        classes.into_iter().chain([("all runs", rows.iter().collect())])
    }
}

/// For each class of faults, the number of runs and operations, and the verdicts. Then the sums over all runs.
pub fn table(rows: &[Row]) -> String {
    let count = |rows: &[&Row], outcome: RunJudgement| rows.iter().filter(|row| row.outcome == outcome.word()).count();
    let line = |name: &str, rows: &[&Row]| {
        let operations: usize = rows.iter().map(|row| row.operations).sum();
        let [pass, fail, open] =
            [RunJudgement::Pass, RunJudgement::Fail, RunJudgement::Inconclusive].map(|outcome| count(rows, outcome));
        format!("{name:<18} {:>5} {operations:>11} {pass:>6} {fail:>5} {open:>13}", rows.len())
    };
    let mut text =
        format!("{:<18} {:>5} {:>11} {:>6} {:>5} {:>13}\n", "FAULT", "RUNS", "OPERATIONS", "PASS", "FAIL", "INCONCLUSIVE");
    for (class, rows) in Row::by_class(rows) {
        // Writing to a string does not fail.
        let _ = writeln!(text, "{}", line(class, &rows));
    }
    let sum = |of: fn(&Row) -> usize| rows.iter().map(of).sum::<usize>();
    let _ = writeln!(
        text,
        "messages: sent {}, acknowledged {}, delivered {}, lost {}, doubled {}, out of order {}",
        sum(|row| row.sent),
        sum(|row| row.acknowledged),
        sum(|row| row.delivered),
        sum(|row| row.lost),
        sum(|row| row.doubled),
        sum(|row| row.out_of_order)
    );
    let [resumed, moved, not] = [0, 1, 2].map(|at| rows.iter().map(|row| row.resumptions[at]).sum::<usize>());
    let _ = writeln!(text, "sessions: resumed {resumed}, of these at another node {moved}; not resumed {not}");
    let _ = writeln!(text, "put to the test in so many runs: {}", tested(rows));
    text
}

/// Each invariant with the number of runs that put it to the test.
fn tested(rows: &[Row]) -> String {
    let count = |number: &str| rows.iter().filter(|row| row.tested.iter().any(|tested| tested == number)).count();
    let each: Vec<String> = PROMISES.iter().map(|promise| format!("{} {}", promise.number, count(promise.number))).collect();
    each.join(", ")
}

/// The invariants that none of these runs has put to the test. With few runs there are none, because chance need not have tested
/// all.
pub fn never_tested(rows: &[Row]) -> Vec<&'static str> {
    let is_tested = |number: &str| rows.iter().any(|row| row.tested.iter().any(|tested| tested == number));
    let numbers = PROMISES.iter().map(|promise| promise.number).filter(|number| !OF_OTHER_RUNS.contains(number));
    if rows.len() < ALL_TESTED_IN { Vec::new() } else { numbers.filter(|number| !is_tested(number)).collect() }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_run_counts_for_each_of_its_classes() {
        let row = |seed, faults: &[&str], outcome: RunJudgement| Row {
            faults: faults.iter().map(|class| (*class).to_owned()).collect(),
            outcome: outcome.word().to_owned(),
            operations: 10,
            sent: 4,
            acknowledged: 3,
            delivered: 12,
            tested: vec!["I1".to_owned(), format!("I{}", 2 * seed)],
            ..Row::without_a_run(&Order::of(seed), String::new())
        };
        let rows = [row(1, &["drain", "kill_home"], RunJudgement::Pass), row(2, &["drain"], RunJudgement::Inconclusive)];
        expect![[r#"
            FAULT               RUNS  OPERATIONS   PASS  FAIL  INCONCLUSIVE
            drain                  2          20      1     0             1
            kill_home              1          10      1     0             0
            all runs               2          20      1     0             1
            messages: sent 8, acknowledged 6, delivered 24, lost 0, doubled 0, out of order 0
            sessions: resumed 0, of these at another node 0; not resumed 0
            put to the test in so many runs: I1 2, I2 1, I3 0, I4 1, I5 0, I6 0, I7 0, I8 0, I9 0, I10 0, I11 0, I12 0, I13 0, I14 0, I15 0, I16 0, I17 0, I18 0, I19 0, I20 0, I21 0, I23 0, I24 0, I25 0, I26 0, I27 0, I28 0, I29 0, I30 0, I31 0, I32 0, I33 0, I35 0, I36 0
        "#]]
        .assert_eq(&table(&rows));
    }

    #[test]
    fn many_runs_put_every_promise_to_the_test() {
        let row = |seed| Row { tested: vec!["I1".to_owned()], ..Row::without_a_run(&Order::of(seed), String::new()) };
        let few: Vec<Row> = (0..10).map(row).collect();
        assert!(never_tested(&few).is_empty());
        let many: Vec<Row> = (0..200).map(row).collect();
        assert_eq!(never_tested(&many).len(), PROMISES.len() - 1 - OF_OTHER_RUNS.len());
    }
}
