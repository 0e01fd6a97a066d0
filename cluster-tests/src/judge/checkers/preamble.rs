//! The helpers that the tests of the checkers share. Each macro defines them for the `check` that is in scope.

use crate::judge::InvariantVerdict;

/// The text of the first breach. Panics if the verdict has no breach.
#[track_caller]
pub(super) fn first_breach(verdict: InvariantVerdict) -> String {
    verdict.breaches().swap_remove(0)
}

/// For a checker of evidence: `judged` gives the verdict on a sketch, and `breach` its first breach.
macro_rules! evidence_helpers {
    () => {
        fn judged(text: &str) -> $crate::InvariantVerdict {
            check(&$crate::judge::evidence::Evidence::of(&$crate::judge::sketch::run(text)))
        }

        #[track_caller]
        fn breach(text: &str) -> String {
            $crate::judge::checkers::preamble::first_breach(judged(text))
        }
    };
}

/// For a checker that searches for an order: `breaches` and `passes` judge the sketches of a history and a journal.
macro_rules! search_helpers {
    () => {
        use $crate::judge::linearizability::sketch::run;

        #[track_caller]
        fn breaches(history: &str, journal: &str) -> Vec<String> {
            check(&run(history, journal)).breaches()
        }

        #[track_caller]
        fn passes(history: &str, journal: &str, checked: usize) {
            assert_eq!(check(&run(history, journal)), $crate::InvariantVerdict::Pass { checked });
        }
    };
}

pub(super) use {evidence_helpers, search_helpers};
