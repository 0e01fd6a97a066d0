//! Reads written stanzas as if they came in a stream.

use conclave_client::LIMITS;
use conclave_xmpp::parser::{Parser, XmlEvent};
use conclave_xmpp::{Element, StreamError};

use crate::expect::SCANSION;

/// Reads the stanzas of a script.
pub struct IncomingStream {
    parser: Parser,
}

/// A part of a stream.
pub enum Incoming {
    /// The stream's header.
    Opened,
    /// A child of the stream.
    Stanza(Element),
    /// The end of the stream.
    Closed,
}

impl IncomingStream {
    /// A stream whose header has been read. The header declares the prefix `scansion`.
    pub fn of_script() -> IncomingStream {
        let mut stream = IncomingStream { parser: Parser::new(LIMITS) };
        let header = format!(
            "<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' \
             xmlns:scansion='{SCANSION}' version='1.0'>"
        );
        stream.push(header.as_bytes());
        stream
    }

    /// Takes text in pieces of any size.
    pub fn push(&mut self, bytes: &[u8]) {
        self.parser.push(bytes);
    }

    /// The next part that has been pushed completely. The error says what is wrong with the XML.
    pub fn read(&mut self) -> Result<Option<Incoming>, String> {
        Ok(self.parser.next().map_err(explain)?.map(|event| match event {
            XmlEvent::StreamOpen(_) => Incoming::Opened,
            XmlEvent::Element(element) => Incoming::Stanza(element),
            XmlEvent::StreamClose => Incoming::Closed,
        }))
    }
}

fn explain(error: StreamError) -> String {
    error.text.as_ref().map_or_else(|| error.to_string(), |text| format!("invalid XML: {text}"))
}
