//! When clients did not read, or had no connection. They saw the answers of that time late, which says nothing of the cluster.

use std::collections::BTreeMap;

use super::Asked;
use crate::judge::history::Event;
use crate::judge::run_dir::Run;

/// For each session, the spans in which it did not read.
#[derive(Default)]
pub(crate) struct Naps<'a>(BTreeMap<&'a str, Vec<(u64, u64)>>);

impl<'a> Naps<'a> {
    /// Reads the lines with which clients say so themselves.
    pub fn of(run: &'a Run) -> Naps<'a> {
        let mut naps = Naps::default();
        for line in &run.history.lines {
            if let Event::Slept { since } | Event::Resumed { since, .. } = line.event {
                naps.0.entry(&line.session).or_default().push((since, line.at));
            }
        }
        naps
    }

    /// Whether the session that asked was asleep at any time during the first `within` microseconds after its request.
    pub fn are_in(&self, asked: &Asked<'_>, within: u64) -> bool {
        let (from, to) = (asked.line.at, asked.line.at + within);
        let naps = self.0.get(asked.line.session.as_str()).into_iter().flatten();
        naps.into_iter().any(|(begun, over)| *begun <= to && *over >= from)
    }
}
