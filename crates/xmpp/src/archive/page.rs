//! Fills the page of an archive query. The work and the memory of one query are bounded, however large the archive is.

use compact_str::CompactString;

use super::batches::Batches;
use super::later_edits::LaterEdits;
use super::sieve::REJECTIONS_PER_SEARCH;
use super::source::SCANNED_AT_ONCE;
use super::{
    ArchiveQuery, ArchiveRecord, Joined, MessagePage, MessageSource, PagePosition, Placed, Selection, Sieve, Wanted, result, ties,
};
use crate::element::escaped_len;
use crate::{Element, Encoded, Stamp, ns};

/// The maximum size of one page's stanzas, in bytes as the client receives them. A larger page ends early, so that one reply
/// never fills the client's queue.
const PAGE_BYTES_MAX: usize = 256 * 1024;

/// A search stops after scanning this many bytes of content. `SCANNED_MAX` limits only the number of messages, and long
/// messages could keep the reading thread busy for seconds.
const LOOKED_AT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The maximum number of messages that one page scans for words. Few clients follow the cursor of an empty page.
const SEARCHED_MAX: usize = 100_000;

/// A page of results under construction.
pub(super) struct Found<'a, Q> {
    query: &'a Q,
    selection: &'a Selection,
    /// Each message with its stanza id, in the order in which the search found them.
    results: Vec<(CompactString, Encoded)>,
    bytes: usize,
    edits: LaterEdits,
    /// The stanza id of the last message that the search scanned.
    reached: Option<CompactString>,
    /// Whether this page is the last one in the direction of paging.
    pub complete: bool,
    /// The number of messages on all pages, if that is known.
    pub count: Option<u64>,
}

impl<'a, Q: ArchiveQuery> Found<'a, Q> {
    pub fn nothing(query: &'a Q, selection: &'a Selection) -> Found<'a, Q> {
        Found {
            query,
            selection,
            results: Vec::new(),
            bytes: 0,
            edits: LaterEdits::default(),
            reached: None,
            complete: false,
            count: None,
        }
    }

    /// Reads a page. A filter may end it early, at the scan limit.
    pub fn read<S: MessageSource<Record = Q::Record>>(
        mut self,
        wanted: Wanted,
        source: &Joined<S>,
    ) -> Result<Found<'a, Q>, S::Damage> {
        let (query, selection) = (self.query, self.selection);
        let max = if query.filters(selection) { self.scanned_max() } else { selection.max };
        let sieve = self.sieve();

        // One more match than fits shows that the page is not the last.
        let wanted = Wanted { max: selection.max.saturating_add(1), ..wanted };
        let add = |batch: &[Placed<Q::Record>]| self.add_matches(batch, wanted.newest, sieve.is_some(), source);
        let (complete, reached) = search(wanted, max, sieve.as_ref(), source, add)?;

        let count = source.count().filter(|_| selection.takes_all());
        Ok(Found { complete, reached, count, ..self })
    }

    /// Counts the query's matches on all pages. Gives up at the scan limit, and then leaves the count unknown.
    pub fn counted<S: MessageSource<Record = Q::Record>>(
        mut self,
        wanted: Wanted,
        source: &Joined<S>,
    ) -> Result<Found<'a, Q>, S::Damage> {
        let mut count = 0;
        let wanted = Wanted { max: SCANNED_AT_ONCE, ..wanted };
        let (is_all, _) = search(wanted, self.scanned_max(), self.sieve().as_ref(), source, |page| {
            count += self.matches_among(page, wanted.newest, source)?.len() as u64;
            Ok(true)
        })?;
        Ok(Found { complete: is_all && count == 0, count: is_all.then_some(count), ..self })
    }

    fn sieve(&self) -> Option<Sieve> {
        Sieve::new(self.query.party(self.selection), &self.selection.words)
    }

    fn scanned_max(&self) -> usize {
        if self.selection.words.is_empty() { Q::SCANNED_MAX } else { SEARCHED_MAX }
    }

    /// Whether a message belongs to the result.
    pub fn takes<S: MessageSource<Record = Q::Record>>(
        &mut self,
        kept: &Placed<Q::Record>,
        source: &Joined<S>,
    ) -> Result<bool, S::Damage> {
        if !self.query.matches(self.selection, &kept.record) || self.query.hides(kept.record.index(), &kept.scanned()) {
            return Ok(false);
        }
        Ok(self.selection.words.is_empty() || !self.edits.has_any(kept, source)?)
    }

    /// The places of the matches, in the direction of the query.
    fn matches_among<S: MessageSource<Record = Q::Record>>(
        &mut self,
        messages: &[Placed<Q::Record>],
        is_backwards: bool,
        source: &Joined<S>,
    ) -> Result<Vec<usize>, S::Damage> {
        let mut places = Vec::new();
        for step in 0..messages.len() {
            let at = if is_backwards { messages.len() - 1 - step } else { step };
            if self.takes(&messages[at], source)? {
                places.push(at);
            }
        }
        Ok(places)
    }

    /// Adds the matches among the messages of a batch. Returns false if not all of them fit.
    fn add_matches<S: MessageSource<Record = Q::Record>>(
        &mut self,
        messages: &[Placed<Q::Record>],
        is_backwards: bool,
        is_sifted: bool,
        source: &Joined<S>,
    ) -> Result<bool, S::Damage> {
        let places = self.matches_among(messages, is_backwards, source)?;
        if places.is_empty() {
            return Ok(true);
        }

        // A sifted batch lacks the neighbours that share the time of a match.
        let stamps = if is_sifted { None } else { Some(ties::stamps(messages, source)?) };
        for at in places {
            let stamp = match &stamps {
                Some(stamps) => stamps[at],
                None => ties::stamp(&messages[at], source)?,
            };
            if !self.add(&messages[at], stamp) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adds a message, or returns false if the page is full. The first message may exceed the byte limit; otherwise no client
    /// could page past it.
    pub fn add(&mut self, kept: &Placed<Q::Record>, stamp: Stamp) -> bool {
        if self.results.len() >= self.selection.max {
            return false;
        }
        let stanza = result(self.query, self.selection, &kept.record, stamp);
        self.bytes += stanza.len_with(self.query.iq().head.from.as_ref().map_or(0, |asker| escaped_len(asker.as_str())));
        let fits = self.bytes <= PAGE_BYTES_MAX || self.results.is_empty();
        self.results.extend(fits.then(|| (kept.stanza_id().into(), stanza)));
        fits
    }

    /// The reply to the query: the page's messages, followed by the IQ result.
    pub fn into_stanzas(mut self) -> Vec<Encoded> {
        if matches!(self.selection.page, PagePosition::Before(_) | PagePosition::Last) {
            self.results.reverse();
        }
        let fin = self.query.iq().result(Some(&self.fin()));
        if self.selection.flipped {
            self.results.reverse();
        }
        self.results.into_iter().map(|(_, stanza)| stanza).chain([fin]).collect()
    }

    /// The `<fin/>` element. If the search stopped before finding a match, the page is empty and incomplete. `<first/>` and
    /// `<last/>` then name the last scanned message, so the client can continue paging (XEP-0313 §4.3).
    fn fin(&self) -> Element {
        let text = |name, text: &str| Element::new(name, ns::RSM).with_text(text);
        let reached = self.reached.as_ref().filter(|_| !self.complete);
        let end = |name, end: Option<&(CompactString, Encoded)>| end.map(|(id, _)| id).or(reached).map(|id| text(name, id));
        let set = Element::new("set", ns::RSM)
            .with_children(end("first", self.results.first()))
            .with_children(end("last", self.results.last()))
            .with_children(self.count.map(|count| text("count", &count.to_string())));
        Element::new("fin", ns::MAM).with_some("complete", self.complete.then_some("true")).with_child(set)
    }
}

/// Visits up to `max` messages in the direction of the query, until `visit` returns false. Returns `(complete, id of the last
/// message read)`. `complete` means that `visit` accepted every message in the range `wanted`. `visit` gets
/// the messages in batches, each with its oldest message first.
fn search<S: MessageSource>(
    wanted: Wanted,
    max: usize,
    sieve: Option<&Sieve>,
    source: &Joined<S>,
    mut visit: impl FnMut(&[Placed<S::Record>]) -> Result<bool, S::Damage>,
) -> Result<(bool, Option<CompactString>), S::Damage> {
    let mut batches = Batches::of(wanted, max, sieve);
    let mut bytes = 0;
    loop {
        let MessagePage { messages, complete } = batches.read(source)?;
        bytes += messages.iter().map(ArchiveRecord::bytes).sum::<usize>();
        let rejected_bytes = sieve.map_or(0, Sieve::rejected_bytes) / REJECTIONS_PER_SEARCH;

        let took_all = visit(&messages)?;
        if complete || !took_all || batches.is_spent() || bytes + rejected_bytes >= LOOKED_AT_BYTES_MAX {
            let reached = if wanted.newest { messages.first() } else { messages.last() };
            return Ok((complete && took_all, reached.map(|kept| kept.stanza_id().into())));
        }
    }
}
