//! The judge's checkers of accounts, phones, outages and backends find their planted bugs in real processes.

use super::{RUNS, chaos};

/// A seed does not fix the timing, so one run may miss its bug. A run that fails for another reason proves nothing.
fn prove(invariant: &str, bug: &str, first_seed: u64, arguments: &str) {
    let finds = |seed| {
        let arguments = format!("--planted {bug} --seed {seed} {arguments}");
        let found = chaos(&arguments.split(' ').collect::<Vec<_>>());
        !found.passes && found.broken.contains(invariant)
    };

    assert!((first_seed..first_seed + RUNS).any(finds), "{invariant} does not find {bug}");
}

#[test]
fn i25_finds_heard_ignored() {
    prove("I25", "heard-ignored", 11, "--traffic contacts --faults kill_home");
}

#[test]
fn i26_finds_message_skipped() {
    prove("I26", "message-skipped", 12, "--traffic contacts --faults client_resets");
}

#[test]
fn i27_finds_unavailable_unsent() {
    prove("I27", "unavailable-unsent", 13, "--traffic contacts --faults client_resets");
}

#[test]
fn i28_finds_push_skipped() {
    prove("I28", "push-skipped", 14, "--traffic contacts --faults client_resets");
}

#[test]
fn i29_finds_blocklist_ignored() {
    prove("I29", "blocklist-ignored", 15, "--traffic contacts --faults client_resets");
}

#[test]
fn i30_finds_file_uncopied() {
    prove("I30", "file-uncopied", 1, "--traffic phones --faults wiped_disk --seconds 1");
}

#[test]
fn i31_finds_parked_phones_get_no_push() {
    prove("I31", "parked-phones-get-no-push", 1, "--traffic phones --faults kill_home");
}

#[test]
fn i32_finds_fast_invalidation_lost() {
    prove("I32", "fast-invalidation-lost", 1, "--traffic phones --faults kill_home");
}

#[test]
fn i32_finds_fast_salt_ignored() {
    prove("I32", "fast-salt-ignored", 1, "--traffic phones --faults kill_home");
}

#[test]
fn i32_finds_invitation_stays() {
    prove("I32", "invitation-stays", 1, "--traffic phones --faults kill_home");
}

#[test]
fn i33_finds_scores_ignored() {
    prove("I33", "scores-ignored", 1, "--faults cut_link --nodes 3");
}

#[test]
fn i35_finds_gap_unreported() {
    prove("I35", "gap-unreported", 1, "--backend --traffic churn --faults disk_fills");
}

#[test]
fn i36_finds_allowed_after_timeout() {
    prove("I36", "allowed-after-timeout", 1, "--backend --traffic churn --faults kill_home");
}
