//! Lists the deliberate bugs of all crates, and switches one on ("plants" it), to prove that the tests find it.

use conclave_accounts::planted as accounts;
use conclave_cluster::planted as cluster;
use conclave_logins::planted as logins;
use conclave_meta::planted as meta;
use conclave_muc::planted as muc;
use conclave_raft::planted as raft;
use conclave_segments::planted as segments;

use super::switch;

/// The environment variable by which a test switches on a deliberate bug in a node. Its value is the bug's name.
pub const VARIABLE: &str = "CONCLAVE_PLANTED";

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{}: there is no bug of the name `{}`; there are: {}", VARIABLE, .0, names().join(", "))]
pub struct NoSuchBug(String);

/// The names of all deliberate bugs that tests can switch on, sorted.
pub fn names() -> Vec<&'static str> {
    let mut names: Vec<&str> = switch::names()
        .chain(accounts::names())
        .chain(cluster::names())
        .chain(logins::names())
        .chain(meta::names())
        .chain(muc::names())
        .chain(raft::names())
        .chain(segments::names())
        .collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// Switches on the deliberate bug `name` in the whole process, and switches off any previous one.
pub fn plant(name: &str) -> Result<(), NoSuchBug> {
    // Pass the name to every crate, because one bug may have code in several crates.
    let known = [
        switch::plant(name),
        accounts::plant(name),
        cluster::plant(name),
        logins::plant(name),
        meta::plant(name),
        muc::plant(name),
        raft::plant(name),
        segments::plant(name),
    ];
    if known.contains(&true) { Ok(()) } else { Err(NoSuchBug(name.to_owned())) }
}

/// Switches off the deliberate bug that `plant` switched on.
pub fn weed() {
    // No bug has the empty name, so this removes the planted bug and plants no other.
    let _ = plant("");
}

/// Switches on the deliberate bug that `CONCLAVE_PLANTED` names, if that variable is set.
pub fn plant_by_environment() -> Result<(), NoSuchBug> {
    match std::env::var(VARIABLE) {
        Ok(name) => plant(&name),
        Err(std::env::VarError::NotPresent) => Ok(()),
        Err(std::env::VarError::NotUnicode(name)) => Err(NoSuchBug(name.to_string_lossy().into_owned())),
    }
}

/// A test that finds a planted bug.
#[cfg(test)]
pub(crate) struct Proof {
    pub bug: &'static str,
    pub test: fn(),
    /// A part of the message with which the test must fail. Any other panic proves nothing.
    pub message: &'static str,
}

/// Checks that each test fails with its bug, and passes without it. Call this as the only statement of a test.
#[cfg(test)]
pub(crate) fn assert_found(proofs: &[Proof]) {
    conclave_testkit::in_own_process(|| {
        for Proof { bug, test, message } in proofs {
            plant(bug).unwrap();
            let Err(panic) = std::panic::catch_unwind(test) else { panic!("{bug} is not found") };
            let formatted = panic.downcast_ref::<String>().map(String::as_str);
            let said = formatted.or(panic.downcast_ref::<&str>().copied()).unwrap_or_default();
            assert!(said.contains(message), "with {bug}, the test must fail with \"{message}\", but says: {said}");

            weed();
            test();
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_is_none_is_answered_with_all_names() {
        let error = plant("nonsense").unwrap_err().to_string();
        assert!(
            error.starts_with("CONCLAVE_PLANTED: there is no bug of the name `nonsense`; there are: acknowledge-before-"),
            "{error}"
        );
        assert!(error.contains("sync-skipped") && error.contains("whisper-astray"), "{error}");
    }

    #[test]
    fn every_bug_can_be_planted() {
        conclave_testkit::in_own_process(|| names().into_iter().for_each(|name| assert_eq!(plant(name), Ok(()))));
    }
}
