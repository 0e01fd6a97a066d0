//! Workloads whose jobs are delayed, reordered and failed, on top of their other faults.

use super::{backend, destruction, trimming};
use crate::judge::{RunJudgement, judge};
use crate::simulation::job_faults::JobFaults;
use crate::simulation::resumption::{ContactsPlay, Mailboxes, Play};
use crate::traffic::{Profile, simulated};

/// The profiles that read archives, retract messages or create rooms. The seeds take them in turn.
const PROFILES: [Profile; 3] = [Profile::Chat, Profile::Rooms, Profile::Mixed];

pub fn jobs_fail_while_rooms_are_destroyed(seed: u64, faults: &JobFaults) {
    destruction::play(seed, faults);
}

pub fn jobs_fail_while_limits_erase(seed: u64, faults: &JobFaults) {
    trimming::play(seed, faults);
}

pub fn jobs_fail_while_people_talk(seed: u64, faults: &JobFaults) {
    let profile = PROFILES[seed as usize % PROFILES.len()];
    let judgement = judge(&simulated::play_with(profile, seed, Some(faults.clone())));
    assert!(judgement.outcome == RunJudgement::Pass, "{profile:?}:\n{judgement}");
}

pub fn jobs_fail_while_contacts_talk(seed: u64, faults: &JobFaults) {
    let mut contacts = ContactsPlay::start(seed);
    contacts.play.disturb_jobs(faults);
    contacts.endure(&[Play::strike_any, Play::disturb_shard]);
    contacts.check();
}

pub fn jobs_fail_while_devices_vanish(seed: u64, faults: &JobFaults) {
    let mut mailboxes = Mailboxes::start(seed);
    mailboxes.play.disturb_jobs(faults);
    mailboxes.endure(&[Play::strike_any, Play::disturb_shard, Play::crash]);
    mailboxes.check();
}

pub fn jobs_fail_while_a_backend_reads_and_guards(seed: u64, faults: &JobFaults) {
    backend::play(seed, Some(faults.clone()));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Both tiers together play at least this many seeds of each trial here.
    const SEEDS: u64 = 3;

    const PLAYS: [fn(u64, &JobFaults); 4] = [
        jobs_fail_while_rooms_are_destroyed,
        jobs_fail_while_limits_erase,
        jobs_fail_while_contacts_talk,
        jobs_fail_while_a_backend_reads_and_guards,
    ];

    #[test]
    fn every_kind_of_job_is_delayed_reordered_and_failed() {
        let mut unmet = JobFaults::new(0).unmet();
        for seed in 0..SEEDS {
            for play in PLAYS {
                let faults = JobFaults::new(seed);
                play(seed, &faults);

                unmet = &unmet & &faults.unmet();
                if unmet.is_empty() {
                    return;
                }
            }
        }
        panic!("no play has met {unmet:?}");
    }
}
