//! Reads on after a stanza that the parser does not take, so that its sender gets a stanza error and keeps its stream.

use std::ops::ControlFlow;

use super::fault::Fault;
use super::scanner::Scanner;
use super::skipper::Skipper;
use super::{Limit, Parser, Phase, XmlEvent, tree, well_formed};
use crate::element::Element;
use crate::stream_error::StreamError;

/// Which stanzas the parser skips. Any other fault ends the stream.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Skip {
    Nothing,
    /// Those above `stanza_bytes_max`, up to this size.
    Oversized {
        bytes_max: usize,
    },
    /// All that exceed a limit or break the rules for namespaces.
    Faulty,
}

#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Parsed {
    Read(XmlEvent),
    Skipped(Skipped),
}

#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Skipped {
    /// The stanza's name, addresses, id and type; `None` if those cannot be read either.
    pub start: Option<Element>,
    pub why: String,
    /// The stanza's size.
    pub bytes: usize,
}

/// A stanza whose end has not come yet.
pub(super) struct Skipping {
    skipper: Skipper,
    fault: Fault,
    bytes: usize,
}

impl Parser {
    /// Like [`Parser::next`]. `skip` must not change within a stanza.
    pub(crate) fn next_or_skip(&mut self, skip: Skip) -> Result<Option<Parsed>, StreamError> {
        if skip != Skip::Nothing && matches!(self.phase, Phase::Stream) {
            match self.read_or_skip(skip) {
                Ok(parsed) => return Ok(parsed),
                Err(fault) => self.end(Phase::Failed(Box::new(fault.into_error("stanza")))),
            }
        }

        debug_assert!(self.skipping.is_none(), "the rest of a skipped stanza would be read as stanzas");
        Ok(self.next()?.map(Parsed::Read))
    }

    /// Describes an oversized stanza of `bytes` bytes, of which the transport has kept only the `beginning`.
    pub(crate) fn truncated(&mut self, beginning: &[u8], bytes: usize) -> Skipped {
        let mut skipper = Skipper::default();
        let start = skipper.skip(beginning).ok().and_then(|_| self.start_of(&skipper));
        Skipped { start, why: Limit::Stanza.text(&self.limits), bytes }
    }

    fn read_or_skip(&mut self, skip: Skip) -> Result<Option<Parsed>, Fault> {
        if let Some(skipping) = self.skipping.take() {
            return self.skip_unread(skipping, skip);
        }

        let fault = loop {
            match self.step() {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(event)) => return Ok(event.map(Parsed::Read)),
                Err(fault) if self.may_skip(&fault, skip) => break fault,
                Err(fault) => return Err(fault),
            }
        };

        self.scanner = Scanner::default();
        self.open.clear();
        self.namespaces.leave_stanza();
        self.skip_unread(Box::new(Skipping { skipper: Skipper::default(), fault, bytes: 0 }), skip)
    }

    fn may_skip(&self, fault: &Fault, skip: Skip) -> bool {
        match skip {
            Skip::Nothing => false,
            Skip::Oversized { .. } => fault.is_too_big(),
            // Scopes open only while the tree is built, so the stanza's end is certain then.
            Skip::Faulty => fault.is_limit() || self.namespaces.is_in_stanza(),
        }
    }

    fn skip_unread(&mut self, mut skipping: Box<Skipping>, skip: Skip) -> Result<Option<Parsed>, Fault> {
        let allowed = match skip {
            Skip::Oversized { bytes_max } => self.unread().min(bytes_max.saturating_sub(skipping.bytes)),
            Skip::Nothing | Skip::Faulty => self.unread(),
        };
        let end = skipping.skipper.skip(&self.buffer.unread()[..allowed])?;

        let taken = end.unwrap_or(allowed);
        self.consume(taken);
        skipping.bytes = skipping.bytes.saturating_add(taken);

        if end.is_some() {
            let Skipping { skipper, fault, bytes } = *skipping;
            let why = fault.into_error("stanza").text.unwrap_or_default();
            return Ok(Some(Parsed::Skipped(Skipped { start: self.start_of(&skipper), why, bytes })));
        }
        if self.unread() > 0 {
            return Err(skipping.fault);
        }

        self.skipping = Some(skipping);
        Ok(None)
    }

    fn start_of(&mut self, skipper: &Skipper) -> Option<Element> {
        let tag = skipper.start_tag().filter(|tag| well_formed::start_tag(tag).is_ok())?;
        let start = tree::read(&tag, &mut self.namespaces, usize::MAX).ok();
        self.namespaces.leave_stanza();
        start
    }
}
