//! Which leader wrote each applied entry. Checkpoints and snapshots carry that, because the log forgets it with each purge.
//!
//! The last log id alone cannot show a fork: any id with a later term and a higher index could follow it.

use super::types::{LeaderId, LogId};

/// The number of leaders that a history reaches back. Each takes about five bytes of a checkpoint's metadata, which all versions
/// limit to 3 KiB.
const LEADERS_MAX: usize = 256;

/// The log ids of a replica's applied entries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct History {
    /// The first known entry of each leader, oldest first. That leader wrote all entries up to the next of these.
    firsts: Vec<LogId>,
    last: Option<LogId>,
}

impl History {
    /// Reads the result of [`History::deltas`]. If that is empty or invalid, the history knows only `last`.
    pub fn from_deltas(deltas: &[u64], last: Option<LogId>) -> History {
        let mut history = History::default();
        let mut term = 0_u64;
        let mut index = 0_u64;
        for [terms, node, entries] in deltas.as_chunks().0 {
            term = term.wrapping_add(*terms);
            index = index.wrapping_add(*entries);
            history.push(LogId::new(LeaderId { term, node_id: *node }, index));
        }

        let is_ordered = history.firsts.is_sorted_by(|one, next| one < next && one.index < next.index);
        let reaches_last = history.last.zip(last).is_some_and(|(id, last)| id.leader_id == last.leader_id && id <= last);
        let firsts = if is_ordered && reaches_last { history.firsts } else { Vec::from_iter(last) };
        History { firsts, last }
    }

    /// Three numbers for each leader but the `skipped` oldest, as `Applied.leaders` in `raft.proto` describes them.
    pub fn deltas(&self, skipped: usize) -> Vec<u64> {
        let mut deltas = Vec::new();
        let mut term = 0;
        let mut index = 0;
        for first in self.firsts.iter().skip(skipped) {
            deltas.extend([first.leader_id.term.wrapping_sub(term), first.leader_id.node_id, first.index.wrapping_sub(index)]);
            term = first.leader_id.term;
            index = first.index;
        }
        deltas
    }

    pub fn last(&self) -> Option<LogId> {
        self.last
    }

    /// Records the next applied entry.
    pub fn push(&mut self, id: LogId) {
        if self.last.is_none_or(|last| last.leader_id != id.leader_id) {
            self.firsts.push(id);
        }
        if self.firsts.len() > LEADERS_MAX {
            self.firsts.remove(0);
        }
        self.last = Some(id);
    }

    /// An entry of this history that cannot be in one log with `id`.
    pub fn contradiction(&self, id: LogId) -> Option<LogId> {
        let index = id.index.min(self.last?.index);
        let nearest = match self.firsts.iter().rfind(|first| first.index <= index) {
            Some(first) => LogId::new(first.leader_id, index),
            None => *self.firsts.first()?,
        };

        // Log ids are ordered by their leaders first. Within one log, that is also the order of their indexes.
        (nearest.cmp(&id) != nearest.index.cmp(&id.index)).then_some(nearest)
    }

    /// Proof that neither history continues the other.
    pub fn fork_from(&self, other: &History) -> Option<Fork> {
        // The last entries alone may agree: a leader that was rolled back can win the same term again.
        let by_ours = self.known().find_map(|ours| Some(Fork { ours, theirs: other.contradiction(ours)? }));
        by_ours.or_else(|| other.known().find_map(|theirs| Some(Fork { ours: self.contradiction(theirs)?, theirs })))
    }

    fn known(&self) -> impl Iterator<Item = LogId> {
        self.firsts.iter().copied().chain(self.last)
    }
}

/// Two entries that cannot be in one log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fork {
    pub ours: LogId,
    pub theirs: LogId,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::consensus::codec::{decode_history, encode_applied};
    use crate::consensus::types::SnapshotMeta;
    use crate::state::NOTE_BYTES_MAX;

    fn id(term: u64, node_id: u64, index: u64) -> LogId {
        LogId::new(LeaderId { term, node_id }, index)
    }

    /// Appends one entry for each of `steps`, by which the term rises. Node `node_id` leads the new terms.
    fn continued(mut history: History, node_id: u64, steps: &[u64]) -> History {
        for step in steps {
            let last = history.last.unwrap_or(id(0, 0, 0));
            let leader = if *step == 0 { last.leader_id.node_id } else { node_id };
            history.push(id(last.leader_id.term + step, leader, last.index + 1));
        }
        history
    }

    fn stored(history: &History) -> History {
        let note = encode_applied(&SnapshotMeta { last_log_id: history.last, ..SnapshotMeta::default() }, history);
        assert!(note.len() <= NOTE_BYTES_MAX);
        decode_history(note).unwrap()
    }

    fn of_older_version(history: &History) -> History {
        History::from_deltas(&[], history.last)
    }

    fn steps(max: usize) -> impl Strategy<Value = Vec<u64>> {
        prop::collection::vec(0..3_u64, 1..max)
    }

    proptest! {
        #[test]
        fn a_replica_that_is_only_behind_has_no_fork(shared in steps(600), more in steps(600)) {
            let behind = continued(History::default(), 1, &shared);
            for start in [stored(&behind), of_older_version(&behind)] {
                let ahead = continued(start, 2, &more);
                prop_assert_eq!(&stored(&ahead), &ahead);
                for ahead in [of_older_version(&ahead), ahead] {
                    prop_assert_eq!(behind.fork_from(&ahead).or(ahead.fork_from(&behind)), None);
                }
            }
        }

        #[test]
        fn a_fork_shows_whichever_side_has_gone_further(shared in steps(600), one in steps(200), other in steps(200)) {
            let shared = continued(History::default(), 1, &shared);
            let one = stored(&continued(shared.clone(), 2, &one));
            let other = stored(&continued(shared, 3, &[&[1], &other[..]].concat()));
            prop_assert!(one.fork_from(&other).is_some() && other.fork_from(&one).is_some());
        }

        #[test]
        fn no_numbers_make_a_history_contradict_its_last_entry(
            deltas in prop::collection::vec(prop_oneof![9 => 0..4_u64, 1 => any::<u64>()], 0..12),
        ) {
            let last = id(3, 1, 4);
            prop_assert_eq!(History::from_deltas(&deltas, Some(last)).contradiction(last), None);
        }
    }

    #[test]
    fn a_fork_shows_if_one_leader_began_its_term_at_two_indexes() {
        let [one, other] = [[1, 1, 0], [1, 0, 1]].map(|steps| continued(History::default(), 2, &steps));
        assert_eq!(one.last, other.last);
        assert!(one.fork_from(&other).is_some() && other.fork_from(&one).is_some());
    }

    #[test]
    fn the_oldest_leaders_give_way_if_the_metadata_is_full() {
        let mut history = History::default();
        (1..1000).for_each(|step| history.push(id(step << 50, u64::MAX, step << 50)));

        let kept = stored(&history).firsts;
        assert!((100..LEADERS_MAX).contains(&kept.len()) && history.firsts.ends_with(&kept));
    }
}
