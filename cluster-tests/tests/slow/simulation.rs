//! The seeds of the simulation that the quick tier leaves out. They are several tests, so that the cores share them.

use cluster_tests::simulation::{TRIALS, regressions};

fn play(parity: u64) {
    for trial in TRIALS {
        let seeds = (trial.quick_seeds()..trial.seeds).filter(|seed| seed % 2 == parity);
        let played = trial.run_seeds(seeds).unwrap_or_else(|failure| panic!("{failure}"));
        assert!(played > 0, "{} has no seeds left for the slow tier", trial.name);
    }
}

#[test]
fn every_trial_passes_with_its_even_seeds() {
    play(0);
}

#[test]
fn every_trial_passes_with_its_odd_seeds() {
    play(1);
}

#[test]
fn regression_seeds_end_as_recorded() {
    for regression in regressions::all().unwrap_or_else(|error| panic!("{error}")) {
        regression.check().unwrap_or_else(|error| panic!("{error}"));
    }
}
