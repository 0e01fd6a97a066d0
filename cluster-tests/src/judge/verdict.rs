//! The verdicts of the checkers.

use std::fmt;

use serde::Serialize;

use crate::judge::{HistoryLine, LoggedEntry};

/// At most this many breaches of an invariant are printed: the first ones tell enough.
const SHOWN_MAX: usize = 10;

/// Whether an invariant was kept.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum InvariantVerdict {
    /// The invariant was kept.
    Pass {
        /// How many times the run tested it.
        checked: usize,
    },
    /// The invariant was broken.
    Fail(Vec<Breach>),
    /// The run does not tell. That is no pass.
    Inconclusive(String),
    /// Nothing in the run could have broken the invariant. That is no pass either. It is allowed only for invariants that the run
    /// does not aim at.
    Untested(String),
}

/// One time that an invariant was broken.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Breach {
    /// A sentence that says how the invariant was broken.
    pub what: String,
    /// The lines of the history that prove it.
    pub proof: Vec<HistoryLine>,
    /// The committed entries that prove it.
    pub entries: Vec<LoggedEntry>,
    /// Records of other files of the run that prove it, as JSON: what a node's process used, or how a replica ended.
    pub records: Vec<String>,
}

/// The findings of a checker so far.
#[derive(Default)]
pub(crate) struct Findings {
    pub breaches: Vec<Breach>,
    /// How many times the run tested the invariant.
    pub checked: usize,
}

impl InvariantVerdict {
    /// The sentences of the breaches. Panics if none was found.
    #[cfg(test)]
    #[track_caller]
    pub(crate) fn breaches(self) -> Vec<String> {
        match self {
            InvariantVerdict::Fail(breaches) => breaches.into_iter().map(|breach| breach.what).collect(),
            other => panic!("nothing is found broken: {other}"),
        }
    }

    /// Fails if there are breaches. If nothing was checked, the invariant is untested, and `never` says why.
    pub(crate) fn of(breaches: Vec<Breach>, checked: usize, never: &str) -> InvariantVerdict {
        match (breaches.is_empty(), checked) {
            (false, _) => InvariantVerdict::Fail(breaches),
            (true, 0) => InvariantVerdict::Untested(never.to_owned()),
            (true, checked) => InvariantVerdict::Pass { checked },
        }
    }

    /// Whether the invariant was tested and kept.
    pub fn passed(&self) -> bool {
        matches!(self, InvariantVerdict::Pass { .. })
    }

    /// The word that tables show.
    pub fn word(&self) -> &'static str {
        match self {
            InvariantVerdict::Pass { .. } => "pass",
            InvariantVerdict::Fail(_) => "FAIL",
            InvariantVerdict::Inconclusive(_) => "inconclusive",
            InvariantVerdict::Untested(_) => "untested",
        }
    }
}

impl Breach {
    pub(crate) fn new(what: String, proof: &[&HistoryLine]) -> Breach {
        Breach { what, proof: proof.iter().map(|line| (*line).clone()).collect(), entries: Vec::new(), records: Vec::new() }
    }

    /// Adds committed entries to the proof.
    pub(crate) fn with(mut self, entries: &[&LoggedEntry]) -> Breach {
        self.entries.extend(entries.iter().map(|entry| (*entry).clone()));
        self
    }

    /// Adds records of another file of the run to the proof.
    pub(crate) fn recorded<T: Serialize>(mut self, records: &[&T]) -> Breach {
        self.records.extend(records.iter().map(|record| serde_json::to_string(record).unwrap_or_default()));
        self
    }
}

impl Findings {
    pub fn extend(&mut self, other: Findings) {
        self.breaches.extend(other.breaches);
        self.checked += other.checked;
    }

    /// The verdict. If nothing was checked, the invariant is untested, and `never` says why.
    pub fn verdict(self, never: &str) -> InvariantVerdict {
        InvariantVerdict::of(self.breaches, self.checked, never)
    }
}

impl FromIterator<Findings> for Findings {
    fn from_iter<I: IntoIterator<Item = Findings>>(all: I) -> Findings {
        let mut findings = Findings::default();
        all.into_iter().for_each(|each| findings.extend(each));
        findings
    }
}

impl fmt::Display for InvariantVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InvariantVerdict::Pass { checked } => write!(f, "pass ({checked} checked)"),
            InvariantVerdict::Inconclusive(why) => write!(f, "inconclusive: {why}"),
            InvariantVerdict::Untested(why) => write!(f, "untested: {why}"),
            InvariantVerdict::Fail(breaches) => {
                write!(f, "FAIL, {} times", breaches.len())?;
                breaches.iter().take(SHOWN_MAX).try_for_each(|breach| write!(f, "\n{breach}"))
            }
        }
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "  {}", self.what)?;
        self.proof.iter().try_for_each(|line| write!(f, "\n    {line}"))?;
        self.entries.iter().try_for_each(|entry| write!(f, "\n    committed {entry}"))?;
        self.records.iter().try_for_each(|record| write!(f, "\n    recorded {record}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::{history, run};

    #[test]
    fn a_verdict_says_what_proves_it() {
        let history = history("A joined");
        let entry = LoggedEntry { index: 2, time: 3, via: None, ..run("= destroy").journal.remove(0) };
        let breach = Breach::new("A was never there".to_owned(), &[&history.lines[0]]).with(&[&entry]);
        let fail = InvariantVerdict::of(vec![breach], 7, "");
        assert!(!fail.passed());
        let text = "FAIL, 1 times\n  A was never there\n    \
                    {\"at\":0,\"session\":\"A\",\"node\":1,\"room\":\"r@s\",\"event\":\"joined\"}\n    \
                    committed {\"shard\":1,\"index\":2,\"epoch\":1,\"void\":false,\"time\":3,\"room\":\"r@s\",\"deed\":\"destroy\"}";
        assert_eq!(fail.to_string(), text);
        assert_eq!(InvariantVerdict::of(Vec::new(), 0, "nobody spoke").to_string(), "untested: nobody spoke");
        assert_eq!(InvariantVerdict::of(Vec::new(), 3, "").to_string(), "pass (3 checked)");
    }
}
