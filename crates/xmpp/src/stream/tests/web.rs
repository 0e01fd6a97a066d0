//! RFC 7395.

use super::*;

#[test]
fn each_element_is_a_message_of_its_own() {
    let script = "W: <?xml version='1.0'?>{open}\nW: {plain}\nW: {open}\nL: known\nW: {bind}\nB: phone\nW: <close xmlns='…framing'/>\nX: close";
    check(
        Way::Web,
        script,
        expect![[r#"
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
        "#]],
    );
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
    check_each(
        Way::Web,
        "W: {open}",
        &scripts,
        expect![[r#"
        W: <auth xmlns='…sasl'>
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>WebSocket: a message must contain exactly one complete element</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
        W: {plain}{plain}
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>WebSocket: a message must contain exactly one complete element</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
        W: </stream:stream>
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>WebSocket: a message must contain exactly one complete element</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
        W: {open}
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>the stream header must come first, and only once</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
        W: <open/>
          S: <stream:error><invalid-namespace xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>&lt;open/&gt; must be in the namespace …framing</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
        W: {starttls}
          S: <failure xmlns='…tls'/>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
        C: {plain}
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>WebSocket: client frames must be masked</text></stream:error>
          S: <close xmlns="…framing" />
          Frame([136, 2, 3, 232])
          Close
    "#]],
    );
}
