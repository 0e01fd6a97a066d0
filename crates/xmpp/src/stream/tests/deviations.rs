//! Logins that break RFC 6120 in a harmless way.

use super::*;

const LOGIN: &str = "C: {header}
    C: {starttls}
    T: binding
    C: {header}
    C: {plain}
    L: known
    C: {header}
    C: {bind}
    B: phone";

#[test]
fn a_sloppy_client_gets_its_session() {
    let from = |from| header(&format!("to='localhost' version='1.0' from='{from}'"));
    let plain = |data| format!("<auth xmlns='…sasl' mechanism='PLAIN'>{data}</auth>");

    for (usual, sloppy) in [
        ("{starttls}", "{starttls}{newline}"),
        ("{plain}", "{plain}{newline}"),
        ("{header}", "{newline}{header}{newline}"),
        ("{header}", "\u{feff}{header}"),
        ("{header}", &from("laptop")),
        ("{header}", &from("my laptop")),
        ("{header}", &from("")),
        ("{header}", &from("other@localhost")),
        ("{plain}", &plain("{newline} AHVzZXIA{newline}c2VjcmV0{newline}")),
        ("{plain}", &plain("AHVzZXIAc2VjcmV0=")),
        ("{plain}", "<auth xmlns='…sasl' mechanism='SCRAM-SHA-1'/>{plain}"),
        ("{bind}", "<iq type='set' id='s'><session xmlns='…session'/></iq>{bind}"),
        ("{bind}", "<presence/>{bind}"),
    ] {
        let said = transcript(Way::Plain, &LOGIN.replace(usual, sloppy));

        assert!(said.contains("Authenticated { account: user@localhost }"), "{said}");
        assert!(said.ends_with("<jid>user@localhost/phone</jid></bind></iq>\n"), "{said}");
        assert!(!said.contains("stanza:"), "{said}");
    }
}

#[test]
fn white_space_hides_no_plaintext_after_starttls() {
    let script = LOGIN.replace("{starttls}", "{starttls}{newline}{header}{plain}");

    for piece in [usize::MAX, 1] {
        let said = play(Way::Plain, &script, piece);
        assert!(said.contains("Close") && !said.contains("LookUp"), "{said}");
    }
}

#[test]
fn steps_out_of_turn_use_up_the_attempts() {
    for (before, step) in [(OPEN, "<auth xmlns='…sasl' mechanism='PLAIN'/>"), (RESTARTED, "<presence/>")] {
        let said = play_after(Way::Direct, before, &format!("C: {}", step.repeat(BIND_TRIES_MAX.into())));
        assert!(said.contains("<policy-violation") && said.ends_with("Close\n"), "{said}");
    }
}
