//! Plays many seeds, and shrinks the plans that fail.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Instant;

use super::{Findings, Operator, Plan, Violation};
use crate::arena::flow::lock;

impl Operator {
    /// Plays the plans of these seeds, `abreast` at a time. Returns whether all passed.
    pub fn search(&self, seeds: &[u64], abreast: usize, shrinks: bool) -> bool {
        let waiting = Mutex::new(seeds.iter().copied());
        let passed = Mutex::new(0);
        let failed: Mutex<BTreeMap<Violation, BTreeSet<u64>>> = Mutex::default();
        let work = || {
            for seed in std::iter::from_fn(|| lock(&waiting).next()) {
                let plan = Plan::generate(seed, self.programs.released.is_some());
                match self.play_and_print(&format!("operator-{seed}"), &plan, shrinks) {
                    Ok(()) => *lock(&passed) += 1,
                    Err(findings) => {
                        for violation in findings.violations() {
                            lock(&failed).entry(violation).or_default().insert(seed);
                        }
                    }
                }
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..abreast {
                scope.spawn(work);
            }
        });

        for (violation, seeds) in lock(&failed).iter() {
            println!("{violation:?}: seeds {seeds:?}");
        }

        let passed = *lock(&passed);
        println!("{passed} of {} seeds passed; the transcripts are in {}", seeds.len(), self.dir.display());
        passed == seeds.len()
    }

    /// A plan with several findings shrinks by the kind of its first violation.
    pub fn play_and_print(&self, name: &str, plan: &Plan, shrinks: bool) -> Result<(), Findings> {
        let start = Instant::now();
        let outcome = self.play(name, plan);
        let run = format!("I38 {name} on {} nodes, {} s", plan.setup.nodes, start.elapsed().as_secs());
        let Err(findings) = outcome else {
            println!("{run}: pass");
            return Ok(());
        };

        println!("{run}: {findings}");
        if let Some(violation) = findings.violations().next().filter(|_| shrinks) {
            self.print_shrunk(name, plan, violation);
        }
        Err(findings)
    }

    fn print_shrunk(&self, name: &str, plan: &Plan, violation: Violation) {
        let attempt = format!("{name}/shrinking");
        let is_alike = |again: Findings| again.violations().any(|found| found == violation);
        let shrunk = shrink(plan, |shorter| self.play(&attempt, shorter).is_err_and(is_alike));

        let path = self.dir.join(name).join("shrunk.json");
        match shrunk.write(&path) {
            Ok(()) => println!("{name} shrinks to {:?}; replay it with --plan {}", shrunk.steps, path.display()),
            Err(why) => eprintln!("{why}"),
        }
    }
}

/// Drops steps as long as the plan still fails: first halves, and at last single steps.
pub fn shrink(plan: &Plan, mut fails: impl FnMut(&Plan) -> bool) -> Plan {
    let mut shortest = plan.clone();
    let mut width = plan.steps.len().div_ceil(2);

    while width > 0 {
        for start in (0..shortest.steps.len()).step_by(width).rev() {
            let mut shorter = shortest.clone();
            shorter.steps.drain(start..shortest.steps.len().min(start + width));
            if fails(&shorter) {
                shortest = shorter;
            }
        }
        width /= 2;
    }
    shortest
}
