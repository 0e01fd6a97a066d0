//! Plays many seeds, and shrinks the plans that fail.

use std::sync::Mutex;
use std::time::Instant;

use super::{Operator, Plan, Violation};
use crate::arena::flow::lock;

impl Operator {
    /// Plays the plans of these seeds, `abreast` at a time. Returns whether all passed.
    pub fn search(&self, seeds: &[u64], abreast: usize, shrinks: bool) -> bool {
        let waiting = Mutex::new(seeds.iter().copied());
        let passed = Mutex::new(0);
        let work = || {
            for seed in std::iter::from_fn(|| lock(&waiting).next()) {
                let plan = Plan::generate(seed, self.programs.released.is_some());
                if self.play_and_print(&format!("operator-{seed}"), &plan, shrinks) {
                    *lock(&passed) += 1;
                }
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..abreast {
                scope.spawn(work);
            }
        });

        let passed = *lock(&passed);
        println!("{passed} of {} seeds passed; the transcripts are in {}", seeds.len(), self.dir.display());
        passed == seeds.len()
    }

    /// Returns whether the plan passed.
    pub fn play_and_print(&self, name: &str, plan: &Plan, shrinks: bool) -> bool {
        let start = Instant::now();
        let outcome = self.play(name, plan);
        let run = format!("I38 {name} on {} nodes, {} s", plan.setup.nodes, start.elapsed().as_secs());
        let Err(finding) = outcome else {
            println!("{run}: pass");
            return true;
        };

        println!("{run}: {finding}");
        if let Some(violation) = finding.violation.filter(|_| shrinks) {
            self.print_shrunk(name, plan, violation);
        }
        false
    }

    fn print_shrunk(&self, name: &str, plan: &Plan, violation: Violation) {
        let attempt = format!("{name}/shrinking");
        let shrunk = shrink(plan, |shorter| self.play(&attempt, shorter).is_err_and(|again| again.violation == Some(violation)));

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
