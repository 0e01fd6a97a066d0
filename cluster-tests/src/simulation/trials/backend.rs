//! The feed of events and the guards.

use crate::judge::{RunJudgement, judge};
use crate::simulation::job_faults::JobFaults;
use crate::traffic::{Profile, simulated};

/// The seeds take these in turn.
const PROFILES: [Profile; 4] = [Profile::Churn, Profile::Rooms, Profile::Mixed, Profile::Moderation];

pub(super) fn a_backend_reads_and_guards_while_everything_goes_wrong(seed: u64) {
    play(seed, None);
}

pub(super) fn play(seed: u64, job_faults: Option<JobFaults>) {
    let profile = PROFILES[seed as usize % PROFILES.len()];
    let run = simulated::play_with_backend(profile, seed, job_faults);

    let judgement = judge(&run);
    assert!(judgement.outcome == RunJudgement::Pass, "{profile:?}, {} ms of faults:\n{judgement}", run.plan.safety_ms);
}
