//! The part of a peer's stream that is the same for all roles: the parser, our header, and the pending events.

use std::collections::VecDeque;

use super::{End, Event, PeerLimits};
use crate::element::write_plain_attribute;
use crate::parser::PeerParser;
use crate::{BareJid, StreamCondition, StreamHeader, ns};

/// What a [`super::Role`] acts on.
pub struct Wire {
    pub(super) parser: PeerParser,
    pub(super) events: VecDeque<Event>,
    pub(super) end: Option<End>,
    pub(crate) limits: PeerLimits,
    pub(crate) is_proven: bool,
    pub(crate) peer_bytes_max: Option<usize>,
    pub(crate) counted: Option<u64>,
    pub(crate) peer_repeats: bool,
    namespace: &'static str,
    has_sent_header: bool,
}

impl Wire {
    pub(crate) fn new(namespace: &'static str, limits: PeerLimits) -> Wire {
        let (parser, events) = (PeerParser::new(limits.unproven), VecDeque::new());
        Wire {
            parser,
            events,
            end: None,
            limits,
            is_proven: false,
            peer_bytes_max: None,
            counted: None,
            peer_repeats: false,
            namespace,
            has_sent_header: false,
        }
    }

    pub(crate) fn emit(&mut self, event: Event) {
        self.events.push_back(event);
    }

    pub(crate) fn send(&mut self, xml: impl ToString) {
        self.emit(Event::Send(xml.to_string()));
    }

    pub(crate) fn send_header(&mut self, attributes: &[(&str, &str)]) {
        self.has_sent_header = true;
        self.send(self.header(attributes));
    }

    /// Discards all that came in cleartext, so that nobody can slip it into the encrypted stream (RFC 6120 §5.4.3.3).
    pub(crate) fn start_tls(&mut self) {
        self.parser = PeerParser::new(self.limits.unproven);
        self.has_sent_header = false;
        self.emit(Event::StartTls);
    }

    pub(crate) fn restart(&mut self) {
        self.parser.restart();
        self.has_sent_header = false;
    }

    pub(crate) fn prove(&mut self, domain: &BareJid) {
        self.is_proven = true;
        self.parser.skip_above(self.limits.proven);
        self.emit(Event::Proven(domain.clone()));
    }

    /// Handles an element that the role does not expect. It does not end a stream that many users may share.
    pub(crate) fn unexpected(&mut self, expected: &str) -> Result<(), End> {
        if !self.is_proven {
            return Err(End::ours(StreamCondition::NotAuthorized, format!("expected {expected}")));
        }
        self.emit(Event::Dropped("it is no stanza"));
        Ok(())
    }

    pub(super) fn check(&self, header: &StreamHeader) -> Result<(), End> {
        if header.default_namespace == self.namespace {
            return Ok(());
        }
        Err(End::ours(StreamCondition::InvalidNamespace, format!("expected a stream of {}; check the port", self.namespace)))
    }

    pub(super) fn missing_header(&self) -> String {
        if self.has_sent_header { String::new() } else { self.header(&[]) }
    }

    fn header(&self, attributes: &[(&str, &str)]) -> String {
        let mut out = format!("<?xml version='1.0'?><stream:stream xmlns='{}' xmlns:stream='{}'", self.namespace, ns::STREAM);
        let of_servers = [("xmlns:db", ns::DIALBACK), ("version", "1.0")];
        for (name, value) in of_servers.iter().filter(|_| self.namespace == ns::SERVER).chain(attributes) {
            write_plain_attribute(&mut out, name, value);
        }
        out + ">"
    }
}
