//! Logins beyond stored passwords: outside accounts, guests, FAST and invitations.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::Timestamp;
use crate::sasl::{Claim, Denial, Mechanism, TokenBinding};

const AGENT: &str = "<user-agent id='a'/>";
const WISH: &str = "<request-token xmlns='urn:xmpp:fast:0' mechanism='HT-SHA-256-EXPR'/>";
const PREAUTH: &str = "C: <iq type='set' id='p'><preauth xmlns='urn:xmpp:pars:0' token='T'/></iq>";
const REGISTER: &str =
    "C: <iq type='set' id='r'><query xmlns='jabber:iq:register'><username>ann</username><password>pw</password></query></iq>";

pub(super) fn step(stream: &mut Stream, who: &str, what: &str, out: &mut Vec<Action>) {
    let account = BareJid::parse("user@localhost").unwrap();
    match (who, what) {
        ("O: ", _) => stream.negotiation.as_mut().unwrap().offer = offer(what),
        ("V: ", "yes") => stream.verified(Ok(Accepted { account, additional: None, token: None }), out),
        ("V: ", _) => stream.verified(Err(if what == "no" { Denial::Refused } else { Denial::TryLater }), out),
        ("I: ", _) => {
            stream.issued((what != "none").then(|| IssuedToken { token: Hidden(what.into()), expiry: Timestamp(0) }), out)
        }
        (_, "yes") => stream.enrolled(Ok(None), out),
        _ => stream.enrolled(Err(StanzaError::new(Condition::ItemNotFound)), out),
    }
}

fn offer(words: &str) -> Offer {
    let [has_directory, has_issuer, has_guests, has_fast, has_invitations] =
        ["directory", "issuer", "guests", "fast", "invitations"].map(|word| words.contains(word));
    let named: Vec<_> = words.split(' ').filter_map(Mechanism::parse).collect();
    let mechanisms = if named.is_empty() { Mechanism::selectable().collect() } else { named };
    Offer {
        mechanisms,
        has_directory,
        has_issuer,
        discovery_url: Some("https://id/\"".into()),
        has_guests,
        has_fast,
        has_invitations,
    }
}

fn auth(mechanism: &str, data: &str) -> String {
    format!("C: <auth xmlns='…sasl' mechanism='{mechanism}'>{}</auth>", STANDARD.encode(data))
}

fn inline(mechanism: &str, data: &str, more: &str) -> String {
    let initial = format!("<initial-response>{}</initial-response>", STANDARD.encode(data));
    format!("C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='{mechanism}'>{initial}{more}</authenticate>")
}

/// Plays the lines after the header. The output of the last one must have the first text, and lack the second.
#[track_caller]
fn check(way: Way, offer: &str, lines: &[&str], (has, lacks): (&str, &str)) {
    let lines = [&[OPEN], lines].concat();
    let whole = transcript(way, &format!("O: {offer}\n{}", lines.join("\n")));
    let (_, last) = whole.rsplit_once(lines[lines.len() - 1]).unwrap();
    assert!(last.contains(has) && !last.contains(lacks), "expected {has} without {lacks}:\n{whole}");
}

#[test]
fn the_features_name_what_works_on_the_connection() {
    let all = "issuer guests fast invitations";
    for (way, offer, expected) in [
        (Way::Direct, "nothing", ("SCRAM-SHA-1 PLAIN<", "fast")),
        (Way::Direct, all, ("SCRAM-SHA-1 PLAIN OAUTHBEARER ANONYMOUS<", "0rtt")),
        (Way::Direct, "fast", (">HT-SHA-256-EXPR HT-SHA-256-ENDP HT-SHA-256-NONE<", "register")),
        (
            Way::Direct,
            "invitations",
            ("<register xmlns='urn:xmpp:ibr-token:0'/><register xmlns='urn:xmpp:invite'/>", "ANONYMOUS"),
        ),
        (Way::Direct, "directory SCRAM-SHA-1", (">PLAIN<", "channel-binding")),
        (Way::Direct, "issuer SCRAM-SHA-1", (">SCRAM-SHA-1<", "channel-binding")),
        (Way::Optional, all, (">SCRAM-SHA-256 SCRAM-SHA-1<", "register")),
        (Way::Plain, all, ("</starttls>[limits]", "mechanism")),
    ] {
        check(way, offer, &[], expected);
    }
}

#[test]
fn a_mechanism_that_is_not_offered_is_refused() {
    for (way, offer, mechanism, condition) in [
        (Way::Direct, "nothing", "ANONYMOUS", "invalid-mechanism"),
        (Way::Direct, "directory", "OAUTHBEARER", "invalid-mechanism"),
        (Way::Direct, "directory", "SCRAM-SHA-1", "invalid-mechanism"),
        (Way::Direct, "SCRAM-SHA-1", "PLAIN", "invalid-mechanism"),
        (Way::Direct, "fast", "HT-SHA-256-NONE", "invalid-mechanism"),
        (Way::Optional, "issuer", "OAUTHBEARER", "encryption-required"),
        (Way::Optional, "guests", "ANONYMOUS", "encryption-required"),
    ] {
        check(way, offer, &[&auth(mechanism, "x")], (condition, "Verify"));
    }
    check(
        Way::Plain,
        "nothing",
        &["C: {starttls}\nT: none\nO: fast", OPEN, &inline("HT-SHA-256-EXPR", "u\0x", AGENT)],
        ("invalid-mechanism", "Verify"),
    );
    // Without a -PLUS mechanism, the flag `y` is no sign of a downgrade.
    check(Way::Direct, "SCRAM-SHA-1", &[&auth("SCRAM-SHA-1", "y,,n=user,r=abc")], ("LookUp", "failure"));
}

#[test]
fn the_caller_verifies_passwords_and_bearer_tokens() {
    let bearer = |header: &str, value: &str| auth("OAUTHBEARER", &format!("{header}\x01host=h\x01auth={value}\x01\x01"));
    let (good, plain) = (&*bearer("n,,", "Bearer secret"), "C: {plain}");
    let challenge = &*STANDARD.encode(r#"{"status":"invalid_token","openid-configuration":"https://id/\u0022"}"#);
    for (lines, expected) in [
        (&[plain][..], ("Verify(Password(", "secret")),
        (&[plain, "V: yes"], ("<success", "failure")),
        (&[plain, "V: no"], ("<not-authorized/></failure>", "Authenticated")),
        (&[plain, "V: later"], ("temporary-auth-failure", "Authenticated")),
        (&[&auth("PLAIN", "\0user\0")], ("malformed-request", "Verify")),
        (&[good], ("Verify(Bearer(None", "secret")),
        (&[good, "V: yes"], ("<success", "failure")),
        (&[good, "V: no"], (challenge, "failure")),
        (&[good, "V: no", "C: <response xmlns='…sasl'>AQ==</response>"], ("not-authorized", "Verify")),
        (&[good, "V: later"], ("temporary-auth-failure", "challenge")),
        (&[&bearer("n,,", "")], (challenge, "Verify")),
        (&[&bearer("y,a=Ann,", "bearer t")], ("ann@localhost", "failure")),
        (&[&bearer("n,a=ann@elsewhere,", "Bearer t")], ("invalid-authzid", "Verify")),
        (&[&bearer("p=tls-exporter,,", "Bearer t")], ("malformed-request", "Verify")),
        (&[&bearer("n,,", "Basic t")], ("malformed-request", "Verify")),
    ] {
        check(Way::Direct, "issuer", lines, expected);
    }
}

#[test]
fn only_a_login_of_a_known_client_gets_a_fast_token() {
    let by_password = |more: &str| inline("PLAIN", "\0user\0secret", more);
    let asking = &format!("{AGENT}{WISH}");
    let (first, fast) = (&*by_password(asking), &*inline("HT-SHA-256-EXPR", "user\0proof", asking));
    for (lines, expected) in [
        (&[first, "L: known"][..], ("IssueToken", "<success")),
        (&[first, "L: known", "I: T"], ("token='T'/></success>", "failure")),
        (&[first, "L: known", "I: none"], ("<success", "<token")),
        (&[first, "L: unknown"], ("not-authorized", "IssueToken")),
        (&[&by_password(WISH), "L: known"], ("<success", "IssueToken")),
        (&[&inline("ANONYMOUS", "", asking)], ("<authorization-identifier>guest-", "IssueToken")),
        (&[fast, "V: yes"], ("<success", "IssueToken")),
        (&[fast, "V: no"], ("credentials-expired", "Authenticated")),
        (&[fast, "V: no", first], ("LookUp", "failure")),
        (&[fast, "V: later"], ("temporary-auth-failure", "Authenticated")),
        (&[&inline("HT-SHA-256-NONE", "user", AGENT)], ("malformed-request", "Verify")),
    ] {
        check(Way::Direct, "fast guests", lines, expected);
    }
    check(Way::Direct, "nothing", &[first, "L: known"], ("<success", "IssueToken"));
}

#[test]
fn a_registration_needs_an_invitation_and_tls() {
    let fields = "C: <iq type='get' id='g' to='localhost'><query xmlns='jabber:iq:register'/></iq>";
    for (lines, expected) in [
        (&[REGISTER][..], ("not-allowed", "Enrol")),
        (&[PREAUTH, "N: no", REGISTER], ("not-allowed", "Enrol")),
        (&[PREAUTH, "N: yes", PREAUTH], ("type='result'", "Enrol")),
        (&[PREAUTH, "N: yes", fields], ("<username/><password/>", "Enrol")),
        (&[PREAUTH, "N: yes", REGISTER], ("Some((\"ann\", Hidden))", "pw")),
        (&[PREAUTH, "N: yes", REGISTER, "N: yes"], ("id='r' type='result'/>", "Authenticated")),
        (&[PREAUTH, "N: yes", REGISTER, "N: yes", REGISTER], ("not-allowed", "Enrol")),
        (&[PREAUTH, "N: yes", REGISTER, "N: no", REGISTER], ("Enrol", "error")),
        (&[PREAUTH, "N: yes", &REGISTER.replace("pw", "")], ("not-acceptable", "Enrol")),
        (&[&PREAUTH.replace("token", "other")], ("bad-request", "Enrol")),
        (&[&PREAUTH.replace("id=", "to='ann@localhost' id=")], ("log in first", "Enrol")),
        (&[PREAUTH, "N: yes", "C: {bind}"], ("log in first", "Bind")),
        (&[PREAUTH, "N: no"].repeat(SASL_TRIES_MAX.into()), ("policy-violation", "Enrol")),
    ] {
        check(Way::Direct, "invitations", lines, expected);
    }
    check(Way::Optional, "invitations", &[PREAUTH], ("log in first", "Enrol"));
    check(Way::Direct, "nothing", &[PREAUTH], ("log in first", "Enrol"));
}

fn respond(mechanism: Mechanism, data: &[u8]) -> Result<SaslStep, Failure> {
    Exchange::new(mechanism, "localhost", bindable(), "nonce".into()).respond(data)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(7628), ..ProptestConfig::default() })]

    #[test]
    fn a_bearer_message_is_read_back_and_no_part_of_it_is_taken(name in "[a-z,=]{1,9}", token in "[!-~]{1,40}", cut in 1..20_usize) {
        let escaped = name.replace('=', "=3D").replace(',', "=2C");
        let message = format!("n,a={escaped}@localhost,\x01auth=Bearer {token}\x01\x01").into_bytes();
        let claim = Claim::Bearer(BareJid::parse(&format!("{name}@localhost")).ok(), Hidden(token));
        prop_assert_eq!(respond(Mechanism::OauthBearer, &message), Ok(SaslStep::Verify(Box::new(claim))));
        prop_assert!(respond(Mechanism::OauthBearer, &message[..message.len() - cut]).is_err());
    }

    #[test]
    fn arbitrary_bytes_prove_no_token(name in "[a-z@/ä]{0,3}\\x00?", rest in prop::collection::vec(any::<u8>(), 0..34)) {
        let data = [name.as_bytes(), &rest].concat();
        prop_assert!(respond(Mechanism::OauthBearer, &data).is_err());
        if let Ok(step) = respond(Mechanism::HashedToken(TokenBinding::Unbound), &data) {
            let SaslStep::Verify(claim) = step else { panic!("{step:?}") };
            let Claim::Fast(account, proof) = *claim else { panic!("{claim:?}") };
            prop_assert_eq!((account.domain(), proof.answer("", TokenBinding::Unbound)), ("localhost", None));
        }
    }
}
