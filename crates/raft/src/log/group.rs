//! The in-memory state of one group's log. The log's callers read this state, so they see changes that are not on disk yet.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use super::span::{Gap, Span};

/// A group's index range, its key-value slots, and the cache of its newest entries.
#[derive(Debug, Default)]
pub(super) struct Group {
    pub span: Span,
    pub slots: BTreeMap<u64, Bytes>,
    /// The group's newest entries, including all that are not on disk yet.
    tail: VecDeque<Recent>,
}

/// A cached entry, and the sequence number of the write job that puts it on disk.
#[derive(Debug)]
struct Recent {
    job: u64,
    entry: Bytes,
}

/// The memory overhead of a cached entry: its element in `Group::tail`, and its heap allocation.
const RECENT_BYTES: usize = size_of::<Recent>() + 16;

impl Group {
    pub fn new(span: Span, slots: BTreeMap<u64, Bytes>) -> Self {
        Self { span, slots, tail: VecDeque::new() }
    }

    /// Appends `entries`, starting at index `first`. Returns the number of bytes that this adds to the entry cache.
    pub fn append(&mut self, job: u64, first: u64, entries: &[Bytes]) -> Result<usize, Gap> {
        self.span.append(first, entries.len() as u64)?;
        self.tail.extend(entries.iter().map(|entry| Recent { job, entry: entry.clone() }));
        Ok(entries.iter().map(cost).sum())
    }

    /// Drops the entries from index `from` on. Returns the bytes freed in the entry cache; `None` if there was nothing to drop.
    pub fn truncate(&mut self, from: u64) -> Option<usize> {
        let tail_first = self.tail_first();
        self.span.truncate(from).then(|| {
            let kept = self.span.next.saturating_sub(tail_first).min(self.tail.len() as u64);
            self.tail.split_off(kept as usize).iter().map(Recent::cost).sum()
        })
    }

    /// Drops the entries up to and including index `upto`. Returns the number of bytes freed in the entry cache, or `None` if the
    /// entries were already purged.
    pub fn purge(&mut self, upto: u64, note: Bytes) -> Result<Option<usize>, Gap> {
        if !self.span.purge(upto, note)? {
            return Ok(None);
        }
        let excess = (self.tail.len() as u64).saturating_sub(self.span.len());
        Ok(Some(self.tail.drain(..excess as usize).map(|recent| recent.cost()).sum()))
    }

    /// The entry at this index, if it is in memory.
    pub fn recent(&self, index: u64) -> Option<&Bytes> {
        let at = index.checked_sub(self.tail_first())?;
        self.tail.get(at as usize).map(|recent| &recent.entry)
    }

    /// The sequence number of the write job for the oldest cached entry.
    pub fn oldest(&self) -> Option<u64> {
        self.tail.front().map(|recent| recent.job)
    }

    /// Evicts the cached entries of all write jobs up to and including `job`. Returns the bytes freed.
    pub fn evict(&mut self, job: u64) -> usize {
        let count = self.tail.iter().take_while(|recent| recent.job <= job).count();
        self.tail.drain(..count).map(|recent| recent.cost()).sum()
    }

    /// Frees what a burst has made the cache allocate.
    pub fn shrink(&mut self) {
        self.tail.shrink_to(2 * self.tail.len());
    }

    pub fn tail_bytes(&self) -> usize {
        self.tail.iter().map(Recent::cost).sum()
    }

    fn tail_first(&self) -> u64 {
        debug_assert!(self.tail.len() as u64 <= self.span.len(), "the cache has entries that the log has dropped");
        self.span.next - self.tail.len() as u64
    }
}

impl Recent {
    fn cost(&self) -> usize {
        cost(&self.entry)
    }
}

fn cost(entry: &Bytes) -> usize {
    entry.len() + RECENT_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(text: &'static str) -> Bytes {
        Bytes::from_static(text.as_bytes())
    }

    #[test]
    fn only_what_is_written_is_evicted_and_the_count_comes_out() {
        let mut group = Group::default();
        let mut bytes = group.append(1, 0, &[entry("a"), entry("b")]).unwrap();
        bytes += group.append(2, 2, &[entry("c")]).unwrap();
        bytes -= group.truncate(1).unwrap();
        bytes += group.append(4, 1, &[entry("new b"), entry("new c")]).unwrap();
        assert_eq!(group.oldest(), Some(1));
        bytes -= group.evict(2);
        assert_eq!(group.recent(0), None);
        assert_eq!(group.recent(1), Some(&entry("new b")));
        bytes -= group.purge(1, Bytes::new()).unwrap().unwrap();
        assert_eq!(group.recent(1), None);
        assert_eq!(group.recent(2), Some(&entry("new c")));
        assert_eq!(group.tail_bytes(), bytes);
        bytes -= group.purge(9, Bytes::new()).unwrap().unwrap();
        assert_eq!((bytes, group.tail_bytes(), group.span.next), (0, 0, 10));
    }
}
