//! Fills the page of an archive query. The work and the memory of one query are bounded, however large the archive is.

use compact_str::CompactString;
use conclave_xmpp::element::escaped_len;
use conclave_xmpp::{Element, Encoded, ns};

use super::source::{Retained, SCANNED_AT_ONCE};
use super::{Kept, LOOKED_AT_MAX, Page, Place, Query, Selection, Source, Wanted, is_of, result};

/// Bytes of the stanzas of one page as the client gets them, at most. A page with more ends early, so that one answer never fills
/// the client's queue.
const PAGE_BYTES_MAX: usize = 256 * 1024;

/// Bytes of content after which a search stops. With [`LOOKED_AT_MAX`] alone, long messages would keep a reader busy for seconds.
const LOOKED_AT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The answer to a query, while its messages are added.
pub(super) struct Found<'a> {
    query: &'a Query,
    selection: &'a Selection,
    /// Each message with its stanza id, in the direction of the search.
    results: Vec<(CompactString, Encoded)>,
    bytes: usize,
    /// The stanza id of the last message that the search has looked at.
    reached: Option<CompactString>,
    /// Whether no further page follows.
    pub complete: bool,
    /// The number of messages on all pages, if that is known.
    pub count: Option<u64>,
}

impl<'a> Found<'a> {
    pub fn nothing(query: &'a Query, selection: &'a Selection) -> Found<'a> {
        Found { query, selection, results: Vec::new(), bytes: 0, reached: None, complete: false, count: None }
    }

    /// Reads a page. The archive is not sorted by senders, so a filter by sender has to look at the messages of all.
    pub fn read<S: Source>(mut self, wanted: Wanted, source: &Retained<S>) -> Result<Found<'a>, S::Damage> {
        let (query, selection) = (self.query, self.selection);
        let max = if selection.is_by_sender(&query.room) { LOOKED_AT_MAX } else { selection.max };
        let (complete, reached) = search(wanted, max, source, |kept| !is_of(query, selection, kept) || self.add(kept))?;
        let count = source.extent.count.filter(|_| selection.takes_all());
        Ok(Found { complete, reached, count, ..self })
    }

    /// Counts the messages of all pages, unless there are too many to look at.
    pub fn counted<S: Source>(self, wanted: Wanted, source: &Retained<S>) -> Result<Found<'a>, S::Damage> {
        let mut count = 0;
        let (is_all, _) = search(wanted, LOOKED_AT_MAX, source, |kept| {
            count += u64::from(is_of(self.query, self.selection, kept));
            true
        })?;
        Ok(Found { complete: is_all && count == 0, count: is_all.then_some(count), ..self })
    }

    /// Returns false if the message belongs on the next page. The first one always fits, or no client could page past it.
    pub fn add(&mut self, kept: &Kept) -> bool {
        if self.results.len() >= self.selection.max {
            return false;
        }
        let stanza = result(self.query, self.selection, kept);
        self.bytes += stanza.len_with(self.query.iq.head.from.as_ref().map_or(0, |asker| escaped_len(asker.as_str())));
        let fits = self.bytes <= PAGE_BYTES_MAX || self.results.is_empty();
        self.results.extend(fits.then(|| (kept.message.stanza_id.clone(), stanza)));
        fits
    }

    /// The messages, followed by the IQ result.
    pub fn into_stanzas(mut self) -> Vec<Encoded> {
        if matches!(self.selection.page, Place::Before(_) | Place::Last) {
            self.results.reverse();
        }
        let fin = self.query.iq.result(Some(&self.fin()));
        if self.selection.flipped {
            self.results.reverse();
        }
        self.results.into_iter().map(|(_, stanza)| stanza).chain([fin]).collect()
    }

    /// A search that has stopped before any match gives an empty page that is not complete. Its first and last id name the place
    /// where it stopped, so the client pages on as from any other page (XEP-0313 §4.3).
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

/// Visits up to `max` messages in the direction of the query, until `visit` returns false. Returns whether it took all that are
/// wanted, and the id of the last one that was read.
fn search<S: Source>(
    mut wanted: Wanted,
    max: usize,
    source: &Retained<S>,
    mut visit: impl FnMut(&Kept) -> bool,
) -> Result<(bool, Option<CompactString>), S::Damage> {
    let (mut left, mut bytes) = (max, 0);
    loop {
        wanted.max = left.min(SCANNED_AT_ONCE);
        left -= wanted.max;
        let Page { mut messages, complete } = source.page(&wanted)?;
        wanted.pass(&messages);
        if wanted.newest {
            messages.reverse();
        }
        bytes += messages.iter().map(|kept| kept.message.content.as_str().len()).sum::<usize>();
        let took_all = messages.iter().all(&mut visit);
        if complete || !took_all || left == 0 || bytes >= LOOKED_AT_BYTES_MAX {
            return Ok((complete && took_all, messages.last().map(|kept| kept.message.stanza_id.clone())));
        }
    }
}
