//! The bugs that can be planted in a build for tests, and the tests that find them. They prove that the tests find such bugs.
//!
//! The switches are in the file `planted.rs` of each crate, in debug builds only.

mod table;

use crate::arena::faults::Class;
use crate::traffic::Profile;

pub use table::PLANTED;

/// A bug, and the tests that find it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Planted {
    /// The value of `CONCLAVE_PLANTED` with which a node has the bug.
    pub name: &'static str,
    /// The broken behaviour, for people.
    pub what: &'static str,
    /// Ways to find the bug, each of which is enough. Trials that judge themselves prove the simulation's own checks. Plays that
    /// the judge judges also prove the checkers that judge runs of real processes.
    pub proofs: &'static [Proof],
}

/// A test that finds a bug. Without the bug, the same seed finds nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Proof {
    /// A trial of the simulation that judges itself, with this seed.
    Simulated {
        trial: &'static str,
        seed: u64,
        /// The invariant that is found broken.
        promise: &'static str,
    },
    /// A play of people in the simulation, with this seed, which the judge judges.
    Judged {
        /// The traffic profile, which says what the people do.
        profile: Profile,
        seed: u64,
        /// The invariant that the judge finds broken.
        promise: &'static str,
    },
    /// A run of real processes, with this seed.
    Run {
        /// The name of the traffic profile.
        traffic: &'static str,
        /// The classes of faults.
        faults: &'static [&'static str],
        seed: u64,
        /// The invariants that are found broken.
        promises: &'static [&'static str],
        /// Words of a node that finds the damage itself, before an invariant is broken.
        complaint: Option<&'static str>,
    },
    /// The generated operator finds I38 broken with this seed.
    Operator { seed: u64 },
    /// An outage run of this class, which breaks I33. A test of `planted::checkers` plays it.
    Outage { class: Class },
    /// A run with a backend, the traffic `churn` and this class. A test of `planted::checkers` plays it.
    Backend { class: Class, promise: &'static str },
    /// A test that plants the bug by itself.
    Test {
        promise: &'static str,
        /// The arguments of `cargo test`.
        command: &'static str,
    },
}

impl Planted {
    pub fn named(name: &str) -> Option<&'static Planted> {
        PLANTED.iter().find(|planted| planted.name == name)
    }
}

/// The table of `README.md`, with a line for each proof. The last column has the command of the test.
pub fn markdown() -> String {
    let mut text = "| bug | what is broken | found by | seed | promise | command |\n|---|---|---|---|---|---|\n".to_owned();
    for Planted { name, what, proofs } in PLANTED {
        for proof in *proofs {
            let (by, seed, promise) = match proof {
                Proof::Test { promise, command } => {
                    text += &format!(
                        "| `{name}` | {what} | a test of its own | | {promise} | `cargo test --workspace {command}` |\n"
                    );
                    continue;
                }
                Proof::Operator { seed } => {
                    let command = format!("chaos operate --seed {seed} --planted {name}");
                    text += &format!("| `{name}` | {what} | processes: the generated operator | {seed} | I38 | `{command}` |\n");
                    continue;
                }
                Proof::Outage { class } => {
                    let command = format!("chaos run --faults {class} --nodes 3 --planted {name}");
                    text += &format!("| `{name}` | {what} | processes: an outage run | 1 | I33 | `{command}` |\n");
                    continue;
                }
                Proof::Backend { class, promise } => {
                    let command = format!("chaos run --backend --traffic churn --faults {class} --planted {name}");
                    text += &format!("| `{name}` | {what} | processes: a run with a backend | 1 | {promise} | `{command}` |\n");
                    continue;
                }
                Proof::Simulated { trial, seed, promise } => (format!("simulation: `{trial}`"), seed, (*promise).to_owned()),
                Proof::Judged { profile, seed, promise } => {
                    (format!("judge: people of {}", profile.name()), seed, (*promise).to_owned())
                }
                Proof::Run { traffic, faults, seed, promises, complaint } => {
                    let or = if complaint.is_some() { ", or the node says so" } else { "" };
                    let promises = promises.join(", ");
                    let faults = faults.join(",");
                    let command = format!("chaos run --traffic {traffic} --faults {faults} --seed {seed} --planted {name}");
                    text += &format!("| `{name}` | {what} | processes | {seed} | {promises}{or} | `{command}` |\n");
                    continue;
                }
            };
            text += &format!("| `{name}` | {what} | {by} | {seed} | {promise} | `… planted::{}` |\n", name.replace('-', "_"));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_the_table() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/planted/README.md");
        let (page, table) = (std::fs::read_to_string(path).expect("the page exists"), markdown());
        let head = table.lines().next().expect("the table has a head");
        let (prose, _) = page.split_once(head).expect("the page ends with the table");
        assert!(prose.contains(&format!("holds {} deliberate bugs", PLANTED.len())), "the page has another number of bugs");
        // `UPDATE_EXPECT=1` writes the table.
        expect_test::expect_file![path].assert_eq(&format!("{prose}{table}"));
    }

    #[test]
    fn the_table_is_sorted_and_names_trials_that_there_are() {
        assert!(PLANTED.is_sorted_by_key(|planted| planted.name));
        for proof in PLANTED.iter().flat_map(|planted| planted.proofs) {
            match proof {
                Proof::Test { .. } | Proof::Operator { .. } | Proof::Outage { .. } | Proof::Backend { .. } => {}
                Proof::Simulated { trial, .. } => {
                    assert!(crate::simulation::Trial::named(trial).is_some(), "{trial}");
                    assert!(!trial.starts_with("people_"), "the judge is asked for {trial}");
                }
                Proof::Judged { profile, promise, .. } => {
                    assert!(crate::judge::PROMISES.iter().any(|judged| judged.number == *promise), "{promise} of {profile:?}");
                }
                Proof::Run { traffic, faults, .. } => {
                    crate::traffic::Profile::parse(traffic).expect("a profile has this name");
                    faults.iter().for_each(|class| assert!(Class::named(class).is_some(), "{class}"));
                }
            }
        }
    }
}
