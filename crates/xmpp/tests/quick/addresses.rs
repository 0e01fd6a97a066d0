//! Characters newer than Unicode 3.2, and the two spellings of a domain.

use conclave_xmpp::Jid;
use conclave_xmpp::s2s::{Claim, FromServer, dialback_key};

use super::*;

#[test]
fn newer_characters_pass_unchanged_and_all_other_rules_hold() {
    for (text, prepared) in [
        ("Fox🦊@Far./Puck 🦊", "fox🦊@far/Puck 🦊"),
        ("far/☃🦊\u{fe0f}☃🌱@/ﬁ", "far/☃🦊☃🌱@/fi"),
        ("far/א 🦊 ב", "far/א 🦊 ב"),
        ("far/\u{628}\u{750}", "far/\u{628}\u{750}"),
    ] {
        assert_eq!(Jid::parse_lenient(text).unwrap().as_str(), prepared);
        assert_eq!(Jid::parse_lenient(prepared).unwrap().as_str(), prepared);
        assert!(Jid::parse(text).is_err(), "{text}");
    }

    let long = format!("far/{}", "🦊".repeat(256));
    for text in ["a 🦊@far", "🦊@a@far", "🦊@", "🦊@far/", "@far/🦊", "far/🦊\u{202e}", "far/א🦊a", &long] {
        assert!(Jid::parse_lenient(text).is_err(), "{text}");
    }
}

#[test]
fn a_jid_keeps_its_spelling_and_equals_the_other() {
    let [unicode, ascii] = ["a@münchen.example", "a@xn--mnchen-3ya.example"].map(jid);
    assert!(unicode != ascii && unicode.is_same(&ascii));
    assert!(unicode.spellings().eq([unicode.clone(), ascii.clone()]));
    assert!(ascii.spellings().eq([ascii.clone(), unicode.clone()]));

    // Stringprep turns ß into ss, but the two domains can have different owners.
    assert!(!jid("xn--fa-hia.example").spellings().any(|spelling| spelling.is_same(&jid("fass.example"))));
}

#[test]
fn a_server_may_use_either_spelling_but_cannot_pass_for_us() {
    let proven = || {
        let opening = header(ns::SERVER, "from='münchen' to='xn--bcher-kva' version='1.0'");
        let machine = FromServer::begin([jid("bücher"), jid("rooms")], Box::new(|_| true), [7; 32], [0; 32], LIMITS);
        let mut machine = after(machine, &format!("{opening}<starttls xmlns='{}'/>", ns::TLS));
        machine.secured(Box::new(|_| false));

        let mut machine = after(machine, &opening);
        machine.verified(&Claim { local: jid("bücher"), remote: jid("münchen"), id: String::new(), key: String::new() }, Ok(()));
        after(machine, "")
    };

    let key = dialback_key(&[7; 32], &jid("münchen"), &jid("bücher"), "1");
    check(
        proven,
        &[
            ("<message from='a@xn--mnchen-3ya/🦊' to='b@XN--bcher-kva'/>", "Stanza a@münchen/🦊 b@bücher"),
            ("<message from='a@xn--bcher-kva' to='rooms'/>", "End …invalid-from…"),
            ("<db:result from='xn--bcher-kva' to='rooms'>k</db:result>", "…not-allowed…"),
            ("<db:result from='far' to='xn--bcher-kva'>k</db:result>", "Verify…"),
            (&format!("<db:verify from='xn--mnchen-3ya' to='xn--bcher-kva' id='1'>{key}</db:verify>"), "…type='valid'/>"),
        ],
    );
}
