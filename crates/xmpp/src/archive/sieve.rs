//! Rejects most stored records that cannot match a query, by their bytes. Decoding a record costs several times as much.

use std::cell::{Cell, RefCell};

use memchr::memmem::Finder;

use super::Words;

/// The end of both namespaces of XEP-0428.
const FALLBACK: &str = "fallback:0";

/// A test that each match of a query passes. It may pass other records too.
///
/// It does not join the texts around an element inside a body, which RFC 6121 §5.2.3 forbids.
pub struct Sieve {
    /// A part of the address in `with`.
    name: Option<Finder<'static>>,
    /// The pieces of the words, in lower case.
    pieces: Vec<Finder<'static>>,
    /// The content of the last record, in lower case. It is kept for its allocation.
    lowered: RefCell<Vec<u8>>,
    /// A search joins the texts around the quote of a reply.
    fallback: Finder<'static>,
    rejected_bytes: Cell<usize>,
}

impl Sieve {
    /// `None` if it would pass every record.
    pub fn new(name: Option<&str>, words: &Words) -> Option<Sieve> {
        let finder = |text: &str| Finder::new(text).into_owned();
        let (name, pieces) = (name.map(finder), Vec::from_iter(words.pieces().map(finder)));

        let can_reject = name.is_some() || !pieces.is_empty();
        can_reject.then(|| Sieve {
            name,
            pieces,
            lowered: RefCell::default(),
            fallback: finder(FALLBACK),
            rejected_bytes: Cell::new(0),
        })
    }

    /// `record` has the addresses as plain text. `content` gives the XML in it, if it can.
    pub fn passes<'a>(&self, record: &'a [u8], content: impl FnOnce(&'a [u8]) -> Option<&'a [u8]>) -> bool {
        let has_name = self.name.as_ref().is_none_or(|name| name.find(record).is_some());
        let passes = has_name && (self.pieces.is_empty() || content(record).is_none_or(|xml| self.may_have_words(xml)));
        if !passes {
            self.rejected_bytes.update(|bytes| bytes + record.len());
        }
        passes
    }

    /// The size of the records that have not passed.
    pub(super) fn rejected_bytes(&self) -> usize {
        self.rejected_bytes.get()
    }

    /// A search folds other characters to ASCII letters, and decodes links. So only plain ASCII shows what it lacks.
    fn may_have_words(&self, xml: &[u8]) -> bool {
        if !xml.is_ascii() || xml.contains(&b'%') || self.fallback.find(xml).is_some() {
            return true;
        }

        let mut lowered = self.lowered.borrow_mut();
        lowered.clear();
        lowered.extend(xml.iter().map(u8::to_ascii_lowercase));
        self.pieces.iter().all(|piece| piece.find(&lowered).is_some())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{Element, Fragment, ns};

    fn passes(name: Option<&str>, words: &str, record: &str) -> bool {
        Sieve::new(name, &Words::parse(words).unwrap()).is_none_or(|sieve| sieve.passes(record.as_bytes(), Some))
    }

    #[test]
    fn plain_text_without_the_name_or_a_word_is_rejected() {
        assert!(passes(Some("ann@"), "TEA r&d", "ann@x<body>R&amp;D Teapot</body>"));
        assert!(!passes(Some("bob@"), "tea", "ann@x<body>tea</body>"));
        assert!(!passes(None, "tea milk", "<body>tea</body>"));
        assert!(!passes(None, "чай", "<body>tea</body>"));
    }

    proptest! {
        #[test]
        fn each_match_passes(
            text in prop::collection::vec("[aAeb&<'\" \n.]|é|ß|ｂ|%41|://", 1..12),
            words in "[abs&<'\" .éE]{1,3}",
        ) {
            let content = Fragment::of(&[Element::new("body", ns::CLIENT).with_text(&text.concat())]);
            if Words::parse(&words).unwrap().are_in(content.as_str()) {
                prop_assert!(passes(None, &words, content.as_str()));
            }
        }
    }
}
