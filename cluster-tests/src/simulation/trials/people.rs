//! Plays people with the traffic of a profile and with all faults. The judge judges every invariant that a simulation can test.
//! The invariants that the profile aims at must have been tested.

use crate::judge::{RunJudgement, judge};
use crate::traffic::Profile;
use crate::traffic::simulated::{Story, play};

fn of(profile: Profile, seed: u64) {
    let judgement = judge(&play(&Story::of(profile, seed)));
    assert!(judgement.outcome == RunJudgement::Pass, "{judgement}");
}

pub fn people_chat(seed: u64) {
    of(Profile::Chat, seed);
}

pub fn people_churn(seed: u64) {
    of(Profile::Churn, seed);
}

pub fn people_moderation(seed: u64) {
    of(Profile::Moderation, seed);
}

pub fn people_rooms(seed: u64) {
    of(Profile::Rooms, seed);
}

pub fn people_nicks(seed: u64) {
    of(Profile::Nicks, seed);
}

pub fn people_presence(seed: u64) {
    of(Profile::Presence, seed);
}

pub fn people_reconnect_storm(seed: u64) {
    of(Profile::ReconnectStorm, seed);
}

pub fn people_whispers(seed: u64) {
    of(Profile::Whispers, seed);
}

pub fn people_mixed(seed: u64) {
    of(Profile::Mixed, seed);
}
