//! Serializes and parses the stanzas that nodes send to each other.

use crate::element::Element;
use crate::jid::{FullJid, Jid};
use crate::parser::{Parser, ParserLimits, XmlEvent};
use crate::stanza::{Stanza, StanzaFault};
use crate::start_tags::{self, RawElement};

/// A client's stream header. The parser reads it before a standalone stanza, so that the stream's namespaces are in scope.
const HEADER: &[u8] = b"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' version='1.0'>";

/// The parser limits for stanzas from other nodes. They must admit every stanza that a node has accepted from a client. Such a
/// stanza may have grown when it was serialized again.
const LIMITS: ParserLimits = ParserLimits {
    stanza_bytes_max: usize::MAX / 8,
    depth_max: usize::MAX,
    attributes_max: usize::MAX,
    namespaces_max: usize::MAX,
    stream_bytes_max: None,
};

/// Why the bytes are not a valid stanza.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NoStanza(pub String);

impl Stanza {
    /// Serializes the stanza with the given `from` and `to`. If `to` is the address that the client wrote, the output keeps the
    /// client's spelling instead of the normalised one.
    pub fn to_text(&self, from: &FullJid, to: &Jid) -> Vec<u8> {
        let written = self.head().to_written.as_deref().filter(|_| self.head().to.as_ref() == Some(to));
        self.relayed(from).for_receiver(written.unwrap_or(to.as_str()))
    }

    /// Reads what [`Stanza::to_text`] wrote.
    pub fn from_text(text: &[u8]) -> Result<Stanza, NoStanza> {
        match Stanza::from_element(element(text)?) {
            Ok(stanza) => Ok(stanza),
            Err(StanzaFault::Unsupported) => Err(NoStanza("an element that is not a stanza".to_owned())),
            Err(StanzaFault::Faulty(_)) => Err(NoStanza("a stanza with invalid attributes".to_owned())),
        }
    }
}

/// Parses elements that follow each other, with the namespaces of a client's stream in scope.
pub fn elements(text: &[u8]) -> Result<Vec<Element>, NoStanza> {
    Ok(element(&[b"<all>", text, b"</all>"].concat())?.into_children().collect())
}

/// Parses one element, with the namespaces of a client's stream in scope.
pub fn element(text: &[u8]) -> Result<Element, NoStanza> {
    let mut parser = Parser::new(LIMITS);
    parser.push(HEADER);
    parser.push(text);
    loop {
        match parser.next() {
            Ok(Some(XmlEvent::StreamOpen(_))) => {}
            Ok(Some(XmlEvent::Element(element))) => return Ok(element),
            Ok(Some(XmlEvent::StreamClose) | None) => return Err(NoStanza("an incomplete element".to_owned())),
            Err(error) => return Err(NoStanza(format!("{error:?}"))),
        }
    }
}

/// Finds the elements that [`Element::write`] has written one after the other. That is far quicker than a parse, but does not
/// validate them, so the text must not come from a client.
pub fn split(written: &str) -> Result<Vec<RawElement<'_>>, NoStanza> {
    let elements: Vec<RawElement<'_>> = start_tags::elements(written).collect();
    if elements.iter().map(|element| element.xml.len()).sum::<usize>() != written.len() {
        return Err(NoStanza("an incomplete element".to_owned()));
    }
    Ok(elements)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_a_client_may_send_comes_back_as_it_was() {
        let (from, to) = (FullJid::parse("a@b/c").unwrap(), Jid::parse("r@s").unwrap());
        let attributes = |namespaces: usize| -> String {
            (0..60).map(|number| format!(" p{}:a{number}='{number}'", number % namespaces)).collect()
        };
        let declared = |namespaces: usize| -> String { (0..namespaces).map(|at| format!(" xmlns:p{at}='urn:{at}'")).collect() };
        for namespaces in [1, 3, 60] {
            let open = format!("<x xmlns='urn:x'{}>", attributes(namespaces));
            let nested = format!("{}{}", open.repeat(40), "</x>".repeat(40));
            let text = format!("<message{} to='r@s' from='a@b/c'>{nested}</message>", declared(namespaces));
            let stanza = Stanza::from_text(text.as_bytes()).unwrap();
            assert_eq!(Stanza::from_text(&stanza.to_text(&from, &to)).as_ref(), Ok(&stanza));
        }
    }

    #[test]
    fn a_stanza_comes_back_as_it_was() {
        let (from, to) = (FullJid::parse("a@b/c").unwrap(), Jid::parse("r@s/n'<&").unwrap());
        for text in [
            "<message to='r@s/n&apos;&lt;&amp;' from='a@b/c' id='1&quot;' type='groupchat' xml:lang='de'><body>&lt;ö</body><x xmlns='urn:x' a='1'/></message>",
            "<presence to='r@s/n&apos;&lt;&amp;' from='a@b/c' type='unavailable'/>",
            "<presence to='r@s/n&apos;&#xad;&lt;&amp;' from='a@b/c'/>",
            "<iq to='r@s/n&apos;&lt;&amp;' from='a@b/c' id='q' type='get'><query xmlns='urn:y'><item xmlns=''/></query></iq>",
        ] {
            let stanza = Stanza::from_text(text.as_bytes()).unwrap();
            assert_eq!(Stanza::from_text(&stanza.to_text(&from, &to)).unwrap(), stanza);
        }
        for text in ["", "<message", "<message><body></message>", "<query/>", "<iq to='@'/>"] {
            assert!(Stanza::from_text(text.as_bytes()).is_err(), "{text}");
        }
    }
}
