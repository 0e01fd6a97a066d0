//! Rejects most stored records that cannot match a query, by their bytes. Decoding a record costs several times as much.

use std::cell::{Cell, RefCell};

use memchr::memmem::Finder;
use memchr::{memchr, memchr2, memchr3};

use super::Words;

/// The end of both namespaces of XEP-0428.
const FALLBACK: &str = "fallback:0";

/// The start of the namespaces of corrections and retractions.
const EDIT: &str = "urn:xmpp:message-";

/// Letters and digits, the most common in stored messages first. The markup has the first ones, and the others follow English.
/// The order affects only the speed.
const BY_FREQUENCY: &[u8] = b"bodyxmlnsurpetaihcwfg0123456789vkjqz";

/// Rejecting a record takes at most a quarter of the time of decoding and searching it.
pub(super) const REJECTIONS_PER_SEARCH: usize = 4;

/// The name by which an archive's index finds the messages of one party.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PartyName {
    /// The sender's nick in a room.
    Nick(String),
    /// The local part of a real JID.
    LocalPart(String),
}

/// A test that each match of a query passes. It may pass other records too.
///
/// It does not join the texts around an element inside a body, which RFC 6121 §5.2.3 forbids.
pub struct Sieve {
    party: Option<PartyName>,
    /// A part of the markup that each match has.
    markup: Option<Finder<'static>>,
    /// The pieces of the words, in lower case.
    pieces: Vec<Finder<'static>>,
    /// The byte of the pieces that the fewest messages are expected to have.
    rarest: Option<u8>,
    /// The content of the last record, in lower case. It is kept for its allocation.
    lowered: RefCell<Vec<u8>>,
    /// A search joins the texts around the quote of a reply.
    fallback: Finder<'static>,
    rejected_records: Cell<usize>,
    rejected_bytes: Cell<usize>,
}

impl Sieve {
    /// `None` if it would pass every record.
    pub fn new(party: Option<PartyName>, words: &Words) -> Option<Sieve> {
        let pieces = Vec::from_iter(words.pieces().map(finder));
        let rarest = words.pieces().flat_map(str::bytes).max_by_key(|byte| rarity(*byte));

        let can_reject = party.is_some() || !pieces.is_empty();
        can_reject.then(|| Sieve { party, pieces, rarest, ..Sieve::for_all() })
    }

    /// Passes corrections and retractions.
    pub(super) fn for_edits() -> Sieve {
        Sieve { markup: Some(finder(EDIT)), ..Sieve::for_all() }
    }

    fn for_all() -> Sieve {
        Sieve {
            party: None,
            markup: None,
            pieces: Vec::new(),
            rarest: None,
            lowered: RefCell::default(),
            fallback: finder(FALLBACK),
            rejected_records: Cell::new(0),
            rejected_bytes: Cell::new(0),
        }
    }

    /// The [party](super::ArchiveQuery::party) of each match. It is for the source's index: `passes` ignores it.
    pub fn party(&self) -> Option<&PartyName> {
        self.party.as_ref()
    }

    /// `content` gives the XML in `record`, if it can.
    pub fn passes<'a>(&self, record: &'a [u8], content: impl FnOnce(&'a [u8]) -> Option<&'a [u8]>) -> bool {
        let has_markup = self.markup.as_ref().is_none_or(|markup| markup.find(record).is_some());
        let passes = has_markup && (self.pieces.is_empty() || content(record).is_none_or(|xml| self.may_have_words(xml)));
        if !passes {
            self.rejected_records.update(|records| records + 1);
            self.rejected_bytes.update(|bytes| bytes + record.len());
        }
        passes
    }

    /// The number of records that have not passed.
    pub(super) fn rejected_records(&self) -> usize {
        self.rejected_records.get()
    }

    /// Their size.
    pub(super) fn rejected_bytes(&self) -> usize {
        self.rejected_bytes.get()
    }

    /// A search folds other characters to ASCII letters, and decodes links. So only plain ASCII shows what it lacks.
    fn may_have_words(&self, xml: &[u8]) -> bool {
        if !xml.is_ascii() {
            return true;
        }

        // Only the decoding of a link adds letters. Joining the texts around a quote does not.
        if self.rarest.is_some_and(|rarest| memchr3(rarest, rarest.to_ascii_uppercase(), b'%', xml).is_none()) {
            return false;
        }

        // One pass clears the usual message, which has neither an encoded link nor a namespace.
        if memchr2(b'%', b':', xml).is_some() && (memchr(b'%', xml).is_some() || self.fallback.find(xml).is_some()) {
            return true;
        }

        let mut lowered = self.lowered.borrow_mut();
        lowered.clear();
        lowered.extend(xml.iter().map(u8::to_ascii_lowercase));
        self.pieces.iter().all(|piece| piece.find(&lowered).is_some())
    }
}

fn rarity(byte: u8) -> usize {
    memchr(byte, BY_FREQUENCY).unwrap_or(usize::MAX)
}

fn finder(text: &str) -> Finder<'static> {
    Finder::new(text).into_owned()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{Element, Fragment, ns};

    fn passes(words: &str, record: &str) -> bool {
        Sieve::new(None, &Words::parse(words).unwrap()).is_none_or(|sieve| sieve.passes(record.as_bytes(), Some))
    }

    #[test]
    fn plain_text_without_a_word_is_rejected() {
        assert!(passes("TEA r&d", "<body>R&amp;D Teapot</body>"));
        assert!(!passes("tea milk", "<body>tea</body>"));
        assert!(!passes("чай", "<body>tea</body>"));
    }

    #[test]
    fn the_rarest_letter_may_be_a_capital_or_encoded_in_a_link() {
        assert!(passes("zebra", "<body>Zebra</body>"));
        assert!(passes("zebra", "<body>https://h/%7Aebra</body>"));
        assert!(!passes("zebra", "<body>zero</body>"));
    }

    #[test]
    fn each_namespace_of_an_edit_passes() {
        let is_edit = |namespace: &str| Sieve::for_edits().passes(format!("<x xmlns='{namespace}'/>").as_bytes(), Some);
        assert_eq!([ns::CORRECT, ns::RETRACT, ns::RETRACT_OLD, ns::REACTIONS].map(is_edit), [true, true, true, false]);
    }

    proptest! {
        #[test]
        fn each_match_passes(
            text in prop::collection::vec("[aAeb&<'\" \n.]|é|ß|ｂ|%41|://", 1..12),
            words in "[abs&<'\" .éE]{1,3}",
        ) {
            let content = Fragment::of(&[Element::new("body", ns::CLIENT).with_text(&text.concat())]);
            if Words::parse(&words).unwrap().are_in(content.as_str()) {
                prop_assert!(passes(&words, content.as_str()));
            }
        }
    }
}
