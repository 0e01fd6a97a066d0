//! The generated operator finds its planted bugs. Each bug has a test, so that several can play side by side.

use std::path::Path;

use cluster_tests::arena::operator::{Operator, Plan};
use cluster_tests::arena::runner::Programs;
use cluster_tests::planted::{PLANTED, Planted, Proof};

use super::RUNS;
use crate::PROGRAM;

macro_rules! bugs {
    ($($test:ident: $name:literal)*) => {
        $(
            #[test]
            fn $test() {
                found_by_the_operator($name);
            }
        )*

        #[test]
        fn every_bug_of_the_operator_has_a_test() {
            let has_plan = |known: &&Planted| known.proofs.iter().any(|proof| matches!(proof, Proof::Operator { .. }));
            let names: Vec<&str> = PLANTED.iter().filter(has_plan).map(|known| known.name).collect();

            assert_eq!(names, [$($name),*]);
        }
    };
}

bugs! {
    finds_capacity_ignored: "capacity-ignored"
    finds_copies_evict: "copies-evict"
    finds_goes_unscrubbed: "goes-unscrubbed"
    finds_restore_reuses_indexes: "restore-reuses-indexes"
    finds_voters_unproven: "voters-unproven"
    finds_whole_by_log_alone: "whole-by-log-alone"
}

fn found_by_the_operator(name: &str) {
    let known = Planted::named(name).expect("it is in the table");
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos");
    let without_bug = Operator { programs: Programs::only(Path::new(PROGRAM)), planted: None, dir };
    let with_bug = Operator { planted: Some(name.to_owned()), ..without_bug.clone() };

    for proof in known.proofs {
        let Proof::Operator { seed } = proof else { continue };
        let plan = Plan::generate(*seed, false);
        let finds = |_| with_bug.play(name, &plan).is_err_and(|findings| findings.violations().next().is_some());

        assert!((0..RUNS).any(finds), "inconclusive: the operator does not find {name}");
        without_bug.play(name, &plan).unwrap_or_else(|finding| panic!("without {name}: {finding}"));
    }
}
