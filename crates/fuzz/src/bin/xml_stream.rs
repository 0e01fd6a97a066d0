//! The XML stream: the parser alone, a client's stream, and the stream to a host, which skips oversized stanzas.

#![no_main]

use conclave_fuzz::{LIMITS, check_relayed, piece_bytes, serve, settings};
use conclave_xmpp::component::ToHost;
use conclave_xmpp::peer::{Event, PeerLimits};
use conclave_xmpp::{BareJid, FullJid, Parser, Stream, XmlEvent, ns, stanza_text};

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let events = parse(input, usize::MAX);
    assert_eq!(events, parse(input, piece_bytes(input)), "the result depends on the pieces");

    for event in events {
        let XmlEvent::Element(element) = event else { continue };
        let mut text = String::new();
        element.write(&mut text, ns::CLIENT);
        assert_eq!(stanza_text::element(text.as_bytes()), Ok(element), "{text}");
    }

    serve(Stream::new(settings(), [2; 32], None), input);
    read_from_host(input);
});

/// The events before the first error.
fn parse(input: &[u8], piece_bytes: usize) -> Vec<XmlEvent> {
    let mut parser = Parser::new(LIMITS);
    let mut events = Vec::new();

    for piece in input.chunks(piece_bytes) {
        parser.push(piece);
        while let Some(next) = parser.next().transpose() {
            let Ok(event) = next else { return events };
            events.push(event);
        }
    }
    events
}

fn read_from_host(input: &[u8]) {
    let domain = BareJid::parse("conference.localhost").unwrap();
    let mut stream =
        ToHost::begin(domain.clone(), vec![domain], "secret".to_owned(), PeerLimits { unproven: LIMITS, proven: LIMITS });

    for piece in input.chunks(piece_bytes(input)) {
        stream.push(piece);
        while let Some(next) = stream.poll().transpose() {
            match next {
                Ok(Event::Stanza(stanza)) => check_relayed(&stanza, &FullJid::parse("user@localhost/phone").unwrap()),
                Ok(_) => {}
                Err(_) => return,
            }
        }
    }
}
