//! XEP-0478: a stream announces the limits that it enforces.

use super::*;

const TOO_BIG: &str = "<stanza-too-big xmlns='urn:xmpp:errors'/></stream:error>";

/// A stream with a smaller limit before the login, on all its bytes together.
fn strict(way: Way) -> Stream {
    let before_authentication = Limits { stanza_bytes_max: 1000, stream_bytes_max: Some(1000), ..LIMITS };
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
