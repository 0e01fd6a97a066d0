//! Conclave as the room service of a host that withholds answers, breaks its stream, and passes on bad stanzas.

use conclave_testkit::{Dev, STEP_LIMIT, within};

use crate::common::RawClient;
use crate::common::hall::{ANN, UNLOCKED, hall};
use crate::common::peer::{Host, MUC, ROOM, join, last, talk};

const BOB: &str = "bob@far.example/phone";
const LOW_LIMIT: (&str, &str) = ("CONCLAVE_HOST_STANZA_BYTES_MAX", "20000");
const STANZAS: &str = "xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'";

fn await_warning(dev: &Dev, words: &str) {
    within(STEP_LIMIT, words, || dev.status(1)?["warnings"].to_string().contains(words).then_some(()));
}

#[test]
fn only_an_answered_ping_confirms_and_the_rest_is_written_again() {
    let (host, _dev, mut stream) =
        hall("1", &[("CONCLAVE_OUTBOUND_QUEUE_STANZAS_MAX", "100"), ("CONCLAVE_SESSION_STANZAS_PER_SECOND", "0")]);
    stream.ask(&talk(ANN, "confirmed"), "confirmed</body>");
    stream.confirm();
    // These are more than a client's session would keep.
    stream.ask(&(0..150).map(|number| talk(ANN, number)).collect::<String>(), ">149</body>");
    drop(stream);
    let again = host.accept().until(">149</body>");
    let bodies: Vec<&str> = again.split("<body>").skip(1).map(|rest| rest.split_once('<').unwrap().0).collect();
    assert_eq!(bodies, (0..150).map(|number| number.to_string()).collect::<Vec<_>>());
    assert!(!again.contains("<delay"), "{again}");
}

#[test]
fn a_stanza_that_breaks_the_stream_is_not_repeated_for_ever() {
    let (host, _dev, mut stream) = hall("1", &[]);
    stream.send(&talk(ANN, "poison"));
    for _ in 0..3 {
        stream.until("poison</body>");
        drop(stream);
        stream = host.accept();
    }
    assert!(!stream.until("code='333'").contains("poison"));
}

#[test]
fn a_stanza_above_the_configured_limit_is_not_written_and_the_stream_goes_on() {
    let (_host, _dev, mut stream) = hall("1", &[LOW_LIMIT]);

    let heard = stream.ask(&talk(ANN, "x".repeat(25_000)), "code='333'");
    assert!(!heard.contains("<body>"), "{heard}");
}

#[test]
fn a_limit_below_the_configured_one_is_learnt_and_the_log_names_the_setting() {
    let (host, dev, mut stream) = hall("1", &[LOW_LIMIT]);
    stream.ask(&talk(ANN, "x".repeat(15_000)), "</body>");
    stream.send("<stream:error><policy-violation xmlns='urn:ietf:params:xml:ns:xmpp-streams'/></stream:error></stream:stream>");

    let heard = host.accept().until("code='333'");
    assert!(!heard.contains("<body>"), "{heard}");
    within(STEP_LIMIT, "the advice", || dev.said().contains("set `host_stanza_bytes_max`").then_some(()));
}

#[test]
fn a_bad_stanza_costs_only_its_sender() {
    let (_host, _dev, mut stream) = hall("1", &[("CONCLAVE_REMOTE_SESSIONS_PER_DOMAIN_MAX", "2")]);
    stream.seat("one@a.many.example/r", "One");
    stream.seat("two@b.many.example/r", "Two");
    for (stanza, sender, error) in [
        (talk(ANN, "<a>".repeat(300) + &"</a>".repeat(300)), ANN, "<policy-violation"),
        (talk(ANN, "&apos;".repeat(60_000)), ANN, "<policy-violation"),
        (
            join("three@c.many.example/r", "Three"),
            "three@c.many.example/r",
            "your domain has too many sessions here (`remote_sessions_per_domain_max`)",
        ),
        (join("bare@localhost", "Bare"), "bare@localhost", "only an address with a resource"),
        (join("ann@localhost/conference.localhost", "Odd"), "ann@localhost/conference.localhost", "your resource is reserved"),
        (
            format!("<presence from='{BOB}' to='new@conference.localhost/Bob'>{MUC}</presence>"),
            BOB,
            "only accounts of localhost may create",
        ),
    ] {
        assert_eq!(last(&stream.ask(&stanza, error), "to"), sender);
    }
    stream.send(&format!(
        "<presence type='error' from='{ANN}' to='{ROOM}/One'><error type='modify'><bad-request {STANZAS}/></error></presence>"
    ));
    stream.seat(BOB, "Bob");
    stream.ask(&talk(ANN, "unharmed"), "unharmed</body>");
}

#[test]
fn a_domain_has_limits_as_a_whole() {
    let limits = [
        ("CONCLAVE_REMOTE_DOMAIN_FACTOR", "2"),
        ("CONCLAVE_ROOMS_PER_ACCOUNT_MAX", "1"),
        ("CONCLAVE_ACCOUNT_BYTES_PER_MINUTE", "20000"),
    ];
    let (_host, _dev, mut stream) = hall("1", &[&limits[..], &[("CONCLAVE_ROOM_CREATION", "world")]].concat());
    for (domain, created, said) in [
        ("a.many.example", "code='201'", "</body>"),
        ("b.many.example", "code='201'", "</body>"),
        ("c.many.example", "as many rooms as this service allows", "40000 bytes a minute"),
        ("other.example", "code='201'", "</body>"),
    ] {
        let route = format!("from='user@{domain}/r' to='{domain}@conference.localhost");
        stream.ask(&format!("<presence {route}/Nick'>{MUC}</presence>"), created);
        stream.ask(&format!("<message {route}' type='groupchat'><body>{}</body></message>", "x".repeat(35_000)), said);
    }
}

#[test]
fn the_replies_of_an_occupants_server_do_not_name_the_occupant() {
    let (_host, _dev, mut stream) = hall("1", &[]);
    stream.seat(BOB, "Bob");
    for (kind, payload, kept) in [
        (
            "result",
            "<vCard xmlns='vcard-temp'><JABBERID>ann@localhost</JABBERID><FN>Anna</FN></vCard>".to_owned(),
            "<FN>Anna</FN></vCard></iq>",
        ),
        (
            "error",
            format!("<error type='cancel' by='ann@localhost'><gone {STANZAS}>xmpp:ann@localhost</gone></error>"),
            "</error></iq>",
        ),
    ] {
        let asked =
            stream.ask(&format!("<iq type='get' id='v' from='{BOB}' to='{ROOM}/Ann'><vCard xmlns='vcard-temp'/></iq>"), "<vCard");
        assert_eq!(last(&asked, "to"), "ann@localhost");
        let reply = stream.ask(
            &format!("<iq type='{kind}' id='{}' from='ann@localhost' to='{ROOM}/Bob'>{payload}</iq>", last(&asked, "id")),
            kept,
        );
        assert!(last(&reply, "to") == BOB && !reply.contains("ann@"), "{reply}");
    }
}

#[test]
fn an_invitation_reaches_a_remote_user_and_hides_the_inviter() {
    let (_host, dev, mut stream) = hall("1", &[]);
    let invite = "<x xmlns='http://jabber.org/protocol/muc#user'><invite to='bob@far.example'/></x>";
    let letter = stream.ask(&format!("<message from='{ANN}' to='{ROOM}'>{invite}</message>"), "</message>");
    assert!(letter.contains(&format!("to='bob@far.example' from='{ROOM}'")) && !letter.contains("ann@"), "{letter}");
    let error = format!("<error type='cancel'><service-unavailable {STANZAS}/></error>");
    let told =
        stream.ask(&format!("<message type='error' from='bob@far.example' to='{ROOM}'>{error}</message>"), "did not reach bob@");
    assert_eq!(last(&told, "to"), ANN);
    dev.on(1, &["room", "invite", ROOM, "carl"]);
    stream.until("to='carl@localhost'");
    assert!(dev.user(&["rooms", "ann"]).contains(ROOM));
}

#[test]
fn the_status_warns_of_a_wrong_secret_and_of_a_second_stream_and_nobody_logs_in() {
    let host = Host::listen();
    let dev = host.start("1", &[UNLOCKED]);
    let mut refused = host.hear_handshake();
    refused.send("<stream:error><not-authorized xmlns='urn:ietf:params:xml:ns:xmpp-streams'/></stream:error></stream:stream>");
    await_warning(&dev, "secret");
    let mut stream = host.accept();
    stream.seat(ANN, "Ann");
    stream.until("urn:xmpp:ping");
    stream.confirm();
    await_warning(&dev, "a second stream");
    let login = "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>AHVzZXIAcGFzc3dvcmQ=</auth>";
    RawClient::after(dev.address(0, "c2s"), 1, "user", "desk").ask(login, "<not-authorized");
}
