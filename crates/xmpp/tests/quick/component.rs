//! XEP-0114. Our domains are `us` and `rooms`.

use std::sync::Arc;

use conclave_xmpp::component::{FromComponent, ToHost, handshake};

use super::*;

fn to_host() -> Machine<ToHost> {
    after(ToHost::begin(jid("rooms"), vec![jid("rooms"), jid("halls")], "c".to_owned(), LIMITS), "")
}

fn listening() -> Machine<FromComponent> {
    let secrets = ["bot", "bridge"].map(|domain| (jid(domain), format!("of {domain}")));
    FromComponent::begin([jid("us"), jid("rooms")], Arc::new(secrets.into()), [0; 32], LIMITS)
}

fn from_bot() -> Machine<FromComponent> {
    after(listening(), &header(ns::COMPONENT, "to='bot'"))
}

fn proof(secret: &str) -> String {
    format!("<handshake>{}</handshake>", handshake(&"0".repeat(32), secret).to_uppercase())
}

#[test]
fn the_host_gets_a_hash_of_the_secret_and_its_refusal_is_reported() {
    let refusal = header(ns::COMPONENT, "id=''") + "<stream:error><host-unknown/><text>a\nb</text></stream:error>";
    check(
        to_host,
        &[
            // The SHA-1 of "abc".
            (&header(ns::COMPONENT, "id='ab'"), "<handshake>a9993e364706816aba3e25717850c26c9cd0d89d</handshake>"),
            (&header(ns::CLIENT, "id='ab'"), "End …invalid-namespace…check the port)"),
            (&refusal, "End the peer ended the stream with host-unknown (ab)"),
        ],
    );
}

#[test]
fn the_host_speaks_for_all_but_the_rooms_and_no_stanza_ends_its_stream() {
    check(
        || after(to_host(), &(header(ns::COMPONENT, "id='1'") + "<handshake/>")),
        &[
            ("<message from='Ann@us/a' to='r@rooms'/>", "Stanza ann@us/a r@rooms"),
            ("<message from='far' to='rooms'/>", "Stanza far rooms"),
            ("<message from='far' to='r@halls'/>", "Stanza far r@halls"),
            ("<message from='rooms' to='r@rooms'/>", "Dropped…"),
            ("<message from='halls' to='r@rooms'/>", "Dropped…"),
            ("<message from='r@ROOMS./a' to='r@rooms'/>", "Dropped…"),
            ("<message from='far' to='ann@us'/>", "Dropped…"),
            ("<message to='r@rooms'/>", "Dropped…"),
            ("<message from='ann@us/😀' to='r@rooms'/>", "Stanza ann@us/😀 r@rooms"),
            ("<message from='ann@us/\u{e000}' to='r@rooms'/>", "Dropped…"),
            ("<handshake/>", "Dropped…"),
            ("<presence from='ann@us/a' to='r@rooms/\u{e000}'/>", "Refused rooms <presence to='ann@us/a'…jid-malformed…"),
            ("<iq from='us' to='rooms' type='get' id='1'/>", "Refused rooms …bad-request…"),
            (
                &format!("<iq from='us' to='r@rooms' type='get' id='7'>{TOO_DEEP}</iq>"),
                "Refused r@rooms …id='7'…policy-violation…",
            ),
            (&format!("<iq from='us' to='r@rooms' type='error' id='7'>{TOO_DEEP}</iq>"), "Stanza us r@rooms"),
            (&format!("<iq from='us' to='r@rooms' type='error'>{TOO_DEEP}</iq>"), "Dropped…"),
            (&format!("<iq from='us' to='ann@us' type='error' id='7'>{TOO_DEEP}</iq>"), "Dropped…"),
            (&format!("<message from='rooms' to='r@rooms'>{TOO_DEEP}</message>"), "Dropped…"),
        ],
    );
}

#[test]
fn a_component_needs_a_listed_domain_and_the_secret_of_that_domain() {
    check(
        listening,
        &[(&header(ns::COMPONENT, "to='rooms'"), "End …host-unknown…"), (&header(ns::COMPONENT, ""), "End …host-unknown…")],
    );
    check(
        from_bot,
        &[
            (&proof("of bot"), "<handshake/>\nProven(bot)"),
            (&(proof("of bridge") + &proof("of bot")), "End …not-authorized…"),
            ("<handshake/>", "End …not-authorized…"),
            ("<message from='bot' to='us'/>", "End …not-authorized…"),
            (&" ".repeat(5000), "End …policy-violation…"),
        ],
    );
    assert!(listening().farewell(None).starts_with("<?xml") && from_bot().farewell(None) == "</stream:stream>");
}

#[test]
fn a_component_speaks_for_its_own_domain_and_only_to_ours() {
    check(
        || after(from_bot(), &proof("of bot")),
        &[
            ("<message from='a@bot/b' to='r@rooms'/>", "Stanza a@bot/b r@rooms"),
            ("<message from='bot' to='upload.us'/>", "Stanza bot upload.us"),
            ("<message from='bot' to='upload.far'/>", "Refused us …not-allowed…"),
            ("<presence/>", "Stanza bot us"),
            ("<message from='bridge' to='us'/>", "End …invalid-from…"),
            ("<message from='ann@us' to='rooms'/>", "End …invalid-from…"),
            ("<message from='bot' to='a@far'/>", "Refused us <message to='bot' from='a@far'…not-allowed…"),
        ],
    );
}
