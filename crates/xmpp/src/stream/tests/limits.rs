//! XEP-0478: a stream announces the limits that it enforces.

use super::*;

const TOO_BIG: &str = "<stanza-too-big xmlns='urn:xmpp:errors'/></stream:error>";

/// A stream with a smaller limit before the login, on all its bytes together.
fn strict(way: Way) -> Stream {
    let before_authentication = ParserLimits { stanza_bytes_max: 1000, stream_bytes_max: Some(1000), ..LIMITS };
    let settings = Arc::new(StreamSettings { before_authentication, ..StreamSettings::clone(&open(way).settings) });
    let stream = match way {
        Way::Web => Stream::over_web(settings, [2; 32], Some(bindable())),
        _ => Stream::new(settings, [2; 32], Some(bindable())),
    };
    stream.idle_after(Some(300))
}

fn said(stream: &mut Stream, script: &str) -> String {
    let mut out = Vec::new();
    script.lines().for_each(|line| step(stream, line, usize::MAX, &mut out));
    let text = |action| if let Action::Send(bytes) = action { String::from_utf8(bytes).ok() } else { None };
    out.into_iter().filter_map(text).collect()
}

fn last<'a>(said: &'a str, limit: &str) -> Option<&'a str> {
    said.rsplit_once(&format!("<{limit}>"))?.1.split('<').next()
}

#[test]
fn an_element_may_have_exactly_the_announced_bytes() {
    let inline = "C: {header}<authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0\
                  </initial-response><bind xmlns='urn:xmpp:bind:0'/></authenticate>\nL: known\nB: phone";
    for (way, script, is_logged_in) in [
        (Way::Direct, OPEN, false),
        (Way::Direct, RESTARTED, true),
        (Way::Direct, inline, true),
        (Way::Web, "W: {open}", false),
        (Way::Web, "W: {open}\nW: {plain}\nL: known\nW: {open}", true),
    ] {
        for excess in [0, 1] {
            let mut stream = strict(way);
            let features = said(&mut stream, script);
            let bytes: usize = last(&features, "max-bytes").unwrap().parse().unwrap();
            assert_eq!(bytes == LIMITS.stanza_bytes_max, is_logged_in, "{features}");
            assert_eq!(last(&features, "idle-seconds"), is_logged_in.then_some("300"), "{features}");
            let element = format!("{:<1$}/>", "<r xmlns='urn:xmpp:sm:3'", bytes + excess - 2);
            let answer = said(&mut stream, &format!("{}{element}", &script[..3]));
            match excess {
                0 => assert_eq!(answer, "", "{script}"),
                _ => assert!(answer.contains("<policy-violation ") && answer.contains(TOO_BIG), "{script}: {answer}"),
            }
        }
    }
}

#[test]
fn other_violations_are_not_called_too_big() {
    let answer = said(&mut strict(Way::Direct), &format!("{BOUND}\nC: {}", "<a>".repeat(LIMITS.depth_max + 1)));
    assert!(answer.contains("<policy-violation ") && !answer.contains(TOO_BIG), "{answer}");
}

/// What comes before, the words of the refusal, the greatest length that passes, and the client's bytes for a length.
type Row = (&'static str, &'static str, usize, fn(usize) -> String);

#[test]
fn each_value_passes_at_its_limit_and_is_refused_above_it_by_name() {
    fn greeting(bytes: usize) -> String {
        header(&format!("to='localhost' version='1.0' xml:lang='{}'", "l".repeat(bytes)))
    }
    fn bind(resource: &str) -> String {
        format!("<iq type='set' id='b'><bind xmlns='…bind'><resource>{resource}</resource></bind></iq>")
    }
    let rows: [Row; 10] = [
        (LOGGED_IN, "xml:lang may have at most 64 bytes", 64, greeting),
        (RESTARTED, "a resource may have at most 256 bytes", 256, |n| bind(&"r".repeat(n))),
        (RESTARTED, "a resource may have at most 256 bytes", 256 / "&apos;".len(), |n| bind(&"'".repeat(n))),
        // Preparation turns each of these into twelve bytes.
        (RESTARTED, "a resource may have at most 256 bytes", 256 / 12, |n| bind(&"\u{3300}".repeat(n))),
        (BOUND, "id may have at most 1024 bytes", 1024, |n| format!("<message id='{}'/>", "i".repeat(n))),
        (BOUND, "xml:lang may have at most 64 bytes", 64, |n| format!("<message xml:lang='{}'/>", "l".repeat(n))),
        // Preparation drops soft hyphens.
        (BOUND, "to may have at most 3071 bytes", 1533, |n| format!("<presence to='r@c/n{}'/>", "\u{ad}".repeat(n))),
        (BOUND, "may have at most 20000 bytes as XML", 4992, |n| format!("<message><body>{}</body></message>", ">".repeat(n))),
        (BOUND, "may have at most 20000 bytes as XML", 3330, |n| format!("<message a='{}'/>", "\"".repeat(n))),
        (BOUND, "may have at most 20000 bytes as XML", 19, |n| {
            format!("<message xmlns:p='{}'>{}</message>", "n".repeat(1000), "<p:a/>".repeat(n))
        }),
    ];
    let mut wrong = Vec::new();
    for (row, (before, words, max, bytes)) in rows.into_iter().enumerate() {
        let [within, above] = [max, max + 1].map(|n| said(&mut open(Way::Direct), &format!("{before}\nC: {}", bytes(n))));
        if within.contains("error") || !above.contains(words) || above.len() > 3000 {
            wrong.push(format!("row {row}: {within} and then {above}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_tag_that_makes_the_resource_too_long_is_left_out() {
    for (bytes, is_tagged) in [(200, true), (300, false)] {
        let script = format!(
            "{OPEN}\nC: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0\
             </initial-response><bind xmlns='urn:xmpp:bind:0'><tag>{}</tag></bind></authenticate>\nL: known",
            "t".repeat(bytes)
        );
        let transcript = play(Way::Direct, &script, usize::MAX);
        assert_eq!(transcript.split_once("Bind { resource: ").unwrap().1.contains("tttt/"), is_tagged);
    }
}
