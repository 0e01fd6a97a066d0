//! The parser for the streams of servers and components. Many users share such a stream, so no stanza that the peer passes on
//! may end it.

use std::ops::ControlFlow;

use super::fault::Fault;
use super::scanner::Scanner;
use super::skipper::Skipper;
use super::{Parser, ParserLimits, Phase, XmlEvent, tree, well_formed};
use crate::element::Element;
use crate::stream_error::StreamError;

/// A [`Parser`] that reads `jabber:server` and `jabber:component:accept` as `jabber:client`, and can skip stanzas. The stream
/// header reports its namespace as written.
pub(crate) struct PeerParser {
    pub(super) parser: Parser,
    may_skip: bool,
    /// The stanza that is being skipped, and why.
    skipping: Option<(Skipper, String)>,
}

#[derive(PartialEq, Eq, Debug)]
pub(crate) enum PeerXml {
    Read(XmlEvent),
    /// A stanza was skipped. `start` has its name, addresses, id and type; `None` if those cannot be read either.
    Skipped {
        start: Option<Element>,
        why: String,
    },
}

impl PeerParser {
    pub fn new(limits: ParserLimits) -> PeerParser {
        PeerParser { parser: Parser::new(limits), may_skip: false, skipping: None }
    }

    /// From now on, skips each stanza that exceeds `limits` or breaks the rules for namespaces.
    pub fn skip_above(&mut self, limits: ParserLimits) {
        self.parser.set_limits(ParserLimits { stream_bytes_max: None, ..limits });
        self.may_skip = true;
    }

    pub fn push(&mut self, bytes: &[u8]) {
        self.parser.push(bytes);
    }

    pub fn restart(&mut self) {
        self.parser.restart();
    }

    /// Like [`Parser::next`].
    pub fn next(&mut self) -> Result<Option<PeerXml>, StreamError> {
        if self.may_skip && matches!(self.parser.phase, Phase::Stream) {
            match self.read_or_skip() {
                Ok(xml) => return Ok(xml),
                Err(fault) => self.parser.end(Phase::Failed(Box::new(fault.into_error("stanza")))),
            }
        }
        let event = self.parser.next()?;
        if matches!(event, Some(XmlEvent::StreamOpen(_))) {
            self.parser.namespaces.read_as_client();
        }
        Ok(event.map(PeerXml::Read))
    }

    fn read_or_skip(&mut self) -> Result<Option<PeerXml>, Fault> {
        if let Some((skipper, why)) = self.skipping.take() {
            return self.skip(skipper, why);
        }
        let fault = loop {
            match self.parser.step() {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(event)) => return Ok(event.map(PeerXml::Read)),
                // Scopes open only while the tree is built, so the stanza's end is certain then.
                Err(fault) if fault.is_limit() || self.parser.namespaces.is_in_stanza() => break fault,
                Err(fault) => return Err(fault),
            }
        };
        self.parser.scanner = Scanner::default();
        self.parser.open.clear();
        self.parser.namespaces.leave_stanza();
        self.skip(Skipper::default(), fault.into_error("stanza").text.unwrap_or_default())
    }

    fn skip(&mut self, mut skipper: Skipper, why: String) -> Result<Option<PeerXml>, Fault> {
        let end = skipper.skip(self.parser.buffer.unread())?;
        self.parser.consume(end.unwrap_or(self.parser.unread()));
        if end.is_none() {
            self.skipping = Some((skipper, why));
            return Ok(None);
        }
        let tag = skipper.start_tag().filter(|tag| well_formed::start_tag(tag).is_ok());
        let start = tag.and_then(|tag| tree::read(&tag, &mut self.parser.namespaces, usize::MAX).ok());
        self.parser.namespaces.leave_stanza();
        Ok(Some(PeerXml::Skipped { start, why }))
    }
}
