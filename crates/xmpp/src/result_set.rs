//! Result sets (XEP-0059): long lists in pages.

use std::borrow::Cow;
use std::ops::Range;

use crate::{Condition, Element, ErrorKind, Limit, StanzaError, ns};

/// The maximum length of the key in `<after/>` or `<before/>`. It fits the longest valid key, a JID with a prefix. A huge key
/// would be costly, because a request for the room list is copied to every shard.
pub const KEY: Limit = Limit::bytes("an id in a result set", 4096);

/// One page of a sorted list, and the `<set/>` that locates it in the list.
pub struct Page<'a, T> {
    /// The items of the page.
    pub items: &'a [T],
    /// The `<set/>` for the reply. `None` if the request had no `<set/>` and the whole list fits on the page.
    pub set: Option<Element>,
}

/// The page that a client wants.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PageRequest {
    /// Where the page lies in the list.
    pub place: PageAnchor,
    /// The maximum number of items on the page.
    pub max: usize,
}

/// Where a page lies in a list that is sorted by keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PageAnchor {
    /// The page begins at this zero-based index.
    Index(usize),
    /// The page begins after the item with this key.
    After(String),
    /// The page ends before the item with this key.
    Before(String),
    /// The page ends with the list's last item.
    Last,
}

impl PageRequest {
    /// Parses a request's `<set/>`, and caps the page size at `max`. No `<set/>` means the first `max` items.
    pub fn read(set: Option<&Element>, max: usize) -> Result<PageRequest, StanzaError> {
        let text = |name| set.and_then(|set| set.child(name, ns::RSM)).map(Element::text);
        let wanted = text("max").map(|text| text.parse::<usize>().map_err(|_| bad("max"))).transpose()?;
        let (after, before) = (text("after"), text("before"));
        after.iter().chain(&before).try_for_each(|key| KEY.check(key)).map_err(|long| long.to_error(Condition::BadRequest))?;
        let place = match (after, before, text("index")) {
            (Some(after), None, None) => PageAnchor::After(after),
            (None, Some(before), None) if before.is_empty() => PageAnchor::Last,
            (None, Some(before), None) => PageAnchor::Before(before),
            (None, None, Some(index)) => PageAnchor::Index(index.parse().map_err(|_| bad("index"))?),
            (None, None, None) => PageAnchor::Index(0),
            _ => return Err(bad("combination of after, before and index")),
        };
        Ok(PageRequest { place, max: wanted.unwrap_or(max).min(max) })
    }

    /// The range of indexes in `list` that the requested page covers. `list` must be sorted by `key`.
    pub fn range<T>(&self, list: &[T], key: impl Fn(&T) -> Cow<'_, str>) -> Range<usize> {
        let forwards = |start: usize| start.min(list.len())..start.saturating_add(self.max).min(list.len());
        let backwards = |end: usize| end.saturating_sub(self.max)..end;
        match &self.place {
            PageAnchor::Index(index) => forwards(*index),
            PageAnchor::After(after) => forwards(list.partition_point(|item| *key(item) <= **after)),
            PageAnchor::Before(before) => backwards(list.partition_point(|item| *key(item) < **before)),
            PageAnchor::Last => backwards(list.len()),
        }
    }
}

/// The page that `request` asks for. Without a `request`, the first `max` items. `list` must be sorted by `key`.
pub fn page<'a, T>(
    list: &'a [T],
    key: impl Fn(&T) -> &str,
    request: Option<&Element>,
    max: usize,
) -> Result<Page<'a, T>, StanzaError> {
    let range = PageRequest::read(request, max)?.range(list, |item| key(item).into());
    let items = &list[range.clone()];
    // A truncated list always gets a `<set/>`, so that the client can ask for the rest.
    let has_set = request.is_some() || items.len() < list.len();
    let ends = items.first().zip(items.last()).map(|(first, last)| (key(first), key(last)));
    Ok(Page { items, set: has_set.then(|| set(ends, range.start, list.len())) })
}

/// Builds a page's `<set/>`. `ends` are the keys of its first and last item, `index` is the first item's index, and `count` is
/// the length of the whole list.
pub fn set(ends: Option<(&str, &str)>, index: usize, count: usize) -> Element {
    let element = |name, text: &str| Element::new(name, ns::RSM).with_text(text);
    let set = Element::new("set", ns::RSM);
    let set = match ends {
        Some((first, last)) => {
            set.with_child(element("first", first).with("index", &index.to_string())).with_child(element("last", last))
        }
        None => set,
    };
    set.with_child(element("count", &count.to_string()))
}

fn bad(what: &str) -> StanzaError {
    StanzaError::new(Condition::BadRequest).kind(ErrorKind::Modify).text(format!("invalid {what} in the result set"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(request: &[(&str, &str)]) -> String {
        let list: Vec<String> = ["a", "b", "c", "d", "e"].map(str::to_owned).to_vec();
        let set = request
            .iter()
            .fold(Element::new("set", ns::RSM), |set, (name, text)| set.with_child(Element::new(name, ns::RSM).with_text(text)));
        match page(&list, |item| item.as_str(), Some(&set), 3) {
            Ok(page) => {
                let index = page.set.unwrap().child("first", ns::RSM).map(|first| first.attribute("index").unwrap().to_owned());
                format!("{} at {}", page.items.concat(), index.unwrap_or_else(|| "-".into()))
            }
            Err(error) => error.text.unwrap(),
        }
    }

    #[test]
    fn pages_are_cut_as_asked() {
        for (request, expected) in [
            (&[][..], "abc at 0"),
            (&[("max", "2")], "ab at 0"),
            (&[("max", "2"), ("after", "b")], "cd at 2"),
            (&[("max", "2"), ("after", "bb")], "cd at 2"),
            (&[("max", "9"), ("after", "e")], " at -"),
            (&[("max", "2"), ("before", "")], "de at 3"),
            (&[("max", "2"), ("before", "d")], "bc at 1"),
            (&[("max", "2"), ("index", "4")], "e at 4"),
            (&[("max", "0")], " at -"),
            (&[("max", "x")], "invalid max in the result set"),
            (&[("after", "a"), ("before", "b")], "invalid combination of after, before and index in the result set"),
        ] {
            assert_eq!(ask(request), expected, "{request:?}");
        }
    }

    #[test]
    fn a_list_that_is_too_long_says_so() {
        let list = ["a", "b", "c"];
        let whole = page(&list, |item| item, None, 3).unwrap();
        assert_eq!((whole.items.len(), whole.set), (3, None));
        let cut = page(&list, |item| item, None, 2).unwrap();
        assert_eq!((cut.items.len(), cut.set.unwrap().child("count", ns::RSM).unwrap().text()), (2, "3".to_owned()));
    }
}
