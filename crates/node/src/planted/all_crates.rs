//! Lists the bugs of all crates, and plants one.

use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};

use conclave_cluster::planted as cluster;
use conclave_muc::planted as muc;
use conclave_raft::planted as raft;
use conclave_segments::planted as segments;

use super::{BUGS, Bug};

/// The place of the planted bug in `BUGS`, from 1; 0 if there is none.
static PLANTED: AtomicUsize = AtomicUsize::new(0);

/// The variable of the environment that names the bug that a node is to have.
pub const VARIABLE: &str = "CONCLAVE_PLANTED";

/// There is no bug of this name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NoSuchBug(String);

/// The names of all bugs, sorted.
pub fn names() -> Vec<&'static str> {
    let (cluster, muc, segments) = (cluster::BUGS.iter(), muc::BUGS.iter(), segments::BUGS.iter());
    let names = cluster.map(|(name, _)| *name).chain(muc.map(|(name, _)| *name)).chain(segments.map(|(name, _)| *name));
    let mut names: Vec<&str> = names.chain(BUGS.iter().map(|(name, _)| *name)).chain([raft::PULSE_TRUSTED]).collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// Plants a bug in the whole process, instead of the one that it had before.
pub fn plant(name: &str) -> Result<(), NoSuchBug> {
    // A bug may be in two crates.
    let known = [plant_here(name), cluster::plant(name), muc::plant(name), raft::plant(name), segments::plant(name)];
    if known.contains(&true) { Ok(()) } else { Err(NoSuchBug(name.to_owned())) }
}

fn plant_here(name: &str) -> bool {
    let place = BUGS.iter().position(|(known, _)| *known == name).map_or(0, |place| place + 1);
    PLANTED.store(place, Ordering::SeqCst);
    place > 0
}

pub(crate) fn is(bug: Bug) -> bool {
    if cfg!(test) {
        // The tests of this crate share a process, and one of them plants all bugs in turn.
        return BUGS.iter().any(|(name, known)| *known == bug && std::env::var(VARIABLE).is_ok_and(|planted| planted == *name));
    }
    PLANTED.load(Ordering::Relaxed).checked_sub(1).and_then(|place| BUGS.get(place)).is_some_and(|(_, planted)| *planted == bug)
}

/// Removes the planted bug.
pub fn weed() {
    plant_here("");
    cluster::plant("");
    muc::plant("");
    raft::plant("");
    segments::plant("");
}

/// Plants the bug that the environment names, if it names one.
pub fn plant_by_environment() -> Result<(), NoSuchBug> {
    match std::env::var(VARIABLE) {
        Ok(name) => plant(&name),
        Err(std::env::VarError::NotPresent) => Ok(()),
        Err(std::env::VarError::NotUnicode(name)) => Err(NoSuchBug(name.to_string_lossy().into_owned())),
    }
}

impl fmt::Display for NoSuchBug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{VARIABLE}: there is no bug of the name `{}`; there are: {}", self.0, names().join(", "))
    }
}

impl std::error::Error for NoSuchBug {}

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

    /// Each test runs in a process of its own, with the bug and without.
    #[test]
    fn bugs_of_the_journal_are_found() {
        for (bug, test) in [
            ("acknowledged-unkept", "journal::tests::a_client_is_told_only_what_the_keeper_has"),
            ("written-unkept", "journal::tests::a_client_is_told_only_what_the_keeper_has"),
            ("floor-ahead", "journal::tests::a_shard_forgets_only_what_the_keeper_knows_to_be_handled"),
            ("held-unkept", "journal::tests::the_keeper_has_the_presences_that_are_held_back"),
            ("new-before-old", "outbound::tests::a_session_that_arrives_gets_the_old_stanzas_before_the_new_ones_and_each_once"),
        ] {
            let outcome = |bug| {
                let ran = std::process::Command::new(std::env::current_exe().unwrap())
                    .args(["--exact", test])
                    .env(VARIABLE, bug)
                    .output();
                String::from_utf8(ran.unwrap().stdout).unwrap()
            };
            assert!(outcome(bug).contains("1 failed") && outcome("").contains("1 passed"), "{bug}");
        }
    }

    #[test]
    fn every_bug_can_be_planted() {
        for name in names() {
            assert_eq!(plant(name), Ok(()));
        }
        weed();
    }
}
