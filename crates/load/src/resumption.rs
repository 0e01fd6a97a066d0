//! The state that a client needs to acknowledge stanzas and to resume its session (XEP-0198).

use conclave_xmpp::ns;
use memchr::memchr_iter;

pub const ENABLE: &str = "<enable xmlns='urn:xmpp:sm:3' resume='true'/>";

const STANZA_TAGS: [&[u8]; 3] = [b"<message", b"<presence", b"<iq"];

#[derive(Clone)]
pub struct Resumption {
    /// The `id` of `<enabled/>`.
    token: String,
    /// The stanzas received since `<enabled/>`.
    handled: usize,
}

impl Resumption {
    pub fn new(token: &str) -> Resumption {
        Resumption { token: token.to_owned(), handled: 0 }
    }

    pub fn count_stanza(&mut self) {
        self.handled += 1;
    }

    /// Counts start tags, to avoid parsing. So no stanza may contain another, as carbons and archive results do.
    pub fn count_stanzas_in(&mut self, bytes: &[u8]) {
        for at in memchr_iter(b'<', bytes) {
            if STANZA_TAGS.iter().any(|tag| bytes[at..].starts_with(tag)) {
                self.count_stanza();
            }
        }
    }

    pub fn acknowledgement(&self) -> String {
        format!("<a xmlns='{}' h='{}'/>", ns::SM, self.handled)
    }

    pub fn resume_request(&self) -> String {
        format!("<resume xmlns='{}' previd='{}' h='{}'/>", ns::SM, self.token, self.handled)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stanza_counts_once_and_other_elements_do_not_count() {
        let mut resumption = Resumption::new("token");
        resumption.count_stanzas_in(b"<presence from='a'><x><item/></x></presence><message from='a'><subject");
        resumption.count_stanzas_in(b"/></message><r xmlns='urn:xmpp:sm:3'/><iq type='result'/>");

        assert_eq!(resumption.acknowledgement(), "<a xmlns='urn:xmpp:sm:3' h='3'/>");
        assert_eq!(resumption.resume_request(), "<resume xmlns='urn:xmpp:sm:3' previd='token' h='3'/>");
    }
}
