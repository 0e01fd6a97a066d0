//! The parser for the streams of servers and components. Many users share such a stream, so no stanza that the peer passes on
//! may end it.

use super::{Parsed, Parser, ParserLimits, Skip, XmlEvent};
use crate::stream_error::StreamError;

/// A [`Parser`] that reads `jabber:server` and `jabber:component:accept` as `jabber:client`, and can skip stanzas. The stream
/// header reports its namespace as written.
pub(crate) struct PeerParser {
    pub(super) parser: Parser,
    skip: Skip,
}

impl PeerParser {
    pub fn new(limits: ParserLimits) -> PeerParser {
        PeerParser { parser: Parser::new(limits), skip: Skip::Nothing }
    }

    /// From now on, skips each stanza that exceeds `limits` or breaks the rules for namespaces.
    pub fn skip_above(&mut self, limits: ParserLimits) {
        self.parser.set_limits(ParserLimits { stream_bytes_max: None, ..limits });
        self.skip = Skip::Faulty;
    }

    pub fn push(&mut self, bytes: &[u8]) {
        self.parser.push(bytes);
    }

    pub fn restart(&mut self) {
        self.parser.restart();
    }

    /// Like [`Parser::next`].
    pub fn next(&mut self) -> Result<Option<Parsed>, StreamError> {
        let parsed = self.parser.next_or_skip(self.skip)?;
        if matches!(parsed, Some(Parsed::Read(XmlEvent::StreamOpen(_)))) {
            self.parser.namespaces.read_as_client();
        }
        Ok(parsed)
    }
}
