//! Streams between servers. Our domains are `us` and `rooms`, and the peer has a certificate for `far`.

use conclave_xmpp::Condition;
use conclave_xmpp::s2s::{Claim, Errand, Fallback, FromServer, ToServer, dialback_key};

use super::*;

const SECRET: [u8; 32] = [7; 32];
const STARTTLS: &str = "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>";
const EXTERNAL: &str = "<stream:features><mechanisms xmlns='urn:ietf:params:xml:ns:xmpp-sasl'><mechanism>EXTERNAL</mechanism>\
                        </mechanisms></stream:features>";

fn from(domain: &str) -> String {
    header(ns::SERVER, &format!("from='{domain}' to='us' id='i' version='1.0'"))
}

fn sasl(name: &str, content: &str) -> String {
    format!("<{name} xmlns='{}' mechanism='EXTERNAL'>{content}</{name}>", ns::SASL)
}

fn plain() -> Machine<FromServer> {
    FromServer::begin([jid("us"), jid("rooms")], Box::new(|domain| domain != "denied"), SECRET, [0; 32], LIMITS)
}

fn secured() -> Machine<FromServer> {
    let mut machine = after(plain(), &(from("far") + STARTTLS));
    machine.secured(Box::new(|domain| domain == "far"));
    machine
}

fn outgoing(errand: Errand) -> Machine<ToServer> {
    let mut machine = ToServer::begin(jid("us"), jid("far"), errand, true, LIMITS);
    machine.secured();
    after(machine, &from("far"))
}

#[test]
fn the_dialback_key_is_that_of_the_example_in_xep_0185() {
    let key = dialback_key(b"s3cr3tf0rd14lb4ck", &jid("xmpp.example.com"), &jid("example.org"), "D60000229F");
    assert_eq!(key, "37c69b1cf07a3f67c04a5ef5902fa5114f2c76fe4a2686482ba5b89323075643");
}

#[test]
fn nothing_happens_without_tls_and_no_cleartext_outlasts_it() {
    check(
        || after(plain(), &from("far")),
        &[
            ("<db:result from='far' to='us'>k</db:result>", "End …requires TLS)"),
            (&sasl("auth", "="), "End …requires TLS)"),
            (&format!("{STARTTLS}{}", from("far")), "<proceed …\nStartTls"),
        ],
    );
    check(
        || after(ToServer::begin(jid("us"), jid("far"), Errand::Prove(SECRET), false, LIMITS), &from("far")),
        &[(EXTERNAL, "End …STARTTLS was not offered)"), ("<db:result from='far' to='us' type='valid'/>", "End …not-authorized…")],
    );
}

#[test]
fn external_proves_only_an_allowed_domain_of_the_certificate() {
    check(
        secured,
        &[
            (&(from("far") + &sasl("auth", "=")), "<?xml…xmlns:db=…\n…EXTERNAL…<max-bytes>20000<…\n<success…\nProven(far)"),
            (&(from("far") + &sasl("auth", "ZmFy")), "…\n…\n<success…\nProven(far)"),
            (&(from("far") + &sasl("auth", "dXM=")), "…\n…\n<failure…invalid-authzid…"),
            (&(from("other") + &sasl("auth", "=")), "…\n<stream:features><dialback…\n<failure…invalid-mechanism…"),
            (&(from("far") + "<message from='far' to='us'/>"), "…\n…\nEnd …not-authorized…"),
            (&from("rooms"), "…\nEnd …policy-violation…"),
            (&from("denied"), "…\nEnd …policy-violation…"),
            (&header(ns::SERVER, "to='other' version='1.0'"), "End …host-unknown…"),
        ],
    );
}

#[test]
fn a_stranger_may_claim_a_domain_and_ask_about_our_keys() {
    let key = dialback_key(&SECRET, &jid("far"), &jid("us"), "1");
    check(
        || after(secured(), &from("other")),
        &[
            ("<db:result from='other' to='rooms'> k </db:result>", "Verify(Claim { local: rooms, remote: other, …key: \"k\" })"),
            ("<db:result from='rooms' to='us'>k</db:result>", "<db:result from='us' to='rooms' type='error'>…not-allowed…"),
            ("<db:result from='denied' to='us'>k</db:result>", "…type='error'>…not-allowed…"),
            ("<db:result from='other' to='far'>k</db:result>", "…type='error'>…item-not-found…"),
            ("<db:result from='a@other' to='us'>k</db:result>", "End …improper-addressing…"),
            ("<db:verify from='other' to='us' id='1' type='valid'/>", "Dropped…"),
            (
                &format!("<db:verify from='far' to='us' id='1'>{key}</db:verify>"),
                "<db:verify from='us' to='far' id='1' type='valid'/>",
            ),
            (&format!("<db:verify from='far' to='us' id='2'>{key}</db:verify>"), "…type='invalid'/>"),
            (&format!("<db:verify from='other' to='us' id='1'>{key}</db:verify>"), "…type='invalid'/>"),
        ],
    );
}

fn managing(tag: &str) -> String {
    format!("<{tag} xmlns='{}'/>", ns::SM)
}

#[test]
fn a_proven_server_enables_acknowledgements_once_and_every_stanza_counts() {
    let enable = managing("enable");
    let proven = || after(secured(), &[from("far"), sasl("auth", "="), from("far")].concat());
    check(secured, &[(&(from("other") + &enable), "…\n…<sm xmlns=…\n<failed…unexpected-request…")]);
    check(
        proven,
        &[
            (&managing("r"), "Dropped…"),
            (&managing("resume previd='1' h='0'"), "<failed…feature-not-implemented…"),
            (&enable.repeat(2), "<enabled…\n<failed…unexpected-request…"),
            (&(managing("enable resume='true'") + &managing("r")), "<enabled xmlns='urn:xmpp:sm:3'/>\nAckRequested"),
        ],
    );

    for (element, count) in [
        ("<message from='far' to='us'/>".to_owned(), 1),
        ("<message from='@' to='us'/>".to_owned(), 1),
        (format!("<message from='far' to='us'>{TOO_DEEP}</message>"), 1),
        (format!("<other xmlns='urn:x'>{TOO_DEEP}</other>"), 0),
        (managing("r"), 0),
    ] {
        assert_eq!(after(proven(), &format!("{element}{enable}{element}")).counted(), Some(count), "{element}");
    }
}

#[test]
fn we_enable_acknowledgements_before_the_first_stanza() {
    let offer = format!("<stream:features>{}</stream:features>", managing("sm"));
    let by_external = [EXTERNAL, &sasl("success", ""), &from("far"), &offer].concat();
    let by_dialback = offer + "<db:result from='far' to='us' type='valid'/>";

    for proof in [by_external, by_dialback] {
        check(
            || after(outgoing(Errand::Prove(SECRET)), &proof),
            &[
                (&["enabled", "a h='7'", "r"].map(managing).concat(), "Proven(us)\nAcknowledged(7)\nAckRequested"),
                (&["enabled", "a h='-1'"].map(managing).concat(), "Proven(us)\nEnd …bad-format…"),
                (&["failed", "a h='7'"].map(managing).concat(), "Proven(us)\nDropped…"),
            ],
        );
    }
}

#[test]
fn a_server_speaks_for_its_proven_domains_and_a_failed_dialback_ends_nothing() {
    let proven = || {
        let mut machine = after(secured(), &[from("far"), sasl("auth", "="), from("restarted")].concat());
        for (domain, outcome) in [("failed", Err(Condition::Forbidden)), ("second", Ok(()))] {
            machine.verified(&Claim { local: jid("us"), remote: jid(domain), id: String::new(), key: String::new() }, outcome);
        }
        after(machine, "")
    };
    check(
        proven,
        &[
            ("<message from='a@far' to='b@us'/><presence from='second' to='rooms'/>", "Stanza a@far b@us\nStanza second rooms"),
            (&format!("<message from='far' to='us'>{TOO_DEEP}</message>"), "Refused us …policy-violation…"),
            ("<message from='failed' to='us'/>", "End …invalid-from…"),
            ("<message from='restarted' to='us'/>", "End …invalid-from…"),
            ("<message from='sub.far' to='us'/>", "End …invalid-from…"),
            ("<message from='rooms' to='r@rooms'/>", "End …invalid-from…"),
            ("<message from='far' to='upload.us'/>", "End …host-unknown…"),
            ("<message from='far' to='other'/>", "End …host-unknown…"),
        ],
    );
}

#[test]
fn we_prove_our_domain_by_external_or_else_by_dialback() {
    let key = format!("<db:result from='us' to='far'>{}</db:result>", dialback_key(&SECRET, &jid("far"), &jid("us"), "i"));
    let failed = EXTERNAL.to_owned() + &sasl("failure", "<not-authorized/>");
    check(
        || outgoing(Errand::Prove(SECRET)),
        &[
            (&[EXTERNAL, &sasl("success", ""), &from("far"), "<stream:features/>"].concat(), "…>dXM=</auth>\n<?xml…\nProven(us)"),
            (&format!("{failed}<db:result from='far' to='us' type='valid'/>"), &format!("<auth…\n{key}\nProven(us)")),
            (&format!("{failed}<db:result from='far' to='us' type='invalid'/>"), "…\n…\nEnd …not-authorized…invalid…"),
            (
                "<stream:features/><db:result from='far' to='us' type='valid'/><message from='far' to='us'/>",
                "<db:result…\nProven(us)\nDropped…",
            ),
        ],
    );
}

#[test]
fn only_an_end_that_our_certificate_may_have_caused_has_a_fallback() {
    let failed = EXTERNAL.to_owned() + &sasl("failure", "<not-authorized/>");
    let error = |condition: &str| format!("<stream:error><{condition}/></stream:error>");

    for (input, expected) in [
        (error("not-authorized"), Some(Fallback::WithoutCertificate)),
        (error("host-unknown"), None),
        (format!("{EXTERNAL}</stream:stream>"), Some(Fallback::WithoutExternal)),
        (format!("{failed}{}", error("unsupported-stanza-type")), Some(Fallback::WithoutExternal)),
        (format!("{failed}<db:result from='far' to='us' type='invalid'/>"), None),
        ("<stream:features/></stream:stream>".to_owned(), None),
        ("<unexpected/>".to_owned(), None),
    ] {
        let mut machine = outgoing(Errand::Prove(SECRET));
        say(&mut machine, &input);

        let end = machine.poll().unwrap_err();
        assert_eq!(machine.fallback(&end), expected, "{input}");
    }
}

#[test]
fn a_key_is_verified_only_by_an_answer_with_the_same_domains_and_id() {
    let asking = || outgoing(Errand::Verify { id: "1".to_owned(), key: "<k".to_owned() });
    check(asking, &[(EXTERNAL, "<db:verify from='us' to='far' id='1'>&lt;k</db:verify>")]);
    check(
        || after(asking(), EXTERNAL),
        &[
            ("<db:verify from='far' to='us' id='1' type='valid'/>", "Proven(us)"),
            ("<db:verify from='far' to='us' id='1' type='invalid'/>", "End …invalid…"),
            ("<db:verify from='far' to='us' id='2' type='valid'/>", "Dropped…"),
            ("<db:verify from='other' to='us' id='1' type='valid'/>", "Dropped…"),
            ("<db:verify from='far' to='rooms' id='1' type='valid'/>", "Dropped…"),
            ("<db:result from='far' to='us' id='1' type='valid'/>", "Dropped…"),
        ],
    );
}
