//! Reads a range of an archive in batches, so that the memory of a long scan is bounded.

use super::source::SCANNED_AT_ONCE;
use super::{Joined, MessagePage, MessageSource, Placed, Sieve, Wanted};

/// The most records in a batch that a [`Sieve`] reads. Finding a batch costs as much as rejecting some hundreds of records.
const SIFTED_AT_ONCE: usize = 4096;

/// Each batch is twice as large as the last, up to a limit. So a scan that ends early reads little in vain.
pub(super) struct Batches<'a> {
    /// The rest of the range. Its `max` is the size of the next batch.
    wanted: Wanted,
    /// How many records the scan may still read.
    left: usize,
    sieve: Option<&'a Sieve>,
}

impl<'a> Batches<'a> {
    /// Reads up to `max` records. The first batch has at most `wanted.max`.
    pub fn of(wanted: Wanted, max: usize, sieve: Option<&'a Sieve>) -> Batches<'a> {
        Batches { wanted: Wanted { max: wanted.max.clamp(1, SCANNED_AT_ONCE), ..wanted }, left: max, sieve }
    }

    pub fn is_spent(&self) -> bool {
        self.left == 0
    }

    /// The next batch, with its oldest message first. It is `complete` if it ends the range.
    pub fn read<S: MessageSource>(&mut self, source: &Joined<S>) -> Result<MessagePage<Placed<S::Record>>, S::Damage> {
        let wanted = Wanted { max: self.wanted.max.min(self.left), ..self.wanted };
        let rejected_before = self.rejected_records();
        let page = match self.sieve {
            Some(sieve) => source.page_by(&wanted, |part, wanted| part.sifted_page(wanted, sieve))?,
            None => source.page(&wanted)?,
        };

        let scanned = page.messages.len() + self.rejected_records() - rejected_before;
        self.left = self.left.saturating_sub(scanned);

        let size_max = if self.sieve.is_some() { SIFTED_AT_ONCE } else { SCANNED_AT_ONCE };
        self.wanted.max = size_max.min(2 * self.wanted.max);
        self.wanted.pass(&page.messages);
        Ok(page)
    }

    fn rejected_records(&self) -> usize {
        self.sieve.map_or(0, Sieve::rejected_records)
    }
}
