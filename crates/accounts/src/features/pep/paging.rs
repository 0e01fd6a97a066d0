//! Lists of items and nodes in pages (XEP-0059, XEP-0060 §6.5.4).

use conclave_xmpp::result_set::{self, Page, PageAnchor, PageRequest};
use conclave_xmpp::{Condition, Element, StanzaError, ns};

/// A page has at most this many bytes, so that it does not fill the client's queue.
const PAGE_BYTES_MAX: usize = 512 * 1024;

/// An entry of a list.
pub(crate) struct Listed<'a, T> {
    pub id: &'a str,
    /// What the entry takes in a result.
    pub bytes: usize,
    pub value: T,
}

/// The page that the `<set/>` in `request` asks for; without one, the page at `default`. The list need not be sorted by id.
pub(crate) fn page<'a, T>(
    list: &'a [Listed<'a, T>],
    request: &Element,
    default: PageAnchor,
) -> Result<Page<'a, Listed<'a, T>>, StanzaError> {
    let asked = request.child("set", ns::RSM);
    let PageRequest { place, max } = PageRequest::read(asked, list.len())?;
    let place = if asked.is_some() { place } else { default };

    let forwards = |start: usize| start..start + fitting(list[start..].iter().take(max));
    let backwards = |end: usize| end - fitting(list[..end].iter().rev().take(max))..end;
    let range = match place {
        PageAnchor::Index(index) => forwards(index.min(list.len())),
        PageAnchor::After(id) if id.is_empty() => forwards(0),
        PageAnchor::After(id) => forwards(position(list, &id)? + 1),
        PageAnchor::Before(id) => backwards(position(list, &id)?),
        PageAnchor::Last => backwards(list.len()),
    };

    let items = &list[range.clone()];
    let ends = items.first().zip(items.last()).map(|(first, last)| (first.id, last.id));
    let has_set = asked.is_some() || items.len() < list.len();
    Ok(Page { items, set: has_set.then(|| result_set::set(ends, range.start, list.len())) })
}

/// XEP-0059 §2.4 prescribes the error.
fn position<T>(list: &[Listed<T>], id: &str) -> Result<usize, StanzaError> {
    let found = list.iter().position(|entry| entry.id == id);
    found.ok_or_else(|| StanzaError::new(Condition::ItemNotFound).text(format!("the list has no entry {id:?} to page from")))
}

/// How many of the first entries fit on a page.
fn fitting<'a, T: 'a>(entries: impl Iterator<Item = &'a Listed<'a, T>>) -> usize {
    let mut bytes = 0;
    let fitting = entries.take_while(|entry| {
        debug_assert!(entry.bytes <= PAGE_BYTES_MAX, "no client could page past this entry");
        bytes += entry.bytes;
        bytes <= PAGE_BYTES_MAX
    });
    fitting.count()
}
