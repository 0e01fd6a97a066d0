//! No stanza ends the stream of an authenticated peer, or changes how the next one is read.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::properties::{bytes, element};
use super::*;

const TIGHT: ParserLimits = ParserLimits { stanza_bytes_max: 200, depth_max: 3, attributes_max: 5, namespaces_max: 5, ..LIMITS };

/// One line for each event after the header, and one for an error.
fn read(namespace: &str, limits: ParserLimits, stanzas: &[u8], chunk: usize) -> Vec<String> {
    let mut parser = PeerParser::new(ParserLimits { namespaces_max: limits.namespaces_max, ..LIMITS });
    parser.push(HEADER.replace(ns::CLIENT, namespace).as_bytes());
    assert!(matches!(parser.next(), Ok(Some(Parsed::Read(XmlEvent::StreamOpen(open)))) if open.default_namespace == namespace));
    parser.skip_above(limits);
    let mut lines = Vec::new();
    for piece in stanzas.chunks(chunk) {
        parser.push(piece);
        while let Some(xml) = parser.next().transpose() {
            lines.push(match xml {
                Ok(Parsed::Read(event)) => line(&event),
                Ok(Parsed::Skipped(Skipped { start, .. })) => format!("skipped {start:?}"),
                Err(error) => return [lines, vec![error.condition.as_str().to_owned()]].concat(),
            });
        }
        assert!(parser.parser.unread() <= limits.stanza_bytes_max, "a skipped stanza is not held");
    }
    lines
}

#[test]
fn stanzas_of_peers_are_read_as_those_of_clients_also_when_forwarded() {
    let written = "<message><forwarded xmlns='urn:xmpp:forward:0'><message xmlns='jabber:client'><body>a</body></message>\
                   </forwarded></message>";
    for namespace in [ns::SERVER, ns::COMPONENT] {
        let foreign = written.replace(ns::CLIENT, namespace);
        assert_eq!(read(namespace, LIMITS, [written, &foreign].concat().as_bytes(), 7), [written; 2]);
        assert_eq!(elements(LIMITS, &[HEADER.as_bytes(), foreign.as_bytes()])[0].to_string(), foreign, "not so for a client");
    }
}

#[test]
fn a_skipped_stanza_gives_its_addresses_and_the_next_one_is_read() {
    let many = |name: &str| (0..200).map(|n| format!(" {name}{n}='/>'")).collect::<String>();
    for (attributes, content) in [
        (String::new(), "&apos;".repeat(60_000)),
        (String::new(), "<a>".repeat(300) + &"</a>".repeat(300)),
        (String::new(), format!("<a{}/>", many("a"))),
        (String::new(), "<a xmlns='a' xmlns:b='b' xmlns:c='c' xmlns:d='d'/>".to_owned()),
        (String::new(), "<a xmlns='a'><b:undeclared/></a>".to_owned()),
        (String::new(), "<a xmlns:s='jabber:server' xmlns:c='jabber:client' s:a='' c:a=''/>".to_owned()),
        (many("a"), "<![CDATA[</message><iq/>]>]]]>".to_owned()),
        (format!(" id='{}'", "&apos;".repeat(60_000)), String::new()),
    ] {
        let stanzas = format!("<message{attributes}\nfrom = \"a@b/c d\" to='e'>{content}</message> <presence/>");
        for chunk in [1, 1000, usize::MAX] {
            let lines = read(ns::SERVER, TIGHT, stanzas.as_bytes(), chunk);
            assert_eq!(lines, ["skipped Some(<message from='a@b/c d' to='e'/>)", "<presence/>"], "{stanzas:.100}");
        }
    }
}

#[test]
fn xml_without_a_certain_end_still_ends_the_stream() {
    assert_eq!(read(ns::SERVER, TIGHT, b"<a></b><iq/>", 1), ["not-well-formed"]);
    assert_eq!(read(ns::SERVER, TIGHT, b"<a><a><a><a><!-- </a></a></a></a><iq/> -->", 1), ["policy-violation"]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(114), ..ProptestConfig::default() })]

    #[test]
    fn just_the_stanzas_that_exceed_a_limit_are_skipped(all in prop::collection::vec(element(), 1..5), chunk in 1..300_usize) {
        let written: Vec<String> = all.iter().map(Element::to_string).collect();
        let lines = read(ns::SERVER, TIGHT, written.concat().as_bytes(), chunk);
        prop_assert_eq!(lines.len(), written.len());
        for (line, written) in lines.iter().zip(&written) {
            let fits = !elements(TIGHT, &[HEADER.as_bytes(), written.as_bytes()]).is_empty();
            prop_assert!(if fits { *line == visible(written) } else { line.starts_with("skipped Some") }, "{}", line);
        }
    }

    #[test]
    fn whatever_comes_is_skipped_the_same_however_it_is_cut(bytes in bytes(), stanza_bytes_max in 1..20_usize) {
        let (limits, bytes) = (ParserLimits { stanza_bytes_max, ..TIGHT }, [b"<a", &bytes[..], b"></a><a/>"].concat());
        prop_assert_eq!(read(ns::SERVER, limits, &bytes, 1), read(ns::SERVER, limits, &bytes, usize::MAX));
    }
}
