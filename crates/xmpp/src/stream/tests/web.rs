//! RFC 7395.

use super::*;

#[test]
fn each_element_is_a_message_of_its_own() {
    let script = "W: <?xml version='1.0'?>{open}\nW: {plain}\nW: {open}\nL: known\nW: {bind}\nB: phone\nW: <close xmlns='…framing'/>\nX: close";
    transcript(Way::Web, script).assert_is(expect![[r#"
        W: <?xml version='1.0'?>{open}
          S: <open xmlns='…framing' id='jAraVd_ytrEAiN6GxaVjZciL' from='localhost' version='1.0' xml:lang='en'/>
          S: <stream:features><mechanisms xmlns='…sasl'><mechanism>SCRAM-SHA-256 SCRAM-SHA-1 PLAIN</mechanism></mechanisms><authentication xmlns='urn:xmpp:sasl:2'><mechanism>SCRAM-SHA-256 SCRAM-SHA-1 PLAIN</mechanism><inline><sm xmlns='urn:xmpp:sm:3'/><bind xmlns='urn:xmpp:bind:0'><inline><feature var='urn:xmpp:csi:0'/><feature var='urn:xmpp:sm:3'/></inline></bind></inline></authentication>[limits]</stream:features>
        W: {plain}
          LookUp { account: user@localhost }
        W: {open}
        L: known
          S: <success xmlns='…sasl'/>
          Authenticated { account: user@localhost }
          S: <open xmlns='…framing' id='b9KACm8eNRbqdUbMj3Q78YKW' from='localhost' version='1.0' xml:lang='en'/>
          S: <stream:features><bind xmlns='…bind'/><csi xmlns='urn:xmpp:csi:0'/><sm xmlns='urn:xmpp:sm:3'/>[limits]</stream:features>
        W: {bind}
          Bind { resource: "YbHnpZ05MEJhaGRB4gx5RT0v" }
        B: phone
          S: <iq id='b' type='result'><bind xmlns='…bind'><jid>user@localhost/phone</jid></bind></iq>
        W: <close xmlns='…framing'/>
          Closing
        X: close
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
    "#]]);
}

#[test]
fn a_message_that_is_not_one_element_ends_the_stream() {
    let scripts = [
        "W: <auth xmlns='…sasl'>",
        "W: {plain}{plain}",
        "W: </stream:stream>",
        "W: {open}",
        "W: <open/>",
        "W: {starttls}",
        "C: {plain}",
    ];
    transcripts(Way::Web, "W: {open}", &scripts).assert_is(expect![[r#"
        W: <auth xmlns='…sasl'>
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>WebSocket: a message must contain exactly one complete element</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 240])
          Close
        W: {plain}{plain}
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>WebSocket: a message must contain exactly one complete element</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 240])
          Close
        W: </stream:stream>
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>WebSocket: a message must contain exactly one complete element</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 240])
          Close
        W: {open}
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>the stream header must come first, and only once</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 240])
          Close
        W: <open/>
          S: <stream:error><invalid-namespace xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>&lt;open/&gt; must be in the namespace …framing</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 240])
          Close
        W: {starttls}
          S: <failure xmlns='…tls'/>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
        C: {plain}
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>WebSocket: client frames must be masked</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 234])
          Close
    "#]]);
}

/// The status with which a new stream is closed after these bytes; `None` if it stays open.
fn closed_with(bytes: &[u8]) -> Option<u16> {
    let before_authentication = ParserLimits { stanza_bytes_max: 1000, stream_bytes_max: Some(1000), ..LIMITS };
    let settings = StreamSettings { before_authentication, ..StreamSettings::clone(&open(Way::Web).settings) };
    let (mut stream, mut out) = (Stream::over_web(Arc::new(settings), [2; 32], None), Vec::new());
    bytes.chunks(100).for_each(|bytes| stream.received(bytes, &mut out));
    let [.., Action::Frame(frame), Action::Close] = &out[..] else { return None };
    Some(u16::from_be_bytes([frame[2], frame[3]]))
}

#[test]
fn frames_without_xml_are_limited_before_the_login() {
    for (name, frame) in [
        ("blanks", masked(0x81, b"    ")),
        ("empty messages", masked(0x81, b"")),
        ("pings", masked(0x89, b"ping")),
        ("pongs", masked(0x8a, b"pong")),
    ] {
        assert_eq!([100, 200].map(|number| closed_with(&frame.repeat(number))), [None, Some(1008)], "{name}");
    }
    assert_eq!(closed_with(&[masked(1, b"<"), masked(0, b"").repeat(200)].concat()), Some(1008), "empty fragments");
}

#[test]
fn the_closing_status_names_the_fault() {
    for (bytes, status) in [
        (masked(0x88, b""), 1000),
        (masked(0x80, b"a"), 1002),
        (masked(0x82, b"a"), 1003),
        (masked(0x81, b"<a>\xff</a>"), 1007),
        (masked(0x81, &[b'a'; 1001]), 1009),
    ] {
        assert_eq!(closed_with(&bytes), Some(status));
    }
}
